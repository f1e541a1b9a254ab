//! The XML of `nmap -oX`. No entity that the file declares is expanded, and no other file is read.

use std::net::IpAddr;
use std::sync::Arc;

use collector_api::fact::unicast_mac;
use findings::host::{Alert, Port, Scan, ScanOptions, Sighting, Source, Transport};
use findings::limits::{HOST_ALERTS_MAX, HOST_PORTS_MAX};
use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use super::nmap_scripts;
use super::sink::{Format, Row, Sink};
use super::values::{is_hostname, is_identifier};
use crate::discovery::account::Omission;
use crate::limits::{SCAN_RANGES_MAX, SCAN_SCRIPTS_MAX};

/// The `<host>` that is being read.
#[derive(Default)]
struct Host {
    /// As it is written, or empty.
    time: String,
    /// With `-Pn` every address is "up", whether or not anything is there.
    has_answered: bool,
    /// Whether a port was open or closed. ARP and ping may pass a firewall that stops all probes.
    has_port_answered: bool,
    /// Whether a firewall on the path may have refused the probes in the host's name.
    is_refusal_ambiguous: bool,
    /// Of its answer to a ping. A refusal with the same TTL has come the same distance.
    ping_ttl: Option<String>,
    address: Option<IpAddr>,
    mac: Option<String>,
    hostname: Option<String>,
    /// The `<port>` that is being read.
    port: Option<(Transport, u16)>,
    has_port_state: bool,
    /// False after a ping scan, and before nmap 7.92 for a host that has timed out.
    has_port_results: bool,
    open_ports: Vec<Port>,
    alerts: Vec<Alert>,
    scan: Scan,
    /// Then what is missing was not found to be closed.
    is_incomplete: bool,
}

/// What precedes the hosts of one run of nmap.
#[derive(Default)]
struct Run {
    start: String,
    options: Arc<ScanOptions>,
    /// Then a script that has printed nothing may have been stopped.
    has_script_timeout: bool,
}

/// Whether the text begins with a run, or with what precedes one.
pub(super) fn is_start(text: &str) -> bool {
    is_prolog(text) || text.starts_with(RUN_START)
}

/// Reads what [`is_start`] or [`is_host`] has found, and returns its length. Each host is parsed by
/// itself, so a damaged one costs no other.
pub(super) fn read(text: &str, sink: &mut Sink<'_>) -> usize {
    if is_prolog(text) {
        return length_until(text, |rest| {
            rest.starts_with('\n') || rest.starts_with(RUN_START)
        });
    }
    let length = length_until(text, |rest| {
        RUN_LIMITS.iter().any(|limit| rest.starts_with(limit))
    });
    let mut rest = &text[..length];
    let mut run = Run::default();
    let mut is_cut_in_host = false;
    while !rest.is_empty() {
        let (element, after) = rest.split_at(length_until(rest, is_host));
        if is_host(element) {
            let host = Host::parse(element, &run);
            is_cut_in_host = host.is_none();
            let host = host.ok_or(Omission::Refused("the host's XML is cut off or damaged"));
            let row = host.and_then(|host| host.into_row(&run, sink));
            sink.push(row);
        } else {
            run = Run::parse(element);
        }
        // Such an end belongs to a host whose start tag is damaged.
        for _ in element
            .matches("</host>")
            .skip(usize::from(is_host(element)))
        {
            sink.refuse("the XML of the next host is damaged");
        }
        sink.advance(if after.is_empty() {
            element.trim_end()
        } else {
            element
        });
        rest = after;
    }
    sink.recognise(Format::Nmap);
    if text[..length].contains(" exit=\"error\"") {
        sink.refuse("nmap has stopped with an error, so hosts may be missing: repeat the scan");
    }
    if text[length..].starts_with(RUN_END) {
        return length + RUN_END.len();
    }
    if !is_cut_in_host {
        sink.refuse("the run has no end, as after an interrupted scan: hosts may be missing");
    }
    length
}

fn is_prolog(text: &str) -> bool {
    ["<?xml", "<!DOCTYPE", "<!--"]
        .iter()
        .any(|start| text.starts_with(start))
}

