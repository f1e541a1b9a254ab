//! The rules, one in each file; `evidence` has what they share. docs/devices/findings.md describes
//! them.

mod advisory;
mod archive_gap;
mod certificate;
mod clear_password;
mod clear_text_service;
mod default_name;
mod duplicate_name;
pub(super) mod evidence;
mod not_enrolled;
mod past_ward;
mod plaintext;
mod refused_identity;
mod rejected;
mod risky_port;
mod scan_vulnerability;
mod silent;
mod suricata_alert;
#[cfg(test)]
pub(super) mod testing;
mod unused_port;
mod unused_route;
mod weak_tls;
mod zeek_notice;

use super::rule::Rule;

pub(super) const RULES: &[Rule] = &[
    advisory::RULE,
    archive_gap::RULE,
    certificate::RULE,
    clear_password::RULE,
    clear_text_service::RULE,
    default_name::RULE,
    duplicate_name::RULE,
    not_enrolled::RULE,
    past_ward::RULE,
    plaintext::RULE,
    refused_identity::RULE,
    rejected::RULE,
    risky_port::RULE,
    scan_vulnerability::RULE,
    silent::RULE,
    suricata_alert::RULE,
    unused_port::RULE,
    unused_route::RULE,
    weak_tls::RULE,
    zeek_notice::RULE,
];

/// The rules that read what nmap has found.
pub const OF_NMAP: &[&str] = &[
    risky_port::RULE.name,
    scan_vulnerability::RULE.name,
    unused_port::RULE.name,
];

/// The rules that read what Zeek has logged.
pub const OF_ZEEK: &[&str] = &[
    clear_text_service::RULE.name,
    past_ward::RULE.name,
    unused_port::RULE.name,
    zeek_notice::RULE.name,
];

/// The rules that read Suricata's alerts.
pub const OF_SURICATA: &[&str] = &[suricata_alert::RULE.name];

#[cfg(test)]
mod tests {
    use super::testing::*;
    use super::*;

    #[test]
    fn the_manual_describes_each_rule() {
        let manual = include_str!("../../../../../docs/devices/findings.md");
        for rule in RULES.iter().filter(|it| it.name != advisory::RULE.name) {
            assert!(
                manual.contains(&format!("| `{}`", rule.name)),
                "{}",
                rule.name
            );
        }
    }

    #[test]
    fn ten_thousand_devices_with_the_same_faults_give_few_findings() {
        let rows = (0..10_000).map(|number| {
            let mut row = talking(|it| it.plaintext_fallback = true);
            row.id = format!("ct-{number}");
            row.observed = device("", |seen| {
                (seen.ae_title, seen.last_seen_ms) = ("STORESCU".into(), day(TODAY))
            })
            .observed;
            row.hosts = imported(|it| it.scanned_ports = vec![scanned(23, "", 0)]).hosts;
            row.peers.push(direct(
                "tcp",
                &format!("192.0.2.7:{}", 20_000 + number),
                TODAY,
            ));
            row
        });
        let snapshot = Snapshot {
            rows: rows.collect(),
            ..Snapshot::default()
        };
        let began = sys::clock::monotonic();
        let mut subjects = std::collections::BTreeMap::new();
        for rule in RULES {
            for line in detect_in(rule, &snapshot) {
                let subject = line.split(' ').nth(1).unwrap().to_owned();
                *subjects.entry((rule.name, subject)).or_insert(0) += 1;
            }
        }
        println!("all rules on 10 000 devices: {:?}", began.elapsed());
        assert_eq!(subjects.into_values().collect::<Vec<_>>(), [10_000; 5]);
    }
}
