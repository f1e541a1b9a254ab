//! `ward agent`: serves an application's keys over Vault's HTTP API until it is stopped.

mod address;
mod archives;
mod check;
mod token_file;

use std::path::PathBuf;
use std::sync::Arc;

use agent::{Agent, ArchiveSource, CONNECTIONS_MAX, MountOption, Settings};
use clap::Args;
use net::listener::Listener;
use net::page_server::PageListener;
use serde::Serialize;

use self::address::Address;
use self::archives::NamedArchives;
use crate::arguments::GlobalOptions;
use crate::error::Failure;
use crate::output::{self, Output};
use crate::{client, runtime};

/// Where to serve, and what.
#[derive(Args, Debug)]
pub(crate) struct AgentArguments {
    /// A loopback address with its port, or unix:PATH for a socket that only this user can use.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:8200")]
    listen: Address,
    /// The file with the token that the application sends. It is created if it is missing.
    ///
    /// Only its owner may have access to it. To replace the token, delete the file and restart.
    #[arg(long, value_name = "FILE")]
    token_file: PathBuf,
    /// Serve transit at this path, with the keys whose names begin with PREFIX; may be repeated
    /// [default: transit=app/ID/].
    #[arg(long, value_name = "MOUNT[=PREFIX]")]
    transit: Vec<MountOption>,
    /// Serve KV version 2 at this path, with the secrets whose names begin with PREFIX; may be
    /// repeated [default: secret=app/ID/].
    #[arg(long, value_name = "MOUNT[=PREFIX]")]
    kv: Vec<MountOption>,
    /// Check that it can run with these options, print all problems and exit.
    #[arg(long)]
    check: bool,
    /// What to log: a level, or directives such as `info,kms_client=debug`.
    #[arg(long, value_name = "FILTER", env = "WARD_LOG", default_value = LOG_FILTER)]
    log: String,
}

/// Runs until a signal stops it.
pub(crate) fn run(
    global: &GlobalOptions,
    arguments: AgentArguments,
    warnings: &[String],
) -> Result<(), Failure> {
    if arguments.check {
        let report = check::report(global, &arguments.listen, &arguments.token_file);
        return report.finish(global.format());
    }

    let _log = common::version::start_log("agent", &arguments.log, warnings);
    runtime::block_on_threads_within(BLOCKED_THREADS_MAX, Box::pin(serve(global, arguments)))
}

async fn serve(global: &GlobalOptions, arguments: AgentArguments) -> Result<(), Failure> {
    let stopped = sys::shutdown::requested(false);
    let stop = async {
        if let Err(error) = stopped.await {
            tracing::error!(%error, "cannot handle signals");
        }
    };
    let client = client::client(global)?;
    let address = arguments.listen;
    let (token, is_new) = token_file::read_or_generate(&arguments.token_file)?;
    let archives = NamedArchives::of(global);
    let settings = Settings {
        transport: address.transport(),
        token: token.to_string(),
        transit: arguments.transit,
        kv: arguments.kv,
        archive: archives.map(|named| Arc::new(named) as Arc<dyn ArchiveSource>),
    };
    let agent = Agent::new(client, settings)?;
    let announce = |address| {
        if is_new {
            token_file::write(&arguments.token_file, &token)?;
        }
        output::print(global.format(), &Listening { address })?;
        if let Err(error) = sys::notify::ready() {
            tracing::warn!(%error, "cannot notify the supervisor");
        }
        Ok::<_, Failure>(())
    };
    match address {
        Address::Loopback(address) => {
            let (tcp, bound) = address::bind_loopback(address).await?;
            announce(format!("http://{bound}"))?;
            let listener = PageListener::new(Listener::new("agent", tcp), CONNECTIONS_MAX);
            agent::serve(agent, listener, stop).await;
        }
        Address::Unix(path) => {
            let socket = address::bind_socket(&path)?;
            announce(format!("unix://{}", path.display()))?;
            agent::serve(agent, PageListener::new(socket, CONNECTIONS_MAX), stop).await;
        }
    }
    Ok(())
}

#[derive(Serialize)]
struct Listening {
    /// As VAULT_ADDR takes it.
    address: String,
}

impl Output for Listening {
    fn text(&self) -> String {
        format!("{}\n", self.address)
    }
}

const LOG_FILTER: &str = "warn,agent=info,kms_client=info,common::version=info";

/// For a thread that still reads an archive when the agent ends.
const BLOCKED_THREADS_MAX: std::time::Duration = std::time::Duration::from_secs(1);
