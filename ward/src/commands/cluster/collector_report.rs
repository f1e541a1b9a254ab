//! What only the collector knows: its own state, and that of firewalls and RADIUS hosts.

use std::time::Duration;

use collector_api::v1::{GetCollectorStatusRequest, GetCollectorStatusResponse};
use common::disk::DiskReport;
use common::error::Error;
use common::reason::Reason;
use common::status::Status;
use common::version::ProgramReport;
use kms_client::Client;
use kms_client::health::{Health, Verdict, disk_verdict};
use net::identity::Role;
use segments::vlan::{host_status, load_settings};
use segments::{Plan, load_segments, loaded_status};
use tokio::time::timeout;

/// The result of asking the collector for its status.
pub(super) enum CollectorReport {
    Unregistered,
    /// Why there is no answer. There may be a collector.
    Missing(Status),
    Answered(Box<GetCollectorStatusResponse>),
}

impl CollectorReport {
    /// `wait` limits each of the two calls.
    pub(super) async fn load(client: &Client, wait: Duration) -> Self {
        if client.id().role() != Role::Operator {
            return Self::Missing(Status::unknown(NEEDS_OPERATOR));
        }

        let endpoint = match within(wait, Box::pin(client.collector_endpoint())).await {
            Ok(Some(endpoint)) => endpoint,
            Ok(None) => return Self::Unregistered,
            Err(error) => {
                let why = error.message();
                return Self::Missing(Status::unknown(format!("its address was not read: {why}")));
            }
        };

        let call = Box::pin(async {
            let collector = inventory::collector_client(client, &endpoint)?;
            collector
                .get_collector_status(GetCollectorStatusRequest {})
                .await
        });
        match within(wait, call).await {
            Ok(answer) => Self::Answered(Box::new(answer)),
            Err(error) => Self::Missing(Status::bad(
                error.message(),
                "run `ward doctor` on its host",
            )),
        }
    }

    /// Whether it answers, and has no fault. `None`, here and below, if none is registered.
    pub(super) fn availability(&self) -> Option<Verdict> {
        match self {
            Self::Unregistered => None,
            Self::Missing(status) => Some(status.clone().into()),
            Self::Answered(answer) => Some(fault_status(answer).into()),
        }
    }

    pub(super) fn disks(&self) -> Option<Verdict> {
        match self {
            Self::Unregistered => None,
            Self::Missing(_) => Some(Status::unknown("it has not reported its disks").into()),
            Self::Answered(answer) => {
                let reports: Vec<_> = answer.disks.iter().map(DiskReport::from).collect();
                Some(disk_verdict(&reports))
            }
        }
    }

    pub(super) fn program(&self) -> Option<ProgramReport> {
        match self {
            Self::Unregistered => None,
            Self::Missing(_) => Some(ProgramReport::default()),
            Self::Answered(answer) => Some(ProgramReport::from(&**answer)),
        }
    }

    /// Whether it runs the installed program, in the version of the nodes.
    pub(super) fn version(&self, health: &Health) -> Option<Verdict> {
        let program = self.program()?;
        Some(version_status(&program, health.programs().nodes.values()).into())
    }

    /// A named verdict on the firewalls of each enforced segment.
    pub(super) async fn segments(&self, client: &Client, wait: Duration) -> Vec<(String, Verdict)> {
        let unknown =
            |why: &str| vec![("segments".to_owned(), Verdict::from(Status::unknown(why)))];
        if client.id().role() != Role::Operator {
            return unknown(NEEDS_OPERATOR);
        }

        let read = Box::pin(async { Plan::of_segments(&load_segments(client).await?) });
        let plan = match within(wait, read).await {
            Ok(plan) => plan,
            Err(error) => return unknown(error.message()),
        };

        let mut verdicts = Vec::new();
        for rules in plan.segments.iter().filter(|it| it.is_enforced()) {
            let Self::Answered(answer) = self else {
                return unknown("their firewalls report to the collector, and none answers");
            };
            let status = loaded_status(rules, &answer.firewalls);
            verdicts.push((format!("segment {}", rules.name), Verdict::from(status)));
        }
        verdicts
    }

    /// A named verdict on each RADIUS host. [`Self::segments`] says if this identity cannot know.
    pub(super) async fn radius_hosts(
        &self,
        client: &Client,
        wait: Duration,
    ) -> Vec<(String, Verdict)> {
        if client.id().role() != Role::Operator {
            return Vec::new();
        }
        let settings = match within(wait, Box::pin(load_settings(client))).await {
            Ok(settings) => settings.value,
            Err(error) => {
                return vec![("RADIUS".to_owned(), Status::unknown(error.message()).into())];
            }
        };

        let verdicts = settings.hosts.iter().map(|id| {
            let status = match self {
                Self::Answered(answer) => host_status(id, &answer.radius_hosts, None),
                Self::Unregistered | Self::Missing(_) => {
                    Status::unknown("it reports to the collector, and none answers")
                }
            };
            (format!("RADIUS host {id}"), Verdict::from(status))
        });
        verdicts.collect()
    }
}

fn fault_status(answer: &GetCollectorStatusResponse) -> Status {
    match answer.faults.as_deref() {
        None => Status::unknown("it answered, but does not report faults before 0.4.0"),
        Some("") => Status::observed_now("it answered, and has no fault"),
        Some(faults) => Status::bad(faults, "see `ward collector status` and its log"),
    }
}

fn version_status<'a>(
    program: &ProgramReport,
    nodes: impl IntoIterator<Item = &'a ProgramReport>,
) -> Status {
    // A node whose own file was replaced is no fault of the collector.
    let is_as_nodes =
        program.version.is_some() && nodes.into_iter().any(|it| it.version == program.version);
    let text = program.to_string();

    match program.is_replaced {
        None => Status::unknown(text),
        Some(true) => Status::bad(text, "restart it"),
        Some(false) if is_as_nodes => Status::observed_now(text),
        Some(false) => Status::bad(text, "install the version of the nodes, and restart it"),
    }
}

async fn within<T>(
    wait: Duration,
    call: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    match timeout(wait, call).await {
        Ok(result) => result,
        Err(_) => {
            let message = format!("no answer within {} s", wait.as_secs());
            Err(Error::new(Reason::Deadline, message))
        }
    }
}

pub(super) const NEEDS_OPERATOR: &str =
    "only an operator can check this; name the folder of a viewer with --data-dir";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_good_only_if_it_says_that_there_is_no_fault() {
        let status = |faults: Option<&str>| {
            fault_status(&GetCollectorStatusResponse {
                faults: faults.map(str::to_owned),
                ..GetCollectorStatusResponse::default()
            })
        };

        assert!(status(Some("")).is_good());
        assert!(matches!(status(Some("cannot write")), Status::Bad { .. }));
        assert!(matches!(status(None), Status::Unknown { .. }));
    }

    #[test]
    fn only_a_collector_of_another_version_needs_an_installation() {
        let node = ProgramReport::checked(Some("0.4.0"), Some(true));
        let status = |version: &str, is_replaced: bool| {
            let program = ProgramReport::checked(Some(version), Some(is_replaced));
            version_status(&program, [&node])
        };

        assert!(status("0.4.0", false).is_good());

        let replaced = status("0.4.0", true);
        assert!(matches!(replaced, Status::Bad { remedy, .. } if remedy == "restart it"));

        let other = status("0.5.0", false);
        assert!(matches!(other, Status::Bad { remedy, .. } if remedy.starts_with("install")));
    }
}
