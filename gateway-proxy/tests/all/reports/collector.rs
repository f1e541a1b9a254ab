//! A collector that only records what gateways send it.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use collector_api::v1::record::Event;
use collector_api::v1::report_service_server::{ReportService, ReportServiceServer};
use collector_api::v1::{self, ReportRequest, ReportResponse};
use net::identity::Role;
use net::tls::{ALPN_H2, ExpectedPeer, ExpiryCheck, server_config};
use prost::Message;
use ring::digest::{SHA256, digest};
use tokio::io::DuplexStream;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tonic::{Request, Response, Status};

use crate::authority::{Authority, TRUST_DOMAIN};

/// Longer than any test's fake clock runs ahead.
pub(crate) const LIFETIME: Duration = Duration::from_secs(30 * 86_400);

pub(crate) struct Collector {
    pub(crate) address: SocketAddr,
    service: Service,
    _runtime: tokio::runtime::Runtime,
}

/// What it does with a report.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) enum Mode {
    #[default]
    Answer,
    Refuse,
    /// Stores it, and its answer is lost.
    LoseAnswer,
    Hang,
}

#[derive(Debug, Default)]
pub(crate) struct Received {
    mode: Mode,
    /// Each once, with its encoding.
    pub(crate) records: Vec<(v1::Record, Vec<u8>)>,
    known: HashSet<Vec<u8>>,
    pub(crate) repeated: usize,
    pub(crate) activity: Vec<v1::Activity>,
    /// What came before the record of its conversation. The real collector ignores that too.
    pub(crate) ignored_activity: Vec<v1::Activity>,
    /// Also those that it has not stored.
    pub(crate) reports: usize,
}

#[derive(Clone, Default)]
struct Service(Arc<(Mutex<Received>, Condvar)>);

impl Collector {
    /// Starts under this application id.
    pub(crate) fn start(authority: &Authority, id: &str) -> Self {
        let identity = authority.identity_until("app", id, LIFETIME);
        let gateways = ExpectedPeer::of(TRUST_DOMAIN, &[Role::Gateway]);
        let tls = server_config(&identity, gateways, ExpiryCheck::Checked, ALPN_H2).unwrap();
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let service = Service::default();
        let server = ReportServiceServer::new(service.clone());
        let incoming = futures::stream::unfold((listener, Arc::new(tls)), async |state| {
            let connection = accept(&state.0, TlsAcceptor::from(Arc::clone(&state.1))).await;
            Some((Ok::<_, std::io::Error>(connection), state))
        });
        let serve = tonic::transport::Server::builder().serve_with_incoming(server, incoming);
        sys::task::spawn_on(runtime.handle(), "collector", serve);
        Self {
            address,
            service,
            _runtime: runtime,
        }
    }

    pub(crate) fn set(&self, mode: Mode) {
        self.service.0.0.lock().unwrap().mode = mode;
    }

    /// Waits until what it has stored meets a condition.
    #[track_caller]
    pub(crate) fn until<T>(&self, what: &str, condition: impl Fn(&Received) -> Option<T>) -> T {
        let (received, changed) = &*self.service.0;
        let is_unmet = |received: &mut Received| condition(received).is_none();
        let timeout = Duration::from_secs(60);
        let waited = changed.wait_timeout_while(received.lock().unwrap(), timeout, is_unmet);
        let (received, _) = waited.unwrap();
        let Some(found) = condition(&received) else {
            let last: Vec<_> = received
                .records
                .iter()
                .rev()
                .take(30)
                .map(|it| &it.0)
                .collect();
            panic!("not within {timeout:?}: {what}; the last records: {last:#?}");
        };
        found
    }

    /// Waits for a refusal that meets a condition; returns its device, too.
    #[track_caller]
    pub(crate) fn refusal(&self, is_it: impl Fn(&v1::Refused) -> bool) -> (String, v1::Refused) {
        self.until("a refusal", |received| {
            let found = received.refusals().find(|(_, refused)| is_it(refused));
            found.map(|(device, refused)| (device.to_owned(), refused.clone()))
        })
    }

    /// Waits for a record of a conversation that meets a condition.
    #[track_caller]
    pub(crate) fn conversation(
        &self,
        is_it: impl Fn(&v1::ConversationSeen) -> bool,
    ) -> v1::ConversationSeen {
        self.until("a conversation", |reported| {
            reported.conversations().find(|it| is_it(it)).cloned()
        })
    }

    /// Waits until the counters add up to these flows, bytes sent and bytes received.
    #[track_caller]
    pub(crate) fn until_counted(&self, expected: [usize; 3]) {
        let counted = self.until("the counters", |received| {
            Some(received.traffic()).filter(|all| (0..3).all(|at| all[at] >= expected[at]))
        });
        assert_eq!(counted, expected);
    }
}

/// The events of one kind, with their devices.
macro_rules! events {
    ($received:expr, $kind:ident) => {
        $received
            .records
            .iter()
            .filter_map(|(record, _)| match &record.event {
                Some(Event::$kind(event)) => Some((record.device_id.as_str(), event)),
                _ => None,
            })
    };
}

