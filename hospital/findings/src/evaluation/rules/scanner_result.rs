//! What a vulnerability scanner has found on a device. These are findings of `scan-vulnerability`,
//! except for the CVEs that the finding of an advisory has: that then names the scanner too.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use collector_api::scan::Scanner;
use collector_api::v1::{Evidence, FindingVulnerability};
use common::text::first_of;
use common::time::date;
use inventory::Row;

use super::evidence::detection;
use crate::evaluation::capacity::Capacity;
use crate::evaluation::detection::{Detection, Input, ScannedCves};
use crate::host::scanned::{Check, CheckResult, ScannedHost};
use crate::severity::{Rating, Severity};

/// The current results of one check on a device, on all its ports.
pub(super) struct Reported<'a> {
    /// Such as `nessus:97833`.
    pub(super) subject: &'a str,
    check: &'a Check,
    scanner: Scanner,
    results: Vec<&'a CheckResult>,
}

/// `advisories` has the detections of that rule.
pub(in crate::evaluation) fn detect<'a>(
    input: &Input<'a>,
    advisories: &[Detection<'a>],
    capacity: &mut Capacity<'_>,
) -> Vec<Detection<'a>> {
    let mut merged = HashMap::<_, HashSet<&str>>::new();
    for detection in advisories {
        let listed = detection
            .advisory
            .iter()
            .flat_map(|it| &it.advisory.vulnerabilities);
        for subject in detection.evidence.iter().flat_map(|it| &it.scanner_checks) {
            let cves = merged.entry((&*detection.row.id, &**subject)).or_default();
            cves.extend(listed.clone().map(|it| &*it.id));
        }
    }

    let checks = input.hosts.scans.checks.iter();
    let scored = checks.map(|(subject, check)| (&**subject, Scored::of(input, check)));
    let scored = HashMap::<_, _>::from_iter(scored);
    let all_reported = || {
        let rows = input.devices();
        rows.flat_map(|row| {
            Reported::all(input, row)
                .into_iter()
                .map(move |it| (row, it))
        })
    };
    let rating = |reported: &Reported<'_>| {
        if scored[reported.subject].is_exploited {
            Rating::Exploited
        } else {
            Rating::Of(reported.severity())
        }
    };
    capacity.plan(all_reported().map(|(row, it)| (it.subject, &*row.id, rating(&it))));

    let mut detections = Vec::new();
    for (row, reported) in all_reported() {
        let all = &scored[reported.subject].vulnerabilities;
        let vulnerabilities = match merged.get(&(&*row.id, reported.subject)) {
            None => Arc::clone(all),
            Some(cves) if all.iter().all(|it| cves.contains(&*it.id)) => continue,
            Some(cves) => {
                let others = all.iter().filter(|it| !cves.contains(&*it.id));
                others.cloned().collect()
            }
        };
        let cves = ScannedCves {
            is_whole: vulnerabilities.len() == all.len(),
            vulnerabilities,
        };
        if capacity.admits(reported.subject, &row.id, rating(&reported)) {
            detections.push(reported.detection(row, cves));
        }
    }
    detections
}

/// The records of a device, without those of a former one with its id.
pub(in crate::evaluation) fn records<'a>(
    input: &Input<'a>,
    row: &Row,
) -> impl Iterator<Item = &'a ScannedHost> + use<'a> {
    let enrolled_ms = row.enrolled_ms;
    let all = input.hosts.scans.of(&row.id).map(|host| &**host);
    all.filter(move |host| host.owner.iter().any(|it| it.enrolled_ms == enrolled_ms))
}

impl<'a> Reported<'a> {
    pub(super) fn all(input: &Input<'a>, row: &Row) -> Vec<Self> {
        let mut by_check = BTreeMap::<_, Vec<_>>::new();
        for host in records(input, row) {
            for result in host.current_results() {
                let results = by_check.entry((&*result.check, host.scanner)).or_default();
                results.push(result);
            }
        }

        let all = by_check
            .into_iter()
            .filter_map(|((subject, scanner), results)| {
                Some(Self {
                    subject,
                    check: input.hosts.scans.checks.get(subject)?,
                    scanner,
                    results,
                })
            });
        all.collect()
    }

    pub(super) fn has_any<'i>(&self, mut cves: impl Iterator<Item = &'i String>) -> bool {
        cves.any(|cve| self.check.cves.binary_search(cve).is_ok())
    }

    pub(super) fn has_only(&self, cves: &HashSet<String>) -> bool {
        self.check.cves.iter().all(|cve| cves.contains(cve))
    }

    pub(super) fn severity(&self) -> Severity {
        let worst = self.results.iter().map(|result| result.severity).max();
        worst.expect("a check is reported only with a result")
    }

    /// When people could first have seen it in Ward.
    pub(super) fn stored_ms(&self) -> u64 {
        let times = self.results.iter().map(|result| result.stored_ms);
        times.min().unwrap_or(0)
    }

    /// Such as `Nessus found it on tcp/445 on 2027-01-08 (plugin 97833)`.
    pub(super) fn clause(&self) -> String {
        let ports = self.results.iter().filter(|result| result.port.is_some());
        let ports = BTreeSet::from_iter(ports.map(|result| result.port_name()));
        let on_ports = match Vec::from_iter(ports) {
            ports if ports.is_empty() => String::new(),
            ports => format!(" on {}", first_of(&ports, PORTS_SHOWN)),
        };
        let on_day = match self.results.iter().map(|result| result.found_ms).max() {
            Some(found_ms @ 1..) => format!(" on {}", date(found_ms)),
            Some(0) | None => String::new(),
        };

        let name = self.scanner.name();
        let noun = self.scanner.check_noun();
        format!("{name} found it{on_ports}{on_day} ({noun} {})", self.id())
    }

    fn id(&self) -> &str {
        Scanner::of_subject(self.subject).map_or("", |(_, id)| id)
    }

    fn detection<'r>(&self, row: &'r Row, cves: ScannedCves) -> Detection<'r> {
        let name = self.scanner.name();
        let title = match &*self.check.title {
            "" => format!("{name}'s {} {}", self.scanner.check_noun(), self.id()),
            title => title.to_owned(),
        };
        let remedy = match &*self.check.solution {
            "" | "n/a" | "N/A" => REMEDY.to_owned(),
            solution => format!("{REMEDY} {name} advises: {solution}"),
        };

        let found = self.results.iter().map(|result| result.found_ms);
        Detection {
            subject: self.subject.to_owned(),
            since_ms: found.min().unwrap_or(0),
            evidence: Some(Evidence {
                scanner_checks: vec![self.subject.to_owned()],
                ..Evidence::default()
            }),
            scanned: Some(cves),
            ..detection(row, self.severity(), (&title, &remedy), self.clause())
        }
    }
}

/// The CVEs of a check, with what the feeds say of them.
struct Scored {
    vulnerabilities: Arc<[FindingVulnerability]>,
    is_exploited: bool,
}

impl Scored {
    fn of(input: &Input<'_>, check: &Check) -> Self {
        let scored = check.cves.iter().map(|id| FindingVulnerability {
            id: id.clone(),
            epss: input.catalog.epss(id),
            known_exploited: input.catalog.is_known_exploited(id),
            ..FindingVulnerability::default()
        });

        let vulnerabilities: Arc<[_]> = scored.collect();
        Self {
            is_exploited: vulnerabilities.iter().any(|it| it.known_exploited),
            vulnerabilities,
        }
    }
}

const PORTS_SHOWN: usize = 4;
const REMEDY: &str = "Ask the vendor which fix is approved for the device. Then scan it again in \
    the same way, and import the report.";
