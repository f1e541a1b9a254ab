//! The XML of `nmap -oX`. No entity that the file declares is expanded, and no other file is read.

use std::net::IpAddr;

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use super::values::{Problems, unicast_mac};
use crate::limits::HOST_PORTS_MAX;
use crate::model::{Sighting, Source, Transport};

/// The `<host>` that is being read.
#[derive(Default)]
struct Host {
    time_ms: u64,
    /// With `-Pn` every address is "up", whether or not anything is there.
    has_answered: bool,
    address: Option<IpAddr>,
    mac: Option<String>,
    hostname: Option<String>,
    /// The `<port>` whose `<state>` comes next.
    port: Option<(Transport, u16)>,
    open_ports: Vec<(Transport, u16)>,
}

pub(super) fn read(
    content: &[u8],
    now_ms: u64,
    found: &mut dyn FnMut(Sighting),
    problems: &mut Problems,
) {
    let mut reader = Reader::from_reader(content);
    let (mut start_ms, mut hosts) = (now_ms, 0_u64);
    let mut host: Option<Host> = None;
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag) | Event::Empty(tag)) => match (tag.name().as_ref(), &mut host) {
                (b"nmaprun", _) => start_ms = time_ms(&tag, "start").unwrap_or(now_ms),
                (b"host", _) => {
                    hosts += 1;
                    host.insert(Host::default()).time_ms =
                        time_ms(&tag, "endtime").unwrap_or(start_ms);
                }
                (_, Some(host)) => host.read(&tag),
                (_, None) => {}
            },
            Ok(Event::End(tag)) if tag.name().as_ref() == b"nmaprun" => return,
            Ok(Event::End(tag)) if tag.name().as_ref() == b"host" => {
                match host
                    .take()
                    .filter(|host| host.has_answered)
                    .map(Host::into_sighting)
                {
                    Some(Some(sighting)) => found(sighting),
                    Some(None) => problems.unreadable(format!("host {hosts} has no IP address")),
                    None => {}
                }
            }
            Ok(Event::Eof) | Err(_) => {
                let at = reader.buffer_position();
                return problems.unreadable(format!(
                    "the file ends or is damaged at byte {at}, as after an interrupted scan; the \
                     hosts before it were read"
                ));
            }
            Ok(_) => {}
        }
    }
}

impl Host {
    fn read(&mut self, tag: &BytesStart<'_>) {
        let text = |name| attribute(tag, name).unwrap_or_default();
        match tag.name().as_ref() {
            b"status" => self.has_answered = text("state") == "up" && text("reason") != "user-set",
            b"address" if text("addrtype") == "mac" => self.mac = unicast_mac(&text("addr")),
            b"address" => self.address = text("addr").parse().ok(),
            b"hostname" => self.hostname = Some(text("name")).filter(|name| is_hostname(name)),
            b"port" => {
                self.port = Transport::parse(&text("protocol")).zip(text("portid").parse().ok());
            }
            b"state" if text("state") == "open" && self.open_ports.len() < HOST_PORTS_MAX => {
                self.has_answered = true;
                self.open_ports.extend(self.port.take());
            }
            _ => {}
        }
    }

    fn into_sighting(self) -> Option<Sighting> {
        Some(Sighting {
            mac: self.mac,
            hostname: self.hostname,
            open_ports: self.open_ports,
            ..Sighting::new(Source::Nmap, self.address?, self.time_ms)
        })
    }
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> Option<String> {
    let value = tag.try_get_attribute(name).ok()??.value;
    String::from_utf8(value.into_owned()).ok()
}

fn time_ms(tag: &BytesStart<'_>, name: &str) -> Option<u64> {
    attribute(tag, name)?
        .parse::<u64>()
        .ok()?
        .checked_mul(1000)
        .filter(|ms| *ms > 0)
}

fn is_hostname(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    (1..=253).contains(&name.len()) && name.bytes().all(is_allowed)
}
