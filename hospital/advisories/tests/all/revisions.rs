//! Several files with one id, and withdrawn advisories.

use advisories::Verdict;
use serde_json::{Value, json};

use crate::support::{VENDOR, advisory, answer, catalog, device};

fn revision(name: &str, versions: &str, date: &str, number: &str) -> Value {
    let mut file = advisory(VENDOR, &[(name, versions)], "");
    file["document"]["tracking"]["current_release_date"] = json!(format!("{date}T00:00:00Z"));
    file["document"]["tracking"]["version"] = json!(number);
    file
}

/// What `assess` answers for Lumera 2.5, in both orders of the files.
fn verdicts(one: &Value, other: &Value) -> Vec<Verdict> {
    let [forward, backward] = [[one, other], [other, one]].map(|files| {
        let catalog = catalog(&files);
        assert_eq!(catalog.advisories().len(), 1);
        let answers = catalog.assess(&device("Norvane", "Lumera", "2.5"));
        answers.iter().map(|it| it.verdict).collect::<Vec<_>>()
    });
    assert_eq!(forward, backward);
    forward
}

#[test]
fn the_newest_revision_counts() {
    let old = revision("Lumera", "<3.0", "2024-01-01", "9");
    let mut later = revision("Lumera", "<2.0", "2024-02-01", "1");
    later["document"]["tracking"]["id"] = json!("ex-1");
    assert_eq!(verdicts(&old, &later), [Verdict::NotAffected]);
    assert_eq!(
        verdicts(&old, &revision("Lumera", "<2.0", "2024-01-01", "10")),
        [Verdict::NotAffected]
    );
    assert_eq!(verdicts(&old, &old), [Verdict::Affected]);
}

#[test]
fn different_files_of_one_revision_never_clear_a_device() {
    let same = |name, versions| revision(name, versions, "2024-01-01", "1");
    let affected = same("Lumera", "<3.0");
    let mut withdrawn = affected.clone();
    withdrawn["document"]["category"] = json!("csaf_withdrawn");
    for other in [same("Lumera", "<2.0"), same("Orbis", "*"), withdrawn] {
        assert_eq!(verdicts(&affected, &other), [Verdict::Ask]);
    }
    assert_eq!(
        verdicts(&affected, &same("Lumera", "<4.0")),
        [Verdict::Affected]
    );
}

#[test]
fn only_a_statement_about_the_whole_advisory_withdraws_it() {
    for (title, summary, is_withdrawn) in [
        ("WITHDRAWN: Lumera", "Update", true),
        ("[Withdrawn] Lumera", "Update", true),
        ("Lumera (withdrawn)", "Update", true),
        (
            "Lumera",
            "This advisory has been withdrawn because it is a duplicate",
            true,
        ),
        ("Lumera", "Withdrawn the patch for Lumera", false),
        (
            "Lumera",
            "Withdrawn: version 2.4, which fails to start",
            false,
        ),
        ("Withdrawn: the patch for Lumera", "Update", false),
        ("Lumera", "Withdrawn: duplicate of EX-2", true),
        ("Lumera", "The fix was withdrawn", false),
        ("Lumera blood withdrawal pump", "Update", false),
    ] {
        let mut file = advisory(VENDOR, &[("Lumera", "*")], "");
        file["document"]["title"] = json!(title);
        file["document"]["tracking"]["revision_history"] = json!([
            {"date": "2024-01-01T00:00:00Z", "summary": summary},
            {"date": "2023-01-01T00:00:00Z", "summary": "Withdrawn"},
        ]);
        let catalog = catalog(&[&file]);
        let found = catalog.assess(&device("Norvane", "Lumera", ""));
        assert_eq!(found.is_empty(), is_withdrawn, "{title}, {summary}");
        assert_eq!(
            answer(&catalog, "Lumera", "").reason.contains("withdrawn"),
            is_withdrawn
        );
    }
}
