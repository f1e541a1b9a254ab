//! `ward gateway`: one gateway, the same as the program `gateway-proxy`; or the rules of its host.

use std::path::Path;

use gateway_proxy::config::{LoadedConfig, SavedRoutes};

use crate::commands::{RulesArguments, ServeGatewayArguments};
use crate::error::Failure;
use crate::host::firewall;
use crate::output::line;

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

/// Prints the firewall rules of the gateway's host.
pub(crate) fn rules(arguments: &RulesArguments) -> Result<(), Failure> {
    let file = load(&arguments.config)?.meant;
    let saved = SavedRoutes::load(&file.state_dir).map_err(|error| {
        let path = SavedRoutes::path(&file.state_dir);
        Failure::io(
            format!("cannot read the cluster's routes in {}", path.display()),
            &error,
        )
    });
    // Without bounds there are none, and whoever may read the settings may print the rules.
    let config = match file.cluster.bounds {
        Some(_) => saved?.merged_with(&file).0,
        None => file,
    };
    line(firewall::script(&config, arguments.closed).trim_end())
}

/// The error lists all problems, so that they can be fixed at once.
pub(crate) fn load(path: &Path) -> Result<LoadedConfig, Failure> {
    LoadedConfig::load(path).map_err(|problems| Failure::with_reason("INVALID_ARGUMENT", &problems))
}
