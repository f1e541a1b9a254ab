//! Makes clusters of nodes in this process and clients for them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use common::reason::Reason;
use envelope::token::JoinToken;
use kms_client::Client;
use kms_client::model::{NodeRole, NodeStatus};
use kms_server::config::{ConfigFile, FileSealSection, ListenSection, SealSection, TimerFactor};
use kms_server::{Config, InitOptions, NodeError, Operator};
use net::identity::{Endpoint, IdentityDir, NodeId, Role};
use net::join::{Joined, NodeAddresses};
use rustls_pki_types::CertificateDer;
use sys::port::ReservedPort;
use tempfile::TempDir;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// Long enough for everything here on the slowest machine that runs the tests.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// The lifetime of the tests' join tokens.
pub(crate) const TTL: Duration = Duration::from_secs(60);

/// How long a client repeats a call whose refusal may pass, where a test expects that refusal.
pub(crate) const REFUSAL_DEADLINE: Duration = Duration::from_secs(3);

/// The timers of all clusters but those of [`Cluster::electing_three`].
pub(crate) const SLOW_TIMERS: TimerFactor = TimerFactor::new(testkit::timers::FACTOR);

/// A cluster and its first operator.
pub(crate) struct Cluster {
    pub(crate) dir: TempDir,
    pub(crate) nodes: Vec<RunningNode>,
    /// How long gateways' leases run; none for the product's own time.
    lease: Option<Duration>,
    timer_factor: TimerFactor,
    /// What it was begun with, as the first node kept it until its first start.
    pub(crate) genesis: Vec<u8>,
}

/// A node that runs in this process.
pub(crate) struct RunningNode {
    pub(crate) file: ConfigFile,
    stop: Option<oneshot::Sender<()>>,
    task: Option<JoinHandle<Result<(), NodeError>>>,
}

impl Cluster {
    /// A new cluster of one node, running.
    pub(crate) async fn of_one() -> Self {
        Self::leasing(None).await
    }

    /// A new cluster of one node, whose leases run for `lease`.
    pub(crate) async fn leasing(lease: Option<Duration>) -> Self {
        Self::begin(lease, SLOW_TIMERS).await
    }

    async fn begin(lease: Option<Duration>, timer_factor: TimerFactor) -> Self {
        init_logging();
        // Both ends of each connection are in this process.
        sys::harden::raise_open_files().unwrap();
        let dir = tempfile::tempdir().unwrap();
        let file = config_file(dir.path(), 1);
        let operator = IdentityDir::new(dir.path().join("operator"));
        let made = kms_server::init(InitOptions {
            config: Config::from_file(file.clone()).unwrap(),
            trust_domain: "ward.test".to_owned(),
            operator: Operator {
                id: "admin".into(),
                csr_der: operator.create_csr().unwrap(),
            },
        })
        .await
        .unwrap();
        let ca: Vec<_> = made.ca_der.into_iter().map(CertificateDer::from).collect();
        let certificate = CertificateDer::from(made.operator_certificate_der);
        operator.store_certificate(&certificate, &ca).unwrap();
        let genesis = std::fs::read(file.data_dir.join("genesis.bin")).unwrap();
        let mut cluster = Self {
            dir,
            genesis,
            nodes: Vec::new(),
            lease,
            timer_factor,
        };
        cluster.nodes.push(cluster.start_from(file).await);
        cluster.store_endpoints();
        cluster
    }

    pub(crate) fn operator(&self) -> Client {
        retrying_client(&self.dir.path().join("operator")).unwrap()
    }

    /// The operator's client that talks to node `n` alone.
    pub(crate) fn operator_at(&self, n: u64) -> Client {
        self.client_at("operator", n, self.timer_factor.scale(REFUSAL_DEADLINE))
    }

    /// As [`Self::operator_at`], for a test that expects a refusal which the client repeats.
    pub(crate) fn refused_operator_at(&self, n: u64) -> Client {
        self.client_at("operator", n, REFUSAL_DEADLINE)
    }

    /// The client of `folder` that talks to node `n` alone. One attempt may take all of `deadline`.
    pub(crate) fn client_at(&self, folder: &str, n: u64, deadline: Duration) -> Client {
        let dir = self.dir.path().join(folder);
        let builder = Client::builder().dir(dir).only_node(n).deadline(deadline);
        builder.open().unwrap()
    }

    /// A new cluster of three nodes, all of them voters.
    pub(crate) async fn of_three() -> Self {
        Self::three_leasing(None).await
    }

    /// A new cluster of three voters, whose leases run for `lease`.
    pub(crate) async fn three_leasing(lease: Option<Duration>) -> Self {
        Self::leasing(lease).await.grow_to_three().await
    }

