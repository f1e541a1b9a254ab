//! FreeRADIUS's folder, and the file ward.toml in it.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use clap::Args;
use segments::vlan::Mac;
use serde::{Deserialize, Deserializer};
use zeroize::Zeroizing;

use crate::error::{Failure, Reason};

#[derive(Args, Debug)]
pub(crate) struct Folder {
    /// The folder with FreeRADIUS's radiusd.conf.
    #[arg(
        long = "freeradius",
        value_name = "DIR",
        default_value = "/etc/freeradius/3.0"
    )]
    pub(super) path: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Settings {
    /// Whether a device with an entry is also admitted.
    #[serde(default)]
    pub(super) admit: bool,
    pub(super) freeradius: ServerSettings,
    #[serde(default, rename = "switch")]
    pub(super) switches: Vec<Switch>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ServerSettings {
    pub(super) address: SocketAddr,
    pub(super) secret: Secret,
    #[serde(default = "default_program")]
    pub(super) program: PathBuf,
    /// A program and its arguments.
    #[serde(default = "default_reload")]
    pub(super) reload: Vec<String>,
    #[serde(default = "default_accounting")]
    pub(super) accounting: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Switch {
    pub(super) name: String,
    #[serde(deserialize_with = "with_default_port")]
    pub(super) address: SocketAddr,
    pub(super) secret: Secret,
    #[serde(default)]
    pub(super) mac_format: MacFormat,
    /// With this, requests also have the MAC address as their User-Name.
    pub(super) user_name: Option<MacFormat>,
    pub(super) nas_ip_address: Option<IpAddr>,
    pub(super) nas_identifier: Option<String>,
    /// Whether requests have the Acct-Session-Id that this switch has last reported.
    #[serde(default)]
    pub(super) session_id: bool,
}

/// How a switch writes MAC addresses, by an example such as `aabb.ccdd.eeff`.
#[derive(Deserialize)]
#[serde(try_from = "String")]
pub(super) struct MacFormat(String);

/// A shared secret. It has no `Debug`, so that no log can have it.
#[derive(Deserialize)]
#[serde(from = "String")]
pub(super) struct Secret(Zeroizing<String>);

impl Folder {
    pub(super) fn settings_file(&self) -> PathBuf {
        self.path.join("ward.toml")
    }

    /// FreeRADIUS does not start without it, so it is in none of Ward's folders.
    pub(super) fn entries_file(&self) -> PathBuf {
        self.path.join("mods-config/ward/entries")
    }

    /// A new date of this file makes the next reload read the entries.
    pub(super) fn reload_file(&self) -> PathBuf {
        self.path.join("mods-config/ward/reload")
    }
}

impl Settings {
    pub(super) fn load(folder: &Folder) -> Result<Self, Failure> {
        let path = folder.settings_file();
        let unreadable = |error| {
            let failure = Failure::io(format!("cannot read {}", path.display()), &error);
            failure.and("`ward vlan setup` writes it")
        };
        let text = Zeroizing::new(std::fs::read_to_string(&path).map_err(unreadable)?);

        let mode = path.metadata().map_err(unreadable)?.permissions().mode();
        let checked = match mode & 0o007 {
            0 => Self::parse(&text),
            _ => Err(invalid(
                "it has secrets, and everybody may read it; run `chmod 640` on it",
            )),
        };
        checked.map_err(|failure| failure.of(path.display()))
    }

    fn parse(text: &str) -> Result<Self, Failure> {
        let settings: Self = toml::from_str(text).map_err(|error| without_secret(text, &error))?;

        let server = &settings.freeradius;
        if server.secret.expose().is_empty() {
            return Err(invalid(
                "set `secret` under [freeradius] to that of the client for this host in clients.conf",
            ));
        }
        if server.reload.is_empty() {
            return Err(invalid(
                "`reload` needs a program; leave it out for the default",
            ));
        }

        let mut names = BTreeSet::new();
        for switch in &settings.switches {
            let Switch { name, secret, .. } = switch;
            if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !names.insert(name) {
                return Err(invalid(format!(
                    "give each switch its own `name`, of at most {NAME_BYTES_MAX} bytes"
                )));
            }
            let identifier = switch.nas_identifier.as_ref();
            if identifier.is_some_and(|it| !(1..=NAME_BYTES_MAX).contains(&it.len())) {
                return Err(invalid(format!(
                    "give {name} a `nas_identifier` of 1 to {NAME_BYTES_MAX} bytes, or none"
                )));
            }
            if secret.expose().is_empty() {
                return Err(invalid(format!("set the `secret` of the switch {name}")));
            }
        }
        Ok(settings)
    }
}

impl Switch {
    /// Whether accounting means this switch by that address or name.
    pub(super) fn is_called(&self, stated: &str) -> bool {
        let addresses = [Some(self.address.ip()), self.nas_ip_address];

        stated
            .parse()
            .is_ok_and(|address| addresses.contains(&Some(address)))
            || self.nas_identifier.as_deref() == Some(stated)
    }
}

impl MacFormat {
    pub(super) fn write(&self, mac: &Mac) -> String {
        let mut digits = mac.digits();
        if self.0.contains(|letter: char| letter.is_ascii_uppercase()) {
            digits.make_ascii_uppercase();
        }

        let mut digits = digits.chars();
        let letters = self.0.chars().filter_map(|letter| {
            if letter.is_ascii_alphanumeric() {
                digits.next()
            } else {
                Some(letter)
            }
        });
        letters.collect()
    }
}

/// That of RFC 3580 §3.21.
impl Default for MacFormat {
    fn default() -> Self {
        Self("AA-BB-CC-DD-EE-FF".to_owned())
    }
}

impl TryFrom<String> for MacFormat {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let letters = text.replace([':', '-', '.'], "");

        if text.len() > 17 || !["aabbccddeeff", "AABBCCDDEEFF"].contains(&letters.as_str()) {
            return Err(
                "write the letters aabbccddeeff as the switch writes a MAC address, such as \
                        AA-BB-CC-DD-EE-FF or aabb.ccdd.eeff",
            );
        }
        Ok(Self(text))
    }
}

impl Secret {
    pub(super) fn expose(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(Zeroizing::new(text))
    }
}

/// The parser's own text quotes the line, and its message may quote a value.
fn without_secret(text: &str, error: &toml::de::Error) -> Failure {
    let start = error.span().map_or(0, |span| span.start);
    let number = text
        .bytes()
        .take(start)
        .filter(|byte| *byte == b'\n')
        .count();
    let line = text.lines().nth(number).unwrap_or_default();

    let key = line.split('=').next().unwrap_or_default().trim();
    let message = if line.to_lowercase().contains("secret") {
        "write a secret as `secret = 'TEXT'`, on a line of its own"
    } else if key.starts_with('[') || line.contains('=') || line.trim().is_empty() {
        error.message()
    } else {
        "write `name = value`"
    };
    invalid(format!("line {}: {message}", number + 1))
}

fn with_default_port<'de, D: Deserializer<'de>>(deserializer: D) -> Result<SocketAddr, D::Error> {
    let text = String::deserialize(deserializer)?;
    let without_port = text
        .parse::<IpAddr>()
        .map(|address| (address, DYNAMIC_AUTHORIZATION_PORT));

    let parsed = text.parse().or(without_port.map(SocketAddr::from));
    parsed.map_err(|_| serde::de::Error::custom("write an IP address, such as 10.20.0.2:3799"))
}

fn invalid(sentence: impl Into<String>) -> Failure {
    Failure::new(Reason::INVALID_ARGUMENT, sentence.into())
}

fn default_program() -> PathBuf {
    "/usr/sbin/freeradius".into()
}

fn default_reload() -> Vec<String> {
    ["pkill", "-HUP", "-x", "freeradius"]
        .map(str::to_owned)
        .into()
}

fn default_accounting() -> PathBuf {
    "/var/log/freeradius/radacct/ward".into()
}

/// RFC 5176 §2.3.
const DYNAMIC_AUTHORIZATION_PORT: u16 = 3799;
const NAME_BYTES_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    fn with_switch(lines: &str) -> Result<Settings, Failure> {
        Settings::parse(&format!(
            "[freeradius]\naddress = '127.0.0.1:1812'\nsecret = 'x'\n\
             [[switch]]\nname = 'icu-1'\naddress = '10.20.0.2'\n{lines}\n"
        ))
    }

    #[test]
    fn a_switch_has_the_defaults_of_the_rfcs_and_may_have_its_own_spelling() {
        let mac = Mac::parse("00:1b:63:04:45:e6").unwrap();

        for (line, expected) in [
            ("", "00-1B-63-04-45-E6"),
            ("mac_format = 'aabb.ccdd.eeff'", "001b.6304.45e6"),
            ("mac_format = 'AABBCCDDEEFF'", "001B630445E6"),
        ] {
            let settings = with_switch(&format!("secret = 'y'\n{line}")).unwrap();
            let switch = &settings.switches[0];

            assert!(!settings.admit);
            assert_eq!(switch.address.port(), 3799);
            assert_eq!(switch.mac_format.write(&mac), expected);
        }
    }

    #[test]
    fn no_error_has_a_secret() {
        for line in [
            "secret = 4711815",
            "secret = 4711815x",
            "secret = \"4711815",
            "secret = ['4711815']",
            "Secret = '4711815'",
            "secret: 4711815",
            "password = '4711815'",
            "4711815",
        ] {
            let failure = with_switch(line).err().unwrap();
            let sentence = failure.sentence();

            assert!(sentence.starts_with("line 7: "), "{sentence}");
            assert!(!sentence.contains("4711815"), "{sentence}");
        }
    }

    #[test]
    fn the_shipped_file_lacks_only_its_secret() {
        let text = include_str!("../../../deploy/freeradius/ward.toml");
        assert!(
            Settings::parse(text)
                .err()
                .unwrap()
                .sentence()
                .contains("clients.conf")
        );

        let filled = text.replace("secret = \"\"", "secret = 'x'");
        let is_example = |line: &str| !line.starts_with("# ");
        let lines = filled.lines().filter(|line| is_example(line));
        let uncommented = Vec::from_iter(lines.map(|line| line.trim_start_matches('#')));
        assert_eq!(
            Settings::parse(&uncommented.join("\n"))
                .unwrap()
                .switches
                .len(),
            1
        );
    }
}
