//! A watch that does not end: it reconnects by itself, and yields a Resync each time.

use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use common::generation::Generation;
use common::reason::Reason;
use futures::future::BoxFuture;
use net::identity::Identity;
use sys::log::{Line, Repeats};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::{Status, Streaming};
use ward_proto::v1;
use ward_proto::v1::watch_service_client::WatchServiceClient;

use super::Client;
use super::backoff::Backoff;
use super::generation::request_in;
use super::nodes::{Route, Target};
use super::pace::Pace;
use crate::limits::{ATTEMPT_MAX, FAULT_LINE_PERIOD};
use crate::model::{
    WatchDetails, WatchEvent, details_from_wire, event_from_wire, former_from_wire,
};

/// Yields changes of keys and devices as they are applied. Made by [`Client::watch`].
pub struct Watch {
    client: Client,
    state: State,
    backoff: Backoff,
}

type Received = (WatchEvent, WatchDetails);

enum State {
    /// Stored across calls, so that a caller that gives up waiting does not start it over.
    Opening(BoxFuture<'static, Result<Open, Error>>),
    Open(Box<Open>),
}

struct Open {
    target: Target,
    /// The number of its channel.
    channel: u64,
    /// The event that was read while the stream was opened, until it is returned.
    first: Option<v1::WatchEvent>,
    events: Streaming<v1::WatchEvent>,
    /// A stream without an event until then is dropped.
    idle_deadline: Instant,
}

impl Client {
    /// Watches the cluster for changes of keys and devices. Nothing is sent before the first
    /// [`Watch::next`].
    ///
    /// ```no_run
    /// # async fn example(client: kms_client::Client) {
    /// use kms_client::model::WatchEventKind;
    ///
    /// let mut watch = client.watch();
    /// loop {
    ///     match watch.next().await.kind {
    ///         WatchEventKind::KeyChanged(change) => println!("{} changed", change.key_id),
    ///         WatchEventKind::Resync => println!("drop every cached answer"),
    ///         WatchEventKind::DeviceChanged(_) | WatchEventKind::Heartbeat { .. } => {}
    ///     }
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn watch(&self) -> Watch {
        let opening = State::Opening(Box::pin(open(self.clone(), Duration::ZERO)));
        Watch {
            client: self.clone(),
            state: opening,
            backoff: self.inner.nodes.pace().backoff(),
        }
    }
}

impl Watch {
    /// Waits for the next event, however long the cluster is unreachable. May be dropped and called
    /// again without losing an event.
    pub async fn next(&mut self) -> WatchEvent {
        self.next_with_details().await.0
    }

    /// As [`Self::next`], with what only gateways get.
    pub async fn next_with_details(&mut self) -> (WatchEvent, WatchDetails) {
        loop {
            match self.step().await {
                Ok(Some(event)) => {
                    self.backoff = self.client.inner.nodes.pace().backoff();
                    return event;
                }
                Ok(None) => {}
                Err(error) => {
                    static LOST: Repeats<String> = Repeats::new(1, FAULT_LINE_PERIOD);
                    if let Some(Line { left_out }) = LOST.next(error.reason().to_string()) {
                        tracing::warn!(reason = %error.reason(), left_out, "watch lost: {error}");
                    }
                    let opening = open(self.client.clone(), self.backoff.next());
                    self.state = State::Opening(Box::pin(opening));
                }
            }
        }
    }

    async fn step(&mut self) -> Result<Option<Received>, Error> {
        match &mut self.state {
            State::Opening(opening) => {
                self.state = State::Open(Box::new(opening.await?));
                Ok(None)
            }
            State::Open(open) => {
                if let Some(event) = open.first.take() {
                    return self.client.receive(open, event).map(Some);
                }
                match timeout_at(open.idle_deadline, open.events.message()).await {
                    Ok(Ok(Some(event))) => {
                        open.idle_deadline = self.client.idle_deadline();
                        self.client.receive(open, event).map(Some)
                    }
                    Ok(Ok(None)) => Err(self.client.lost(open, "the node ended it")),
                    Ok(Err(status)) => Err(self.client.lost(open, status.message())),
                    Err(_) => Err(self.client.lost(open, "no heartbeat came")),
                }
            }
        }
    }
}

impl Client {
    fn receive(&self, open: &Open, event: v1::WatchEvent) -> Result<Received, Error> {
        let inner = &self.inner;
        let index = event.applied_index;
        let accepted = inner.generation.accept(index);
        accepted.map_err(|status| self.lost(open, status.message()))?;
        drop(inner.generation.store_if_new());
        // A read after an event sees the change.
        self.observe_index(index);
        let ended = former_from_wire(&event)?;
        inner.ended.record(Generation::of_index(index), &ended);
        let details = details_from_wire(&event);
        Ok((event_from_wire(event)?, details))
    }

    fn lost(&self, open: &Open, why: &str) -> Error {
        let nodes = &self.inner.nodes;
        let target = &open.target;
        nodes.failed(target);
        // All members lose their watches together. Opening the next shows a broken connection.
        if nodes.pace() == Pace::Prompt {
            nodes.disconnect_after(Reason::Unavailable, target, open.channel);
        }
        let message = format!(
            "the watch at {} broke ({why}); trying again",
            target.address
        );
        Error::new(Reason::Unavailable, message)
    }

    async fn open_at(&self, target: &Target) -> Result<Open, Error> {
        let node = self.inner.nodes.channel(target)?;
        let mut client = WatchServiceClient::new(node.channel.clone());
        let opening = async {
            let request = request_in(self.generation(), v1::WatchRequest {});
            let mut events = client.watch(request).await?.into_inner();
            // Checked here, so that the next node is tried after one of a former generation.
            let first = events.message().await?;
            let first = first.ok_or_else(|| Status::unavailable("the node ended the watch"))?;
            self.inner.generation.accept(first.applied_index)?;
            Ok((first, events))
        };
        let answer = match timeout(ATTEMPT_MAX, opening).await {
            Ok(answer) => answer,
            Err(_) => Err(Status::deadline_exceeded("no first event in time")),
        };
        match answer {
            Ok((first, events)) => Ok(Open {
                target: target.clone(),
                channel: node.number,
                first: Some(first),
                events,
                idle_deadline: self.idle_deadline(),
            }),
            Err(status) => {
                let nodes = &self.inner.nodes;
                let error = nodes.read(&status, target, &node).error;
                nodes.failed(target);
                nodes.disconnect_after(error.reason(), target, node.number);
                Err(error)
            }
        }
    }

    fn idle_deadline(&self) -> Instant {
        let idle_timeout = self.inner.nodes.pace().watch_idle_timeout();
        Instant::from_std(sys::clock::monotonic() + idle_timeout)
    }
}

/// Opens a stream at the first node that grants one.
async fn open(client: Client, pause: Duration) -> Result<Open, Error> {
    sleep(pause).await;
    let mut last = Error::new(
        Reason::Unavailable,
        "no node is known; write endpoints.toml",
    );
    for target in client.inner.nodes.targets(Route::AnyNode) {
        match client.open_at(&target).await {
            Ok(open) => return Ok(open),
            Err(error) => last = error,
        }
    }
    client.inner.reload().await;
    // A client that only watches makes no call that would renew its certificate. One node that
    // finds it expired is enough.
    let nodes = &client.inner.nodes;
    let is_current = |expired: Arc<Identity>| Arc::ptr_eq(&expired, &nodes.identity());
    if nodes.last_expired().is_some_and(is_current) && client.inner.may_renew() {
        client.renew_certificate().await?;
    }
    Err(last)
}
