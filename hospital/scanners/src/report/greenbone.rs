//! The XML reports of Greenbone and OpenVAS. The results precede the hosts' times and details.

use std::io::BufRead;

use collector_api::scan::{Scanner, cves_in, is_check_id, login, severity};
use collector_api::v1::{ReportedResult, ScanCheck, ScanCoverage};
use common::error::Error;

use super::draft::{Draft, Port, UNREADABLE_RESULT, add_macs, digest};
use super::input::Stop;
use super::times::{Clock, NO_ZONE, unambiguous_ms};
use super::xml::{Element, Xml};
use crate::limits::HOST_LIST_MAX;

/// Of the web interface, and of `gvm-cli`.
pub(super) const ROOTS: [&str; 4] = [
    "report",
    "result",
    "get_reports_response",
    "get_results_response",
];

/// Reads a root element.
pub(super) fn read(
    xml: &mut Xml<impl BufRead>,
    root: &Element,
    clock: &Clock,
) -> (Draft, Result<(), Stop>) {
    let mut reader = Reader {
        draft: Draft::new(Scanner::Greenbone),
        scan: Scan::default(),
        clock,
    };
    let ending = reader.read_element(xml, root);

    reader.scan.is_damaged |= ending.is_err();
    (reader.finish(), ending)
}

struct Reader<'a> {
    draft: Draft,
    scan: Scan,
    clock: &'a Clock,
}

/// What a report says of all its hosts.
#[derive(Default)]
struct Scan {
    /// How many reports have the element with the results.
    reports: usize,
    task: String,
    /// It has the list of ports.
    target: String,
    status: String,
    filter: String,
    /// Of the scan, or else of its latest result.
    time_ms: u64,
    result_ms: u64,
    /// The results that were read, and those that the filter selects.
    results: u64,
    selected_results: u64,
    /// Older versions count the critical results among the high ones.
    has_critical_level: bool,
    is_damaged: bool,
}

/// The `<result>` that is being read.
#[derive(Default)]
struct Item {
    address: String,
    hostname: String,
    port: String,
    check: ScanCheck,
    family: String,
    /// After an override, and that of the test.
    score: String,
    base_score: String,
    threat: String,
    quality: String,
    method: String,
}