pub(super) fn is_host(text: &str) -> bool {
    text.strip_prefix("<host")
        .is_some_and(|rest| rest.starts_with([' ', '>', '\r', '\n', '\t']))
}

/// The length up to the next tag or line feed at which `is_end` holds. The text begins with a tag.
fn length_until(text: &str, is_end: impl Fn(&str) -> bool) -> usize {
    let mut starts = text.match_indices(['<', '\n']).skip(1).map(|(at, _)| at);
    starts.find(|at| is_end(&text[*at..])).unwrap_or(text.len())
}

impl Run {
    fn parse(xml: &str) -> Self {
        let mut reader = Reader::from_str(xml);
        let mut run = Self::default();
        let options = Arc::make_mut(&mut run.options);
        loop {
            match reader.read_event() {
                Ok(Event::Start(tag) | Event::Empty(tag)) => match tag.name().as_ref() {
                    "nmaprun" => {
                        run.start = text(&tag, "start");
                        run.has_script_timeout = text(&tag, "args").contains("-script-timeout");
                        options.scripts = nmap_scripts::selection(&text(&tag, "args"));
                    }
                    "scaninfo" => add_ports(options, &tag),
                    _ => {}
                },
                Ok(Event::Eof) | Err(_) => return run,
                Ok(_) => {}
            }
        }
    }
}

