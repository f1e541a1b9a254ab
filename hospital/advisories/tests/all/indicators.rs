//! Indicators in STIX and MISP files.

use advisories::{Document, Indicators, parse};
use serde_json::{Value, json};

/// 2024-03-01.
const NOW_MS: u64 = 1_709_251_200_000;
const DIGEST: &str = "aec070645fe53ee3b3763059376134f058cc337247c978add178b6ccdfb0019f";

fn feed(files: &[Value]) -> Indicators {
    let read = |file: &Value| {
        let Document::Indicators(read) = parse(file.to_string().as_bytes()).unwrap() else {
            panic!("no indicators: {file}");
        };
        read
    };
    let files: Vec<_> = files.iter().map(read).collect();
    let mut indicators = Indicators::default();
    indicators.add_feed("a", &Vec::from_iter(files.iter().map(|file| &**file)));
    indicators
}

/// Each as `kind value state`, sorted.
fn listed(files: &[Value]) -> Vec<String> {
    let indicators = feed(files);
    let mut lines = Vec::new();
    for (value, listing) in indicators.all(None, NOW_MS) {
        lines.push(format!(
            "{} {value} {}",
            value.kind(),
            listing.state(NOW_MS).as_str()
        ));
    }
    lines.sort();
    lines
}

fn stix(pattern: &str) -> Value {
    json!({"type": "indicator", "id": "indicator--1", "modified": "2024-02-01T00:00:00Z",
           "pattern": pattern})
}

fn changed(field: &str, value: Value) -> Value {
    let mut indicator = stix("[ipv4-addr:value = '192.0.2.1']");
    indicator[field] = value;
    indicator
}

#[test]
fn values_come_from_comparisons_that_are_not_negated() {
    for pattern in [
        "[ipv4-addr:value='192.0.2.1/32']",
        "[ipv4-addr:value = '192.0.2[.]1' AND ipv4-addr:value != '192.0.2.2']",
        "[ipv4-addr:value NOT IN ('192.0.2.2', '192.0.2.3') OR ipv4-addr:value IN ('192.0.2.1')]",
        "[ipv6-addr:value = '::ffff:192.0.2.1'] START t'2024-01-01T00:00:00Z'",
        "[network-traffic:dst_ref.value = '192.0.2.1' AND network-traffic:dst_port = 443]",
        "[domain-name:value = 'a.test' AND domain-name:resolves_to_refs[*].value = '192.0.2.1']",
        r"[url:value = 'é\' ipv4-addr:value = \'192.0.2.2'] OR[ipv4-addr:value = '192.0.2.1']",
        "/* ipv4-addr:value = '192.0.2.2' */ [network-traffic:src_ref.value = '192.0.2.1']",
    ] {
        assert_eq!(
            listed(&[stix(pattern)]),
            ["address 192.0.2.1 active"],
            "{pattern}"
        );
    }
    for path in ["hashes.'SHA-256'", "hashes.SHA256", "hashes['sha_256']"] {
        let pattern = format!("[file:{path} = '{}']", DIGEST.to_uppercase());
        assert_eq!(
            listed(&[stix(&pattern)]),
            [format!("sha256 {DIGEST} active")]
        );
    }
    let network = stix("[ipv6-addr:value ISSUBSET '2001:DB8::1/32']");
    assert_eq!(listed(&[network]), ["network 2001:db8::/32 active"]);
}

#[test]
fn what_cannot_be_matched_is_counted() {
    let address = |text: &str| stix(&format!("[ipv4-addr:value = '{text}']"));
    let mut cases = vec![
        (stix("[domain-name:value = 'a.test']"), "domain"),
        (stix("[network-traffic:dst_ref.value = 'a.test']"), "domain"),
        (
            stix("[ipv4-addr:value NOT = '192.0.2.1']"),
            "other comparison",
        ),
        (stix("NOT [ipv4-addr:value = '192.0.2.1']"), "other"),
        (stix("[ipv4-addr:value = '192.0.2.1"), "other"),
        (
            changed("pattern_type", json!("snort")),
            "other pattern type",
        ),
        (address("192.0.0.0/15"), "wide network"),
        (address("2001:db8::/31"), "wide network"),
        (address("192.0.2.256"), "invalid address"),
    ];
    for local in [
        "10.1.0.0/16",
        "127.0.0.1",
        "0.0.0.0",
        "224.0.0.1",
        "fe80::1",
        "fd00::1",
    ] {
        cases.push((address(local), "local address"));
    }
    for (file, kind) in cases {
        let indicators = feed(&[file]);
        let kinds = Vec::from_iter(indicators.all(None, NOW_MS).map(|(value, _)| value.kind()));
        assert_eq!(kinds, [kind]);
    }
}

