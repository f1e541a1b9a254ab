//! Advisories in the OSV format, and scores from CVSS vectors.

use serde_json::{Value, json};

use crate::support::{answer, catalog, check_table, device};

pub(crate) fn example() -> Value {
    let events = json!([
        {"fixed": "2.3.1"}, {"introduced": "2.0.0-beta1"}, {"introduced": "0"}, {"fixed": "1.9.0"},
        {"introduced": "3.0.0"}, {"last_affected": "3.0.4"},
    ]);
    let commits = json!({"type": "GIT", "events": [{"introduced": "0"}, {"fixed": "9d9eff4"}]});
    let unreadable = json!({"type": "ECOSYSTEM", "events": [{"introduced": "spring"}]});
    json!({
        "id": "EXSA-2024-1",
        "modified": "2024-03-01T00:00:00Z",
        "aliases": ["GHSA-xxxx", "CVE-2024-0007"],
        "summary": "Overflow",
        "affected": [
            {"package": {"name": "org.example:dicom-core"}, "ranges": [{"type": "SEMVER", "events": events}]},
            {"package": {"name": "hl7lib"}, "versions": ["v1.0", "1.1"], "ranges": [commits]},
            {"package": {"name": "example.org/fhirkit/v2"}, "ranges": [commits]},
            {"package": {"name": "astmkit"}, "versions": ["1.0"], "ranges": [unreadable]},
        ],
    })
}

#[test]
fn ranges_and_listed_versions() {
    let catalog = catalog(&[&example()]);
    let table = "
        dicom-core             | 0.1; 2.0.0-rc1; 2.3.1-rc1; 3.0.4 | _ | 1.9.0; 2.3.1; 3.0.5
        org.example:dicom-core | 1.0                              |   |
        dicom                  |                                  |   | 1.0
        dicom-core-tools       |                                  |   | 1.0
        hl7lib                 | 1.0; 1.1                         | 0.9; 1.2 |
        fhirkit                |                                  | 1.0 |
        astmkit                | 1.0                              | 2.0 |
    ";
    check_table(table, |model, version| answer(&catalog, model, version));
    let found = answer(&catalog, "dicom-core", "1.0");
    assert_eq!(found.advisory.vulnerabilities[0].id, "CVE-2024-0007");
    assert_eq!(
        found.remediations[0].details,
        "Update org.example:dicom-core to 2.3.1 or 1.9.0."
    );
}

#[test]
fn a_withdrawn_advisory_affects_nothing() {
    let mut file = example();
    file["withdrawn"] = json!("2024-04-01T00:00:00Z");
    assert!(
        catalog(&[&file])
            .assess(&device("", "hl7lib", "1.0"))
            .is_empty()
    );
}

#[test]
fn base_scores_are_computed_from_vectors() {
    for (vector, score) in [
        ("CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H", Some(9.8)),
        ("CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:C/C:H/I:H/A:H", Some(10.0)),
        ("CVSS:3.0/AV:N/AC:L/PR:N/UI:R/S:C/C:L/I:L/A:N", Some(6.1)),
        ("CVSS:3.1/AV:N/AC:L/PR:L/UI:R/S:C/C:L/I:L/A:N", Some(5.4)),
        (
            "CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:H/E:P",
            Some(7.8),
        ),
        ("CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:N/I:N/A:N", Some(0.0)),
        ("CVSS:3.1/AV:N/AC:L", None),
        (
            "CVSS:4.0/AV:N/AC:L/AT:N/PR:N/UI:N/VC:H/VI:H/VA:H/SC:N/SI:N/SA:N/E:U",
            Some(9.3),
        ),
        ("CVSS:4.0/AV:N/AC:L/AT:N/PR:N/UI:N/VC:H", None),
        ("CVSS:5.0/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H", None),
        ("AV:N/AC:L/Au:N/C:P/I:P/A:P", Some(7.5)),
    ] {
        let mut file = example();
        file["severity"] = json!([{"type": "CVSS_V3", "score": vector}]);
        assert_eq!(
            catalog(&[&file]).advisories()[0].vulnerabilities[0].cvss,
            score,
            "{vector}"
        );
    }
}

#[test]
fn a_fix_before_the_version_of_the_device_is_none() {
    let mut file = example();
    file["affected"][0]["ranges"][0]["events"] =
        json!([{"introduced": "0"}, {"fixed": "1.4"}, {"introduced": "2.0"}]);
    for (version, count) in [("1.3", 1), ("2.1", 0)] {
        let found = answer(&catalog(&[&file]), "dicom-core", version);
        assert_eq!(found.remediations.len(), count);
        assert_eq!(found.remedy().fixable.len(), count);
        assert_eq!(found.remedy().advice.matches("1.4").count(), count);
    }
}
