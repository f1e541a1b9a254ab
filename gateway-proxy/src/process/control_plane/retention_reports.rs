//! A core gateway reports its legal holds to the cluster, which destroys no key of a held device,
//! and receives the time that an operator has confirmed (ADR 0066).

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use archive::maintenance::retention::RetentionClock;
use kms_client::Client;
use tokio::sync::watch;

/// Reports for as long as the gateway runs. Without an archive it holds nothing.
pub(super) async fn report_loop(
    client: Client,
    archive: Option<(PathBuf, RetentionClock)>,
    mut announced: watch::Receiver<bool>,
) {
    // When the sender is dropped, so is this gateway.
    drop(announced.wait_for(|announced| *announced).await);
    loop {
        let (held, postponed) = match &archive {
            Some((dir, clock)) => (held(dir).await, clock.postponed.load(Ordering::Relaxed)),
            None => (Some(Vec::new()), 0),
        };
        let mut pause = INTERVAL;
        match (client.report_retention(held, postponed).await, &archive) {
            (Ok(time_ms), Some((_, clock))) => clock.confirmed.confirm(time_ms),
            (Ok(_), None) => {}
            (Err(error), _) => {
                // The cluster's status names this gateway once a destruction waits for it.
                tracing::debug!(%error, "the legal holds are not reported");
                if !error.reason().may_pass() {
                    pause = REFUSAL_PAUSE;
                }
            }
        }
        tokio::time::sleep(pause).await;
    }
}

/// The held devices; `None` if they cannot be read, as when the archive's disk is not mounted.
async fn held(dir: &Path) -> Option<Vec<String>> {
    let dir = dir.to_owned();
    let read = move || archive::reader::holds(&dir).ok().filter(|_| dir.is_dir());
    let holds = tokio::task::spawn_blocking(read).await.ok()??;
    Some(holds.into_keys().collect())
}

const INTERVAL: Duration = Duration::from_secs(2);
/// Each refusal leaves an audit record.
const REFUSAL_PAUSE: Duration = Duration::from_secs(30);
