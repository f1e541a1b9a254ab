//! `gateway.toml` with comments, for a gateway on a host of its own.

use std::net::IpAddr;
use std::path::Path;

use gateway_proxy::config::LoadedConfig;
use kms_client::model::GatewayRole;
use protocols::protocol::Protocol;

use super::quoted;
use crate::error::Failure;

pub(crate) struct GatewayFile<'a> {
    pub(crate) id: &'a str,
    pub(crate) role: GatewayRole,
    /// Its folder, which is its identity.
    pub(crate) home: &'a str,
    /// The first of its ports.
    pub(crate) port: u16,
    /// Of an edge: the addresses that move between the hosts of its group.
    pub(crate) floating: &'a [IpAddr],
}

impl GatewayFile<'_> {
    pub(crate) fn text(&self) -> String {
        let Self { home, port, .. } = self;
        let id = quoted(self.id);
        let role = quoted(self.role.as_str());
        let identity = quoted(home);
        let state = quoted(&format!("{home}/state"));
        let ops = quoted(&format!("127.0.0.1:{}", port.saturating_add(3)));
        let (floating, bounds) = floating_and_bounds(self.floating);
        let rest = match self.role {
            GatewayRole::Edge => edge(&bounds),
            GatewayRole::Core => core(*port, home),
        };
        format!(
            "\
# One gateway of Ward. Yours to edit; restart the gateway afterwards.
# What is wrong with it, all at once:  ward gateway --config THIS_FILE --check

# Who this gateway is; its certificate says the same.
id = {id}
role = {role}
# Its key and certificate, and where the KMS is.
identity_dir = {identity}
# What it keeps, such as the keys and certificates of its devices. Only its user may read it.
state_dir = {state}
{floating}
# Health and metrics in clear (/ready, /metrics): this machine or the management network only.
[ops]
listen = {ops}

# Where it reports what it observes of devices; without this it observes nothing.
# [collector]
# address = \"10.20.0.9:7300\"
{rest}"
        )
    }
}

/// The setting `floating`, and an edge's `[bounds]`; without addresses only an example of those.
fn floating_and_bounds(addresses: &[IpAddr]) -> (String, String) {
    if addresses.is_empty() {
        let example = "\
# [bounds]
# listen = [\"10.20.0.4\"]             # addresses and networks of this host
# ports = [\"2575-2999\", \"104\"]";
        return (String::new(), example.to_owned());
    }
    let addresses: Vec<_> = addresses.iter().map(|ip| quoted(&ip.to_string())).collect();
    let addresses = addresses.join(", ");
    (
        format!(
            "# Addresses that move between the hosts of its group.\nfloating = [{addresses}]\n"
        ),
        format!("[bounds]\nlisten = [{addresses}]\nports = [\"2575-2999\", \"104\", \"11112\"]"),
    )
}

fn edge(bounds: &str) -> String {
    let protocols = Protocol::names();
    format!(
        "
# Where `ward route add` may make this gateway listen. Without [bounds] it takes no routes from the
# cluster. Never allowed: loopback, link-local, and the ports of Ward itself.
#
{bounds}
#
# [[core]]                           # where its routes lead; one for each core gateway
# id = \"core-1\"
# address = \"10.20.0.5:7200\"
#
# [route_profile.imaging]            # for `ward route add --profile imaging`
# tls = \"imaging\"                    # or `plain`, `accept_proxy`, `transparent`

# Routes may also be written here, one [[route]] for each port that a device connects to. Enrol the
# device first (`ward device add mon-1 --gateway ID_OF_THIS_GATEWAY`).
# PROTOCOL: {protocols}.
#
# [[route]]
# device = \"mon-1\"
# protocol = \"hl7\"
# listen = \"10.20.0.4:2575\"          # where the device connects
# from = [\"10.20.0.64\"]              # the device's address: nobody else may connect
# core = \"10.20.0.5:7200\"            # tunnel listener of the core gateway
# core_id = \"core-1\"                 # and its id
# service = \"lab\"                    # a [[service]] of that core
# tls = \"imaging\"                  # where the device speaks TLS by itself
#
# [tls.imaging]                      # what its segment's devices are shown
# certificates = [{{ chain = \"/etc/ward/tls/imaging.pem\", key = \"/etc/ward/tls/imaging.key\" }}]
"
    )
}

