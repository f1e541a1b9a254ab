//! A unit as systemd has loaded it, with its drop-ins.

use std::io;
use std::path::Path;
use std::process::Command;

use rustix::thread::CapabilitySet;

/// The lines `PROPERTY=VALUE` of `systemctl show`.
pub(super) struct Unit(pub(super) String);

impl Unit {
    /// Ward's loaded units, and the one with this name, which may never have run.
    pub(super) fn query(name: &str) -> io::Result<Vec<Self>> {
        if !Path::new("/run/systemd/system").is_dir() {
            return Err(io::Error::other("systemd does not run on this host"));
        }

        let arguments = ["show", "--all", "--", name, "ward*.service"];
        let output = Command::new("systemctl").args(arguments).output()?;
        if !output.status.success() {
            return Err(io::Error::other("`systemctl show` has failed"));
        }

        let text = String::from_utf8_lossy(&output.stdout);
        Ok(text.split("\n\n").map(|it| Self(it.to_owned())).collect())
    }

    pub(super) fn name(&self) -> &str {
        self.value("Id")
    }

    /// Whether it serves as `ward COMMAND`, with `folder` or with a settings file in it.
    pub(super) fn runs(&self, command: &str, folder: &Path) -> bool {
        let terms: Vec<&str> = self.value("ExecStart").split([' ', '=']).collect();

        // Not with a verb, as in `gateway firewall-rules`.
        let serves = terms.windows(2).any(|pair| {
            pair[0] == command && (pair[1] == "run" || pair[1].starts_with(['-', '$', ';']))
        });
        let mut folders = terms.windows(2).filter_map(|pair| match pair[0] {
            "--config" => Path::new(pair[1]).parent(),
            "--data-dir" => Some(Path::new(pair[1])),
            _ => None,
        });
        let is_same = |dir: &Path| dir.canonicalize().as_deref().unwrap_or(dir) == folder;

        serves && folders.any(is_same)
    }

    /// Whether it runs, and neither a boot nor a socket or timer would start it again.
    pub(super) fn ends_with_this_boot(&self) -> bool {
        let is_running = self.value("ActiveState") == "active";
        let is_disabled = matches!(self.value("UnitFileState"), "disabled" | "enabled-runtime");

        is_running && is_disabled && self.value("TriggeredBy").is_empty()
    }

    /// Those that its process has although it is not root.
    pub(super) fn capabilities(&self) -> CapabilitySet {
        let names = self.value("AmbientCapabilities").to_uppercase();
        names
            .split(' ')
            .filter_map(|name| CapabilitySet::from_name(name.strip_prefix("CAP_")?))
            .collect()
    }

    /// The hard limit in the text of its process's `/proc/PID/limits`, or else the configured one.
    pub(super) fn open_files(&self, limits: &str) -> Option<u64> {
        let row = limits
            .lines()
            .find_map(|it| it.strip_prefix("Max open files"));
        let running = row.and_then(|it| it.split_whitespace().nth(1));

        match running.unwrap_or_else(|| self.value("LimitNOFILE")) {
            "infinity" | "unlimited" => Some(u64::MAX),
            number => number.parse().ok(),
        }
    }

    /// Empty if it is not set.
    pub(super) fn value(&self, property: &str) -> &str {
        self.values(property).first().copied().unwrap_or_default()
    }

    /// The items of a list. One with blanks is in quotes.
    pub(super) fn list(&self, property: &str) -> Vec<&str> {
        let mut items = Vec::new();
        for value in self.values(property) {
            let mut is_quoted = false;
            for part in value.split('"') {
                if is_quoted {
                    items.push(part);
                } else {
                    items.extend(part.split_whitespace());
                }
                is_quoted = !is_quoted;
            }
        }
        items
    }

    fn values(&self, property: &str) -> Vec<&str> {
        self.0
            .lines()
            .filter_map(|line| line.strip_prefix(property)?.strip_prefix('='))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_is_found_by_its_command_and_folder() {
        for (arguments, command, expected) in [
            ("gateway --config /a/b/gateway.toml", "gateway", true),
            ("collector run --config=/a/b/c.toml", "collector", true),
            ("--data-dir /a/b console $OPTIONS", "console", true),
            ("gateway --config /a/c/gateway.toml", "gateway", false),
            ("gateway firewall-rules --config /a/b/c", "gateway", false),
            ("discovery import --config /a/b/c", "gateway", false),
        ] {
            let line = format!("ExecStart={{ path=/ward ; argv[]=/ward {arguments} ; pid=0 }}");
            let is_found = Unit(line).runs(command, Path::new("/a/b"));
            assert_eq!(is_found, expected, "{arguments}");
        }
    }

    #[test]
    fn a_running_unit_that_nothing_starts_again_is_found() {
        for (state, file_state, trigger, expected) in [
            ("active", "disabled", "", true),
            ("active", "enabled-runtime", "", true),
            ("active", "disabled", "ward-gateway.socket", false),
            ("active", "enabled", "", false),
            ("inactive", "disabled", "", false),
        ] {
            let text = format!("ActiveState={state}\nUnitFileState={file_state}\n");
            let unit = Unit(format!("{text}TriggeredBy={trigger}\n"));
            assert_eq!(unit.ends_with_this_boot(), expected, "{}", unit.0);
        }
    }

    #[test]
    fn the_limit_of_the_process_precedes_that_of_the_unit() {
        let unit = Unit("LimitNOFILESoft=1024\nLimitNOFILE=65536\n".to_owned());
        let limits = "Max processes  7  8  processes\nMax open files  1024  20000  files\n";

        assert_eq!(unit.open_files(limits), Some(20_000));
        assert_eq!(unit.open_files(""), Some(65_536));
        assert_eq!(Unit(String::new()).open_files(""), None);
    }

    #[test]
    fn lists_and_capabilities_are_read() {
        let text = "ReadWritePaths=-/a \"-/b c\"\nAmbientCapabilities=cap_net_admin\n";
        let unit = Unit(text.to_owned());

        assert_eq!(unit.list("ReadWritePaths"), ["-/a", "-/b c"]);
        assert_eq!(unit.capabilities(), CapabilitySet::NET_ADMIN);
    }
}