#[test]
fn huge_patterns_are_read_and_their_texts_are_bounded() {
    let deep = "([".repeat(500_000) + "ipv4-addr:value = '192.0.2.1'";
    assert_eq!(listed(&[stix(&deep)]), ["address 192.0.2.1 active"]);
    for part in ["a:'", "'", "/*", "\\", "a:b = (", "\u{1b}[2Jé"] {
        let lines = listed(&[stix(&part.repeat((1 << 20) / part.len()))]);
        assert!(lines.len() == 1 && lines[0].len() < 400 && !lines[0].contains('\u{1b}'));
    }
}

#[test]
fn dates_and_the_latest_version_decide_the_state() {
    let state = |files: &[Value]| listed(files).concat().replace("address 192.0.2.1 ", "");
    let old = changed("modified", json!("2023-09-01T00:00:00Z"));
    let mut extended = old.clone();
    extended["valid_until"] = json!("2025-01-01T00:00:00Z");
    let revoked = changed("revoked", json!(true));
    assert_eq!(state(&[old]), "expired");
    assert_eq!(state(std::slice::from_ref(&extended)), "active");
    assert_eq!(
        state(&[changed("valid_until", json!("2024-02-29"))]),
        "expired"
    );
    assert_eq!(
        state(&[changed("valid_from", json!("2024-03-02"))]),
        "not_yet_valid"
    );
    let envelope = json!({"objects": [revoked]});
    assert_eq!(state(&[envelope.clone(), json!([extended])]), "revoked");
    assert_eq!(
        state(&[envelope, changed("id", json!("indicator--2"))]),
        "active"
    );
    assert_eq!(
        state(&[json!({"objects": []}), json!({"type": "bundle"})]),
        ""
    );
}

#[test]
fn misp_events_are_read_in_every_wrapping() {
    let event = json!({"timestamp": "1709000000", "Attribute": [
        {"type": "domain|ip", "value": "a.test|192.0.2.1", "to_ids": true},
        {"type": "ip-dst|port", "value": "192.0.2.2|443", "to_ids": "0"},
        {"type": "ip-src", "value": "192.0.2.3", "to_ids": "1", "timestamp": 1_600_000_000},
        {"type": "comment", "value": "192.0.2.9", "to_ids": false},
    ], "Object": [
        {"Attribute": [{"type": "filename|sha256", "value": format!("a|b.exe|{DIGEST}")}]},
        {"deleted": true, "Attribute": [{"type": "ip-dst", "value": "192.0.2.4"}]},
    ]});
    let digest = format!("sha256 {DIGEST} active");
    let expected = [
        "address 192.0.2.1 active",
        "address 192.0.2.2 not_for_detection",
        "address 192.0.2.3 expired",
        "address 192.0.2.4 revoked",
        digest.as_str(),
    ];
    let wrapped = json!({"Event": event});
    for file in [
        json!({"response": [wrapped]}),
        json!([wrapped]),
        wrapped,
        event,
    ] {
        assert_eq!(listed(&[file]), expected);
    }
}

#[test]
fn a_revocation_after_the_end_is_an_expiry() {
    for (end, state) in [("2024-01-31", "expired"), ("2024-02-02", "revoked")] {
        let mut indicator = changed("revoked", json!(true));
        indicator["valid_until"] = json!(end);
        assert_eq!(listed(&[indicator]), [format!("address 192.0.2.1 {state}")]);
    }
}

#[test]
fn benign_indicators_and_bare_observables_are_counted_and_not_matched() {
    for field in ["indicator_types", "labels"] {
        let bundle = json!({"objects": [
            changed(field, json!(["benign"])),
            {"type": "ipv4-addr", "value": "192.0.2.1"},
            {"type": "ipv4-addr", "value": "192.0.2.2"},
        ]});
        let expected = [
            "address 192.0.2.1 not_for_detection",
            "observable without an indicator 192.0.2.2 not_usable",
        ];
        assert_eq!(listed(&[bundle]), expected);
    }
}

#[test]
fn an_expired_indicator_applies_to_the_contacts_of_its_time() {
    let mut indicator = changed("valid_from", json!("2024-02-10"));
    indicator["valid_until"] = json!("2024-02-20");
    let indicators = feed(&[indicator]);
    let february = |day: u64| NOW_MS - (30 - day) * 86_400_000;

    for (first, last, expected) in [(1, 9, 0), (15, 15, 1), (1, 25, 1), (21, 25, 0)] {
        let contact_ms = february(first)..=february(last);
        let found = indicators.containing([192, 0, 2, 1].into(), contact_ms, NOW_MS);
        assert_eq!(found.count(), expected, "{first} to {last}");
    }
}
