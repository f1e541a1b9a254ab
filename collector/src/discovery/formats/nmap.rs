//! The XML of `nmap -oX`. No entity that the file declares is expanded, and no other file is read.

use std::net::IpAddr;
use std::sync::Arc;

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use super::nmap_scripts;
use super::values::{Found, Problems, is_identifier, unicast_mac};
use crate::limits::{HOST_ALERTS_MAX, HOST_PORTS_MAX, SCAN_RANGES_MAX, SCAN_SCRIPTS_MAX};
use crate::model::{Alert, Port, Scan, ScanOptions, Sighting, Source, Transport};

/// The `<host>` that is being read.
#[derive(Default)]
struct Host {
    time_ms: u64,
    /// With `-Pn` every address is "up", whether or not anything is there.
    has_answered: bool,
    address: Option<IpAddr>,
    mac: Option<String>,
    hostname: Option<String>,
    /// The `<port>` that is being read.
    port: Option<(Transport, u16)>,
    open_ports: Vec<Port>,
    alerts: Vec<Alert>,
    scan: Scan,
    /// Then what is missing was not found to be closed.
    is_incomplete: bool,
}

pub(super) fn read(content: &[u8], now_ms: u64, found: Found<'_>, problems: &mut Problems) {
    let mut reader = Reader::from_reader(content);
    let (mut start_ms, mut hosts) = (now_ms, 0_u64);
    let mut options = Arc::new(ScanOptions::default());
    let mut host: Option<Host> = None;
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag) | Event::Empty(tag)) => match (tag.name().as_ref(), &mut host) {
                (b"nmaprun", None) if hosts == 0 => {
                    start_ms = time_ms(&tag, "start").unwrap_or(now_ms);
                    Arc::make_mut(&mut options).scripts =
                        nmap_scripts::selection(&text(&tag, "args"));
                }
                (b"scaninfo", None) if hosts == 0 => add_ports(Arc::make_mut(&mut options), &tag),
                (b"host", _) => {
                    hosts += 1;
                    let host = host.insert(Host::default());
                    host.time_ms = time_ms(&tag, "endtime").unwrap_or(start_ms);
                    host.is_incomplete = text(&tag, "timedout") == "true";
                    host.scan.options = Arc::clone(&options);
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
                    Some(Some(sighting)) => found(vec![sighting]),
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

/// Adds the ports that are tested, such as `21-23,80`.
fn add_ports(options: &mut ScanOptions, tag: &BytesStart<'_>) {
    let (transport, services) = (
        Transport::parse(&text(tag, "protocol")),
        text(tag, "services"),
    );
    // These scans find no open port.
    if ["ack", "fin", "null", "xmas", "maimon"].contains(&&*text(tag, "type")) {
        return;
    }
    let ranges = services.split(',').filter_map(|range| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        Some((transport?, first.parse().ok()?..=last.parse().ok()?))
    });
    let free = SCAN_RANGES_MAX - options.ports.len();
    options.ports.extend(ranges.take(free));
}

impl Host {
    fn read(&mut self, tag: &BytesStart<'_>) {
        let text = |name| text(tag, name);
        match tag.name().as_ref() {
            b"status" => self.has_answered = text("state") == "up" && text("reason") != "user-set",
            b"address" if text("addrtype") == "mac" => self.mac = unicast_mac(&text("addr")),
            b"address" => self.address = text("addr").parse().ok(),
            b"hostname" => self.hostname = Some(text("name")).filter(|name| is_hostname(name)),
            b"port" => {
                self.port = Transport::parse(&text("protocol")).zip(text("portid").parse().ok());
            }
            b"state" if text("state") == "open" => self.add_open_port(),
            b"state" | b"extraports" => self.has_answered |= text("state") == "closed",
            b"service" if text("method") == "probed" => {
                self.name_port(&text("name"), &text("tunnel"))
            }
            b"hostscript" => self.port = None,
            b"script" => self.add_script(text("id"), &text("output")),
            _ => {}
        }
    }

    fn add_open_port(&mut self) {
        self.has_answered = true;
        match self.port {
            Some(_) if self.open_ports.len() == HOST_PORTS_MAX => self.is_incomplete = true,
            Some((transport, number)) => self.open_ports.push(Port {
                is_scanned: true,
                ..Port::new(transport, number)
            }),
            None => {}
        }
    }

    fn name_port(&mut self, service: &str, tunnel: &str) {
        let port = self.open_ports.last_mut();
        if let Some(port) = port.filter(|it| Some(it.key()) == self.port && is_identifier(service))
        {
            let prefix = if tunnel == "ssl" { "ssl/" } else { "" };
            port.service = [prefix, service].concat();
        }
    }

    fn add_script(&mut self, id: String, output: &str) {
        if !is_identifier(&id) {
            return;
        }
        if let Some(alert) = nmap_scripts::vulnerability(&id, output)
            && self.alerts.len() < HOST_ALERTS_MAX
        {
            // SMB's scripts run for the host, on the first of these ports that is open.
            let is_open = |port: &_| self.open_ports.iter().any(|it| it.key() == *port);
            let smb = [445, 139]
                .map(|it| (Transport::Tcp, it))
                .into_iter()
                .find(is_open);
            self.alerts.push(Alert {
                port: self
                    .port
                    .or(smb.filter(|_| id.starts_with("smb") || id.starts_with("samba"))),
                scripts: self.scan.options.scripts.clone(),
                ..alert
            });
        }
        if self.scan.scripts.len() < SCAN_SCRIPTS_MAX {
            self.scan
                .scripts
                .push((id, nmap_scripts::has_worked(output)));
        }
    }

    fn into_sighting(self) -> Option<Sighting> {
        Some(Sighting {
            mac: self.mac,
            hostname: self.hostname,
            open_ports: self.open_ports,
            alerts: self.alerts,
            scan: (!self.is_incomplete).then_some(self.scan),
            ..Sighting::new(Source::Nmap, self.address?, self.time_ms)
        })
    }
}

/// An attribute, or empty. Only XML's own entities and numbers of characters are replaced.
fn text(tag: &BytesStart<'_>, name: &str) -> String {
    let value = tag.try_get_attribute(name).ok().flatten();
    let value = value.map(|it| it.value).unwrap_or_default();
    let value = String::from_utf8_lossy(&value);
    let value = quick_xml::escape::unescape(&value);
    value.map(|it| it.into_owned()).unwrap_or_default()
}

fn time_ms(tag: &BytesStart<'_>, name: &str) -> Option<u64> {
    text(tag, name)
        .parse::<u64>()
        .ok()?
        .checked_mul(1000)
        .filter(|ms| *ms > 0)
}

fn is_hostname(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    (1..=253).contains(&name.len()) && name.bytes().all(is_allowed)
}
