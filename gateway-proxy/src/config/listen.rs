//! Checks the settings of a listener: its address, and who may connect.

use std::net::SocketAddr;

use super::{AllowedSources, ConfigError, meaningless, parse_network};
use common::networks::in_common;

/// An address to listen on. Every address of the host is only meant where the file says so: a
/// network that is plugged in next year has one, too.
pub(super) fn checked(
    field: &str,
    listen: SocketAddr,
    any_address: bool,
) -> Result<SocketAddr, ConfigError> {
    let everywhere = listen.ip().is_unspecified();
    if everywhere && !any_address {
        return meaningless(
            field.into(),
            format!(
                "{listen} is every address of this host: name the one that is meant, \
                 or write `any_address = true` beside it"
            ),
        );
    }
    if any_address && !everywhere {
        return meaningless(
            field.into(),
            format!("{listen} is one address: remove `any_address`"),
        );
    }
    Ok(listen)
}

/// Networks that connections may come from.
pub(super) fn networks(field: &str, written: &[String]) -> Result<AllowedSources, ConfigError> {
    let networks = written.iter().map(|text| parse_network(text));
    let networks = networks.collect::<Result<Vec<_>, _>>();
    let networks = networks.or_else(|error| meaningless(field.into(), error.to_string()))?;
    let each = networks.iter().map(|network| (*network, ()));
    if let Some([(whole, ()), (part, ())]) = in_common(each.collect()) {
        let message = format!("{part} is a part of {whole}: remove it");
        return meaningless(field.into(), message);
    }
    Ok(networks.into_iter().collect())
}
