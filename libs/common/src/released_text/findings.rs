//! Findings: the evidence that collectors stored only as a clause, and the text of two versions.

use std::net::{IpAddr, SocketAddr};

use crate::time::parse_rfc3339;

/// What the evidence of a finding on one device was about.
#[derive(Debug, PartialEq, Eq)]
pub enum Evidence<'a> {
    OpenPort {
        transport: &'a str,
        number: u16,
    },
    Connection {
        transport: &'a str,
        destination: SocketAddr,
    },
    Conversation {
        is_reverse: bool,
    },
    Day {
        start_ms: u64,
    },
    OtherDevice(&'a str),
    /// The version is empty if the device stated none but the declared one.
    UnapprovedFirmware {
        stated_version: &'a str,
    },
    ListedContact {
        feed: &'a str,
        peer: IpAddr,
    },
    ListedFirmware {
        feed: &'a str,
        version: &'a str,
        is_stated: bool,
    },
}

/// Reads the clause `why`. `None` if its rule needs no facts, or if it names none.
#[must_use]
pub fn evidence<'a>(rule: &str, subject: &str, why: &'a str) -> Option<Evidence<'a>> {
    match rule {
        "risky-port" | "scan-vulnerability" | "unused-port" => open_port(why),
        "past-ward" => connection(why),
        "not-enrolled" => connection(why).or_else(|| open_port(why)),
        "clear-password" | "plaintext" | "rejected" | "weak-tls" => conversation(subject, why),
        "archive-gap" | "certificate" | "refused-identity" => day(why),
        "duplicate-name" => Some(Evidence::OtherDevice(why.split_once(' ')?.0)),
        "unapproved-firmware" => Some(unapproved_firmware(why)),
        "indicator" => indicator(why),
        _ => None,
    }
}

/// A device's main version and the other one that it states, as one text.
///
/// This version writes it too: stored decisions and the subjects of questions are bound to it.
#[must_use]
pub fn both_versions(main: &str, stated: &str) -> String {
    format!("{main}{BEFORE_STATED_VERSION}{stated})")
}

/// The main version in a text that may be of [`both_versions`], as stored patches have it.
#[must_use]
pub fn main_version_in(text: &str) -> &str {
    text.split_once(BEFORE_STATED_VERSION)
        .map_or(text, |(main, _)| main)
}

fn open_port(why: &str) -> Option<Evidence<'_>> {
    why.split(' ').find_map(|term| {
        let (transport @ ("tcp" | "udp"), number) = term.split_once('/')? else {
            return None;
        };
        let number = number.parse().ok()?;
        Some(Evidence::OpenPort { transport, number })
    })
}

fn connection(why: &str) -> Option<Evidence<'_>> {
    let (_, destination) = why.rsplit_once(' ')?;
    Some(Evidence::Connection {
        transport: if why.starts_with("UDP") { "udp" } else { "tcp" },
        destination: destination.parse().ok()?,
    })
}

fn conversation<'a>(subject: &str, why: &'a str) -> Option<Evidence<'a>> {
    let service = subject.split('/').next()?;
    // After the colon stands a server's reason for a rejection, which may have any text.
    let own = why.split(": ").next()?;

    let is_forward = own.contains(&format!(" to {service}"));
    let is_reverse = own.contains(&format!(" from {service}"));
    (is_forward || is_reverse).then_some(Evidence::Conversation { is_reverse })
}

fn day(why: &str) -> Option<Evidence<'_>> {
    let (_, day) = why.rsplit_once(' ')?;
    let start_ms = parse_rfc3339(&format!("{day}T00:00:00Z"))?;
    Some(Evidence::Day { start_ms })
}

fn unapproved_firmware(why: &str) -> Evidence<'_> {
    let (_, rest) = why.split_once("the stated version ").unwrap_or_default();
    let (stated_version, _) = rest.split_once(" is ").unwrap_or_default();
    Evidence::UnapprovedFirmware { stated_version }
}

