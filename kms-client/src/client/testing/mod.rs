//! A mock node for tests of gateways and of restores. It serves what a gateway calls, from a state
//! that the test changes, and records the calls. Like a node of the first release, it answers
//! requests of any generation.

pub(crate) mod listener;
mod services;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use common::generation::Generation;
use net::identity::{Endpoint, Identity, Incarnation, NodeId, Role};
use net::tls::{self, ALPN_H2, ExpectedPeer, ExpiryCheck};
use sys::task::AbortOnDrop;
use tokio::net::TcpListener;

use crate::model::ContainLevel;

/// A mock KMS node for tests; it serves from a `MockState` until it is dropped.
pub struct MockNode {
    endpoint: Endpoint,
    shared: Shared,
    _server: AbortOnDrop<()>,
}

/// What a mock node answers, and what it has received.
#[derive(Debug, Default)]
pub struct MockState {
    /// That of all its indexes.
    pub generation: Generation,
    /// The level and the epoch of each device's order. The revision is the epoch plus one.
    pub devices: BTreeMap<String, (ContainLevel, u64)>,
    /// The ended incarnations. Only the first event of a watch has them.
    pub former: Vec<Incarnation>,
    /// Whether it refuses every call, and ends its watches.
    pub is_down: bool,
    /// Whether it records ReportOrders, and then refuses it.
    pub refuses_reports: bool,
    /// The calls that it has received while it was up.
    pub calls: Vec<Call>,
    /// The generation in the metadata of each of them.
    pub call_generations: Vec<Option<u32>>,
}

/// A call that a mock node has received.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(
    missing_docs,
    reason = "they are named after the RPCs and their fields"
)]
pub enum Call {
    Acknowledge {
        generation: u32,
        device: String,
        epoch: u64,
    },
    Announce,
    IssueCertificate {
        device: String,
    },
    ListDevices,
    RenewLease {
        generation: u32,
        archive_without_store: bool,
    },
    ReportOrders {
        orders: usize,
        former: usize,
        last: bool,
    },
    Status,
    UseKeys,
    Watch,
}

#[derive(Clone)]
struct Shared(Arc<Mutex<MockState>>);

impl MockNode {
    /// Starts a node with this identity on a free port of 127.0.0.1.
    ///
    /// # Errors
    ///
    /// The identity is not a node's, or no port is free.
    pub async fn start(identity: &Identity, state: MockState) -> Result<Self, Box<dyn Error>> {
        let callers = ExpectedPeer::of(identity.id().trust_domain(), &[Role::Gateway]);
        let config = tls::server_config(identity, callers, ExpiryCheck::Checked, ALPN_H2)?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let endpoint = Endpoint {
            node_id: NodeId(identity.id().id().parse()?),
            api: listener.local_addr()?.to_string(),
            join: None,
        };
        let shared = Shared(Arc::new(Mutex::new(state)));
        let serving = services::serve(shared.clone(), listener, config);
        Ok(Self {
            endpoint,
            shared,
            _server: AbortOnDrop(sys::task::spawn("mock-node", serving)),
        })
    }

    /// Returns the node's id and the address it listens on.
    #[must_use]
    pub fn endpoint(&self) -> Endpoint {
        self.endpoint.clone()
    }

    /// Its state. It answers nothing while the guard exists.
    pub fn state(&self) -> MutexGuard<'_, MockState> {
        self.shared.lock()
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, MockState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
