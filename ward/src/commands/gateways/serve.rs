//! `ward gateway`: one gateway, the same as the program `gateway-proxy`.

use std::path::Path;

use gateway_proxy::config::LoadedConfig;

use crate::commands::ServeGatewayArguments;
use crate::error::Failure;

/// Runs until it is stopped.
pub(crate) fn run(arguments: &ServeGatewayArguments, warnings: &[String]) -> Result<(), Failure> {
    let serve = &arguments.serve;
    // Before the log has a thread.
    let handed = gateway_proxy::inherited_listeners()?;
    let _log = sys::log::start(&serve.log, warnings);
    let file = load(&serve.config)?;
    Ok(gateway_proxy::run(gateway_proxy::StartOptions {
        file,
        handed,
        supervised: serve.supervised,
        take_over: arguments.take_over,
        machine: arguments.machine.clone(),
    })?)
}

/// The error lists all problems, so that they can be fixed at once.
pub(crate) fn load(path: &Path) -> Result<LoadedConfig, Failure> {
    LoadedConfig::load(path).map_err(|problems| Failure::with_reason("INVALID_ARGUMENT", &problems))
}
