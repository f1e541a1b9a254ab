//! From a scanner's file to findings: whose they are, and what ends them.

mod endings;

use std::fmt::Write;

use collector_api::finding::FindingState;
use collector_api::v1::{Finding, ImportSightingsResponse, ListFindingsRequest, ObservedFact};
use common::time::{DAY_MS, HOUR_MS};
use findings::Outcome;
use findings::evaluation::testing::{Site, assert_resolved, devices};
use inventory::Field;
use inventory::testing::NOW_MS;
use jiff::tz::TimeZone;
use scanners::report::{Clock, Format, read};
use scanners::testing::{SECRET, host, item, nessus};

use super::import::import;
use super::owners;
use crate::cluster::view::ClusterView;
use crate::discovery::evidence::stored_hosts;
use crate::discovery::list::list;
use crate::model::{Changes, Observations};

const ADDRESS: &str = "10.7.0.9";
const MAC: [(&str, &str); 1] = [("mac-address", "02:00:00:00:00:01")];
const LOGIN: [(&str, &str); 1] = [("Credentialed_Scan", "true")];
const BLUE: &str = "CVE-2017-0143";

struct Hospital {
    cluster: inventory::testing::Site,
    observations: Observations,
    site: Site,
}

impl Hospital {
    /// With `ct-1`, which may be scanned, and has had [`ADDRESS`] for 100 days.
    fn new() -> Self {
        let mut site = Site::default();
        site.elapsed_ms = NOW_MS - site.now_ms();
        site.controls.has_device_documents = true;

        let mut hospital = Self {
            cluster: inventory::testing::Site::new(),
            observations: Observations::default(),
            site,
        };
        hospital.enroll("ct-1", &[]);
        hospital.route("ct-1", ADDRESS, ago(100));
        hospital
    }

    fn enroll(&mut self, id: &str, fields: &[(Field, &str)]) {
        let usual = [
            (Field::Criticality, "diagnostic"),
            (Field::Vendor, "Norvane"),
            (Field::Model, "Helios CT"),
            (Field::SoftwareVersion, "2.0"),
        ];
        self.cluster.declared.devices.retain(|it| it.id != id);
        self.cluster.enroll(id, &[&usual, fields].concat());
    }

    /// Replaces the device's routes.
    fn route(&mut self, id: &str, from: &str, changed_ms: u64) {
        let routes = &mut self.cluster.declared.routes;
        routes.retain(|(route, _)| route.device != id);
        self.cluster.route(id).changed_ms = changed_ms;
        self.cluster.declared.routes.last_mut().unwrap().0.from = vec![from.to_owned()];
    }

    fn import(&mut self, text: &str) -> ImportSightingsResponse {
        let now_ms = self.site.now_ms();
        let clock = Clock {
            now_ms,
            zone: TimeZone::UTC,
            scanned_ms: None,
        };
        let format = Format::of(text).unwrap().unwrap();
        let request = read(format, text.as_bytes(), &clock)
            .unwrap()
            .remove(0)
            .request;

        let declared = &self.cluster.declared;
        let (changes, response) = import(&request, &self.observations, declared, now_ms).unwrap();
        self.observations.apply(changes);
        assert!(!format!("{:?}", self.observations).contains(SECRET));
        response
    }

    /// Imports a report of one host, and returns the new history.
    fn scan(&mut self, host: String) -> String {
        self.import(&nessus("", &[host]));
        self.evaluate()
    }

    /// The device of such a host, or empty.
    fn holder(&mut self, address: &str, time_ms: u64, tags: &[(&str, &str)]) -> String {
        self.evaluate();
        let stored = (
            self.observations.scans.clone(),
            self.observations.hosts.clone(),
        );
        let response = self.import(&nessus("", &[host(address, time_ms, tags, &[])]));

        // The list of hosts agrees.
        let id = response.scan.unwrap().hosts.remove(0).device_id;
        let listed = list(
            &self.observations,
            &ClusterView::default(),
            &Default::default(),
            NOW_MS,
        );
        assert_eq!(listed[0].device_id, id);
        (self.observations.scans, self.observations.hosts) = stored;
        id
    }

    fn evaluate(&mut self) -> String {
        let declared = &self.cluster.declared;
        let mut changes = Changes::to(&self.observations);
        let scans = owners::follow(&self.observations, declared, self.site.now_ms());
        changes.replace_scans(&self.observations, scans);
        self.observations.apply(changes);

        self.site.snapshot = self.cluster.snapshot();
        self.site.hosts = stored_hosts(&self.observations, &ClusterView::default(), declared);
        self.site.history()
    }

