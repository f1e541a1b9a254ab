//! All findings, and which devices have which, as they were last read.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use collector_api::CollectorClient;
use collector_api::finding::FindingState;
use collector_api::v1::{Finding, ListFindingsRequest, ListFindingsResponse};
use findings::Rating;
use findings::evaluation::worst_on;
use findings::support::{self, SupportState};
use inventory::phrases::make;
use tokio::sync::{Mutex, watch};
use tokio::time::timeout;

#[derive(Default)]
pub(crate) struct FindingCache {
    listed: watch::Sender<Listed>,
    /// Held during a read, so that an older answer never replaces a newer one.
    reading: Mutex<()>,
}

/// Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Listed {
    /// Without occurrences. It has no totals before the first answer.
    pub(crate) response: Arc<ListFindingsResponse>,
    /// Of the same evaluation or a later one; `None` if they could not be read.
    pub(crate) devices: Option<Arc<Devices>>,
    /// Why the last read failed.
    pub(crate) failure: Option<String>,
}

/// The devices on which findings are open or accepted.
#[derive(Default)]
pub(crate) struct Devices {
    evaluated_ms: u64,
    /// By the number of a finding.
    ids: HashMap<u64, Vec<String>>,
    /// By the number of a finding: vendor and model of each.
    models: HashMap<u64, BTreeSet<String>>,
    /// By device id.
    pub(crate) worst: HashMap<String, Worst>,
    /// By device id.
    pub(crate) support: HashMap<String, SupportState>,
}

/// Any open finding is worse than an accepted one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Worst {
    pub(crate) is_open: bool,
    pub(crate) rating: Rating,
    pub(crate) number: u64,
}

impl FindingCache {
    pub(crate) fn get(&self) -> Listed {
        self.listed.borrow().clone()
    }

    /// With `refresh` the answer includes every earlier write, and the cluster audits that.
    pub(crate) async fn read(&self, collector: &CollectorClient, refresh: bool, wait: Duration) {
        let _reading = self.reading.lock().await;
        let request = ListFindingsRequest {
            refresh,
            ..ListFindingsRequest::default()
        };
        let failure = match timeout(wait, Box::pin(collector.list_findings(request))).await {
            Ok(Ok(response)) => {
                let known = self.get().devices;
                let devices = match known.filter(|it| it.evaluated_ms == response.evaluated_ms) {
                    Some(known) => Some(known),
                    None => Devices::read(collector, wait).await.map(Arc::new),
                };
                self.listed.send_replace(Listed {
                    response: Arc::new(response),
                    devices,
                    failure: None,
                });
                return;
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the collector is slow to answer".to_owned(),
        };
        self.listed.send_modify(|it| it.failure = Some(failure));
    }
}

impl Listed {
    pub(crate) fn ids_of(&self, finding: &Finding) -> &[String] {
        let ids = self.devices.as_ref();
        let ids = ids.and_then(|it| it.ids.get(&finding.number));
        ids.map(Vec::as_slice).unwrap_or_default()
    }

    pub(crate) fn models_of(&self, finding: &Finding) -> Vec<&str> {
        let devices = self.devices.as_ref();
        let models = devices.and_then(|it| it.models.get(&finding.number));
        models.into_iter().flatten().map(String::as_str).collect()
    }

    /// The devices, if it can be said of the others that nothing was found on them.
    pub(crate) fn current_devices(&self) -> Option<&Devices> {
        let devices = self.devices.as_deref();
        devices.filter(|it| it.evaluated_ms > 0 && self.failure.is_none())
    }

    /// Whether every feed was compared with a device that was enrolled at this time.
    pub(crate) fn has_checked(&self, enrolled_ms: u64) -> bool {
        let is_later = |it: &Devices| it.evaluated_ms > enrolled_ms;
        self.current_devices().is_some_and(is_later) && !self.response.are_feeds_incomplete
    }
}

impl Devices {
    /// A request of its own: with occurrences, findings are rated otherwise than the totals count.
    async fn read(collector: &CollectorClient, wait: Duration) -> Option<Self> {
        let states = [FindingState::Open, FindingState::Accepted];
        let listed = Box::pin(collector.list_findings(ListFindingsRequest {
            states: states.map(|it| it.to_string()).to_vec(),
            with_occurrences: true,
            ..ListFindingsRequest::default()
        }));
        Some(Self::of(&timeout(wait, listed).await.ok()?.ok()?))
    }

    fn of(response: &ListFindingsResponse) -> Self {
        let mut devices = Self {
            evaluated_ms: response.evaluated_ms,
            support: support::by_device(&response.findings),
            ..Self::default()
        };
        for finding in &response.findings {
            for it in &finding.occurrences {
                let this = Worst {
                    is_open: it.is(FindingState::Open),
                    rating: worst_on(finding, it),
                    number: finding.number,
                };
                let worst = devices.worst.entry(it.device_id.clone()).or_insert(this);
                *worst = this.max(*worst);
                let ids = devices.ids.entry(finding.number).or_default();
                ids.push(it.device_id.clone());
                if !it.model.is_empty() {
                    let models = devices.models.entry(finding.number).or_default();
                    models.insert(make(&it.vendor, &it.model));
                }
            }
        }
        devices
    }
}

#[cfg(test)]
mod tests {
    use collector_api::v1::Occurrence;

    use super::*;

    #[test]
    fn the_worst_finding_of_a_device_is_an_open_one_if_it_has_any() {
        let finding = |(number, worst, state): (u64, &str, &str)| Finding {
            number,
            worst: worst.to_owned(),
            occurrences: vec![Occurrence {
                device_id: "pump-1".to_owned(),
                state: state.to_owned(),
                ..Occurrence::default()
            }],
            ..Finding::default()
        };
        let all = [
            (1, "KEV", "accepted"),
            (2, "high", "open"),
            (3, "low", "open"),
        ];
        let devices = Devices::of(&ListFindingsResponse {
            findings: all.map(finding).to_vec(),
            ..ListFindingsResponse::default()
        });
        assert_eq!(devices.worst["pump-1"].number, 2);
    }

    #[test]
    fn a_device_is_checked_once_all_feeds_were_compared_with_it() {
        for (enrolled_ms, are_feeds_incomplete, expected) in
            [(4, false, true), (6, false, false), (4, true, false)]
        {
            let response = ListFindingsResponse {
                evaluated_ms: 5,
                are_feeds_incomplete,
                ..ListFindingsResponse::default()
            };
            let listed = Listed {
                devices: Some(Arc::new(Devices::of(&response))),
                response: Arc::new(response),
                failure: None,
            };
            assert_eq!(listed.has_checked(enrolled_ms), expected);
        }
    }
}
