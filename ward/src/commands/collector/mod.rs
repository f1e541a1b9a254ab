//! `ward collector …`: runs the collector, registers it, and shows what it has stored.

mod backup;
mod events;
mod export;
mod status;

use std::time::Duration;

use clap::{Args, Subcommand};
use collector::{Config, Registration};
use inventory::NoCollector;
use kms_client::model::CollectorEndpoint;

use self::backup::BackupArguments;
use self::events::EventsArguments;
use self::export::ExportArguments;
use crate::arguments::GlobalOptions;
use crate::checks;
use crate::client::{call_kms, client, connect};
use crate::error::Failure;
use crate::output::{Output, print};
use crate::runtime;
use crate::serve_arguments::{ServeArguments, ServeOrManage};

/// What to do about the collector.
#[derive(Debug, Subcommand)]
pub(crate) enum CollectorVerb {
    /// Run it; the same as `ward collector --config FILE`.
    Run(ServeArguments),
    /// Permit a collector to read devices and routes, and record where it is.
    Register(RegisterArguments),
    /// Show its store, the gateways that report, and the SIEMs that it sends to.
    Status,
    /// List what gateways and the collector have observed, the newest first.
    Events(EventsArguments),
    /// Print events, findings or the audit logs as a SIEM gets them: OCSF, CEF or ATNA.
    Export(ExportArguments),
    /// Copy its store into one file, on its host; it may be running.
    ///
    /// The file is an SQLite database, and not encrypted. Its tables may change between versions.
    Backup(BackupArguments),
}

/// Which collector.
#[derive(Args, Debug)]
pub(crate) struct RegisterArguments {
    /// Where the tool and the console reach it.
    #[arg(value_name = "HOST:PORT")]
    address: String,
    /// The id of its identity, which is an application's.
    #[arg(long, value_name = "ID", default_value = "collector")]
    id: String,
    /// Also permit it to read the audit logs, to send them to a SIEM.
    #[arg(long)]
    audit: bool,
}

pub(crate) fn run(
    global: &GlobalOptions,
    command: ServeOrManage<CollectorVerb>,
    warnings: &[String],
) -> Result<(), Failure> {
    let verb = match command {
        ServeOrManage::Serve(arguments) => CollectorVerb::Run(arguments),
        ServeOrManage::Verb(verb) => verb,
    };
    match verb {
        CollectorVerb::Run(arguments) if arguments.check => {
            checks::collector::report(&arguments.config).finish(global.format())
        }
        CollectorVerb::Run(arguments) => serve(&arguments, warnings),
        CollectorVerb::Register(arguments) => call_kms(global, register(global, arguments)),
        CollectorVerb::Status => call_kms(global, async {
            status::run(global, &connect(global).await?).await
        }),
        CollectorVerb::Events(arguments) => call_kms(global, async {
            events::run(global, &connect(global).await?, arguments).await
        }),
        CollectorVerb::Export(arguments) => {
            call_kms(global, export::run(global, connect(global), arguments))
        }
        CollectorVerb::Backup(arguments) => backup::run(global, &arguments),
    }
}

fn serve(arguments: &ServeArguments, warnings: &[String]) -> Result<(), Failure> {
    sys::alloc::use_one_arena();
    let _log = common::version::start_log("collector", &arguments.log, warnings);
    let config = Config::load(&arguments.config)?;
    if let Err(error) = sys::harden::raise_open_files() {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
    // A name server or a SIEM's disk that does not answer must not delay the end.
    runtime::block_on_threads_within(BLOCKED_THREADS_TIMEOUT, async {
        let requested = sys::shutdown::requested(arguments.supervised);
        let stop = async {
            if let Err(error) = requested.await {
                tracing::error!(%error, "cannot wait for signals");
            }
        };
        Ok(collector::run(config, Box::pin(stop)).await?)
    })
}

async fn register(global: &GlobalOptions, arguments: RegisterArguments) -> Result<(), Failure> {
    let RegisterArguments { address, id, audit } = arguments;
    let client = client(global)?;
    let endpoint = CollectorEndpoint { id, address };
    let registration = collector::register(&client, endpoint, audit).await?;

    if let why @ NoCollector::Practice = NoCollector::of(&client) {
        crate::output::print_note(format_args!("warning: no command will call it: {why}"));
    }
    print(global.format(), &registration)
}

impl Output for Registration {
    fn text(&self) -> String {
        let CollectorEndpoint { id, address } = &self.endpoint;
        let state = if self.changed {
            "is now"
        } else {
            "was already"
        };
        let audit = if self.audit {
            "It may read the audit logs"
        } else {
            "It may not read the audit logs; for a SIEM, add --audit"
        };
        format!(
            "app:{id} {state} registered at {address}, with the policy `{}`.\n{audit}.\nA gateway \
             reports to it with this in its gateway.toml:\n\n[collector]\naddress = {address:?}\n\
             id = {id:?}\n",
            self.policy
        )
    }
}

/// With the time for running requests, it stays below `collector::STOP_MAX`.
const BLOCKED_THREADS_TIMEOUT: Duration = Duration::from_secs(4);
