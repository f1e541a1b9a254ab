//! Stores a copy of an edge's settings in the cluster, for `ward enroll` on the host that replaces
//! it. The gateway only compares the copy with its file, and never applies it.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use common::backoff::{Backoff, jitter};
use common::document::{DOCUMENT_BYTES_MAX, DocumentKind};
use common::error::Error;
use kms_client::Client;
use toml::Table;

use super::ControlPlane;
use crate::config::{LoadedConfig, RoleConfig};
use crate::process::{kms_fault, spawn_owned};

impl ControlPlane {
    /// Updates the copy now, after each reload that changes `file`, after a restore, and when the
    /// gateway's runs change: a clone may have stored its own settings.
    pub(in crate::process) fn copy_settings(&mut self, file: Arc<ArcSwap<LoadedConfig>>) {
        if !matches!(file.load().meant.role, RoleConfig::Edge(_)) {
            return;
        }
        let client = self.client.clone();
        let mut announced = self.announced.subscribe();
        self.answers.push(spawn_owned("settings copy", async move {
            // When the sender is dropped, so is this gateway.
            drop(announced.wait_for(|announced| *announced).await);
            Box::pin(copy_loop(&client, &file)).await;
        }));
    }
}

async fn copy_loop(client: &Client, file: &ArcSwap<LoadedConfig>) {
    let cluster_state = || (client.generation(), client.runs_revision());
    let mut backoff = Backoff::new(CHECK_INTERVAL, RETRY_PAUSE_MAX);
    loop {
        let settings = file.load_full();
        let stored_in = cluster_state();
        if let Err(error) = Box::pin(store(client, &settings)).await {
            kms_fault("the cluster has no current copy of the settings", &error);
            tokio::time::sleep(backoff.next_pause().mul_f64(1.0 + jitter())).await;
            continue;
        }
        backoff.reset();
        while Arc::ptr_eq(&settings, &file.load_full()) && stored_in == cluster_state() {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}

/// Writes only what differs: thousands of gateways may start at once.
async fn store(client: &Client, settings: &LoadedConfig) -> Result<(), Error> {
    let Some(text) = copy_of(settings.raw()) else {
        return Ok(());
    };
    if text.len() > DOCUMENT_BYTES_MAX {
        tracing::warn!(
            bytes = text.len(),
            "the settings exceed 48 KiB, so the cluster has no current copy of them; save the \
             file elsewhere, or move its routes into the cluster"
        );
        return Ok(());
    }
    let kind = DocumentKind::Gateway;
    let id = settings.meant.id.as_str();
    let stored = client.document(kind, id).await?;
    if stored.as_ref().is_some_and(|it| it.body == text.as_bytes()) {
        return Ok(());
    }
    let revision = stored.map_or(0, |stored| stored.revision);
    client
        .put_document(kind, id, text.as_bytes(), revision)
        .await?;
    tracing::info!("copy of the settings stored in the cluster");
    Ok(())
}

/// The settings without comments, which may hold anything; keys are only named by their paths.
/// `None` if they serve no device: a new host's first file must not replace a lost host's copy.
fn copy_of(settings: &Table) -> Option<String> {
    let mut copy = settings.clone();
    // After `route = []`, nobody could append a `[[route]]`.
    copy.retain(|_, value| !value.as_array().is_some_and(Vec::is_empty));
    let serving = ["bounds", "reverse_bounds", "route", "reverse_route"];
    let serves = serving.iter().any(|key| copy.contains_key(*key));
    serves.then(|| copy.to_string())
}

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Nodes of an earlier release refuse the copy until they are upgraded.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(600);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_serve_devices_are_copied() {
        let copy = |text: &str| copy_of(&text.parse().unwrap());
        assert_eq!(copy("id = 'a'\nroute = []"), None);
        let text = copy("route = []\n[bounds]\nports = ['104'] # hunter2").unwrap();
        assert_eq!(text.trim(), "[bounds]\nports = [\"104\"]");
    }
}
