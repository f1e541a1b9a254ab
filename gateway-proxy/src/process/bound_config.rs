//! The first step of a start: adds the saved routes of the cluster to the settings file, and binds
//! the listeners of both.

use common::error::Error;

use super::cluster_routes::{ClusterRoutes, OneMachine};
use super::host_names;
use super::listeners::{Listeners, NewListeners};
use crate::config::{Config, LoadedConfig};
use crate::socket::InheritedListeners;

pub(super) struct BoundConfig {
    pub(super) file: LoadedConfig,
    pub(super) routes: ClusterRoutes,
    /// The file with those of the routes that can be applied.
    pub(super) config: Config,
    pub(super) bound: Listeners,
}

impl BoundConfig {
    /// Only what the file names can make it fail.
    pub(super) async fn bind(
        file: LoadedConfig,
        machine: OneMachine,
        mut handed: InheritedListeners,
    ) -> Result<Self, Error> {
        file.meant.log_warnings();
        host_names::restore(&file.meant.state_dir);

        let mut routes = ClusterRoutes::load(&file.meant.state_dir, machine);
        let listeners = NewListeners::beside(handed.left(), &file.meant);
        let listeners = listeners.with_ports(handed.ports());
        let mut plan = routes.plan(&file.meant, listeners).await;
        handed.append(plan.take_listeners());
        let config = plan.config().clone();
        let bound = Listeners::start(&config, handed)?;
        routes.commit(plan);
        Ok(Self {
            file,
            routes,
            config,
            bound,
        })
    }
}
