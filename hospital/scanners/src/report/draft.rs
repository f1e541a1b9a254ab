//! A report while it is read: where the readers of all formats put hosts and results.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;

use collector_api::fact::unicast_mac;
use collector_api::limits::{
    CHECK_CVES_MAX, CHECK_SOLUTION_CHARS_MAX, CHECK_TITLE_CHARS_MAX, HOST_MACS_MAX,
    HOST_RESULTS_MAX, REPORT_CHECKS_MAX, REPORT_HOSTS_MAX, SCAN_RESULTS_MAX,
};
use collector_api::outcome::{REFUSED, SKIPPED};
use collector_api::scan::{Scanner, one_line};
use collector_api::v1::{
    ImportRows, ImportScanReportRequest, ReportedHost, ReportedResult, ScanCheck,
};

use super::input::Stop;
use super::times::Clock;
use crate::limits::{HOST_LIST_MAX, NAME_CHARS_MAX, OMITTED_MAX};

/// What the collector is sent, and what it cannot know.
#[derive(Debug, Default)]
pub struct Report {
    pub request: ImportScanReportRequest,
    /// The hosts and lines that are skipped or refused, each singly.
    pub omitted: Vec<ImportRows>,
    /// What the file does not state itself; phrases for people.
    pub assumed: BTreeSet<String>,
    /// Sentences for people.
    pub warnings: BTreeSet<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Omission {
    /// It was understood, and has nothing to store.
    Skipped(&'static str),
    Refused(&'static str),
}

pub(super) struct Draft {
    pub(super) report: Report,
    /// Positions in the request.
    checks: HashMap<String, usize>,
    hosts: HashMap<IpAddr, usize>,
    /// By position: the hosts that are refused in the end.
    refused_hosts: BTreeMap<usize, &'static str>,
    /// The names that are no IP address.
    unreadable_hosts: HashSet<String>,
    results: usize,
}

impl Report {
    pub(super) fn refuse(&mut self, line: u64, reason: &'static str) {
        self.omit(line, "", Omission::Refused(reason));
    }

    fn omit(&mut self, line: u64, host: &str, omission: Omission) {
        let (outcome, reason) = match omission {
            Omission::Skipped(reason) => (SKIPPED, reason),
            Omission::Refused(reason) => (REFUSED, reason),
        };
        self.omitted.push(ImportRows {
            line,
            outcome: outcome.to_owned(),
            reason: reason.to_owned(),
            last_line: line,
            count: 1,
            host: one_line(host, NAME_CHARS_MAX),
        });
    }
}

impl Draft {
    pub(super) fn new(scanner: Scanner) -> Self {
        let mut report = Report::default();
        report.request.scanner = scanner.to_string();
        Self {
            report,
            checks: HashMap::new(),
            hosts: HashMap::new(),
            refused_hosts: BTreeMap::new(),
            unreadable_hosts: HashSet::new(),
            results: 0,
        }
    }

    pub(super) fn hosts(&mut self) -> &mut [ReportedHost] {
        &mut self.report.request.hosts
    }

    /// The position of a host. `None` if the name is no IP address, which refuses it.
    pub(super) fn host(&mut self, name: &str, line: u64) -> Result<Option<usize>, Stop> {
        let Some(address) = address(name) else {
            let name = one_line(name, NAME_CHARS_MAX);
            if self.unreadable_hosts.insert(name.clone()) {
                self.omit(line, &name, Omission::Refused("it has no IP address"))?;
            }
            return Ok(None);
        };
        if let Some(position) = self.hosts.get(&address) {
            return Ok(Some(*position));
        }

        let hosts = &mut self.report.request.hosts;
        if hosts.len() == REPORT_HOSTS_MAX {
            return Err(Stop::too_many("hosts", REPORT_HOSTS_MAX));
        }
        self.hosts.insert(address, hosts.len());
        hosts.push(ReportedHost {
            line,
            address: address.to_string(),
            is_complete: true,
            ..ReportedHost::default()
        });
        Ok(Some(hosts.len() - 1))
    }

    /// The position of a host that the report has named before.
    pub(super) fn known_host(&self, name: &str) -> Option<usize> {
        self.hosts.get(&address(name)?).copied()
    }

    pub(super) fn refuse_host(&mut self, position: usize, reason: &'static str) {
        self.refused_hosts.entry(position).or_insert(reason);
    }

    /// Returns its position. What the report says of a check again only adds CVE numbers.
    pub(super) fn check(&mut self, mut check: ScanCheck) -> Result<u32, Stop> {
        let checks = &mut self.report.request.checks;
        let cves = std::mem::take(&mut check.cves);
        let position = *self.checks.entry(check.id.clone()).or_insert(checks.len());
        if position == REPORT_CHECKS_MAX {
            return Err(Stop::too_many("different checks", REPORT_CHECKS_MAX));
        }
        if position == checks.len() {
            checks.push(ScanCheck {
                title: one_line(&check.title, CHECK_TITLE_CHARS_MAX),
                solution: one_line(&check.solution, CHECK_SOLUTION_CHARS_MAX),
                ..check
            });
        }

        let known = &mut checks[position];
        for cve in cves {
            match known.cves.binary_search(&cve) {
                Ok(_) => {}
                Err(at) if known.cves.len() < CHECK_CVES_MAX => known.cves.insert(at, cve),
                Err(_) => {
                    let id = &known.id;
                    let warning =
                        format!("only {CHECK_CVES_MAX} CVEs of the check {id} are stored");
                    self.report.warnings.insert(warning);
                    break;
                }
            }
        }
        Ok(position as u32)
    }

    /// Returns whether it fits.
    pub(super) fn add_result(&mut self, host: usize, result: ReportedResult) -> Result<bool, Stop> {
        if self.results == SCAN_RESULTS_MAX {
            return Err(Stop::too_many("results", SCAN_RESULTS_MAX));
        }
        if self.hosts()[host].results.len() == HOST_RESULTS_MAX {
            self.refuse_host(host, TOO_MANY_RESULTS);
            return Ok(false);
        }

        self.results += 1;
        self.hosts()[host].results.push(result);
        Ok(true)
    }

    pub(super) fn omit(&mut self, line: u64, host: &str, omission: Omission) -> Result<(), Stop> {
        if self.report.omitted.len() >= OMITTED_MAX {
            let what = "hosts and lines that cannot be taken";
            return Err(Stop::too_many(what, OMITTED_MAX));
        }
        self.report.omit(line, host, omission);
        Ok(())
    }

    pub(super) fn warn(&mut self, warning: impl Into<String>) {
        self.report.warnings.insert(warning.into());
    }

    pub(super) fn assume(&mut self, assumption: impl Into<String>) {
        self.report.assumed.insert(assumption.into());
    }

    pub(super) fn finish(self, clock: &Clock) -> Report {
        let mut report = self.report;
        let hosts = std::mem::take(&mut report.request.hosts);

        for (position, mut host) in hosts.into_iter().enumerate() {
            if let Some(reason) = self.refused_hosts.get(&position) {
                report.omit(host.line, &host.address, Omission::Refused(reason));
                continue;
            }
            if host.time_ms == 0 {
                host.time_ms = clock.scanned_ms.unwrap_or(0);
            }
            if host.time_ms == 0 {
                report.warnings.insert(UNDATED.to_owned());
            }
            host.hostname = one_line(&host.hostname, NAME_CHARS_MAX);
            report.request.hosts.push(host);
        }
        report
    }
}

/// A port as a result names it. 0 stands for the whole host, and for protocols without ports.
#[derive(Clone, Copy, Default)]
pub(super) struct Port {
    pub(super) number: u32,
    pub(super) is_udp: bool,
}

impl Port {
    pub(super) fn new(number: &str, protocol: &str) -> Self {
        let is_udp = protocol.eq_ignore_ascii_case("udp");
        let has_ports = is_udp || protocol.is_empty() || protocol.eq_ignore_ascii_case("tcp");

        match number.trim().parse::<u16>() {
            Ok(number @ 1..) if has_ports => Self {
                number: number.into(),
                is_udp,
            },
            Ok(_) | Err(_) => Self::default(),
        }
    }

    /// Notes that it has answered.
    pub(super) fn add_to(self, host: &mut ReportedHost) {
        let ports = if self.is_udp {
            &mut host.udp_ports
        } else {
            &mut host.tcp_ports
        };
        if self.number != 0 && ports.len() < HOST_LIST_MAX && !ports.contains(&self.number) {
            ports.push(self.number);
        }
        host.is_reached |= self.number != 0;
    }
}

/// Adds the MAC addresses in a text.
pub(super) fn add_macs(macs: &mut Vec<String>, text: &str) {
    let parts = text.split(|letter: char| letter.is_whitespace() || ",;|".contains(letter));
    for mac in parts.filter_map(unicast_mac) {
        if macs.len() < HOST_MACS_MAX && !macs.contains(&mac) {
            macs.push(mac);
        }
    }
}

/// For the settings of scans, which are only compared.
pub(super) fn digest(text: &str) -> u32 {
    crc32fast::hash(text.as_bytes())
}

/// Also with the zone of a link-local address, such as `%eth0`.
pub(super) fn address(name: &str) -> Option<IpAddr> {
    let address: IpAddr = name.trim().split('%').next()?.parse().ok()?;
    let address = address.to_canonical();
    (!address.is_unspecified() && !address.is_multicast()).then_some(address)
}

pub(super) const NO_ANSWER: Omission = Omission::Skipped("it did not answer");
pub(super) const SEVERAL_HOSTS: &str =
    "several hosts of the report have this address: export each network by itself";
pub(super) const TOO_MANY_RESULTS: &str = "it has more than 10000 results";
pub(super) const UNREADABLE_RESULT: Omission =
    Omission::Refused("a result has no readable check or severity; the others are taken");

const UNDATED: &str = "the report has hosts without a time, which are matched only by MAC address \
    and resolve nothing: give the time with --scanned-at";

const _: () = assert!(HOST_RESULTS_MAX == 10_000);
