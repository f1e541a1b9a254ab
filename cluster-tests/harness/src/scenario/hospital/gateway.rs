//! A simulated gateway: a real identity that sends numbered, linked records to the collector.

use std::path::Path;
use std::time::Duration;

use collector_api::CollectorClient;
use collector_api::limits::REPORT_BYTES_MAX;
use collector_api::v1::record::Event;
use collector_api::v1::{Activity, Record, ReportRequest};
use common::error::Error;
use kms_client::Client;
use kms_client::model::GatewayRole;
use net::identity::{IdentityDir, Role};
use prost::Message;
use ring::digest::{SHA256, digest};

/// A gateway that forwards nothing and reports what it is told to. A clone is a copy of its state,
/// as a restored host has it.
#[derive(Clone)]
pub struct SimulatedGateway {
    pub id: String,
    /// Its client of the cluster.
    pub client: Client,
    /// Its client of the registered collector.
    pub collector: CollectorClient,
    /// The number of its last record.
    pub sequence: u64,
    /// The encoded records that are not acknowledged.
    pub unsent: Vec<Vec<u8>>,
    /// By how much its clock is ahead.
    pub clock_offset_ms: i64,
    log_id: u64,
    /// Varies the traffic that it reports.
    pub(super) random: fastrand::Rng,
    previous_sha256: Vec<u8>,
}

impl SimulatedGateway {
    /// Joins the cluster with an identity in `dir`, and announces itself.
    ///
    /// # Panics
    /// When the cluster refuses.
    pub async fn join(operator: &Client, dir: &Path, id: &str, role: GatewayRole) -> Self {
        let client = enroll(operator, dir, Role::Gateway, id).await;
        let address = (role == GatewayRole::Core).then(|| format!("{id}.invalid:7200"));
        let announced = client.announce_gateway(role, address.as_deref()).await;
        announced.expect("a gateway may announce itself");
        Self {
            id: id.to_owned(),
            collector: connect(operator, &client).await,
            client,
            sequence: 0,
            unsent: Vec::new(),
            clock_offset_ms: 0,
            log_id: testkit::random::unique(),
            random: testkit::random::generator_for(id),
            previous_sha256: Vec::new(),
        }
    }

    /// Appends a record to its log.
    pub fn log(&mut self, time_ms: u64, device_id: &str, event: Event) {
        self.sequence += 1;
        let record = Record {
            log_id: self.log_id,
            sequence: self.sequence,
            previous_sha256: std::mem::take(&mut self.previous_sha256),
            time_ms,
            device_id: device_id.to_owned(),
            event: Some(event),
        };
        let bytes = record.encode_to_vec();
        self.previous_sha256 = digest(&SHA256, &bytes).as_ref().to_vec();
        self.unsent.push(bytes);
    }

    /// Whether its unsent records fill a report.
    pub fn has_full_report(&self) -> bool {
        self.unsent.iter().map(Vec::len).sum::<usize>() >= REPORT_BYTES_MAX
    }

    /// Sends one report; `more` records follow those in its log.
    ///
    /// # Errors
    /// What the collector answers; the records then stay unsent.
    pub async fn report(&mut self, more: u64, activity: Vec<Activity>) -> Result<(), Error> {
        let mut bytes = 0;
        let records = self.unsent.iter().take_while(|record| {
            bytes += record.len();
            bytes <= REPORT_BYTES_MAX
        });
        let records: Vec<_> = records.cloned().collect();
        let count = records.len();
        let request = ReportRequest {
            records,
            now_ms: sys::clock::wall_ms().saturating_add_signed(self.clock_offset_ms),
            backlog: (self.unsent.len() - count) as u64 + more,
            activity,
            ..ReportRequest::default()
        };
        self.collector.report(request).await?;
        self.unsent.drain(..count);
        Ok(())
    }

    /// Reports until its log is acknowledged, at least once.
    ///
    /// # Panics
    /// When the collector refuses, or does not answer in time.
    pub async fn send_all(&mut self) {
        self.send_while(0, |gateway| !gateway.unsent.is_empty())
            .await;
    }

    /// Reports once, and again for as long as `is_due`; `more` records follow those in its log.
    ///
    /// # Panics
    /// As [`Self::send_all`].
    pub async fn send_while(&mut self, more: u64, is_due: fn(&Self) -> bool) {
        let mut answered = sys::clock::monotonic();
        loop {
            match self.report(more, Vec::new()).await {
                Ok(()) if is_due(self) => answered = sys::clock::monotonic(),
                Ok(()) => return,
                Err(error) => {
                    let has_time = answered.elapsed() < crate::process::wait::DEADLINE;
                    assert!(
                        error.reason().may_pass() && has_time,
                        "{}: {error}",
                        self.id
                    );
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            }
        }
    }
}

/// Makes a new identity in `dir`.
///
/// # Panics
/// When the cluster refuses.
pub async fn enroll(operator: &Client, dir: &Path, role: Role, id: &str) -> Client {
    let token = operator
        .create_join_token(role, Some(id), Duration::from_secs(600))
        .await;
    let token = token.expect("an operator may invite").token;
    let status = operator.cluster_status().await.expect("the cluster serves");
    let address = &status.nodes[0].join_address;
    sys::file::create_dirs(dir, 0o700).expect("a folder of ours");
    let folder = IdentityDir::new(dir);
    let request = folder.create_csr().expect("a folder of ours");
    let joined = kms_client::join::join(address, &token, &request, None).await;
    joined
        .and_then(|it| it.store(&folder))
        .expect("the token is new");
    Client::open(dir).expect("the identity was stored")
}

/// A client of the registered collector, under the identity of `client`.
///
/// # Panics
/// When no collector is registered.
pub async fn connect(operator: &Client, client: &Client) -> CollectorClient {
    let endpoint = operator
        .collector_endpoint()
        .await
        .expect("the cluster serves");
    let endpoint = endpoint.expect("a collector is registered");
    let client = client.clone();
    CollectorClient::new(&endpoint.address, &endpoint.id, move || client.identity())
        .expect("the address was checked")
}
