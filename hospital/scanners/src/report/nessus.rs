//! The `.nessus` files of Nessus and Tenable's other products.

use std::io::BufRead;

use collector_api::limits::HOST_RESULTS_MAX;
use collector_api::scan::{Scanner, cves_in, is_check_id, login, severity};
use collector_api::v1::{PortRange, ReportedHost, ReportedResult, ScanCheck, ScanCoverage};

use super::draft::{
    Draft, NO_ANSWER, Omission, Port, SEVERAL_HOSTS, TOO_MANY_RESULTS, UNREADABLE_RESULT, add_macs,
    address, digest,
};
use super::input::Stop;
use super::times::{Clock, NO_ZONE, unambiguous_ms};
use super::xml::{Element, Xml};

pub(super) const ROOT: &str = "NessusClientData_v2";

/// Reads what is within the root element.
pub(super) fn read(xml: &mut Xml<impl BufRead>, clock: &Clock) -> (Draft, Result<(), Stop>) {
    let mut reader = Reader {
        draft: Draft::new(Scanner::Nessus),
        coverage: ScanCoverage::default(),
        selection: 0,
        expects_description: false,
        has_description: false,
        clock,
    };
    let ending = reader.read_within(xml);

    // Each host of a whole export has informational results, among them the scan's description.
    let mut draft = reader.draft;
    let lacks_description = reader.expects_description && !reader.has_description;
    let is_whole = draft.hosts().iter().any(|host| host.informational > 0) && !lacks_description;
    if !is_whole && !draft.hosts().is_empty() {
        draft.warn(FILTERED);
    }
    draft.report.request.coverage = Some(ScanCoverage {
        has_other_checks: is_whole,
        checks_digest: reader.selection,
        ..reader.coverage
    });
    (draft, ending)
}

struct Reader<'a> {
    draft: Draft,
    coverage: ScanCoverage,
    /// A digest of the policy's name, and of the families that it enables.
    selection: u32,
    /// Whether the policy selects the plugin that describes the scan, and whether a host has it.
    expects_description: bool,
    has_description: bool,
    clock: &'a Clock,
}

/// The `ReportHost` that is being read.
#[derive(Default)]
struct Host {
    reported: ReportedHost,
    /// Since 1970, and as a local time; each of the end, or else of the start.
    seconds: String,
    local_time: String,
    /// For each result, whether its plugin says that it needs no login.
    are_remote: Vec<bool>,
    has_end: bool,
    is_dead: bool,
    is_interrupted: bool,
    has_login_problem: bool,
    hides_superseded: bool,
    has_unreadable_result: bool,
}

/// What a result of a compliance audit has besides.
#[derive(Default)]
struct Audit {
    rule: String,
    has_passed: bool,
}

