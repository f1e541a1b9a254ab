//! Taking up the settings file again, or the cluster's routes. Everything that may fail comes
//! first; then all of it is taken, and until then nothing has changed (ADR 0034).

use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;

use super::cluster_routes::{RouteEvent, RoutePlan};
use super::control_plane::PreparedConfig;
use super::internal;
use super::lifecycle::GatewayProcess;
use super::listeners::Listeners;
use crate::config::{Config, ConfigDiff, LoadedConfig};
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
            self.update_routes(RouteEvent::Retry).await;
            return Ok(changes);
        }
        self.refuse_conflicts(&next.meant)?;
        let listeners = self.bound.extension(&next.meant);
        let mut plan = self.routes.plan(&next.meant, listeners).await;
        let (bound, opened) = self.open(&mut plan).await?;
        opened.check_tls()?;
        self.gateway.certify(&opened).await;
        self.switch_to(plan.config(), bound, opened).await?;
        self.gateway.apply_collector(&next.meant).await;
        next.meant.log_warnings();
        self.file.store(Arc::new(next));
        self.routes.commit(plan);
        self.routes.save_and_report(
            &self.state_dir(),
            &self.gateway.device_table(),
            self.gateway.health(),
        );
        Ok(changes)
    }

    /// Narrower bounds are the administrator's decision, and end the entries outside them. Anything
    /// else that would end one is taken for a mistake.
    fn refuse_conflicts(&self, next: &Config) -> Result<(), Error> {
        let listeners = self.bound.extension(next);
        let conflicts = self.routes.conflicts_with(next, listeners);
        let Some(first) = conflicts.first() else {
            return Ok(());
        };
        let others = match conflicts.len() - 1 {
            0 => String::new(),
            others => format!(" (and {others} more)"),
        };
        let message = format!(
            "{} would end the cluster's {}{others}, which is in force: {}",
            self.file.load().path().display(),
            first.entry,
            first.message
        );
        refuse(Reason::InvalidArgument, &message)
    }

    /// Applies what can be applied of the cluster's routes and services, and reports the rest.
    pub(super) async fn update_routes(&mut self, event: RouteEvent) {
        let file = self.file.load_full();
        let file = &file.meant;
        match event {
            RouteEvent::Update(generation, update, reverse) => {
                self.routes.receive(generation, update, reverse, file);
            }
            RouteEvent::Retry => self.routes.expire_replaced(file),
        }
        self.routes.follow_server_names(file);

        // A successor has the listeners of now, and reads the saved routes. Should it fail, the
        // next retry applies the table.
        if self.state.is_stopping() || self.upgrade.is_in_progress() {
            return;
        }
        if self.routes.needs_plan(file) {
            let listeners = self.bound.extension(file);
            let mut plan = self.routes.plan(file, listeners).await;
            match self.apply_routes(&mut plan).await {
                Ok(()) => self.routes.commit(plan),
                Err(error) => self.routes.abandon(plan, error.message()),
            }
        }
        self.routes.save_and_report(
            &file.state_dir,
            &self.gateway.device_table(),
            self.gateway.health(),
        );
    }

    /// Waits for no certificate: one device would delay all others. The report does.
    async fn apply_routes(&mut self, plan: &mut RoutePlan) -> Result<(), Error> {
        if !self.routes.is_changed_by(plan) {
            return Ok(());
        }
        let (bound, opened) = self.open(plan).await?;
        self.switch_to(plan.config(), bound, opened).await
    }

    /// Binds and reads what a plan names. Nothing changes yet.
    async fn open(&self, plan: &mut RoutePlan) -> Result<(Listeners, PreparedConfig), Error> {
        let new = plan.take_listeners();
        let bound = self.bound.rebound(plan.config(), new)?;
        Ok((bound, self.gateway.open(plan.config()).await?))
    }

    /// Changes all or nothing.
    async fn switch_to(
        &mut self,
        config: &Config,
        bound: Listeners,
        opened: PreparedConfig,
    ) -> Result<(), Error> {
        let threads = self
            .threads
            .prepare(opened.role.clone(), &bound.data, &bound.ports);
        let threads = threads.map_err(|error| internal("the listeners cannot be shared", error))?;
        // From here on nothing fails.
        self.gateway.apply(config, opened);
        self.threads.apply(threads).await;
        self.bound = bound;
        Ok(())
    }
}

fn refuse<T>(reason: Reason, message: &str) -> Result<T, Error> {
    Err(Error::new(reason, message.to_owned()))
}