/// Adds the ports that are tested, such as `21-23,80`.
fn add_ports(options: &mut ScanOptions, tag: &BytesStart<'_>) {
    let transport = Transport::parse(&text(tag, "protocol"));
    let services = text(tag, "services");
    // Other scans, such as ACK, FIN and window scans, can report an open port as closed.
    if !["syn", "connect", "udp", ""].contains(&&*text(tag, "type")) {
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
    fn parse(xml: &str, run: &Run) -> Option<Self> {
        let mut reader = Reader::from_str(xml);
        let mut host = Self::default();
        host.scan.options = Arc::clone(&run.options);
        // Syslog's priority, such as `<13>`, looks like a tag that is never closed.
        reader.config_mut().check_end_names = !xml.lines().any(has_priority);
        loop {
            match reader.read_event() {
                Ok(Event::Start(tag) | Event::Empty(tag)) => host.read(&tag),
                Ok(Event::End(tag)) if tag.name().as_ref() == "host" => return Some(host),
                // A port that has no readable state was not found to be closed.
                Ok(Event::End(tag)) if tag.name().as_ref() == "port" => {
                    std::mem::take(&mut host.has_port_state).then_some(())?;
                }
                Ok(Event::Eof) | Err(_) => return None,
                Ok(_) => {}
            }
        }
    }

    fn read(&mut self, tag: &BytesStart<'_>) {
        let text = |name| text(tag, name);
        match tag.name().as_ref() {
            "host" => {
                self.time = text("endtime");
                self.is_incomplete = text("timedout") == "true";
            }
            "status" => self.read_status(tag),
            "address" if text("addrtype") == "mac" => self.mac = unicast_mac(&text("addr")),
            "address" => self.address = text("addr").parse().ok(),
            "hostname" => self.hostname = Some(text("name")).filter(|name| is_hostname(name)),
            "port" => {
                self.port = Transport::parse(&text("protocol")).zip(text("portid").parse().ok());
                self.is_incomplete |= self.port.is_none() && text("protocol") != "sctp";
            }
            "state" => {
                let state = text("state");
                if state == "closed" && self.ping_ttl == Some(text("reason_ttl")) {
                    self.is_refusal_ambiguous = false;
                }
                self.read_port_state(&state);
            }
            "extraports" => {
                self.has_port_results = true;
                self.has_port_answered |= text("state") == "closed";
                self.scan.has_unanswered_udp |= text("state") == "open|filtered";
            }
            "service" if text("method") == "probed" => {
                self.name_port(&text("name"), &text("tunnel"))
            }
            "hostscript" => self.port = None,
            "script" => self.add_script(text("id"), &text("output")),
            _ => {}
        }
    }

    fn read_status(&mut self, tag: &BytesStart<'_>) {
        let reason = text(tag, "reason");
        self.has_answered = text(tag, "state") == "up" && reason != "user-set";
        self.is_refusal_ambiguous = !reason.is_empty() && !DIRECT_REASONS.contains(&&*reason);
        if reason == "echo-reply" {
            self.ping_ttl = Some(text(tag, "reason_ttl")).filter(|ttl| !ttl.is_empty());
        }
    }

    /// Whether the host itself has answered on a port.
    fn was_reached(&self) -> bool {
        let is_local = self.mac.is_some() || self.address.is_some_and(|it| it.is_loopback());
        let is_own_answer = !self.open_ports.is_empty() || is_local || !self.is_refusal_ambiguous;
        self.has_port_answered && is_own_answer
    }

    fn read_port_state(&mut self, state: &str) {
        match state {
            "open" => self.add_open_port(),
            "open|filtered" => self.scan.has_unanswered_udp = true,
            "closed" | "filtered" | "closed|filtered" => {
                self.has_port_answered |= state == "closed";
                if let Some((Transport::Udp, number)) = self.port
                    && self.scan.closed_udp.len() < SCAN_RANGES_MAX
                {
                    self.scan.closed_udp.push(number);
                }
            }
            "unfiltered" | "unknown" => self.is_incomplete = true,
            _ => return,
        }
        self.has_port_state = true;
        self.has_port_results = true;
    }

    fn add_open_port(&mut self) {
        self.has_port_answered = true;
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
        // A result that does not fit was not found to be gone.
        self.is_incomplete |= self.alerts.len() == HOST_ALERTS_MAX;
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
        } else {
            self.is_incomplete = true;
        }
    }

    fn into_row(mut self, run: &Run, sink: &mut Sink<'_>) -> Row {
        if !self.has_answered && !self.has_port_answered {
            return Err(Omission::Skipped("the host did not answer"));
        }
        let address = self
            .address
            .ok_or(Omission::Refused("the host has no IP address"))?;
        let mut times = [&*self.time, &*run.start].into_iter();
        let time = times.find(|time| !["", "0"].contains(time));
        let time_ms = time.map_or(Ok(sink.now_ms), |time| sink.time_ms(time))?;
        if time.is_none() {
            sink.assume("hosts without a time were scanned just now");
        }
        if self.open_ports.len() == HOST_PORTS_MAX && self.is_incomplete {
            let warning =
                format!("only the first {HOST_PORTS_MAX} open ports of a host are stored");
            sink.summary.account.warn(warning);
        }
        if self.has_port_results && !self.was_reached() {
            sink.summary.account.warn(NOT_REACHED.to_owned());
        }
        self.is_incomplete |= !self.was_reached();
        if run.has_script_timeout {
            Arc::make_mut(&mut self.scan.options).scripts.clear();
        }
        Ok(vec![Sighting {
            mac: self.mac,
            hostname: self.hostname,
            open_ports: self.open_ports,
            alerts: self.alerts,
            scan: (!self.is_incomplete).then_some(self.scan),
            ..Sighting::new(Source::Nmap, address, time_ms)
        }])
    }
}

/// An attribute, or empty. Only XML's own entities and numbers of characters are replaced.
fn text(tag: &BytesStart<'_>, name: &str) -> String {
    let value = tag.try_get_attribute(name).ok().flatten();
    let value = value.map(|it| it.value).unwrap_or_default();
    let value = quick_xml::escape::unescape(&value);
    value.map(|it| it.into_owned()).unwrap_or_default()
}

fn has_priority(line: &str) -> bool {
    matches!(line.as_bytes(), [b'<', b'0'..=b'9', ..])
}

/// The reasons for `up` by which a host is on the scanner's link, or has accepted a connection.
const DIRECT_REASONS: [&str; 4] = [
    "arp-response",
    "nd-response",
    "localhost-response",
    "syn-ack",
];

const NOT_REACHED: &str = "a firewall may have dropped or refused every probe of some hosts, so \
    the scan resolves nothing for them: include a port that is open, or scan as root from their \
    own subnet";

const RUN_START: &str = "<nmaprun";
const RUN_END: &str = "</nmaprun>";
/// The end of a run, or the beginning of a file that was joined to an interrupted one.
const RUN_LIMITS: [&str; 5] = [RUN_END, RUN_START, "\n{\"", "\n#separator", "\n#fields"];
