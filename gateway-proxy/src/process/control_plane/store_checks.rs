//! Checks that the state folder is the one that the gateway used before. The archive's thread does
//! the same for the archive.

use std::time::Duration;

use common::known_store::KnownStore;

use crate::process::health::Health;

/// Never ends.
pub(super) async fn state_loop(state: KnownStore, health: Health) {
    loop {
        let state = state.clone();
        let check = move || state.update().err().map(|fault| state.sentence(&fault));
        if let Ok(fault) = tokio::task::spawn_blocking(check).await {
            health.set_state_fault(fault);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

const INTERVAL: Duration = Duration::from_secs(5);
