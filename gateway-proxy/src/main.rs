//! The stand-alone binary: `gateway-proxy --config FILE`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use gateway_proxy::config::LoadedConfig;
use gateway_proxy::{OneMachine, StartOptions};

/// Every freed block is wiped, so that keys that are no longer in use are not found in memory.
#[global_allocator]
static ALLOCATOR: sys::alloc::WipingAllocator = sys::alloc::WipingAllocator;

/// Ward's gateway: forwards medical devices' plain TCP inside mutual TLS.
#[derive(Parser)]
#[command(version = common::version::VERSION)]
struct Arguments {
    /// The configuration file.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Runs under a supervisor: ignores SIGINT and SIGTERM, stops at the end of standard input.
    #[arg(long)]
    supervised: bool,
    /// Takes over from the gateway that runs with these settings, without refusing a connection.
    #[arg(long, conflicts_with = "supervised")]
    take_over: bool,
    #[command(flatten)]
    machine: OneMachine,
    /// What to log: a level, or directives such as `info,gateway_proxy=debug`.
    #[arg(long, value_name = "FILTER", env = "WARD_LOG", default_value = sys::log::FILTER)]
    log: String,
}

fn main() -> ExitCode {
    // First of all, while the process is still small: what it keeps back must never be dumped.
    let warnings = sys::harden::process();
    let arguments = Arguments::parse();
    // Before the log has a thread.
    let handed = gateway_proxy::inherited_listeners();
    let _log = common::version::start_log("gateway", &arguments.log, &warnings);
    let file = match LoadedConfig::load(&arguments.config) {
        Ok(file) => file,
        Err(error) => {
            sys::terminal::print_error("INVALID_ARGUMENT", &error);
            return ExitCode::FAILURE;
        }
    };
    let start = |handed| StartOptions {
        file,
        handed,
        supervised: arguments.supervised,
        take_over: arguments.take_over,
        machine: arguments.machine,
    };
    match handed.and_then(|handed| gateway_proxy::run(start(handed))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            sys::terminal::print_error(error.reason(), &error);
            ExitCode::FAILURE
        }
    }
}
