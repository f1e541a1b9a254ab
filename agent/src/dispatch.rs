//! The agent, and the path of one request through it.

use std::sync::Arc;

use futures::future::BoxFuture;
use http::StatusCode;
use hyper::body::Incoming;
use kms_client::identity::Role;
use kms_client::internal::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use kms_client::{Client, Error};
use tokio::sync::Semaphore;

use crate::archive::{ArchiveSource, Archives};
use crate::guard::{self, Guard, Transport};
use crate::health::Health;
use crate::limits::BODIES_BYTES_MAX;
use crate::mounts::{Engine, MountOption, Mounts};
use crate::request::{Request, read_body};
use crate::response::{Refusal, Response, Result};
use crate::transit::Transit;
use crate::{kv, system, token};

/// What an agent serves, and to whom.
pub struct Settings {
    pub transport: Transport,
    /// What the application sends with each request.
    pub token: String,
    /// The mounts of the transit engine; if there is none, `transit`.
    pub transit: Vec<MountOption>,
    /// The mounts of KV version 2; if there is none, `secret`.
    pub kv: Vec<MountOption>,
    pub archive: Option<Arc<dyn ArchiveSource>>,
}

/// An agent that is ready to be [served](crate::serve).
pub struct Agent {
    client: Client,
    guard: Guard,
    mounts: Mounts,
    transit: Transit,
    write_locks: kv::WriteLocks,
    archives: Archives,
    health: Health,
    body_bytes: Semaphore,
}

impl Agent {
    /// Checks the settings. It does not contact the cluster, which may start later.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for an identity that is no application's, and for mounts that overlap.
    pub fn new(client: Client, settings: Settings) -> std::result::Result<Self, Error> {
        let id = client.id();
        if id.role() != Role::App {
            return Err(Error::invalid(format!(
                "this identity is {}:{}, and the agent lends its identity to whoever has the \
                 token: enroll an application (`ward token add ID --role app`), and name its \
                 folder with --data-dir",
                id.role().as_str(),
                id.id()
            )));
        }
        Ok(Self {
            guard: Guard::new(settings.transport, settings.token),
            mounts: Mounts::new(id.id(), &settings.transit, &settings.kv)?,
            transit: Transit::new(&client),
            write_locks: kv::WriteLocks::new(),
            archives: Archives::new(settings.archive),
            health: Health::default(),
            body_bytes: Semaphore::new(BODIES_BYTES_MAX),
            client,
        })
    }

    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    pub(crate) fn guard(&self) -> &Guard {
        &self.guard
    }

    #[inline(never)]
    pub(crate) fn respond(
        &self,
        request: http::Request<Incoming>,
        has_token: bool,
    ) -> BoxFuture<'_, Response> {
        // An `async fn` is compiled in the crate that polls it. Boxed here, the handlers are
        // compiled once, and with this crate's optimisation level instead of the tool's.
        Box::pin(async move {
            let served = self.admit(request, has_token).await;
            served
                .inspect_err(log)
                .unwrap_or_else(Refusal::into_response)
        })
    }

    async fn admit(&self, request: http::Request<Incoming>, has_token: bool) -> Result {
        let (head, body) = request.into_parts();
        self.guard.check_sender(&head.headers)?;
        if Health::serves(head.uri.path()) {
            let request = Request::parse(&head, bytes::Bytes::new())?;
            return Box::pin(self.health.respond(&self.client, &request)).await;
        }
        if !has_token {
            let why = "send the content of the agent's token file as X-Vault-Token";
            return Err(Refusal::denied(why));
        }
        let (body, _permits) = read_body(body, &self.body_bytes).await?;
        guard::check_features(&head.headers)?;
        self.route(Request::parse(&head, body)?).await
    }

    async fn route(&self, mut request: Request) -> Result {
        let client = &self.client;
        let path = std::mem::take(&mut request.path);
        if let Some((mount, rest)) = self.mounts.find(&path) {
            return match mount.engine {
                Engine::Transit => self.transit.respond(&mount.prefix, rest, request).await,
                Engine::Kv => {
                    let client = &client.with_own_warnings();
                    let locks = &self.write_locks;
                    Box::pin(kv::respond(client, locks, &mount.prefix, rest, request)).await
                }
            };
        }
        match path.split_once('/') {
            Some(("sys", rest)) => system::respond(&self.mounts, rest, &request),
            Some(("auth", rest)) => {
                Box::pin(token::respond(client, self.guard.token(), rest, &request)).await
            }
            Some(("ward", rest)) => Box::pin(self.archives.respond(client, rest, request)).await,
            Some(_) | None => Err(Refusal::unknown_path(&self.mounts.remedy())),
        }
    }
}

/// Logs the refusals that an operator must know of. Their messages have nothing of the request.
fn log(refusal: &Refusal) {
    static REFUSED: Repeats<String> = Repeats::new(1, REPEATED_LINE_PERIOD);
    let status = refusal.status;
    let why = &refusal.message;
    let is_of_caller = [StatusCode::FORBIDDEN, StatusCode::TOO_MANY_REQUESTS].contains(&status);
    if (is_of_caller || status.is_server_error())
        && let Some(Line { left_out }) = REFUSED.next(why.clone())
    {
        tracing::warn!(
            status = status.as_u16(),
            left_out,
            "a request was refused: {why}"
        );
    }
}
