//! The order of findings.

use collector_api::v1::{Finding, FindingAdvisory, FindingVulnerability};
use serde_json::json;

use crate::evaluation::order::worst_first;
use crate::evaluation::rating::rate;
use crate::evaluation::testing::Site;

#[test]
fn advisories_are_ordered_by_exploitation_epss_cvss_and_criticality() {
    let mut site = Site::default();
    let models = [
        "Alphamon",
        "Bravoscan",
        "Charlipump",
        "Deltavent",
        "Echolab",
    ];
    for (at, (model, cvss)) in models
        .into_iter()
        .zip([5.0, 5.0, 9.8, 4.0, 2.0])
        .enumerate()
    {
        site.advise(model, model, &[(&format!("CVE-2024-100{at}"), cvss)]);
        site.enroll(model, model, "1.0");
    }
    site.row("Bravoscan").criticality = "life-support".to_owned();
    site.enroll("unclear", "Echolab", "autumn");
    site.evaluate();
    let order = |site: &Site| {
        let all = site.list().into_iter();
        all.map(|it| format!("{} {}", it.worst, it.decision_subject()))
            .collect::<Vec<_>>()
    };
    let by_cvss = ["critical Charlipump", "medium Bravoscan", "medium Alphamon"];
    assert_eq!(order(&site)[..3], by_cvss);

    let kev = json!({"title": "KEV", "catalogVersion": "2024.02.01", "count": 1,
        "dateReleased": "2024-02-01T00:00:00Z", "vulnerabilities": [{"cveID": "CVE-2024-1004"}]});
    site.add(&kev.to_string());
    site.add(
        "#model_version:v2023.03.01,score_date:2024-02-01T00:00:00+0000\ncve,epss,percentile\n\
         CVE-2024-1003,0.05,0.9\nCVE-2024-1002,0.01,0.5\n",
    );
    let changes = site.evaluate();
    assert!(
        matches!(&*changes, [only] if only.ends_with("Echolab updated")),
        "{changes:?}"
    );
    let expected = [
        &["KEV Echolab", "medium Deltavent"],
        &by_cvss[..],
        &["ask Echolab"],
    ]
    .concat();
    assert_eq!(order(&site), expected);
    let totals = &site.register.totals;
    assert_eq!(
        (
            totals.exploited_devices,
            totals.urgent_devices,
            totals.open_devices
        ),
        (1, 2, 5)
    );
}

#[test]
fn another_rule_stands_behind_the_last_advisory_that_is_worse() {
    let advisory = |epss, cvss| FindingAdvisory {
        vulnerabilities: vec![FindingVulnerability {
            epss: Some(epss),
            cvss: Some(cvss),
            ..FindingVulnerability::default()
        }],
        ..FindingAdvisory::default()
    };
    let expected = [
        (Some(advisory(0.5, 3.0)), ""),
        (None, "critical"),
        (Some(advisory(0.03, 3.0)), ""),
        (Some(advisory(0.02, 9.8)), ""),
        (None, "high"),
        (Some(advisory(0.01, 7.5)), ""),
        (None, "low"),
    ];
    let findings = expected.into_iter().zip([1, 2, 3, 4, 5, 6, 7]).rev().map(
        |((advisory, severity), number)| {
            let severity = severity.to_owned();
            let mut finding = Finding {
                number,
                advisory,
                severity,
                ..Finding::default()
            };
            rate(&mut finding);
            (finding, 0)
        },
    );
    let ordered = worst_first(findings.collect());
    assert_eq!(
        Vec::from_iter(ordered.iter().map(|it| it.number)),
        [1, 2, 3, 4, 5, 6, 7]
    );
}
