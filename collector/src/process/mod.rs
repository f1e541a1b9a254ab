//! The process: its start, its tasks, and its orderly end.

mod pages;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use futures::future::LocalBoxFuture;
use kms_client::Client;
use net::identity::Role;
use tokio::net::TcpListener;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::limits::DRAIN_TIMEOUT;
use crate::server;
use crate::state::Collector;

/// Runs a collector until `stop`. It tells its supervisor that it is ready once it listens, also
/// while the cluster does not answer.
///
/// # Errors
///
/// When its identity, its store or its ports cannot be used.
#[inline(never)]
pub fn run(config: Config, stop: LocalBoxFuture<'_, ()>) -> LocalBoxFuture<'_, Result<(), Error>> {
    // An `async fn` is compiled in the crate that polls it. Boxed here, the collector is compiled
    // once, and with this crate's optimisation level instead of the tool's.
    Box::pin(run_until(config, stop))
}

async fn run_until(config: Config, stop: LocalBoxFuture<'_, ()>) -> Result<(), Error> {
    if config.require_hybrid_key_exchange {
        net::tls::KeyExchange::HybridRequired.set_for_process();
    }
    let client = Client::open(&config.identity_dir)?;
    if client.id().role() != Role::App {
        let message = format!(
            "{} is no application: give the collector an identity of its own with `ward token \
             add collector --role app`",
            client.id()
        );
        return Err(Error::new(Reason::InvalidArgument, message));
    }
    let recorder = pages::recorder();
    let collector = Arc::new(Collector::open(&config, client)?);
    let listener = bind(config.listen).await?;
    let ops = match config.ops {
        Some(address) => Some(bind(address).await?),
        None => None,
    };
    tracing::info!(listen = %config.listen, "the collector has started");
    if let Err(error) = sys::notify::ready() {
        tracing::warn!(%error, "cannot notify the supervisor");
    }
    let stopping = CancellationToken::new();
    let drained = async {
        stop.await;
        stopping.cancel();
        sleep(DRAIN_TIMEOUT).await;
    };
    let serving = server::serve(Arc::clone(&collector), listener, stopping.clone());
    let outcome = tokio::select! {
        served = serving => served,
        () = drained => Ok(()),
        never = pages::serve(ops, Arc::clone(&collector), recorder) => match never {},
        never = Box::pin(collector.client.renewal_loop()) => match never {},
        never = Box::pin(collector.directory.follow()) => match never {},
        never = Box::pin(collector.follow_feeds()) => match never {},
        never = Box::pin(collector.send_to_siem()) => match never {},
        never = Box::pin(collector.maintain()) => match never {},
        never = Box::pin(collector.follow_findings()) => match never {},
        never = Box::pin(collector.follow_nodes()) => match never {},
        never = Box::pin(collector.cases.follow(&collector.client)) => match never {},
    };
    if let Err(error) = collector.blocking(Collector::flush).await {
        tracing::warn!("the times of the last activity are not stored: {error}");
    }
    outcome
}

async fn bind(address: SocketAddr) -> Result<TcpListener, Error> {
    TcpListener::bind(address).await.map_err(|error| {
        let (reason, remedy) = if error.kind() == io::ErrorKind::AddrInUse {
            (
                Reason::PortInUse,
                "stop the program that has it, or choose another port",
            )
        } else {
            (Reason::InvalidArgument, "choose an address of this host")
        };
        Error::new(
            reason,
            format!("cannot listen on {address} ({error}): {remedy}"),
        )
    })
}