impl Received {
    pub(crate) fn refusals(&self) -> impl Iterator<Item = (&str, &v1::Refused)> {
        events!(self, Refused)
    }

    pub(crate) fn conversations(&self) -> impl Iterator<Item = &v1::ConversationSeen> {
        events!(self, Conversation).map(|(_, seen)| seen)
    }

    pub(crate) fn certificates(&self) -> impl Iterator<Item = &v1::CertificateSeen> {
        events!(self, Certificate).map(|(_, seen)| seen)
    }

    pub(crate) fn counters(&self) -> impl Iterator<Item = &v1::Counters> {
        events!(self, Counters).map(|(_, counters)| counters)
    }

    pub(crate) fn gaps(&self) -> impl Iterator<Item = &v1::ArchiveGap> {
        events!(self, ArchiveGap).map(|(_, gap)| gap)
    }

    pub(crate) fn losses(&self) -> impl Iterator<Item = &v1::EventsLost> {
        events!(self, EventsLost).map(|(_, lost)| lost)
    }

    /// Whether each start has followed a crash.
    pub(crate) fn starts(&self) -> Vec<bool> {
        events!(self, Started)
            .map(|(_, it)| it.after_crash)
            .collect()
    }

    /// Each time that a fact of this name was stated, its value.
    pub(crate) fn facts(&self, name: &str) -> Vec<&str> {
        let facts = events!(self, Facts).flat_map(|(_, seen)| &seen.facts);
        facts
            .filter(|it| it.name == name)
            .map(|it| it.value.as_str())
            .collect()
    }

    /// Flows, bytes sent and bytes received of all conversations.
    pub(crate) fn traffic(&self) -> [usize; 3] {
        let all = self.counters().flat_map(|counters| &counters.conversations);
        let all = all.map(|it| [it.flows, it.bytes_sent, it.bytes_received]);
        all.fold([0; 3], |sum, more| {
            [0, 1, 2].map(|at| sum[at] + more[at] as usize)
        })
    }

    /// Asserts that each log has every number once, in order and linked, or names it as lost.
    /// Returns how many logs there are.
    pub(crate) fn check_logs(&self) -> usize {
        let ids: HashSet<_> = self.records.iter().map(|(it, _)| it.log_id).collect();
        for id in &ids {
            let mut last = 0;
            let mut sha256 = Vec::new();
            for (record, bytes) in self.records.iter().filter(|(it, _)| it.log_id == *id) {
                if record.sequence == last + 1 {
                    assert_eq!(record.previous_sha256, sha256, "{record:?}");
                } else {
                    let gap = (last + 1, record.sequence - 1);
                    let mut named = self
                        .losses()
                        .map(|it| (it.first_sequence, it.last_sequence));
                    assert!(named.any(|it| it == gap), "{gap:?} is not named");
                }
                (last, sha256) = (record.sequence, digest(&SHA256, bytes).as_ref().to_vec());
            }
        }
        ids.len()
    }

    fn store(&mut self, request: ReportRequest) {
        for bytes in request.records {
            if self.known.insert(bytes.clone()) {
                self.records
                    .push((v1::Record::decode(&bytes[..]).unwrap(), bytes))
            } else {
                self.repeated += 1
            }
        }

        for activity in request.activity {
            let is_known = |seen: &v1::ConversationSeen| seen.conversation == activity.conversation;
            if self.conversations().any(is_known) {
                self.activity.push(activity);
            } else {
                self.ignored_activity.push(activity);
            }
        }
    }
}

#[tonic::async_trait]
impl ReportService for Service {
    async fn report(
        &self,
        request: Request<ReportRequest>,
    ) -> Result<Response<ReportResponse>, Status> {
        let request = request.into_inner();
        let mode = {
            let mut received = self.0.0.lock().unwrap();
            received.reports += 1;
            let mode = match received.mode {
                Mode::LoseAnswer if request.records.is_empty() => Mode::Answer,
                mode @ (Mode::Answer | Mode::Refuse | Mode::LoseAnswer | Mode::Hang) => mode,
            };
            if let Mode::Answer | Mode::LoseAnswer = mode {
                received.store(request);
            }
            mode
        };
        self.0.1.notify_all();
        match mode {
            Mode::Answer => Ok(Response::new(ReportResponse::default())),
            Mode::Refuse | Mode::LoseAnswer => Err(Status::unavailable("switched off")),
            Mode::Hang => std::future::pending().await,
        }
    }
}

/// The next connection, without its TLS.
async fn accept(listener: &TcpListener, tls: TlsAcceptor) -> DuplexStream {
    let (tcp, _) = listener.accept().await.unwrap();
    let (mut outer, inner) = tokio::io::duplex(1 << 16);
    sys::task::spawn("connection", async move {
        let mut tls = tls.accept(tcp).await?;
        tokio::io::copy_bidirectional(&mut tls, &mut outer).await
    });
    inner
}