impl Reader<'_> {
    fn read_within(&mut self, xml: &mut Xml<impl BufRead>) -> Result<(), Stop> {
        while let Some(element) = xml.child()? {
            match element.name() {
                "Policy" | "Preferences" | "ServerPreferences" | "FamilySelection" | "Report" => {
                    self.read_within(xml)?;
                }
                "policyName" => self.selection ^= digest(&xml.text()?),
                "FamilyItem" => {
                    let [family, status] = xml.fields(["FamilyName", "Status"])?;
                    self.expects_description |= family == "Settings" && status == "enabled";
                    self.selection ^= digest(&(family + &status));
                }
                "preference" => {
                    let [name, value] = xml.fields(["name", "value"])?;
                    self.add_preference(&name, &value);
                }
                "ReportHost" => self.read_host(xml, &element)?,
                _ => xml.skip()?,
            }
        }
        Ok(())
    }

    fn add_preference(&mut self, name: &str, value: &str) {
        if name == "plugin_set" {
            let ids = value.split(';').filter_map(|id| id.trim().parse().ok());
            self.coverage.plugins = ids.collect();
            self.expects_description |= value.split(';').any(|id| id.trim() == SCAN_INFORMATION);
        } else if name == "port_range" {
            self.coverage.ports_digest = digest(value);
            self.coverage.tcp_ports = tcp_ports(value);
        }
    }

    fn read_host(&mut self, xml: &mut Xml<impl BufRead>, element: &Element) -> Result<(), Stop> {
        let mut host = Host::default();
        host.reported.line = element.line;
        host.reported.address = element.attribute("name");

        let ending = self.read_parts(xml, &mut host);
        let name = &host.reported.address;
        if ending.is_err() {
            let reason = Omission::Refused("its part of the report is cut off or damaged");
            self.draft.omit(element.line, name, reason)?;
            return ending;
        }
        if host.is_dead && !host.reported.is_reached {
            return self.draft.omit(element.line, name, NO_ANSWER);
        }
        if host.has_unreadable_result {
            self.draft.omit(element.line, name, UNREADABLE_RESULT)?;
        }
        self.add_host(host)
    }

    fn read_parts(&mut self, xml: &mut Xml<impl BufRead>, host: &mut Host) -> Result<(), Stop> {
        while let Some(element) = xml.child()? {
            match element.name() {
                "HostProperties" => self.read_parts(xml, host)?,
                "tag" => host.add_property(&element.attribute("name"), xml.text()?),
                "ReportItem" => self.read_item(xml, &element, host)?,
                _ => xml.skip()?,
            }
        }
        Ok(())
    }

    fn read_item(
        &mut self,
        xml: &mut Xml<impl BufRead>,
        item: &Element,
        host: &mut Host,
    ) -> Result<(), Stop> {
        let mut check = ScanCheck {
            id: item.attribute("pluginID"),
            title: item.attribute("pluginName"),
            ..ScanCheck::default()
        };
        let mut is_remote = false;
        let mut audit = Audit::default();
        while let Some(part) = xml.child()? {
            match (part.name(), &*check.id) {
                ("cve", _) => check.cves.extend(cves_in(&xml.text()?)),
                ("solution", _) => check.solution = xml.text()?,
                ("plugin_name", _) if check.title.is_empty() => check.title = xml.text()?,
                ("plugin_type", _) => is_remote = xml.text()? == "remote",
                ("compliance-check-name", _) => audit.rule = xml.text()?,
                ("compliance-result", _) => audit.has_passed = xml.text()? == "PASSED",
                ("plugin_output", PING) => host.is_dead = xml.text()?.contains("dead"),
                ("plugin_output", SCAN_INFORMATION) => self.add_settings(host, &xml.text()?),
                _ => xml.skip()?,
            }
        }

        let port = Port::new(&item.attribute("port"), &item.attribute("protocol"));
        port.add_to(&mut host.reported);
        self.has_description |= check.id == SCAN_INFORMATION;
        host.is_interrupted |= INTERRUPTIONS.contains(&&*check.id);
        host.has_login_problem |= LOGIN_PROBLEMS.contains(&&*check.id);

        let severity = item.attribute("severity").parse().ok();
        host.reported.informational += u64::from(severity == Some(0));
        let severity = match severity {
            Some(0) if audit.has_passed && !audit.rule.is_empty() => severity::LOW,
            Some(0) => return Ok(()),
            Some(severity @ severity::LOW..=severity::CRITICAL) if is_check_id(&check.id) => {
                severity
            }
            Some(_) | None => {
                host.has_unreadable_result = true;
                return Ok(());
            }
        };

        // One plugin tests all rules of an audit.
        if !audit.rule.is_empty() {
            check.id = format!("{}-{:08x}", check.id, digest(&audit.rule));
            check.title = audit.rule;
        }
        if host.are_remote.len() <= HOST_RESULTS_MAX && is_check_id(&check.id) {
            host.are_remote.push(is_remote);
            host.reported.results.push(ReportedResult {
                check: self.draft.check(check)?,
                severity,
                port: port.number,
                is_udp: port.is_udp,
                is_fixed: audit.has_passed,
                ..ReportedResult::default()
            });
        }
        Ok(())
    }

    /// Reads lines such as `Thorough tests : no`.
    fn add_settings(&mut self, host: &mut Host, output: &str) {
        for (name, value) in output.lines().filter_map(|line| line.split_once(':')) {
            let [name, value] = [name, value].map(str::trim);
            match name {
                "Credentialed checks" if value.starts_with("yes") => {
                    host.reported.is_authenticated = true;
                    host.reported.logins |= login_of(value);
                }
                "Scan type" => host.reported.is_by_agent = value.contains("Agent"),
                "Display superseded patches" => host.hides_superseded = value.starts_with("no"),
                _ => {}
            }
            if let Some(bit) = OPTIONS.iter().position(|option| *option == (name, value)) {
                self.coverage.options |= 1 << bit;
            }
        }
    }

    /// A host is there once for each name by which it was scanned.
    fn add_host(&mut self, host: Host) -> Result<(), Stop> {
        let time_ms = self.time_ms(&host);
        let Host { reported: new, .. } = &host;
        let Some(position) = self.draft.host(&new.address, new.line)? else {
            return Ok(());
        };
        if new.results.len() > HOST_RESULTS_MAX {
            self.draft.refuse_host(position, TOO_MANY_RESULTS);
        }

        let has_logged_in = new.is_authenticated;
        let mut has_local_result = false;
        for (result, is_remote) in new.results.iter().zip(&host.are_remote) {
            let needs_login = (has_logged_in || new.is_by_agent) && !is_remote;
            has_local_result |= needs_login && !result.is_fixed;
            let result = ReportedResult {
                needs_login,
                ..*result
            };
            self.draft.add_result(position, result)?;
        }

        // The result of an older patch is then missing because a newer one is missing too.
        let may_hide_results = host.hides_superseded && has_local_result;
        if may_hide_results {
            self.draft.warn(SUPERSEDED);
        }

        let known = &mut self.draft.hosts()[position];
        let is_another = !known.macs.is_empty()
            && !new.macs.is_empty()
            && !new.macs.iter().any(|mac| known.macs.contains(mac));
        add_macs(&mut known.macs, &new.macs.join(" "));
        for (ports, is_udp) in [(&new.tcp_ports, false), (&new.udp_ports, true)] {
            for &number in ports {
                Port { number, is_udp }.add_to(known);
            }
        }
        known.hostname.clone_from(&new.hostname);
        known.time_ms = known.time_ms.max(time_ms);
        known.informational += new.informational;
        known.is_by_agent = new.is_by_agent;
        known.logins |= new.logins;
        known.is_reached |= has_logged_in;
        known.is_authenticated |= has_logged_in && !host.has_login_problem && !may_hide_results;
        known.is_complete &= !host.is_interrupted && !host.has_unreadable_result;
        known.is_complete &= host.has_ended();

        if is_another {
            self.draft.refuse_host(position, SEVERAL_HOSTS);
        }
        Ok(())
    }

    fn time_ms(&mut self, host: &Host) -> u64 {
        if let Ok(seconds) = host.seconds.parse::<u32>() {
            return u64::from(seconds) * 1000;
        }

        let (time_ms, lacks_zone) =
            unambiguous_ms(&host.local_time, self.clock).unwrap_or_default();
        if lacks_zone {
            self.draft.assume(NO_ZONE);
        }
        time_ms
    }
}

