//! Taking up the settings file again. Everything that may fail comes first; then all of it is
//! taken, and until then nothing has changed (ADR 0034).

use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;

use super::internal;
use super::lifecycle::GatewayProcess;
use crate::config::{ConfigDiff, LoadedConfig};
use crate::telemetry;

impl GatewayProcess {
    /// Applies the settings file again, and answers what has changed.
    ///
    /// # Errors
    /// Why it was not applied. Nothing has changed.
    pub(super) async fn reload(&mut self) -> Result<ConfigDiff, Error> {
        let taken = self.apply_file().await;
        telemetry::reloaded(taken.is_ok());
        match &taken {
            Ok(changes) if changes.is_empty() => tracing::info!("configuration unchanged"),
            Ok(changes) => {
                for change in changes.iter() {
                    tracing::info!("settings: {change}");
                }
                tracing::info!("configuration reloaded");
            }
            Err(error) => tracing::error!(reason = %error.reason(),
                "configuration rejected; nothing changed: {error}"),
        }
        taken
    }

    async fn apply_file(&mut self) -> Result<ConfigDiff, Error> {
        if self.state.is_stopping() {
            return refuse(
                Reason::Unavailable,
                "the gateway is draining: start it again",
            );
        }
        if self.upgrade.is_in_progress() {
            return refuse(
                Reason::Locked,
                "an upgrade is under way: try again after it",
            );
        }
        let now = self.file.load_full();
        let path = now.path().to_owned();
        let read = tokio::task::spawn_blocking(move || LoadedConfig::load(&path)).await;
        let next = match read {
            Ok(Ok(next)) => next,
            Ok(Err(problems)) => return refuse(Reason::InvalidArgument, &problems.to_string()),
            Err(error) => return refuse(Reason::Internal, &error.to_string()),
        };
        let changes = now.changes(&next);
        let fixed = changes.needing_restart();
        if !fixed.is_empty() {
            let message = format!(
                "`{}` cannot change while the gateway runs: restart it, or put back what was there",
                fixed.join("`, `")
            );
            return refuse(Reason::InvalidArgument, &message);
        }
        if changes.is_empty() {
            return Ok(changes);
        }
        let bound = self.bound.rebound(&next.meant)?;
        let opened = self.gateway.open(&next.meant).await?;
        let threads = self.threads.prepare(opened.role.clone(), &bound.data);
        let threads = threads.map_err(|error| internal("the listeners cannot be shared", error))?;
        // From here on nothing fails.
        self.gateway.apply(&next.meant, opened);
        self.threads.apply(threads).await;
        self.bound = bound;
        self.file.store(Arc::new(next));
        Ok(changes)
    }
}

fn refuse<T>(reason: Reason, message: &str) -> Result<T, Error> {
    Err(Error::new(reason, message.to_owned()))
}
