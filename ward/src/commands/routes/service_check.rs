//! `ward service check`: each core gateway connects to a service's server once.

use std::time::Duration;

use common::ids::FlowId;
use kms_client::Client;
use routes::delivery::{
    CONNECTED, DeliveryQuery, SERVICE_UNKNOWN, ServiceCheck, ServiceCheckResult, UDP,
};
use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print};

#[derive(Serialize)]
struct CheckView {
    service: String,
    cores: Vec<CoreView>,
}

#[derive(Serialize)]
struct CoreView {
    core: String,
    outcome: String,
    detail: String,
}

pub(super) async fn run(client: &Client, format: Format, service: &str) -> Result<(), Failure> {
    let check = ServiceCheck {
        id: random_id(),
        service: service.to_owned(),
    };
    let (cores, is_stored) = client.check_service(check.clone()).await?;
    let results = wait_for_results(client, check.id, &cores).await?;

    let view_of = |core: String| {
        let result = results.iter().find(|result| result.core == core);
        CoreView {
            core,
            outcome: result.map_or(NO_ANSWER, |it| &it.outcome).to_owned(),
            detail: result.map(|it| it.detail.clone()).unwrap_or_default(),
        }
    };
    let mut cores: Vec<_> = cores.into_iter().map(view_of).collect();

    // A service of a settings file need not be at every core.
    cores.retain(|core| is_stored || core.outcome != SERVICE_UNKNOWN);

    let view = CheckView {
        service: check.service,
        cores,
    };
    print(format, &view)?;
    view.result()
}

fn random_id() -> u64 {
    u128::from_be_bytes(*FlowId::random().as_bytes()) as u64
}

async fn wait_for_results(
    client: &Client,
    id: u64,
    cores: &[String],
) -> Result<Vec<ServiceCheckResult>, Failure> {
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        let query = DeliveryQuery::default();
        let report = client.cluster_report_with_delivery(query).await?;
        let delivery = report.health.delivery().cloned().unwrap_or_default();

        let mut results = delivery.service_checks;
        results.retain(|result| result.id == id);
        let is_settled = |core: &String| {
            delivery.unreported.contains(core) || results.iter().any(|it| it.core == *core)
        };

        if cores.iter().all(is_settled) || Instant::now() >= deadline {
            return Ok(results);
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl CheckView {
    fn result(&self) -> Result<(), Failure> {
        let service = &self.service;
        if self.cores.is_empty() {
            let sentence =
                format!("no core gateway has a service {service}: see `ward service list`");
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }

        let failed = self.cores.iter().filter(|core| core.outcome != CONNECTED);
        let failed: Vec<_> = failed.map(|core| core.core.as_str()).collect();
        if failed.is_empty() {
            return Ok(());
        }

        let sentence = format!("{service} is not known to work at {}", failed.join(", "));
        Err(Failure::new(Reason::CHECK_FAILED, sentence))
    }
}

impl Output for CheckView {
    fn text(&self) -> String {
        self.cores.iter().map(CoreView::line).collect()
    }
}

impl CoreView {
    fn line(&self) -> String {
        let core = &self.core;
        let detail = &self.detail;

        match self.outcome.as_str() {
            CONNECTED => format!("{core}: connected to {detail}\n"),
            SERVICE_UNKNOWN => {
                format!("{core}: has not applied it; `ward service list` says why\n")
            }
            UDP => format!("{core}: not tried, because UDP has no connections\n"),
            NO_ANSWER => format!("{core}: no result; start or upgrade it\n"),
            reason => format!("{core}: {reason}: {detail}\n"),
        }
    }
}

const NO_ANSWER: &str = "NO_ANSWER";

/// A core gets the request within seconds, and tries for ten.
const WAIT_MAX: Duration = Duration::from_secs(25);

const POLL_INTERVAL: Duration = Duration::from_millis(500);
