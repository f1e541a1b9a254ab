//! The sender's thread: sends the spool's records until they are acknowledged, and what is active.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use arc_swap::ArcSwapOption;
use collector_api::limits::SOURCE_ADDRESSES_MAX;
use collector_api::{CollectorClient, v1};
use common::backoff::{Backoff, jitter};
use tokio::time::{sleep, timeout};

use super::conversation::{Active, ActiveState};
use super::limits::{
    REPORT_INTERVAL, REPORT_RETRY_INTERVAL, REPORT_WARNING_DELAY, STOP_SEND_TIMEOUT,
};
use super::observation::ConversationKey;
use super::shared::Shared;

/// Adds what a box knows of its port to the next report. The box repeats it, so it may be lost.
pub(crate) fn port_changed(report: (v1::PortStatus, v1::PortAudit)) {
    PORT.store(Some(Arc::new(report)));
}

static PORT: ArcSwapOption<(v1::PortStatus, v1::PortAudit)> = ArcSwapOption::const_empty();

/// Notes this edge's address in a connection to a device. Sensors see that connection too, and it
/// must not count as one past Ward.
pub(crate) fn connected_from(address: IpAddr) {
    let mut sources = sources();
    if sources.len() < SOURCE_ADDRESSES_MAX {
        sources.insert(address.to_canonical());
    }
}

fn sources() -> MutexGuard<'static, BTreeSet<IpAddr>> {
    static SOURCES: Mutex<BTreeSet<IpAddr>> = Mutex::new(BTreeSet::new());
    SOURCES.lock().unwrap_or_else(PoisonError::into_inner)
}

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
    let mut answered_at = sys::clock::monotonic();
    let mut has_warned = false;
    let mut backoff = Backoff::new(REPORT_RETRY_INTERVAL, REPORT_INTERVAL);
    let mut sent_early = Active::new();
    loop {
        let is_last = shared.closed.is_cancelled();
        let sent = send(shared, client, &mut sent_early).await;
        shared
            .state
            .set_outcome(sent.as_ref().err().map(ToString::to_string));
        if is_last && !matches!(sent, Ok(1..)) {
            return;
        }
        match sent {
            Ok(backlog) => {
                answered_at = sys::clock::monotonic();
                backoff.reset();
                if std::mem::take(&mut has_warned) {
                    tracing::info!("events are reported again");
                }
                if backlog == 0 {
                    let appended = timeout(REPORT_INTERVAL, shared.appended.notified());
                    shared.closed.run_until_cancelled(appended).await;
                }
            }
            Err(error) => {
                if !has_warned && answered_at.elapsed() >= REPORT_WARNING_DELAY {
                    has_warned = true;
                    tracing::warn!("events are not reported, and wait: {error}");
                }
                // All gateways lose the collector together.
                let pause = backoff.next_pause().mul_f64(0.5 + jitter() / 2.0);
                shared.closed.run_until_cancelled(sleep(pause)).await;
            }
        }
    }
}

/// Why a report was not stored.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error("{}: {}", .0.reason(), .0.message())]
    Collector(common::error::Error),
    #[error("the event log cannot be read: {0}")]
    Log(std::io::Error),
}

/// Sends one report. Returns how many records are left.
///
/// The collector ignores the activity of a conversation whose record it lacks. So activity that is
/// sent while records are left stays in `sent_early`, and is repeated with the last of them.
async fn send(
    shared: &Shared,
    client: &CollectorClient,
    sent_early: &mut Active,
) -> Result<u64, SendError> {
    let report = async |request: v1::ReportRequest| {
        let now_ms = sys::clock::wall_ms();
        let (log_id, acknowledged) = shared.spool().delivered();
        let request = v1::ReportRequest {
            now_ms,
            log_id,
            acknowledged,
            ..request
        };
        let answer = client.report(request).await.map_err(SendError::Collector)?;
        shared
            .store_lost_ms
            .store(answer.store_lost_ms, Ordering::Relaxed);
        Ok::<(), SendError>(())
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

    // The spool stays locked, so that no activity is newer than the records that are counted.
    let (mut outgoing, backlog, active) = {
        let mut spool = shared.spool();
        let (outgoing, backlog) = spool.next().map_err(SendError::Log)?;
        if backlog == 0 {
            shared.repeat_active(std::mem::take(sent_early));
        }
        (outgoing, backlog, shared.take_active())
    };

    let (port, port_audit) = PORT.swap(None).map(Arc::unwrap_or_clone).unzip();
    let request = v1::ReportRequest {
        port,
        port_audit,
        source_addresses: sources().iter().map(ToString::to_string).collect(),
        records: outgoing.take_records(),
        backlog,
        activity: active.iter().map(activity).collect(),
        ..Default::default()
    };
    let is_empty = request.records.is_empty();
    if let Err(error) = report(request).await {
        shared.spool().release_adopted();
        shared.repeat_active(active);
        return Err(error);
    }

    shared.spool().acknowledge(outgoing);
    if backlog > 0 {
        sent_early.extend(active);
    }
    // A report without records is followed by a pause, whatever waits to be written.
    Ok(if is_empty { 0 } else { backlog })
}

fn activity((conversation, state): (&ConversationKey, &ActiveState)) -> v1::Activity {
    let now = sys::clock::monotonic();
    v1::Activity {
        conversation: Some(conversation.to_wire()),
        age_ms: state.at.elapsed().as_millis() as u64,
        answers: Some(state.answers.to_wire(now)),
        kinds: state.kinds.ages(now),
    }
}
