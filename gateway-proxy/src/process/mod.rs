//! A gateway's life: bind everything, serve, say so, take orders, drain. The control runtime is
//! here; bytes move on the data threads of [`threads`].

mod admin_server;
mod answer_files;
mod bound_config;
mod cluster_routes;
mod containment_sync;
mod control_plane;
pub(crate) mod data_keys;
mod draining;
mod fd_passing;
pub(crate) mod health;
mod host_names;
pub(crate) mod kms;
mod lease_ahead;
mod lifecycle;
mod listeners;
mod lock;
pub(crate) mod pages;
mod recent_gap;
mod reload;
mod session_files;
mod successor;
mod watchdog;
mod workers;

use std::io;
use std::time::Duration;

pub use cluster_routes::OneMachine;
use common::error::Error;
use common::reason::Reason;
pub(crate) use data_keys::KmsDataKeys;
pub(crate) use kms::{BlockingKms, KmsAccess};
pub use listeners::inherited_listeners;
pub use lock::is_running;
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use sys::task::AbortOnDrop;

use self::bound_config::BoundConfig;
use self::lifecycle::GatewayProcess;
use self::successor::Predecessor;
use crate::config::LoadedConfig;
use crate::socket::InheritedListeners;

pub struct StartOptions {
    pub file: LoadedConfig,
    pub handed: InheritedListeners,
    /// Whether it stops at the end of standard input, and not at SIGINT or SIGTERM.
    pub supervised: bool,
    /// Whether it takes over from the gateway that runs with the same settings.
    pub take_over: bool,
    /// Whether everything runs on this machine.
    pub machine: OneMachine,
}

pub(super) enum NextAction {
    Serve,
    /// Another process accepts connections instead; flows may continue for this time.
    Outlive(Duration),
    /// No process accepts connections until this one has ended; flows may continue for this time.
    End(Duration),
}

/// Runs a gateway until it is stopped, then drains it. Under a supervisor the end of standard input
/// stops it, otherwise SIGINT or SIGTERM.
///
/// # Errors
/// Why it could not start, or continue: a reason and a sentence that says what to do.
pub fn run(start: StartOptions) -> Result<(), Error> {
    let control = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(CONTROL_THREADS)
        .thread_name("control")
        .enable_all()
        .build()
        .map_err(|error| internal("the control runtime cannot be started", error))?;
    let result = control.block_on(live(start));
    // Its tasks must close their ports. The end of the process does not, for as long as the kernel
    // retains a thread that a share has blocked.
    control.shutdown_timeout(BLOCKED_THREADS_TIMEOUT);
    result
}

async fn live(start: StartOptions) -> Result<(), Error> {
    let stop = sys::shutdown::requested(start.supervised);
    let running = if start.take_over {
        let predecessor = Predecessor::find(&start.file).await?;
        Box::pin(predecessor.take_over(start)).await?
    } else {
        let lock = lock::take(&start.file.meant.state_dir)?;
        let bound = BoundConfig::bind(start.file, start.machine, start.handed).await?;
        let mut running = GatewayProcess::prepare(bound, start.supervised).await?;
        running.begin(lock).await?;
        running
    };
    Box::pin(running.run(stop)).await
}

/// Starts a task that ends when its handle is dropped.
fn spawn_owned(
    name: &'static str,
    work: impl Future<Output = ()> + Send + 'static,
) -> AbortOnDrop<()> {
    AbortOnDrop(sys::task::spawn(name, work))
}

/// The gateway continues when its supervisor cannot be notified.
fn log_notify_error(result: io::Result<()>) {
    if let Err(error) = result {
        tracing::warn!(%error, "service manager not notified of the gateway's state");
    }
}

/// Logs a failed request to the KMS. Each is repeated every half a second.
fn kms_fault(what: &'static str, error: &Error) {
    static FAULTS: Repeats<(&str, String)> = Repeats::new(1, REPEATED_LINE_PERIOD);
    let reason = error.reason().to_string();
    if let Some(Line { left_out }) = FAULTS.next((what, reason)) {
        tracing::warn!(reason = %error.reason(), left_out, "{what}: {error}");
    }
}

fn internal(message: &str, error: io::Error) -> Error {
    Error::new(Reason::Internal, format!("{message}: {error}")).with_source(error)
}

/// The control runtime renews certificates and serves metrics: one thread is plenty.
const CONTROL_THREADS: usize = 1;
/// What matters was drained, so a thread that still blocks is left behind.
const BLOCKED_THREADS_TIMEOUT: Duration = Duration::from_secs(1);
