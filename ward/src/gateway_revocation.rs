//! `ward cluster revoke-gateway` and `confirm-gateway-off`.

use clap::Args;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::confirm;
use crate::cut_off::CutOff;
use crate::error::Failure;
use crate::local_order_text::replacement_warnings;
use crate::output::{Output, print, print_note};

pub(crate) async fn run(
    global: &GlobalOptions,
    arguments: &RevokeGatewayArguments,
) -> Result<(), Failure> {
    let view = RevokedView {
        cut_off: revoke(global, arguments).await?,
        gateway_id: arguments.id.clone(),
    };
    print(global.format(), &view)
}

/// Revokes a gateway, and returns the life support that this cuts off.
pub(crate) async fn revoke(
    global: &GlobalOptions,
    arguments: &RevokeGatewayArguments,
) -> Result<CutOff, Failure> {
    let client = client(global)?;
    let gateway_id = &arguments.id;
    if !arguments.yes {
        confirm::confirm_gateway(global, &client, gateway_id).await?;
    }

    let warnings = replacement_warnings(&client, gateway_id).await;
    let missing = client.revoke_gateway_with_paths(gateway_id).await?;
    print_note(success_message(gateway_id));
    warnings.into_iter().for_each(print_note);
    Ok(CutOff::new(missing))
}

#[derive(Serialize)]
struct RevokedView {
    gateway_id: String,
    cut_off: CutOff,
}

impl Output for RevokedView {
    fn text(&self) -> String {
        self.cut_off.text()
    }
}

/// Ends the wait of orders for the former host of a gateway.
pub(crate) async fn confirm_off(
    global: &GlobalOptions,
    arguments: &RevokeGatewayArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let id = &arguments.id;
    if !arguments.yes {
        confirm::confirm_host_off(id)?;
    }
    client.confirm_gateway_off(id).await?;
    print_note(format_args!(
        "orders no longer wait for a former host of {id}; those that would have waited read \
         \"complete by statement of\" you"
    ));
    print_note(assumption_message(id));
    Ok(())
}

/// The cluster learns that a copy still runs only from its later leases.
fn assumption_message(gateway_id: &str) -> String {
    format!(
        "Ward assumes that every former host or copy of {gateway_id} is off, and has not checked \
         that. If original and copy both still reach the cluster, the fault IDENTITY_SHARED \
         returns within seconds, and until then the status can be wrong. Wait 30 s, then run \
         `ward cluster status --check`"
    )
}

fn success_message(gateway_id: &str) -> String {
    format!(
        "{gateway_id} is revoked, and other gateways refuse its certificates. If it runs somewhere, \
         orders wait for it unless the other end of its tunnels confirms them. They wait without a \
         limit for devices that have no offline allowance, and for a box that filters its port. \
         If you know that its host is off: `ward cluster confirm-gateway-off {gateway_id}`. \
         To enrol another edge with this id: `ward token add {gateway_id} --role edge`; \
         another core: `ward token add {gateway_id} --role core`"
    )
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;
    use crate::commands::Cli;

    #[test]
    fn a_confirmation_explains_how_to_check_its_assumption() {
        let message = assumption_message("edge-1");
        assert!(message.contains("has not checked"), "{message}");

        let command = message.split('`').nth(1).unwrap();
        let read = Cli::read(command.split_whitespace().map(OsString::from));
        assert!(read.is_ok(), "{command}: {}", read.unwrap_err());
    }

    #[test]
    fn the_commands_that_it_names_can_be_typed() {
        let message = success_message("edge-1");
        assert!(message.contains("without a limit"), "{message}");
        let commands: Vec<_> = message.split('`').skip(1).step_by(2).collect();
        assert_eq!(commands.len(), 3, "{message}");
        for command in commands {
            let read = Cli::read(command.split_whitespace().map(OsString::from));
            assert!(read.is_ok(), "{command}: {}", read.unwrap_err());
        }
    }
}

/// Which gateway.
#[derive(Args, Debug)]
pub(crate) struct RevokeGatewayArguments {
    /// Its id, as `ward cluster status` shows it.
    #[arg(value_name = "ID")]
    pub(crate) id: String,
    /// Do not ask for confirmation.
    #[arg(long)]
    pub(crate) yes: bool,
}
