//! The sender's thread: sends the spool's records until they are acknowledged, and what is active.

use std::time::Instant;

use collector_api::{CollectorClient, v1};
use tokio::time::{sleep, timeout};

use super::limits::{REPORT_ACTIVITY_MAX, REPORT_INTERVAL, STOP_SEND_TIMEOUT};
use super::observation::ConversationKey;
use super::shared::Shared;

/// Runs until the observer has logged its last event, and a moment longer.
pub(super) async fn run(shared: &Shared, client: &CollectorClient) {
    let deadline = async {
        shared.closed.cancelled().await;
        sleep(STOP_SEND_TIMEOUT).await;
    };
    tokio::select! {
        () = send_loop(shared, client) => {}
        () = deadline => {}
    }
}

async fn send_loop(shared: &Shared, client: &CollectorClient) {
    loop {
        let is_last = shared.closed.is_cancelled();
        let sent = send(shared, client).await;
        shared.state.set_outcome(sent.clone().err());
        let pause = async {
            match sent {
                Ok(0) => drop(timeout(REPORT_INTERVAL, shared.appended.notified()).await),
                Ok(_) => {}
                Err(_) => sleep(REPORT_INTERVAL).await,
            }
        };
        if is_last && !matches!(sent, Ok(1..)) {
            return;
        }
        shared.closed.run_until_cancelled(pause).await;
    }
}

/// Sends one report. Returns how many records are left, or the error for people.
async fn send(shared: &Shared, client: &CollectorClient) -> Result<u64, String> {
    let report = async |request: v1::ReportRequest| {
        let now_ms = sys::clock::wall_ms();
        let answer = client.report(v1::ReportRequest { now_ms, ..request }).await;
        answer.map_err(|error| format!("{}: {}", error.reason(), error.message()))
    };
    // No batch is read and encoded for a collector that is away.
    if shared.state.is_failing() {
        let backlog = shared.spool().backlog();
        report(v1::ReportRequest {
            backlog,
            ..Default::default()
        })
        .await?;
    }
    let next = shared.spool().next();
    let (mut outgoing, backlog) =
        next.map_err(|error| format!("the event log cannot be read: {error}"))?;
    let active: Vec<_> = {
        let mut active = shared.active();
        active
            .extract_if(|_, _| true)
            .take(REPORT_ACTIVITY_MAX)
            .collect()
    };
    let request = v1::ReportRequest {
        records: outgoing.take_records(),
        backlog,
        activity: active.iter().map(activity).collect(),
        ..Default::default()
    };
    if let Err(error) = report(request).await {
        shared.spool().release_adopted();
        let mut newer = shared.active();
        for (conversation, at) in active {
            newer.entry(conversation).or_insert(at);
        }
        return Err(error);
    }
    shared.spool().acknowledge(outgoing);
    Ok(backlog)
}

fn activity((conversation, at): &(ConversationKey, Instant)) -> v1::Activity {
    v1::Activity {
        conversation: Some(conversation.to_wire()),
        age_ms: at.elapsed().as_millis() as u64,
    }
}
