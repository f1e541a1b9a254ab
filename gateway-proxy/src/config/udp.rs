//! Checks the settings that differ for the protocol `udp`.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use protocols::protocol::Protocol;

use super::{AllowedSources, Config, ConfigError, RoleConfig, meaningless};
use crate::limits::{ANSWER_PORTS_MAX, MAX_DELAY_MS_DEFAULT, MAX_DELAY_MS_MIN};

/// Whose address a socket is bound to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressKind {
    Own,
    /// This host has it only while it is the active one of its group.
    Floating,
    /// Another host's.
    Transparent,
}

impl AddressKind {
    pub fn new(is_transparent: bool, is_floating: bool) -> Self {
        match (is_transparent, is_floating) {
            (true, _) => Self::Transparent,
            (false, true) => Self::Floating,
            (false, false) => Self::Own,
        }
    }
}

impl Config {
    /// The UDP ports that it listens on.
    #[must_use]
    pub fn udp_listeners(&self) -> BTreeMap<SocketAddr, AddressKind> {
        let listener = |listen: SocketAddr, is_transparent: bool| {
            let is_floating = self.is_floating(listen.ip());
            (listen, AddressKind::new(is_transparent, is_floating))
        };
        match &self.role {
            RoleConfig::Edge(edge) => {
                let routes = edge.routes.iter().filter(|it| it.protocol.is_udp());
                routes
                    .map(|it| listener(it.listen, it.transparent))
                    .collect()
            }
            RoleConfig::Core(core) => {
                let reverse = core.reverse.iter().filter(|it| it.protocol.is_udp());
                reverse.map(|it| listener(it.listen, false)).collect()
            }
        }
    }
}

/// What is written, or the default. 0 is no limit.
pub(super) fn max_delay_ms(
    field: String,
    written: Option<u32>,
    protocol: Protocol,
) -> Result<u32, ConfigError> {
    match written {
        None => Ok(MAX_DELAY_MS_DEFAULT),
        Some(_) if !protocol.is_udp() => {
            meaningless(field, "only the protocol `udp` has it; remove it".into())
        }
        Some(1..MAX_DELAY_MS_MIN) => {
            let message = format!("write {MAX_DELAY_MS_MIN} or more, or 0 for no limit");
            meaningless(field, message)
        }
        Some(milliseconds) => Ok(milliseconds),
    }
}

pub(super) fn answer_ports(
    field: String,
    written: &[u16],
    protocol: Protocol,
) -> Result<Vec<u16>, ConfigError> {
    if !written.is_empty() && !protocol.is_udp() {
        return meaningless(field, "only the protocol `udp` has it; remove it".into());
    }
    if written.len() > ANSWER_PORTS_MAX || written.contains(&0) {
        let message = format!("write at most {ANSWER_PORTS_MAX} ports, each from 1 to 65535");
        return meaningless(field, message);
    }
    Ok(written.to_vec())
}

/// Refuses the first of these settings that is given.
pub(super) fn refuse_tcp_settings(
    protocol: Protocol,
    settings: &[(&str, bool)],
    field: impl Fn(&str) -> String,
) -> Result<(), ConfigError> {
    match settings.iter().find(|(_, is_given)| *is_given) {
        Some((name, _)) if protocol.is_udp() => meaningless(
            field(name),
            "it applies to TCP connections, and the protocol is `udp`; remove it".into(),
        ),
        Some(_) | None => Ok(()),
    }
}

pub(super) fn check_listener(
    protocol: Protocol,
    listen: SocketAddr,
    from: &AllowedSources,
    field: impl Fn(&str) -> String,
) -> Result<(), ConfigError> {
    if !protocol.is_udp() {
        return Ok(());
    }
    let checked = routes::check::udp_listener(listen, from);
    checked.or_else(|error| meaningless(field("protocol"), error.message().to_owned()))
}

pub(super) const USER_TIMEOUT: &str = "tcp_user_timeout_seconds";

#[cfg(test)]
mod tests {
    use crate::config::Config;

    const ROUTE: &str = r#"
[[route]]
device = "mon-1"
protocol = "udp"
listen = "192.0.2.4:514"
core = "192.0.2.5:7200"
core_id = "core-1"
service = "logs"
from = ["192.0.2.64"]
"#;

    /// The error of an edge with these routes; empty where there is none.
    fn error(routes: &str) -> String {
        let common = "id = \"edge\"\nrole = \"edge\"\nidentity_dir = \"i\"\nstate_dir = \"s\"\n\
                      [ops]\nlisten = \"127.0.0.1:1\"\n";
        let checked = Config::check(toml::from_str(&format!("{common}{routes}")).unwrap());
        checked.err().map(|it| it.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_tcp_and_a_udp_port_are_different_listeners() {
        let tcp = ROUTE.replace("udp", "tcp");
        assert_eq!(error(&format!("{ROUTE}max_delay_ms = 0\n{tcp}")), "");
        assert!(error(&format!("{ROUTE}{tcp}{ROUTE}")).contains("an address in common"));
    }

    #[test]
    fn what_makes_no_sense_with_udp_is_refused() {
        let with = |setting: &str| format!("{ROUTE}{setting}\n");
        let everywhere = with("any_address = true").replace("192.0.2.4", "0.0.0.0");
        for (route, expected) in [
            (with("tls = \"a\""), "tls: it applies to TCP"),
            (with("plain = \"a:1\""), "plain: it applies to TCP"),
            (with("replay_kib = 64"), "replay_kib: it applies to TCP"),
            (with("accept_proxy = [\"192.0.2.9\"]"), "accept_proxy: it"),
            (with("allow = { hl7 = [\"ORU\"] }"), "allow: datagrams have"),
            (with("answer_ports = [0]"), "from 1 to 65535"),
            (with("answer_ports = [7]").replace("udp", "hl7"), "only the"),
            (with("max_delay_ms = 2"), "100 or more"),
            (with("max_delay_ms = 0").replace("udp", "hl7"), "only the"),
            (ROUTE.replace("from", "# from"), "can be forged"),
            (ROUTE.replace("192.0.2.4", "224.0.0.1"), "one address"),
            (everywhere, "one address"),
        ] {
            let error = error(&route);
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }
}
