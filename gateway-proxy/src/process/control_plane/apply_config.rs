//! Going over to another configuration: first what may take time or fail, then what changes. Called
//! by a reload, and for the cluster's routes.

use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use net::identity::{Identity, Role as SpiffeRole};
use net::tls::ExpectedPeer;

use super::{ControlPlane, DataPlane};
use crate::admission::DeviceTable;
use crate::config::{Config, RoleConfig};
use crate::core::PreparedServices;
use crate::edge::EdgeRoutes;
use crate::limits::RELOAD_CERTIFICATE_TIMEOUT;
use crate::socket::tls::files::FilesError;

/// What the gateway would do by another configuration.
pub(in crate::process) struct PreparedConfig {
    pub(in crate::process) role: DataPlane,
    core: Option<PreparedServices>,
}

impl PreparedConfig {
    /// Reads what the configuration names on disk.
    fn open(
        config: &Config,
        identity: &Identity,
        device_table: &DeviceTable,
        now: DataPlane,
    ) -> Result<Self, Error> {
        match (now, &config.role) {
            (
                DataPlane::Edge {
                    shared,
                    edge_routes,
                },
                RoleConfig::Edge(_),
            ) => {
                let edge_routes = open_routes(config, identity, device_table, &edge_routes);
                let role = DataPlane::Edge {
                    shared,
                    edge_routes,
                };
                Ok(Self { role, core: None })
            }
            (DataPlane::Core { shared, .. }, RoleConfig::Core(core)) => {
                let reverse = core.reverse.clone();
                let core = Some(shared.open(core));
                let role = DataPlane::Core { shared, reverse };
                Ok(Self { role, core })
            }
            (DataPlane::Edge { .. }, RoleConfig::Core(_))
            | (DataPlane::Core { .. }, RoleConfig::Edge(_)) => {
                Err(Error::new(Reason::InvalidArgument, "`role` cannot change"))
            }
        }
    }

    /// Makes sure that all certificate files can be used.
    pub(in crate::process) fn check_tls(&self) -> Result<(), Error> {
        if let DataPlane::Edge { edge_routes, .. } = &self.role {
            edge_routes.check_segments().map_err(unusable)?;
        }
        let core = self.core.as_ref();
        core.map_or(Ok(()), PreparedServices::check_tls)
            .map_err(unusable)
    }
}

impl DataPlane {
    /// The same, with nothing to accept for.
    pub(in crate::process) fn without_routes(&self) -> Self {
        match self {
            Self::Edge { shared, .. } => Self::Edge {
                shared: shared.clone(),
                edge_routes: EdgeRoutes::default(),
            },
            Self::Core { shared, .. } => Self::Core {
                shared: shared.clone(),
                reverse: Vec::new(),
            },
        }
    }
}

impl ControlPlane {
    /// What it would do by another configuration. Nothing changes yet.
    pub(in crate::process) async fn open(&self, config: &Config) -> Result<PreparedConfig, Error> {
        let config = config.clone();
        let identity = self.client.identity();
        let now = self.role.clone();
        let device_table = self.device_table();
        let open = move || PreparedConfig::open(&config, &identity, &device_table, now);
        tokio::task::spawn_blocking(open).await.map_err(|error| {
            let message = "the certificates could not be read";
            Error::new(Reason::Internal, message).with_source(error)
        })?
    }

    /// Gives the new devices of another configuration a moment to get their certificates.
    pub(in crate::process) async fn certify(&self, next: &PreparedConfig) {
        if let DataPlane::Edge { edge_routes, .. } = &next.role
            && *self.announced.borrow()
        {
            let device_table = self.device_table();
            let obtain = edge_routes
                .devices
                .obtain_missing(&self.client, &device_table);
            if tokio::time::timeout(RELOAD_CERTIFICATE_TIMEOUT, obtain)
                .await
                .is_err()
            {
                tracing::warn!("a device has no certificate yet; it is served once it has one");
            }
        }
    }

    /// Goes over to another configuration, with what [`open`](Self::open) has made of it.
    pub(in crate::process) fn apply(&mut self, config: &Config, next: PreparedConfig) {
        if let (
            DataPlane::Edge {
                edge_routes: former,
                ..
            },
            DataPlane::Edge { edge_routes, .. },
        ) = (&self.role, &next.role)
        {
            edge_routes.replace(former);
        }
        if let (DataPlane::Core { shared, .. }, Some(core)) = (&next.role, next.core) {
            shared.apply(core);
        }
        self.current_role.store(Arc::new(next.role.clone()));
        self.role = next.role;
        self.containment.serve(config);
        self.renew_device_certificates();
        self.watch_cores();
    }
}

fn unusable(error: FilesError) -> Error {
    let message = format!(
        "TLS is not usable with these settings: {}",
        common::error::with_causes(&error)
    );
    Error::new(Reason::InvalidArgument, message).with_source(error)
}

/// The routes of an edge's configuration; a core has none.
pub(super) fn open_routes(
    config: &Config,
    identity: &Identity,
    device_table: &DeviceTable,
    before: &EdgeRoutes,
) -> EdgeRoutes {
    let cores = ExpectedPeer::of(identity.id().trust_domain(), &[SpiffeRole::Gateway]);
    let cores = cores.but_none_of(device_table.former());
    match &config.role {
        RoleConfig::Edge(edge) => {
            EdgeRoutes::open(&config.state_dir, &cores, device_table, edge, before)
        }
        RoleConfig::Core(_) => EdgeRoutes::default(),
    }
}