impl Reader<'_> {
    fn read_element(&mut self, xml: &mut Xml<impl BufRead>, element: &Element) -> Result<(), Stop> {
        match element.name() {
            "report" if element.attribute("type") == "delta" => return Err(refusal(DELTA)),
            "results" if self.scan.reports == 1 => return Err(refusal(SEVERAL_REPORTS)),
            "results" => {
                self.scan.reports += 1;
                self.read_children(xml)?;
            }
            "report" | "get_reports_response" | "get_results_response" | "errors" => {
                self.read_children(xml)?;
            }
            "result" => self.read_result(xml, element.line)?,
            "host" => self.read_host(xml, element.line)?,
            "error" => self.read_error(xml)?,
            "result_count" => self.read_counts(xml)?,
            "task" => {
                self.scan.task = element.attribute("id");
                self.read_target(xml)?;
            }
            "scan_run_status" => self.scan.status = xml.text()?,
            // The answer of `gvm-cli` ends with the filter for the list of reports.
            "filters" if self.scan.reports == 0 => [self.scan.filter] = xml.fields(["term"])?,
            "scan_start" | "scan_end" => {
                let time_ms = self.time_ms(&xml.text()?);
                self.scan.time_ms = self.scan.time_ms.max(time_ms);
            }
            _ => xml.skip()?,
        }
        Ok(())
    }

    fn read_children(&mut self, xml: &mut Xml<impl BufRead>) -> Result<(), Stop> {
        while let Some(element) = xml.child()? {
            self.read_element(xml, &element)?;
        }
        Ok(())
    }

    fn read_target(&mut self, xml: &mut Xml<impl BufRead>) -> Result<(), Stop> {
        while let Some(element) = xml.child()? {
            if element.name() == "target" {
                self.scan.target = element.attribute("id");
            }
            xml.skip()?;
        }
        Ok(())
    }

    fn read_counts(&mut self, xml: &mut Xml<impl BufRead>) -> Result<(), Stop> {
        while let Some(element) = xml.child()? {
            let text = xml.text()?;
            match element.name() {
                "filtered" => self.scan.selected_results = text.parse().unwrap_or(0),
                "critical" => self.scan.has_critical_level = true,
                _ => {}
            }
        }
        Ok(())
    }

    fn read_result(&mut self, xml: &mut Xml<impl BufRead>, line: u64) -> Result<(), Stop> {
        let mut item = Item::default();
        while let Some(element) = xml.child()? {
            match element.name() {
                "host" => item.read_host(xml)?,
                "nvt" => item.read_test(xml, &element)?,
                "port" => item.port = xml.text()?,
                "severity" => item.score = xml.text()?,
                "threat" => item.threat = xml.text()?,
                "qod" => [item.quality, item.method] = xml.fields(["value", "type"])?,
                "creation_time" => {
                    let time_ms = self.time_ms(&xml.text()?);
                    self.scan.result_ms = self.scan.result_ms.max(time_ms);
                }
                _ => xml.skip()?,
            }
        }

        self.scan.results += 1;
        self.add_result(item, line)
    }

    fn add_result(&mut self, item: Item, line: u64) -> Result<(), Stop> {
        let Some(position) = self.draft.host(&item.address, line)? else {
            self.scan.is_damaged |= item.address.trim().is_empty();
            return Ok(());
        };
        let port = port(&item.port);
        let is_remote = item.is_remote();

        let host = &mut self.draft.hosts()[position];
        port.add_to(host);
        host.is_authenticated |= item.is_local();
        if !item.hostname.is_empty() {
            host.hostname.clone_from(&item.hostname);
        }

        match item.severity() {
            Some(0) => host.informational += 1,
            Some(severity) if is_check_id(&item.check.id) => {
                let result = ReportedResult {
                    check: self.draft.check(item.check)?,
                    severity,
                    port: port.number,
                    is_udp: port.is_udp,
                    // Until the host's details say whether there was a login.
                    needs_login: !is_remote,
                    quality: item.quality.parse().unwrap_or(0),
                    ..ReportedResult::default()
                };
                self.draft.add_result(position, result)?;
            }
            Some(_) | None => {
                host.is_complete = false;
                self.draft.omit(line, &item.address, UNREADABLE_RESULT)?;
            }
        }
        Ok(())
    }

    fn read_host(&mut self, xml: &mut Xml<impl BufRead>, line: u64) -> Result<(), Stop> {
        let mut position = None;
        while let Some(element) = xml.child()? {
            match (element.name(), position) {
                ("ip", _) => position = self.draft.host(&xml.text()?, line)?,
                (name @ ("start" | "end"), Some(position)) => {
                    let time_ms = self.time_ms(&xml.text()?);
                    let host = &mut self.draft.hosts()[position];
                    host.is_complete &= name == "start" || time_ms != 0;
                    host.time_ms = host.time_ms.max(time_ms);
                }
                ("detail", Some(position)) => {
                    let [name, value] = xml.fields(["name", "value"])?;
                    self.add_detail(position, &name, value);
                }
                _ => xml.skip()?,
            }
        }
        Ok(())
    }

    fn add_detail(&mut self, position: usize, name: &str, value: String) {
        let host = &mut self.draft.hosts()[position];
        match name {
            "MAC" | "MAC-Ifaces" => add_macs(&mut host.macs, &value),
            "hostname" if host.hostname.is_empty() => host.hostname = value,
            "Auth-SSH-Success" => host.logins |= login::SSH,
            "Auth-SMB-Success" => host.logins |= login::SMB,
            "Auth-ESXi-Success" => host.logins |= login::ESXI,
            "ports" | "tcp_ports" | "udp_ports" => {
                let protocol = if name == "udp_ports" { "udp" } else { "tcp" };
                for number in value.split(',') {
                    Port::new(number, protocol).add_to(host);
                }
            }
            _ => {}
        }
    }

    /// Such as a test that has timed out.
    fn read_error(&mut self, xml: &mut Xml<impl BufRead>) -> Result<(), Stop> {
        let mut item = Item::default();
        while let Some(element) = xml.child()? {
            match element.name() {
                "host" => item.read_host(xml)?,
                "nvt" => item.read_test(xml, &element)?,
                _ => xml.skip()?,
            }
        }

        if let Some(position) = self.draft.known_host(&item.address) {
            let host = &mut self.draft.hosts()[position];
            if is_check_id(&item.check.id) && host.failed_checks.len() < HOST_LIST_MAX {
                host.failed_checks.push(item.check.id);
            } else {
                host.is_complete = false;
            }
        }
        Ok(())
    }

    fn time_ms(&mut self, text: &str) -> u64 {
        let (time_ms, lacks_zone) = unambiguous_ms(text, self.clock).unwrap_or_default();
        if lacks_zone {
            self.draft.assume(NO_ZONE);
        }
        time_ms
    }

    fn finish(mut self) -> Draft {
        let scan = &self.scan;
        for host in self.draft.hosts() {
            let times = [host.time_ms, scan.time_ms, scan.result_ms];
            host.time_ms = times.into_iter().find(|ms| *ms != 0).unwrap_or(0);
            host.is_authenticated |= host.logins != 0;
            host.is_reached |= host.is_authenticated;
            for result in &mut host.results {
                result.needs_login &= host.is_authenticated;
            }
        }

        match scan.coverage() {
            Ok(coverage) => self.draft.report.request.coverage = Some(coverage),
            Err(why) => self
                .draft
                .warn(format!("it resolves no finding, since {why}")),
        }
        self.draft
    }
}