    /// A new cluster of three voters with the product's timers, for a test that waits for an
    /// election or for the loss of the quorum. On a busy machine its leader may change at any time.
    pub(crate) async fn electing_three() -> Self {
        let cluster = Self::begin(None, TimerFactor::ONE).await;
        cluster.grow_to_three().await
    }

    async fn grow_to_three(mut self) -> Self {
        self.add_node().await;
        self.add_node().await;
        let client = self.operator();
        eventually("all three vote and are unsealed", || async {
            let Ok(status) = client.cluster_status().await else {
                return false;
            };
            let votes = |node: &NodeStatus| {
                matches!(node.role, NodeRole::Leader | NodeRole::Follower) && !node.sealed
            };
            status.nodes.len() == 3 && status.nodes.iter().all(votes)
        })
        .await;
        self
    }

    /// Starts the stopped node at this position again, with the settings that its `file` has now.
    pub(crate) async fn start_node(&mut self, at: usize) {
        self.nodes[at] = self.start_from(self.nodes[at].file.clone()).await;
    }

    async fn start_from(&self, file: ConfigFile) -> RunningNode {
        RunningNode::start_with(file, |config| {
            config.lease = self.lease.unwrap_or(config.lease);
            config.timer_factor = self.timer_factor;
        })
        .await
    }

    /// Lets one more node join, and starts it.
    pub(crate) async fn add_node(&mut self) {
        let n = self.nodes.len() as u64 + 1;
        let file = config_file(self.dir.path(), n);
        let token = self
            .operator()
            .create_join_token(Role::Node, None, TTL)
            .await
            .unwrap();
        let config = Config::from_file(file.clone()).unwrap();
        let exchange = async |csr_der: &[u8], addresses: &NodeAddresses| {
            self.join_at_leader(&token.token, csr_der, Some(addresses))
                .await
        };
        let joined = kms_server::join(config, exchange).await.unwrap();
        assert_eq!(joined.node_id, n);
        let node = self.start_from(file).await;
        self.nodes.push(node);
        self.store_endpoints();
    }

    /// Joins a new identity and opens its client.
    pub(crate) async fn enlist(&self, role: Role, id: &str) -> Client {
        self.enlist_in(role, id, &format!("{role}-{id}")).await
    }

    /// As [`Self::enlist`], once more: with another key, in a folder of its own.
    pub(crate) async fn enlist_again(&self, role: Role, id: &str) -> Client {
        self.enlist_in(role, id, &format!("{role}-{id}-anew")).await
    }

    async fn enlist_in(&self, role: Role, id: &str, folder: &str) -> Client {
        let token = self
            .operator()
            .create_join_token(role, Some(id), TTL)
            .await
            .unwrap()
            .token;
        self.join_with(&token, folder).await.unwrap()
    }

    /// Joins with a token, and opens the new identity's client.
    pub(crate) async fn join_with(
        &self,
        token: &kms_client::JoinToken,
        folder: &str,
    ) -> kms_client::Result<Client> {
        let folder = IdentityDir::new(self.dir.path().join(folder));
        let csr = folder.create_csr().unwrap();
        let joined = self.join_at_leader(token, &csr, None).await?;
        joined.store(&folder).unwrap();
        retrying_client(folder.path())
    }

    /// Asks each node in turn, since on a busy machine the first may lose its leadership.
    async fn join_at_leader(
        &self,
        token: &JoinToken,
        csr_der: &[u8],
        addresses: Option<&NodeAddresses>,
    ) -> kms_client::Result<Joined> {
        let try_each = async || {
            for node in &self.nodes {
                let endpoint = &node.file.listen.join;
                let answer = kms_client::join::join(endpoint, token, csr_der, addresses).await;

                let refusal = answer.as_ref().err().map(|error| error.reason());
                if !matches!(refusal, Some(Reason::NotLeader | Reason::NoLeader)) {
                    return Some(answer);
                }
            }
            None
        };
        testkit::wait::until_async("a leader answers the request to join", try_each).await
    }

    /// Writes where the nodes are into the operator's folder.
    pub(crate) fn store_endpoints(&self) {
        let endpoint = |(at, node): (usize, &RunningNode)| Endpoint {
            node_id: NodeId(at as u64 + 1),
            api: node.file.listen.api.clone(),
            join: Some(node.file.listen.join.clone()),
        };
        let endpoints: Vec<_> = self.nodes.iter().enumerate().map(endpoint).collect();
        let operator = IdentityDir::new(self.dir.path().join("operator"));
        operator.store_endpoints(&endpoints).unwrap();
    }

