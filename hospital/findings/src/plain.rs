//! Findings in plain language, for the console and the board's report. The fields of a finding are
//! released, and keep their technical wording.

use collector_api::finding::QUESTION;
use collector_api::v1::{ExploitedFamily, Finding, FindingVulnerability};
use common::text::series;

/// A title without identifiers. That of a rule other than the advisories' is plain already.
#[must_use]
pub fn title(finding: &Finding) -> String {
    let Some(advisory) = &finding.advisory else {
        return finding.title.clone();
    };
    let product = match advisory.title.as_str() {
        "" => "the device's software",
        title => title,
    };
    if finding.rule == QUESTION {
        return format!("A warning may apply: {product}");
    }
    // That of a CVE record says what is wrong already.
    if advisory.id.starts_with("CVE-") && !advisory.title.is_empty() {
        return advisory.title.clone();
    }
    // An advisory may repeat the number, or its own title, as that of a vulnerability.
    let worst = advisory.vulnerabilities.first();
    let named = worst.filter(|it| !["", it.id.as_str(), product].contains(&it.title.as_str()));
    match (named, advisory.vulnerabilities.len()) {
        (Some(worst), 1) => format!("{product}: {}", worst.title),
        (Some(worst), all) => format!("{product}: {}, and {} more", worst.title, all - 1),
        (None, 0 | 1) => format!("{product}: a published weakness"),
        (None, all) => format!("{product}: {all} published weaknesses"),
    }
}

/// What the weakness is, or an empty text for a rule of a later version.
#[must_use]
pub fn weakness(finding: &Finding) -> String {
    let Some(advisory) = &finding.advisory else {
        let clause = of_rule(&finding.rule).unwrap_or_default();
        return match &finding.exploited_family {
            Some(family) => format!("{clause}. {}", exploitation(family)),
            None => clause.to_owned(),
        };
    };
    let text = consequences(&advisory.vulnerabilities);
    if finding.rule == QUESTION {
        return format!("{text} Whether that applies to these devices is not known.");
    }
    text
}

/// A sentence about the known exploited weaknesses of a family of operating systems.
#[must_use]
pub fn exploitation(family: &ExploitedFamily) -> String {
    let ExploitedFamily { name, count, .. } = family;
    let noun = if *count == 1 {
        "weakness"
    } else {
        "weaknesses"
    };
    format!("Attackers have used {count} {noun} of {name}; which of them it has is not known.")
}

/// What a rule other than the advisories' says about a device, as a clause.
#[must_use]
pub fn of_rule(rule: &str) -> Option<&'static str> {
    let found = CLAUSES.iter().find(|(name, _)| *name == rule);
    found.map(|(_, clause)| *clause)
}

/// Who could do what with the first and worst vulnerability, and with the one that can be used from
/// farthest away. The worst alone may need access that few people have.
#[must_use]
pub fn consequences(vulnerabilities: &[FindingVulnerability]) -> String {
    let reach = |vector: &&str| {
        let attack_vector = metric(vector, &["AV"]);
        ["P", "L", "A", "N"]
            .iter()
            .position(|it| *it == attack_vector)
    };
    let vectors = vulnerabilities.iter().map(|it| it.cvss_vector.as_str());
    let worst = vectors.clone().next().unwrap_or_default();
    match vectors.rev().max_by_key(reach) {
        Some(farthest) if reach(&farthest) > reach(&worst) => {
            format!("{} {}", consequence(worst), consequence(farthest))
        }
        Some(_) | None => consequence(worst),
    }
}

fn metric<'a>(vector: &'a str, names: &[&str]) -> &'a str {
    let mut pairs = vector.split('/').filter_map(|it| it.split_once(':'));
    let found = pairs.find(|(name, _)| names.contains(name));
    found.map_or("", |(_, value)| value)
}

/// Who could do what, by the base metrics of CVSS 2, 3 or 4.
fn consequence(vector: &str) -> String {
    let metric = |names: &[&str]| metric(vector, names);
    let who = match metric(&["AV"]) {
        "N" => "Someone who reaches the device over the network",
        "A" => "Someone on the same local network or in radio range",
        "L" => "Someone with access to the device's own system",
        "P" => "Someone who stands at the device",
        _ => "",
    };
    let effects = [
        (["C", "VC"], "read its data"),
        (["I", "VI"], "alter it"),
        (["A", "VA"], "disrupt it"),
    ];
    let effects = effects
        .iter()
        .filter(|(names, _)| !["", "N"].contains(&metric(names)));
    let effects: Vec<_> = effects.map(|(_, effect)| *effect).collect();
    if who.is_empty() || effects.is_empty() {
        return "A weakness in the device's software has been published.".to_owned();
    }
    let login = match metric(&["PR", "Au"]) {
        "N" => ", without logging in",
        _ => "",
    };
    format!("{who} could {}{login}.", series(&effects, "or"))
}

