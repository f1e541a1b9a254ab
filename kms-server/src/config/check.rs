//! Finds all errors of a configuration file, while [`Config::from_file`] stops at the first one.

use std::net::IpAddr;

use super::{
    BackupSchedule, Config, ConfigError, ConfigFile, HostPort, address, optional, promotion_delay,
    snapshot_entries,
};

impl Config {
    /// Lists what prevents `file` from being used on a host of its own; empty if nothing does.
    ///
    /// Beside what [`from_file`](Self::from_file) refuses, these are addresses that others cannot
    /// use: port 0, and unspecified addresses.
    #[must_use]
    pub fn problems(file: &ConfigFile) -> Vec<ConfigError> {
        let mut problems = Vec::new();
        let mut or_report = |parsed: Result<Option<HostPort>, ConfigError>| match parsed {
            Ok(parsed) => parsed,
            Err(problem) => {
                problems.push(problem);
                None
            }
        };
        let written = file.advertise.clone().unwrap_or_default();
        let api = or_report(address("listen.api", &file.listen.api).map(Some));
        let peer = or_report(address("listen.peer", &file.listen.peer).map(Some));
        let join = or_report(address("listen.join", &file.listen.join).map(Some));
        or_report(address("listen.ops", &file.listen.ops).map(Some));
        let announced = [
            (
                "api",
                or_report(optional("advertise.api", written.api.as_deref())),
                api,
            ),
            (
                "peer",
                or_report(optional("advertise.peer", written.peer.as_deref())),
                peer,
            ),
            (
                "join",
                or_report(optional("advertise.join", written.join.as_deref())),
                join,
            ),
        ];
        for hint in &file.peers {
            or_report(address("peers.address", &hint.address).map(Some));
        }
        for (listener, advertised, bound) in announced {
            let Some(announced) = advertised.or(bound) else {
                continue;
            };
            if announced.port() == 0 {
                problems.push(ConfigError::PortUnknown { listener });
            }
            if means_every_machine(&announced) {
                problems.push(ConfigError::AddressUnknown { listener });
            }
        }
        problems.extend(promotion_delay(file.membership.as_ref()).err());
        problems.extend(snapshot_entries(file.log.as_ref()).err());
        problems.extend(
            file.backup
                .as_ref()
                .and_then(|it| BackupSchedule::of(it).err()),
        );
        problems
    }
}

/// Whether it is `0.0.0.0` or `[::]`: a node can listen there, but nobody can connect to it.
fn means_every_machine(address: &HostPort) -> bool {
    let host = address.host();
    host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(changes: &[(&str, &str)]) -> Vec<String> {
        let mut text = r#"
data_dir = "/var/lib/ward/node"
[listen]
api = "10.20.0.1:7100"
peer = "10.20.0.1:7101"
join = "10.20.0.1:7102"
ops = "127.0.0.1:7103"
[seal.file]
path = "/etc/ward/seal/root"
"#
        .to_owned();
        for (from, to) in changes {
            text = text.replace(from, to);
        }
        let file = toml::from_str(&text).unwrap();
        let text = |problem: &ConfigError| sys::terminal::chain(problem);
        Config::problems(&file).iter().map(text).collect()
    }

    #[test]
    fn a_good_file_has_no_problem() {
        assert_eq!(problems(&[]), [""; 0]);
        let behind = "[advertise]\napi = \"kms-1:7100\"\n[seal.file]";
        let anywhere = ("10.20.0.1:7100", "0.0.0.0:7100");
        assert_eq!(problems(&[anywhere, ("[seal.file]", behind)]), [""; 0]);
    }

    #[test]
    fn all_problems_are_reported_at_once() {
        let found = problems(&[
            ("10.20.0.1:7100", "10.20.0.1"),
            ("10.20.0.1:7101", "10.20.0.1:0"),
            ("10.20.0.1:7102", "0.0.0.0:7102"),
            ("127.0.0.1:7103", "::1:7103"),
            (
                "[seal.file]",
                "[membership]\nsteady_s = 3601\n[log]\nsnapshot_entries = 49\n[seal.file]",
            ),
        ]);
        assert_eq!(found.len(), 6, "{found:?}");
        let expected = [
            "listen.api",
            "listen.ops",
            "port is 0",
            "advertise.join",
            "steady_s is 3601",
            "snapshot_entries is 49",
        ];
        for (at, fragment) in expected.iter().enumerate() {
            assert!(found[at].contains(fragment), "{fragment}: {found:?}");
        }
    }
}
