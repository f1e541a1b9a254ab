//! What a unit's process may do with a path, by the rules of systemd.exec(5).

use std::path::{Path, PathBuf};

use super::unit::Unit;
use crate::checks::hanging::hangs;

/// Of two for the same path, the later one applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Writable,
    ReadOnly,
    /// An empty folder, below which other folders can be bound.
    Replaced,
    /// The process sees another folder there.
    Unknown,
    Inaccessible,
}

pub(super) struct Mount {
    path: PathBuf,
    pub(super) mode: Mode,
    /// The property of the unit that causes it.
    pub(super) property: &'static str,
}

/// The mount that decides about `path`; none if the unit does not restrict it.
pub(super) fn deciding(unit: &Unit, path: &Path) -> Option<Mount> {
    let path = resolve(path);
    let mut mounts = implied(unit);
    mounts.extend(listed(unit));
    mounts.retain(|mount| path.starts_with(&mount.path));

    mounts.into_iter().max_by_key(|mount| {
        // ReadWritePaths= cannot bring back what is hidden or replaced; otherwise the nearest wins.
        let rank = match mount.mode {
            Mode::Inaccessible => 2,
            Mode::Replaced | Mode::Unknown => 1,
            Mode::Writable | Mode::ReadOnly => 0,
        };
        (rank, mount.path.components().count(), mount.mode)
    })
}

/// The absolute path without links, as far as it exists. One that hangs stays as it is.
pub(super) fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    if hangs(&path) {
        return path;
    }

    let resolved = path.ancestors().find_map(|above| {
        let mut real = above.canonicalize().ok()?;
        real.extend(path.strip_prefix(above).ok()?);
        Some(real)
    });
    resolved.unwrap_or(path)
}

fn implied(unit: &Unit) -> Vec<Mount> {
    let mut mounts = Vec::new();
    for (property, value, paths, mode) in SWITCHES {
        if unit.value(property) == value {
            mounts.extend(paths.split(' ').map(|path| Mount {
                path: resolve(Path::new(path)),
                mode,
                property,
            }));
        }
    }
    mounts
}

fn listed(unit: &Unit) -> Vec<Mount> {
    let mut mounts = Vec::new();
    for (property, base, mode) in LISTS {
        for item in unit.list(property) {
            let item = item.trim_start_matches(['-', '+']);
            let target = match property {
                "RootDirectory" | "RootImage" => Some("/"),
                "BindPaths" | "BindReadOnlyPaths" => item.split(':').nth(1),
                _ => item.split(':').next(),
            };
            let path = resolve(&Path::new(base).join(target.unwrap_or(item)));

            let is_absent = || !hangs(&path) && matches!(path.try_exists(), Ok(false));
            let is_skipped = property == "ReadWritePaths" && is_absent();
            if !is_skipped {
                mounts.push(Mount {
                    path,
                    mode,
                    property,
                });
            }
        }
    }
    mounts
}

const HOMES: &str = "/home /root /run/user";

/// A property, its value, and the paths that it gives a mode.
const SWITCHES: [(&str, &str, &str, Mode); 8] = [
    ("ProtectSystem", "strict", "/", Mode::ReadOnly),
    ("ProtectSystem", "full", "/usr /boot /etc", Mode::ReadOnly),
    ("ProtectSystem", "yes", "/usr /boot", Mode::ReadOnly),
    ("ProtectHome", "yes", HOMES, Mode::Inaccessible),
    ("ProtectHome", "read-only", HOMES, Mode::ReadOnly),
    ("ProtectHome", "tmpfs", HOMES, Mode::Replaced),
    ("ProtectHome", "no", HOMES, Mode::Writable),
    ("PrivateTmp", "yes", "/tmp /var/tmp", Mode::Replaced),
];

/// A property with paths, the folder that they are relative to, and their mode.
const LISTS: [(&str, &str, Mode); 12] = [
    ("StateDirectory", "/var/lib", Mode::Writable),
    ("RuntimeDirectory", "/run", Mode::Writable),
    ("LogsDirectory", "/var/log", Mode::Writable),
    ("CacheDirectory", "/var/cache", Mode::Writable),
    ("ReadWritePaths", "/", Mode::Writable),
    ("ReadOnlyPaths", "/", Mode::ReadOnly),
    ("InaccessiblePaths", "/", Mode::Inaccessible),
    ("TemporaryFileSystem", "/", Mode::Unknown),
    ("BindPaths", "/", Mode::Unknown),
    ("BindReadOnlyPaths", "/", Mode::Unknown),
    ("RootDirectory", "/", Mode::Unknown),
    ("RootImage", "/", Mode::Unknown),
];

#[cfg(test)]
mod tests {
    use super::*;

    /// These properties have the same form in a unit's file as in `systemctl show`.
    fn mode(name: &str, drop_in: &str, path: &str) -> Mode {
        let units = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/systemd");
        let shipped = std::fs::read_to_string(format!("{units}/ward-{name}.service")).unwrap();
        let unit = Unit(shipped + drop_in);
        deciding(&unit, Path::new(path)).unwrap().mode
    }

    #[test]
    fn a_gateway_writes_only_where_its_unit_permits() {
        for (drop_in, path, expected) in [
            ("", "/var/lib/ward/gateway/archive", Mode::Writable),
            ("", "/var/lib/ward-2", Mode::ReadOnly),
            ("ReadWritePaths=-/usr", "/usr/archive", Mode::Writable),
            ("ReadWritePaths=-/missing", "/missing/a", Mode::ReadOnly),
            ("ReadWritePaths=/home", "/home/a", Mode::Inaccessible),
            ("", "/var/tmp/archive", Mode::Replaced),
            ("BindPaths=/a:/b:rbind", "/b/archive", Mode::Unknown),
        ] {
            assert_eq!(mode("gateway", drop_in, path), expected, "{path}");
        }
    }

    const WITHOUT_KEYS: &str = "gateway collector console agent@ discovery discovery-follow@ \
                                segments gateway-rules-follow";

    #[test]
    fn no_parser_of_foreign_data_sees_the_identity_of_a_kmip_listener() {
        let secret = "/var/lib/ward/kmip/key.pem";

        assert!(mode("kmip", "", secret) < Mode::ReadOnly);
        for unit in WITHOUT_KEYS.split(' ') {
            assert_eq!(mode(unit, "", secret), Mode::Inaccessible, "{unit}");
        }
    }

    #[test]
    fn only_the_unit_of_the_node_sees_its_seal_and_the_first_operator() {
        for secret in ["/etc/ward/seal/root", "/var/lib/ward/node/operator/key.pem"] {
            assert!(mode("node", "", secret) <= Mode::ReadOnly);
            for unit in WITHOUT_KEYS.split(' ').chain(["kmip"]) {
                assert_eq!(mode(unit, "", secret), Mode::Inaccessible, "{unit}");
            }
        }
    }
}