/// By rule.
#[rustfmt::skip]
const CLAUSES: &[(&str, &str)] = &[
    ("archive-gap", "the record of what the device has sent is incomplete"),
    ("certificate", "a digital certificate that secures its connections ends or has ended"),
    ("changed-identity", "its name or hardware address has changed, so it may have been replaced"),
    ("clear-password", "it sends a password unencrypted, so others on its cable could read it"),
    ("clear-text-service", "it uses a network service that has no encryption"),
    ("cut-off", "a firewall may block its traffic, and nobody has chosen that"),
    ("default-name", "it still has its factory name, so it can be confused with others"),
    ("destroyed-key", "a key of stored data was deleted, so that data cannot be read now"),
    ("disk-space", "a disk of Ward is filling up, so records may soon be lost"),
    ("duplicate-name", "it shares its name with another device, so their data can be mixed up"),
    ("end-of-support", "its software no longer gets security updates"),
    ("forbidden-scan", "it was scanned for weaknesses, although that can disturb it"),
    ("indicator", "its traffic or software matches what others have seen in attacks"),
    ("mds2", "its maker declares that it lacks a basic protection"),
    ("not-enrolled", "equipment that nobody has registered is on the devices' network"),
    ("old-password", "its password was not changed in time"),
    ("old-scan", "its network was not scanned for weaknesses in time"),
    ("past-ward", "it also communicates outside the protected connections"),
    ("plaintext", "its encryption was switched off, so its data can be read on the network"),
    ("refused-identity", "somebody tries to use access that was withdrawn, and is refused"),
    ("rejected", "its server rejects what it sends, so its data may be lost"),
    ("risky-port", "it offers a kind of remote access that attackers often use"),
    ("scan-vulnerability", "a security scan has found a weakness in it"),
    ("segment-violation", "it has traffic that the rules of its network forbid"),
    ("silent", "it has stopped sending data, and no reason is recorded"),
    ("support-ending", "its security updates end within a year"),
    ("suricata-alert", "network monitoring has raised an alert about its traffic"),
    ("unapproved-firmware", "it runs software that the hospital has not approved"),
    ("unclear-system", "it is not known whether its software still gets security updates"),
    ("unexpected-message", "it has sent a kind of message that such devices do not send"),
    ("unnamed-model", "its product name is not recorded, so warnings about it can be missed"),
    ("unused-port", "it offers a network service that nobody uses"),
    ("unused-route", "it is permitted a connection that it does not use"),
    ("unusual-volume", "it has sent or received far more data than usual"),
    ("weak-tls", "it uses outdated encryption"),
    ("wrong-segment", "it is connected to a network that is not meant for it"),
    ("wrong-vlan", "its switch has it in a network that is not meant for it"),
    ("zeek-notice", "network monitoring has noticed unusual traffic"),
];

#[cfg(test)]
mod tests {
    use collector_api::v1::FindingAdvisory;

    use super::*;

    fn finding(rule: &str, titles: &[&str]) -> Finding {
        let vulnerability = |title: &&str| FindingVulnerability {
            id: "CVE-2024-1".to_owned(),
            title: (*title).to_owned(),
            cvss_vector: "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:N/A:H".to_owned(),
            ..FindingVulnerability::default()
        };
        Finding {
            rule: rule.to_owned(),
            advisory: Some(FindingAdvisory {
                title: "Acme P3".to_owned(),
                vulnerabilities: titles.iter().map(vulnerability).collect(),
                ..FindingAdvisory::default()
            }),
            ..Finding::default()
        }
    }

    #[test]
    fn a_title_names_the_product_and_its_worst_weakness_without_identifiers() {
        let check = |titles: &[&str], expected: &str| {
            assert_eq!(title(&finding("advisory", titles)), expected);
        };
        check(&["Fixed password"], "Acme P3: Fixed password");
        check(
            &["Fixed password", ""],
            "Acme P3: Fixed password, and 1 more",
        );
        check(&["CVE-2024-1"], "Acme P3: a published weakness");
        check(&["Acme P3", ""], "Acme P3: 2 published weaknesses");
    }

    #[test]
    fn a_milder_weakness_is_named_too_if_it_can_be_used_from_farther_away() {
        let text = |vectors: &[&str]| {
            let vulnerabilities = vectors.iter().map(|vector| FindingVulnerability {
                cvss_vector: (*vector).to_owned(),
                ..FindingVulnerability::default()
            });
            consequences(&Vec::from_iter(vulnerabilities))
        };
        assert_eq!(
            text(&["AV:P/C:H", "AV:L/I:H", "AV:N/A:H", "AV:N/C:L"]),
            "Someone who stands at the device could read its data. Someone who reaches the device \
             over the network could disrupt it."
        );
        assert_eq!(text(&["AV:A/C:H", "AV:A/A:H", ""]), text(&["AV:A/C:H"]));
    }

    #[test]
    fn a_question_does_not_claim_that_the_devices_are_affected() {
        let question = finding(QUESTION, &["Fixed password"]);
        assert_eq!(title(&question), "A warning may apply: Acme P3");
        assert_eq!(
            weakness(&question),
            "Someone who reaches the device over the network could read its data or disrupt it, \
             without logging in. Whether that applies to these devices is not known."
        );
    }
}