    fn open(&self) -> Vec<Finding> {
        let rules = [
            "advisory",
            "advisory-question",
            "scan-vulnerability",
            "forbidden-scan",
        ];
        let request = ListFindingsRequest {
            rules: rules.map(str::to_owned).to_vec(),
            states: vec![FindingState::Open.to_string()],
            with_occurrences: true,
            ..ListFindingsRequest::default()
        };
        findings::evaluation::list(&self.site.register, &request)
    }

    /// Such as `ct-1 nessus:1 CVE-2017-0143`, sorted.
    fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for finding in self.open() {
            for on in &finding.occurrences {
                let mut line = format!("{} {}", on.device_id, finding.subject);
                for vulnerability in finding.vulnerabilities_on(on) {
                    write!(line, " {}", vulnerability.id).unwrap();
                }
                lines.push(line);
            }
        }
        lines.sort();
        lines
    }
}

fn ago(days: u64) -> u64 {
    NOW_MS - days * DAY_MS
}

fn smb(cves: &[&str]) -> [String; 1] {
    [item(1, 4, 445, cves)]
}

#[test]
fn a_host_is_the_device_with_its_mac_address_or_with_its_address_at_the_time() {
    let mut hospital = Hospital::new();
    hospital.enroll("mr-1", &[(Field::Mac, MAC[0].1)]);
    hospital.route("mr-1", "10.7.0.1", ago(100));
    let other_mac = [("mac-address", "02:00:00:00:00:02")];

    assert_eq!(hospital.holder(ADDRESS, ago(1), &MAC), "mr-1");
    assert_eq!(hospital.holder(ADDRESS, ago(1), &other_mac), "ct-1");
    assert_eq!(hospital.holder("10.7.0.1", ago(1), &[]), "mr-1");
    assert_eq!(hospital.holder("10.7.0.1", ago(1), &other_mac), "");
    assert_eq!(hospital.holder(ADDRESS, ago(102), &[]), "");
    assert_eq!(hospital.holder(ADDRESS, ago(100) - HOUR_MS, &[]), "ct-1");
    assert_eq!(hospital.holder(ADDRESS, 0, &[]), "");
}

#[test]
fn an_old_scan_is_never_given_to_the_present_holder_of_its_address() {
    let mut hospital = Hospital::new();
    hospital.evaluate();
    hospital.enroll("ct-2", &[]);
    hospital.route("ct-1", "10.7.0.10", ago(2));
    hospital.route("ct-2", ADDRESS, ago(2));
    assert_eq!(hospital.holder(ADDRESS, ago(2) - 1_000, &[]), "ct-1");
    assert_eq!(hospital.holder(ADDRESS, ago(2) + 1_000, &[]), "ct-2");

    // DHCP has given another address first to one, and then to the other.
    for (id, first_day, last_day) in [("ct-1", 30, 20), ("ct-2", 10, 0)] {
        let device = hospital
            .observations
            .devices
            .entry(id.to_owned())
            .or_default();
        device.facts.push(ObservedFact {
            name: collector_api::fact::ADDRESS.to_owned(),
            value: "10.8.0.7".to_owned(),
            first_seen_ms: ago(first_day),
            last_seen_ms: ago(last_day),
            ..ObservedFact::default()
        });
    }
    for (days, expected) in [(40, ""), (25, "ct-1"), (15, ""), (5, "ct-2")] {
        assert_eq!(
            hospital.holder("10.8.0.7", ago(days), &[]),
            expected,
            "{days}"
        );
    }
}

#[test]
fn results_stay_with_their_device_and_reach_one_that_is_enrolled_later() {
    let mut hospital = Hospital::new();
    hospital.scan(host(ADDRESS, ago(9), &[], &smb(&[])));
    hospital.scan(host("10.7.0.1", ago(9), &MAC, &[item(2, 2, 80, &[])]));
    assert_eq!(hospital.lines(), ["ct-1 nessus:1"]);

    hospital.enroll("mr-1", &[(Field::Mac, MAC[0].1)]);
    hospital.route("mr-1", ADDRESS, ago(5));
    hospital.route("ct-1", "10.7.0.10", ago(5));
    hospital.evaluate();
    assert_eq!(hospital.lines(), ["ct-1 nessus:1", "mr-1 nessus:2"]);

    // Each is resolved by its own scan, at its new address.
    hospital.scan(host(ADDRESS, ago(1), &MAC, &[]));
    assert_eq!(hospital.lines(), ["ct-1 nessus:1"]);
    assert_resolved(
        &hospital.scan(host("10.7.0.10", ago(1), &[], &[])),
        "has looked for it",
    );
}