fn core(port: u16, home: &str) -> String {
    let tunnel = quoted(&format!("0.0.0.0:{port}"));
    let archive = quoted(&format!("{home}/archive"));
    format!(
        "
# Where edge gateways connect, at any address of this host: mutual TLS, each device under its own
# certificate.
[tunnel]
listen = {tunnel}
any_address = true

# The sealed copy of what passes; mode = \"off\" keeps none.
[archive]
mode = \"on\"
dir = {archive}
# capacity_gib = 500                # most of the whole archive; as much as the disk has room for
# keep_days = 3650                  # then it is deleted; without this, never
# fail_mode = \"gap\"                # flows go on and a gap is recorded; \"stop\": they stand still

# Where `ward service add` may make this gateway connect. Without [bounds] it takes no services from
# the cluster. Never allowed: loopback, link-local, and the ports of Ward itself.
#
# [bounds]
# connect = [\"10.30.0.0/24\"]         # addresses and networks of servers
# ports = [\"6661\", \"11112\"]
#
# [service_profile.verified]         # for `ward service add --profile verified`
# tls = {{ ca = \"/etc/ssl/certs/ca-certificates.crt\" }}    # or `send_proxy`, `keep_source`

# Servers may also be written here, one [[service]] each.
#
# [[service]]
# name = \"lab\"                       # what the edges' routes call it
# protocol = \"hl7\"
# upstream = \"127.0.0.1:6661\"        # the server
# devices = [\"mon-1\"]                # who may reach it
#
# [service.tls]                      # where the server speaks TLS
# ca = \"/etc/ssl/certs/ca-certificates.crt\"
"
    )
}

/// The error lists all problems, so that they can be fixed at once.
pub(crate) fn load(path: &Path) -> Result<LoadedConfig, Failure> {
    LoadedConfig::load(path).map_err(|problems| Failure::with_reason("INVALID_ARGUMENT", &problems))
}

#[cfg(test)]
mod tests {
    use gateway_proxy::config::Config;
    use gateway_proxy::config::file::ConfigFile;

    use super::*;

    fn text(role: GatewayRole) -> String {
        text_with(role, &[])
    }

    fn text_with(role: GatewayRole, floating: &[IpAddr]) -> String {
        let id = "gw-1";
        let home = "/var/lib/ward/gw";
        let port = 7200;
        let file = GatewayFile {
            id,
            role,
            home,
            port,
            floating,
        };
        file.text()
    }

    #[test]
    fn floating_addresses_are_written_with_their_bounds() {
        let floating: [IpAddr; 2] = ["10.20.0.4", "fd00::4"].map(|ip| ip.parse().unwrap());
        let config = check(&text_with(GatewayRole::Edge, &floating));
        assert_eq!(config.floating, floating);
        assert_eq!(
            config.cluster.bounds.unwrap().written(),
            ["10.20.0.4", "fd00::4"]
        );
    }

    fn check(text: &str) -> Config {
        Config::check(toml::from_str::<ConfigFile>(text).unwrap()).unwrap()
    }

    #[test]
    fn what_is_written_is_understood() {
        for role in [GatewayRole::Edge, GatewayRole::Core] {
            assert_eq!(check(&text(role)).id.as_str(), "gw-1");
        }
    }

    #[test]
    fn the_examples_are_understood_once_they_are_no_comments() {
        for role in [GatewayRole::Edge, GatewayRole::Core] {
            let plain = text(role);
            let (head, example) = plain.split_once("# [bounds]").unwrap();
            let is_setting = |line: &&str| line.starts_with("# [") || line.contains(" = ");
            let example = example.lines().filter(is_setting);
            let example: Vec<_> = example.map(|line| &line["# ".len()..]).collect();
            let config = check(&format!("{head}[bounds]\n{}", example.join("\n")));
            assert!(config.cluster.bounds.is_some());
        }
    }
}