fn indicator(why: &str) -> Option<Evidence<'_>> {
    let (what, feed) = why.rsplit_once("; listed by the feed ")?;

    if let Some(installed) = what.strip_suffix(" has an image with this digest") {
        let (source, version) = installed.split_once(" version ")?;
        return Some(Evidence::ListedFirmware {
            feed,
            version,
            is_stated: source == "the stated",
        });
    }

    let peer = what.split([' ', ',']).find_map(|term| {
        let with_port = term.parse::<SocketAddr>().map(|address| address.ip());
        with_port.or_else(|_| term.parse()).ok()
    })?;
    Some(Evidence::ListedContact { feed, peer })
}

const BEFORE_STATED_VERSION: &str = " (the device says ";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::DAY_MS;

    #[track_caller]
    fn check(rule: &str, why: &str, expected: Evidence<'_>) {
        assert_eq!(evidence(rule, "pacs/ftp", why), Some(expected), "{why}");
    }

    #[test]
    fn ports_and_destinations_are_read() {
        for (rule, why, transport, number) in [
            ("risky-port", "nmap found udp/69 open", "udp", 69),
            (
                "scan-vulnerability",
                "nmap reports tcp/445 as vulnerable",
                "tcp",
                445,
            ),
            (
                "unused-port",
                "no traffic to tcp/80 since 2026-01-02",
                "tcp",
                80,
            ),
            ("not-enrolled", "it listens on tcp/104", "tcp", 104),
        ] {
            check(rule, why, Evidence::OpenPort { transport, number });
        }

        for (rule, start, transport) in [
            ("past-ward", "UDP to", "udp"),
            ("past-ward", "TCP to", "tcp"),
            ("not-enrolled", "it connects to", "tcp"),
            ("not-enrolled", "it was refused at", "tcp"),
        ] {
            let destination = "[fd00::7]:104".parse().unwrap();
            let expected = Evidence::Connection {
                transport,
                destination,
            };
            check(rule, &format!("{start} {destination}"), expected);
        }
    }

    #[test]
    fn directions_days_and_devices_are_read() {
        for (rule, why, is_reverse) in [
            ("weak-tls", "TLS 1.0 from pacs", true),
            ("clear-password", "FTP to pacs", false),
            (
                "plaintext",
                "its latest connection to pacs was in plain text",
                false,
            ),
            (
                "rejected",
                "messages to pacs are rejected: not from pacs",
                false,
            ),
        ] {
            check(rule, why, Evidence::Conversation { is_reverse });
        }

        for (rule, start) in [
            ("archive-gap", "the latest is of"),
            ("certificate", "the server's certificate CN=a b ended on"),
            (
                "refused-identity",
                "its revoked key was used from 192.0.2.7 on",
            ),
        ] {
            let start_ms = 100 * DAY_MS;
            check(
                rule,
                &format!("{start} 1970-04-11"),
                Evidence::Day { start_ms },
            );
        }

        let why = "ct-2 has the AE title CT too";
        check("duplicate-name", why, Evidence::OtherDevice("ct-2"));
    }

    #[test]
    fn versions_and_feeds_are_read() {
        let declared = "the declared version 2 is not approved";
        let both = format!("{declared}; the stated version 3 SP1 is not approved");
        for (why, stated_version) in [(declared, ""), (&both, "3 SP1")] {
            let expected = Evidence::UnapprovedFirmware { stated_version };
            check("unapproved-firmware", why, expected);
        }

        let feed = "isac";
        for what in [
            "it connected to 203.0.113.7, and whether that was answered is not known",
            "203.0.113.7 connected to it and got no answer",
            "it was refused at 203.0.113.7:2575",
        ] {
            let why = format!("{what}; listed by the feed isac");
            let peer = "203.0.113.7".parse().unwrap();
            check("indicator", &why, Evidence::ListedContact { feed, peer });
        }

        let why = "the stated version 3 SP1 has an image with this digest; listed by the feed isac";
        let expected = Evidence::ListedFirmware {
            feed,
            version: "3 SP1",
            is_stated: true,
        };
        check("indicator", why, expected);
    }

    #[test]
    fn a_clause_without_facts_has_none() {
        for (rule, why) in [
            (
                "scan-vulnerability",
                "nmap reports the device as vulnerable",
            ),
            ("advisory", "the entry names tcp/104"),
            ("indicator", ""),
            ("duplicate-name", ""),
        ] {
            assert_eq!(evidence(rule, "", why), None, "{rule}");
        }
    }
}