#[test]
fn a_cve_that_an_advisory_has_too_is_one_finding_with_both_sources() {
    let mut hospital = Hospital::new();
    let items = [
        item(1, 4, 445, &[BLUE]),
        item(2, 4, 0, &[BLUE, "CVE-2020-0001"]),
    ];
    hospital.scan(host(ADDRESS, ago(9), &[], &items));

    hospital.site.advise("NV-1", "Helios CT", &[(BLUE, 8.1)]);
    assert_resolved(&hospital.evaluate(), "listed under the advisory");
    let expected = [
        format!("ct-1 NV-1 {BLUE}"),
        "ct-1 nessus:2 CVE-2020-0001".to_owned(),
    ];
    assert_eq!(hospital.lines(), expected);

    let merged = hospital.open().into_iter().find(|it| it.advisory.is_some());
    let on = merged.unwrap().occurrences.remove(0);
    assert!(
        on.why.contains("; Nessus found it on tcp/445"),
        "{}",
        on.why
    );
    assert_eq!(
        on.evidence.unwrap().scanner_checks,
        ["nessus:1", "nessus:2"]
    );

    // A new version ends what the advisory says, and not what the scanner has seen.
    hospital.enroll("ct-1", &[(Field::SoftwareVersion, "3.0")]);
    hospital.evaluate();
    assert_eq!(hospital.lines()[0], format!("ct-1 nessus:1 {BLUE}"));
}

#[test]
fn a_scanner_settles_a_question_and_is_not_hidden_by_an_earlier_answer() {
    let mut hospital = Hospital::new();
    hospital.enroll("ct-1", &[(Field::SoftwareVersion, "")]);
    hospital.site.advise("NV-1", "Helios CT", &[(BLUE, 8.1)]);
    hospital.evaluate();
    assert_eq!(hospital.open()[0].rule, "advisory-question");
    let history = hospital.scan(host(ADDRESS, ago(9), &[], &smb(&[BLUE])));
    assert_resolved(&history, "it is now a finding");
    assert!(hospital.open().iter().map(|it| &*it.rule).eq(["advisory"]));

    for (is_answered_first, open) in [(true, 1), (false, 0)] {
        let mut hospital = Hospital::new();
        hospital.site.advise("NV-1", "Helios CT", &[(BLUE, 8.1)]);
        hospital.evaluate();
        let number = hospital.open()[0].number;
        for step in [is_answered_first, !is_answered_first] {
            if step {
                let site = &mut hospital.site;
                site.decide(number, Outcome::NotAffected, devices(&["ct-1"]), "2.0");
            } else {
                hospital.scan(host(ADDRESS, ago(9), &[], &smb(&[BLUE])));
            }
            hospital.evaluate();
        }
        assert_eq!(hospital.open().len(), open);
    }
}

#[test]
fn results_follow_a_corrected_mac_address_and_an_ambiguous_host_stays_unknown() {
    let mut hospital = Hospital::new();
    hospital.enroll("ct-1", &[(Field::Mac, MAC[0].1)]);
    hospital.scan(host("10.7.0.1", ago(9), &MAC, &smb(&[])));

    hospital.enroll("mr-1", &[(Field::Mac, MAC[0].1)]);
    hospital.scan(host("10.7.0.2", ago(9), &MAC, &[item(2, 2, 80, &[])]));
    assert_eq!(hospital.lines(), ["ct-1 nessus:1"]);

    hospital.enroll("ct-1", &[]);
    assert_resolved(&hospital.evaluate(), "Another device now has");
    assert_eq!(hospital.lines(), ["mr-1 nessus:1"]);
}

#[test]
fn an_advisory_does_not_lower_the_severity_of_a_result() {
    let mut hospital = Hospital::new();
    hospital.site.advise("NV-1", "Helios CT", &[(BLUE, 5.0)]);
    hospital.enroll("ct-2", &[]);
    hospital.scan(host(ADDRESS, ago(9), &[], &smb(&[BLUE])));

    let finding = hospital.open().remove(0);
    let each = finding.occurrences.iter();
    let each = each.map(|on| findings::evaluation::worst_on(&finding, on).as_str());
    assert_eq!(finding.worst, "critical");
    assert!(each.eq(["critical", "medium"]));
}

#[test]
fn an_acceptance_ends_when_the_check_gains_a_cve() {
    let mut hospital = Hospital::new();
    hospital.scan(host(ADDRESS, ago(9), &[], &smb(&[BLUE])));
    let number = hospital.open()[0].number;
    hospital
        .site
        .decide(number, Outcome::Accepted, devices(&["ct-1"]), "2.0");

    assert!(
        hospital
            .scan(host(ADDRESS, ago(8), &[], &smb(&[BLUE])))
            .contains("accepted")
    );
    let history = hospital.scan(host(ADDRESS, ago(7), &[], &smb(&[BLUE, "CVE-2020-0001"])));
    assert!(
        history.contains("reopened") && history.contains("gained a CVE"),
        "{history}"
    );
}

