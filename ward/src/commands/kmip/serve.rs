//! `ward kmip` alone: serves KMIP until it is stopped.

use std::net::SocketAddr;

use clap::Args;
use net::identity::Role;
use tokio::net::TcpListener;

use crate::arguments::GlobalOptions;
use crate::checks::service::Service;
use crate::error::{Failure, Reason};
use crate::report::Report;
use crate::{checks, client, runtime};

/// How to run one listener.
#[derive(Args, Debug)]
pub(crate) struct ListenerArguments {
    /// Where clients connect.
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:5696")]
    listen: SocketAddr,
    /// Check that it can run, print all problems and exit: with 0 when there are none.
    #[arg(long)]
    check: bool,
    /// Stop at the end of standard input; ignore SIGINT and SIGTERM.
    #[arg(long)]
    supervised: bool,
    /// What to log: a level, or directives such as `info,kms_client=debug`.
    #[arg(long, value_name = "FILTER", env = "WARD_LOG", default_value = LOG_FILTER)]
    log: String,
}

pub(super) fn run(
    global: &GlobalOptions,
    arguments: &ListenerArguments,
    warnings: &[String],
) -> Result<(), Failure> {
    if arguments.check {
        let report = Service::with_folder("kmip", &global.data_dir).check(|paths| {
            let mut report = Report::default();
            checks::client::identity(&mut report, paths, global);
            checks::client::port(&mut report, arguments.listen);
            report
        });
        return report.finish(global.format());
    }

    let _log = common::version::start_log("kmip", &arguments.log, warnings);
    runtime::block_on_threads(Box::pin(serve(global, arguments)))
}

async fn serve(global: &GlobalOptions, arguments: &ListenerArguments) -> Result<(), Failure> {
    let stopped = sys::shutdown::requested(arguments.supervised);
    let stop = async {
        if let Err(error) = stopped.await {
            tracing::error!(%error, "cannot handle signals");
        }
    };

    let client = client::client(global)?;
    if client.id().role() != Role::App {
        return Err(Failure::new(Reason::DENIED, NO_APPLICATION));
    }

    let address = arguments.listen;
    let tcp = TcpListener::bind(address).await;
    let tcp = tcp.map_err(|error| Failure::io(format!("cannot listen on {address}"), &error))?;
    let on_state = |state: &str| {
        if let Err(error) = sys::notify::status(state).and_then(|()| sys::notify::ready()) {
            tracing::warn!(%error, "cannot notify the supervisor");
        }
    };

    kmip::serve(client, tcp, on_state, stop).await;
    Ok(())
}

const LOG_FILTER: &str = "warn,kmip=info,kms_client=info,common::version=info";
const NO_APPLICATION: &str = "`ward kmip` alone runs a listener, which needs the identity of an \
    application in --data-dir. For a trial use `ward up --kmip 127.0.0.1:5696`; for the state of \
    the listeners, `ward kmip status`";