    /// Stops every node, in order.
    pub(crate) async fn stop(mut self) {
        for node in &mut self.nodes {
            node.stop().await;
        }
    }
}

impl RunningNode {
    /// Starts the node of `file` and waits until it is ready, or sealed. It has the product's
    /// timers: to a node of a cluster, [`Cluster::start_node`] gives those of the others.
    pub(crate) async fn start(file: ConfigFile) -> Self {
        Self::start_with(file, |_| {}).await
    }

    /// As [`Self::start`], with settings that no file can have.
    pub(crate) async fn start_with(file: ConfigFile, change: impl FnOnce(&mut Config)) -> Self {
        let (stop, stopped) = oneshot::channel::<()>();
        let mut config = Config::from_file(file.clone()).unwrap();
        change(&mut config);
        config.destruction_wait_min_s = 0;
        let running = kms_server::run_until(config, async move {
            stopped.await.unwrap_or(());
            Ok(())
        });
        let task = sys::task::spawn("node", running);
        let mut node = Self {
            file,
            stop: Some(stop),
            task: Some(task),
        };
        node.wait_ready().await;
        node
    }

    /// Stops the node and asserts that it ended well.
    pub(crate) async fn stop(&mut self) {
        drop(self.stop.take());
        let task = self.task.take().expect("a node is stopped once");
        tokio::time::timeout(TIMEOUT, task)
            .await
            .expect("stops in time")
            .unwrap()
            .unwrap();
    }

    /// Waits until `/ready` says that the node has started, even if it cannot serve; fails with
    /// the node's own error once it has ended.
    async fn wait_ready(&mut self) {
        let address = self.file.listen.ops.clone();
        let task = self.task.as_mut().expect("a node that was not stopped");
        let ready = eventually("the node is ready", || async {
            let page = get(&address, "/ready").await;
            page.is_some_and(|page| page.contains("ready") && !page.contains("starts or stops"))
        });
        tokio::select! {
            () = ready => {}
            ended = task => panic!("the node ended: {ended:?}"),
        }
    }
}

/// Opens a client whose calls outlast the repeated elections of a busy machine.
fn retrying_client(dir: &Path) -> kms_client::Result<Client> {
    Client::builder().dir(dir).deadline(TIMEOUT).open()
}

/// The settings of node `n` below `dir`, on free ports.
pub(crate) fn config_file(dir: &Path, n: u64) -> ConfigFile {
    ConfigFile {
        one_machine: false,
        require_hybrid_key_exchange: false,
        data_dir: dir.join(format!("node-{n}")),
        listen: ListenSection {
            api: free_address(),
            peer: free_address(),
            join: free_address(),
            ops: free_address(),
        },
        advertise: None,
        seal: SealSection {
            file: Some(FileSealSection { path: seal(dir) }),
            pkcs11: None,
        },
        backup: None,
        membership: None,
        log: None,
        peers: Vec::new(),
    }
}

/// The seal's secret of a cluster below `dir`.
pub(crate) fn seal(dir: &Path) -> PathBuf {
    dir.join("seal/root")
}

/// An address on a port that nobody else is given while this process lives, also while a node that
/// has it is restarted.
fn free_address() -> String {
    ReservedPort::take_for_good()
        .expect("a free port")
        .to_string()
}

/// One GET over plain HTTP, answered whole; none when nobody listens.
pub(crate) async fn get(address: &str, path: &str) -> Option<String> {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let mut stream = tokio::net::TcpStream::connect(address).await.ok()?;
    let request = format!("GET {path} HTTP/1.1\r\nhost: ops\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.ok()?;
    let mut page = String::new();
    stream.read_to_string(&mut page).await.ok()?;
    Some(page)
}

pub(crate) async fn eventually<F: Future<Output = bool>>(
    what: &str,
    mut condition: impl FnMut() -> F,
) {
    testkit::wait::until_async(what, async || condition().await.then_some(())).await;
}

/// Shows the nodes' logs with `WARD_LOG=debug`.
fn init_logging() {
    let filter = tracing_subscriber::EnvFilter::try_from_env("WARD_LOG");
    if let Ok(filter) = filter {
        let subscriber = tracing_subscriber::fmt()
            .with_env_filter(filter)
            .with_test_writer();
        // Another test of this process may have done it.
        drop(subscriber.try_init());
    }
}

/// Joins a node with the client library, as the tool does.
pub(crate) async fn join_node(
    config: Config,
    endpoint: &str,
    token: &JoinToken,
) -> Result<kms_server::Joined, NodeError> {
    let exchange = async |csr_der: &[u8], addresses: &NodeAddresses| {
        kms_client::join::join(endpoint, token, csr_der, Some(addresses)).await
    };
    kms_server::join(config, exchange).await
}