#[test]
fn the_last_one_that_was_seen_at_an_address_counts() {
    let mut hospital = Hospital::new();
    hospital.enroll("mr-1", &[(Field::Mac, MAC[0].1)]);
    let seen = |value: &str, first_ms, last_ms| ObservedFact {
        name: collector_api::fact::ADDRESS.to_owned(),
        value: value.to_owned(),
        first_seen_ms: first_ms,
        last_seen_ms: last_ms,
        ..ObservedFact::default()
    };
    let device = hospital.observations.devices.entry("ct-1".to_owned());
    device.or_default().facts = vec![
        seen("10.8.0.1", ago(30), ago(1)),
        seen("10.8.0.2", ago(20), ago(10)),
    ];

    assert_eq!(hospital.holder("10.8.0.1", ago(15), &[]), "");
    assert_eq!(
        hospital.holder("10.8.0.1", ago(1) + 2 * HOUR_MS, &[]),
        "ct-1"
    );
    hospital.scan(host("10.8.0.1", ago(1) + HOUR_MS, &MAC, &[]));
    assert_eq!(
        hospital.holder("10.8.0.1", ago(1) + 2 * HOUR_MS, &[]),
        "mr-1"
    );
}

#[test]
fn the_worst_instance_of_a_result_counts() {
    let mut hospital = Hospital::new();
    let items = [2, 4, 1].map(|severity| item(1, severity, 445, &[]));
    hospital.scan(host(ADDRESS, ago(1), &[], &items));
    assert_eq!(hospital.open()[0].worst, "critical");
}

#[test]
fn a_windows_host_loses_none_of_its_results_and_cves() {
    let cves = Vec::from_iter((0..200).map(|number| format!("CVE-2021-{}", 1000 + number)));
    let cves = Vec::from_iter(cves.iter().map(String::as_str));
    let items = (1..=500).map(|id| item(id, 1 + id % 4, 0, if id == 7 { &cves } else { &[] }));

    let mut hospital = Hospital::new();
    hospital.scan(host(ADDRESS, ago(1), &LOGIN, &Vec::from_iter(items)));
    let open = hospital.open();
    let counts = open.iter().map(|it| it.scanned_vulnerabilities.len());
    assert_eq!((open.len(), counts.sum::<usize>()), (500, 200));
    assert_eq!([&*open[0].worst, &*open[499].worst], ["critical", "low"]);
}

#[test]
fn a_scan_of_an_excluded_device_is_a_finding_until_a_later_one_spares_it() {
    let mut hospital = Hospital::new();
    hospital.enroll("ct-1", &[(Field::Criticality, "life-support")]);
    let by_agent = item(19506, 0, 0, &[]).replace("Logged in", "Scan type : Agent");
    hospital.scan(host(ADDRESS, ago(9), &[], &[by_agent]));
    assert_eq!(hospital.open(), []);

    hospital.scan(host(ADDRESS, ago(8), &[], &[]));
    hospital.scan(host("10.7.0.8", ago(1), &[], &[]));
    let open = hospital.open();
    assert_eq!(
        [&*open[0].rule, &*open[0].worst],
        ["forbidden-scan", "high"]
    );

    hospital.site.elapsed_ms += 7 * DAY_MS;
    assert_resolved(&hospital.evaluate(), "does not have it");
    assert!(
        hospital
            .scan(host(ADDRESS, NOW_MS, &[], &[]))
            .contains("reopened")
    );
    hospital.enroll(
        "ct-1",
        &[
            (Field::Criticality, "life-support"),
            (Field::Scanning, "allowed"),
        ],
    );
    assert_resolved(&hospital.evaluate(), "may now be scanned");
}

#[test]
fn what_is_stored_is_loaded_and_only_unknown_hosts_expire() {
    let mut hospital = Hospital::new();
    let dir = tempfile::tempdir().unwrap();
    let mut store = crate::store::Store::open(dir.path(), u64::MAX).unwrap();
    let mut save = |stored: &Observations, scans| {
        let mut changes = Changes::to(stored);
        changes.replace_scans(stored, scans);
        store.commit(&changes, NOW_MS).unwrap();
        store.load(NOW_MS).unwrap()
    };

    hospital.scan(host(ADDRESS, ago(9), &MAC, &smb(&[BLUE])));
    hospital.scan(host("10.7.0.8", ago(9), &[], &[item(2, 1, 0, &[])]));
    let scans = &*hospital.observations.scans;
    let loaded = save(&Observations::default(), scans.clone());
    assert_eq!(*loaded.scans, *scans);

    let left = save(&loaded, owners::expire(scans, |_| true)).scans;
    assert!(left.hosts.keys().map(|key| &*key.0).eq(["ct-1"]));
    assert!(left.checks.keys().eq(["nessus:1"]));
    assert_eq!(left.declared.len(), 1);
}