impl Scan {
    /// # Errors
    /// Why a result may be missing although its host still has it.
    fn coverage(&self) -> Result<ScanCoverage, &'static str> {
        if self.is_damaged || self.reports == 0 {
            return Err("the file is not a whole report");
        }
        if !["Done", ""].contains(&&*self.status) {
            return Err("the scan has not run to its end");
        }

        let mut coverage = ScanCoverage {
            has_other_checks: true,
            checks_digest: digest(&self.task),
            ports_digest: digest(&format!("{}{}", self.task, self.target)),
            ..ScanCoverage::default()
        };
        let mut is_one_page = self.results < self.selected_results;
        for term in self.filter.split_whitespace() {
            match term.split_once('=').unwrap_or_default() {
                ("levels", levels) => coverage.hidden_severities = self.hidden_by(levels),
                ("min_qod", quality) => coverage.quality_min = quality.parse().unwrap_or(100),
                ("first", first) => is_one_page |= first != "1",
                ("rows", rows) => {
                    is_one_page |= self.selected_results == 0 && rows.parse() == Ok(self.results);
                }
                ("min_cvss_base", "") => {}
                (name, _) if HARMLESS_TERMS.contains(&name) => {}
                _ => return Err("its filter hides results: download it without one"),
            }
        }

        if is_one_page {
            return Err("it has only one page of the results: download it with `rows=-1 first=1`");
        }
        Ok(coverage)
    }

    fn hidden_by(&self, levels: &str) -> Vec<u32> {
        let critical = if self.has_critical_level { 'c' } else { 'h' };
        let all = [
            ('l', severity::LOW),
            ('m', severity::MEDIUM),
            ('h', severity::HIGH),
            (critical, severity::CRITICAL),
        ];
        let hidden = all
            .into_iter()
            .filter(|(level, _)| !levels.contains(*level));
        hidden.map(|(_, severity)| severity).collect()
    }
}