impl Host {
    fn add_property(&mut self, name: &str, value: String) {
        match name {
            "host-ip" if address(&value).is_some() => self.reported.address = value,
            "host-fqdn" => self.reported.hostname = value,
            "netbios-name" if self.reported.hostname.is_empty() => self.reported.hostname = value,
            "mac-address" => add_macs(&mut self.reported.macs, &value),
            "Credentialed_Scan" => self.reported.is_authenticated |= value == "true",
            "HOST_END_TIMESTAMP" => (self.seconds, self.has_end) = (value, true),
            "HOST_END" => (self.local_time, self.has_end) = (value, true),
            "HOST_START_TIMESTAMP" if self.seconds.is_empty() => self.seconds = value,
            "HOST_START" if self.local_time.is_empty() => self.local_time = value,
            _ => {}
        }
    }

    /// A scan that was cancelled leaves hosts with a start and without an end.
    fn has_ended(&self) -> bool {
        self.has_end || (self.seconds.is_empty() && self.local_time.is_empty())
    }
}

/// Reads the end of `yes, as 'admin' via smb`.
fn login_of(text: &str) -> u32 {
    match &*text.rsplit(' ').next().unwrap_or_default().to_lowercase() {
        "ssh" => login::SSH,
        "smb" => login::SMB,
        _ => 0,
    }
}

/// Reads `all` or `1-1024,8080,U:53`. What `default` stands for is not in the report.
fn tcp_ports(text: &str) -> Vec<PortRange> {
    let mut is_tcp = true;
    let mut ranges = Vec::new();
    for part in text.split(',').map(str::trim).take(PORT_RANGES_MAX) {
        let (prefix, part) = part.split_once(':').unwrap_or(("", part));
        if !prefix.is_empty() {
            is_tcp = prefix.eq_ignore_ascii_case("t");
        }

        let part = if part == "all" { "1-65535" } else { part };
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        if let (true, Ok(first), Ok(last)) = (is_tcp, first.parse(), last.parse()) {
            ranges.push(PortRange { first, last });
        }
    }
    ranges
}

const PING: &str = "10180";
const SCAN_INFORMATION: &str = "19506";

/// The plugins that say that the scan has spared a printer or another fragile device, or that ports
/// have stopped answering during it.
const INTERRUPTIONS: [&str; 3] = ["11933", "109142", "10919"];

/// Those that say that a login has failed at times, or lacked privileges.
const LOGIN_PROBLEMS: [&str; 6] = ["21745", "24786", "26917", "110385", "117885", "117886"];

/// The settings with which plugins find more. The positions are stored, so new ones go to the end.
const OPTIONS: [(&str, &str); 5] = [
    ("Thorough tests", "yes"),
    ("Paranoia level", "2"),
    ("Safe checks", "no"),
    ("CGI scanning", "enabled"),
    ("Web application tests", "enabled"),
];

const PORT_RANGES_MAX: usize = 4_096;

const FILTERED: &str = "the report lacks informational results, so a filter may hide others too, \
    and it resolves only findings of the plugins in it: export the scan without a filter";
const SUPERSEDED: &str = "the scan hides superseded patches, so it resolves no missing patch on a \
    host that lacks others: turn on \"Show missing patches that have been superseded\"";
