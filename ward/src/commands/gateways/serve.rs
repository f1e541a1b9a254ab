//! `ward gateway`: one gateway, the same as the program `gateway-proxy`.

use crate::error::Failure;
use crate::host::gateway_file::load;
use crate::serve_arguments::ServeGatewayArguments;

/// Runs until it is stopped.
pub(crate) fn run(arguments: &ServeGatewayArguments, warnings: &[String]) -> Result<(), Failure> {
    let serve = &arguments.serve;
    // Before the log has a thread.
    let handed = gateway_proxy::inherited_listeners()?;
    let _log = common::version::start_log("gateway", &serve.log, warnings);
    let file = load(&serve.config)?;
    if arguments.classical_key_exchange {
        net::tls::KeyExchange::Classical.set_for_process();
    }
    Ok(gateway_proxy::run(gateway_proxy::StartOptions {
        file,
        handed,
        supervised: serve.supervised,
        take_over: arguments.take_over,
        machine: arguments.machine.clone(),
    })?)
}