impl Item {
    fn read_host(&mut self, xml: &mut Xml<impl BufRead>) -> Result<(), Stop> {
        while let Some(element) = xml.child_after(&mut self.address)? {
            let text = xml.text()?;
            if element.name() == "hostname" {
                self.hostname = text;
            }
        }
        Ok(())
    }

    fn read_test(&mut self, xml: &mut Xml<impl BufRead>, test: &Element) -> Result<(), Stop> {
        // The results of the CVE scanner have such a number as their id.
        self.check.id = test.attribute("oid");
        self.check.cves = cves_in(&self.check.id);

        while let Some(element) = xml.child()? {
            match element.name() {
                "name" => self.check.title = xml.text()?,
                "family" => self.family = xml.text()?,
                "cvss_base" => self.base_score = xml.text()?,
                "cve" => self.check.cves.extend(cves_in(&xml.text()?)),
                "solution" => self.check.solution = xml.text()?,
                "tags" if self.check.solution.is_empty() => {
                    let tags = xml.text()?;
                    let solution = tags
                        .split('|')
                        .find_map(|tag| tag.strip_prefix("solution="));
                    self.check.solution = solution.unwrap_or_default().to_owned();
                }
                "refs" => self.read_references(xml)?,
                _ => xml.skip()?,
            }
        }
        Ok(())
    }

    fn read_references(&mut self, xml: &mut Xml<impl BufRead>) -> Result<(), Stop> {
        while let Some(reference) = xml.child()? {
            if reference.attribute("type").eq_ignore_ascii_case("cve") {
                self.check.cves.extend(cves_in(&reference.attribute("id")));
            }
            xml.skip()?;
        }
        Ok(())
    }

    /// 0 for an informational result, and for one that an override has marked as false.
    fn severity(&self) -> Option<u32> {
        let by_threat = match &*self.threat {
            "Log" | "Debug" | "False Positive" | "Error" => return Some(0),
            "Low" => Some(severity::LOW),
            "Medium" => Some(severity::MEDIUM),
            "High" => Some(severity::HIGH),
            "Critical" => Some(severity::CRITICAL),
            _ => None,
        };

        let score = self
            .score
            .parse::<f64>()
            .or_else(|_| self.base_score.parse());
        match score {
            Ok(9.0..) => Some(severity::CRITICAL),
            Ok(7.0..) => Some(severity::HIGH),
            Ok(4.0..) => Some(severity::MEDIUM),
            Ok(score) if score > 0.0 => Some(severity::LOW),
            Ok(_) => by_threat.or(Some(0)),
            Err(_) => by_threat,
        }
    }

    /// Whether only a login can have found it. Reports often leave the method empty.
    fn is_local(&self) -> bool {
        let methods = ["package", "registry", "executable_version"];
        methods.iter().any(|method| self.method.starts_with(method))
            || self.quality == LOCAL_QUALITY
            || self.family.ends_with("Local Security Checks")
    }

    fn is_remote(&self) -> bool {
        self.method.starts_with("remote") || (port(&self.port).number != 0 && !self.is_local())
    }
}

/// Reads `445/tcp`, `http (80/tcp)` and `general/tcp`.
fn port(text: &str) -> Port {
    let text = text.rsplit('(').next().unwrap_or_default();
    let (number, protocol) = text.split_once('/').unwrap_or_default();
    Port::new(number, protocol.trim_end_matches(')'))
}

fn refusal(message: &str) -> Stop {
    Stop::Refused(Error::invalid(message))
}

/// That of the methods `package` and `registry`.
const LOCAL_QUALITY: &str = "97";

/// The parts of a filter that hide no result.
const HARMLESS_TERMS: [&str; 11] = [
    "apply_overrides",
    "autofp",
    "compliance_levels",
    "delta_states",
    "ignore_pagination",
    "notes",
    "overrides",
    "result_hosts_only",
    "sort",
    "sort-reverse",
    "timezone",
];

const DELTA: &str = "the file compares two scans: download the report of the later one";
const SEVERAL_REPORTS: &str = "the file has the results of several scans: download each by itself";
