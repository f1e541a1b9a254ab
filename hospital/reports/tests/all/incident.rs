//! The report of a case that is made in memory, and its signature.

use std::collections::BTreeMap;

use cases::timeline::{Line, Source, Timeline};
use cases::{Action, Case, DeviceVerdict, Entry, Overview, Phase, State, Step, Verdict};
use kms_client::documents::CaseEntry;
use net::identity::Role;
use net::testing::Authority;
use reports::incident::{Report, Signed, case_of, verify};

use crate::files::poppler;

const OPENED_MS: u64 = 1_801_396_800_000;

/// A case whose entries alice wrote a second apart.
fn case_with(bodies: Vec<CaseEntry>) -> Case {
    let mut case = Case::default();
    (case.id, case.opened_ms) = ("2027-003".to_owned(), OPENED_MS);
    let entries = (1_u32..).zip(bodies).map(|(number, body)| Entry {
        number,
        author: "alice".to_owned(),
        written_ms: OPENED_MS + u64::from(number) * 1_000,
        body,
    });
    case.entries.extend(entries);
    case
}

fn report_of(case: Case, lines: Vec<Line>) -> Report {
    Report {
        timeline: Timeline::merge(&case, lines),
        overview: Overview {
            models: BTreeMap::new(),
            case,
            steps: Vec::new(),
            team: Vec::new(),
            now_ms: OPENED_MS + 60_000,
        },
    }
}

#[test]
#[ignore = "ci: needs another program"]
fn a_note_that_is_higher_than_a_page_is_printed_whole() {
    let lines: Vec<_> = (0..1_300).map(|number| format!("n{number:04}")).collect();
    let note = format!("<script>x</script> \u{1b}[2J 病院\n{}", lines.join("\n"));
    let case = case_with(vec![Action::Noted.body("", &note)]);
    let document = report_of(case, Vec::new()).document("");
    let html = document.html();
    assert!(html.contains(&format!("病院<br>{}", lines.join("<br>"))));
    assert!(!html.contains("<script") && !html.contains('\u{1b}'));
    let Some(text) = poppler("pdftotext -raw - -", &document) else {
        return;
    };
    assert!(text.contains("??") && text.contains("The HTML form shows them"));
    for line in &lines {
        assert!(text.contains(line), "{line}");
    }
}

#[test]
#[ignore = "ci: needs another program"]
fn names_are_intact_in_both_forms() {
    let names = [
        "Łukasz Şahin",
        "Nguyễn Dvořák",
        "Ștefan Erdős",
        "Ελένη",
        "Ольга",
    ];
    let notes = names.map(|name| Action::Noted.body("", name));
    let document = report_of(case_with(notes.to_vec()), Vec::new()).document("");

    let pdf = poppler("pdftotext -raw - -", &document);
    for text in pdf.into_iter().chain([document.html()]) {
        assert!(names.iter().all(|name| text.contains(name)), "{text}");
        assert!(!text.contains("the font lacks"));
    }
}

#[test]
fn a_pdf_has_one_typeface_and_reports_characters_that_it_lacks() {
    for (name, is_embedded, is_lacking) in [
        ("Jörg?", false, false),
        ("Łukasz", true, false),
        ("王 محمد", false, true),
    ] {
        let document = report_of(case_with(Vec::new()), Vec::new()).document(name);
        assert_eq!(document.pdf_lacks_characters(), is_lacking, "{name}");

        let pdf = String::from_utf8_lossy(&document.pdf()).into_owned();
        assert_eq!(pdf.contains("+Arimo"), is_embedded, "{name}");
        assert_eq!(pdf.contains("/Helvetica"), !is_embedded, "{name}");
    }
}

#[test]
fn devices_with_the_same_verdict_share_a_line() {
    let devices = [
        ("a", State::Skipped, "a spare"),
        ("b", State::Skipped, "a spare"),
        ("c", State::Passed, "not verified"),
    ];
    let devices = devices.map(|(id, state, detail)| DeviceVerdict {
        device: id.to_owned(),
        verdict: Verdict::new(state, detail),
    });
    let mut report = report_of(case_with(Vec::new()), Vec::new());
    report.overview.steps.push(Step {
        id: "firmware".to_owned(),
        phase: Phase::Eradicate,
        text: String::new(),
        role: String::new(),
        is_check: true,
        state: State::Skipped,
        detail: "a: a spare (and 1 more)".to_owned(),
        due_ms: None,
        devices: devices.into(),
    });

    let html = report.document("").html();
    assert_eq!(html.matches("a spare").count(), 1, "{html}");
    assert!(html.contains("a, b: a spare") && html.contains("c (passed): not verified"));
}

#[test]
fn a_time_in_a_stored_sentence_is_shown_like_all_others() {
    let note = Action::Noted.body("", "accepted until 2027-01-31 12:00 UTC");
    let document = report_of(case_with(vec![note]), Vec::new()).document("");
    let time = common::local_time::local(OPENED_MS);
    assert!(document.html().contains(&format!("accepted until {time}")));
}

#[test]
fn a_deadline_is_met_only_by_an_answer_in_time() {
    for (answers, due_after_ms, expected) in [
        (1, 1_000, "met"),
        (1, 999, "missed"),
        (0, 1_000, "missed"),
        (0, 60_000, "open"),
    ] {
        let case = case_with(vec![Action::Done.body("gdpr", "sent"); answers]);
        let mut report = report_of(case, Vec::new());
        report.overview.steps.push(Step {
            id: "gdpr".to_owned(),
            phase: Phase::Notify,
            text: "Notify".to_owned(),
            role: String::new(),
            is_check: false,
            state: State::Open,
            detail: String::new(),
            due_ms: Some(OPENED_MS + due_after_ms),
            devices: Vec::new(),
        });
        let html = report.document("").html();
        assert!(html.contains(&format!(">{expected}</b>")), "{html}");
    }
}

#[test]
fn patients_are_unknown_until_they_are_counted_for_the_present_devices() {
    let note = Action::Noted.body("", "6 patients");
    let count = cases::patients::body("at least 3 patients, at most 6", 0..OPENED_MS);
    let added = CaseEntry {
        devices: vec!["mon-2".to_owned()],
        ..Action::Added.body("", "")
    };

    for (bodies, expected) in [
        (vec![note], [true, false, false]),
        (vec![added.clone(), count.clone()], [false, true, false]),
        (vec![count, added], [false, true, true]),
    ] {
        let html = report_of(case_with(bodies), Vec::new()).document("").html();
        let phrases = ["no count is recorded", "Counted by alice", "is out of date"];
        assert_eq!(phrases.map(|it| html.contains(it)), expected, "{html}");
    }
}

#[test]
fn a_file_is_verified_only_by_its_digest_signed_by_the_entrys_author() {
    let authority = Authority::new("ward.local");
    let [alice, bob] = ["alice", "bob"].map(|name| authority.identity(Role::Operator, name));
    let foreign = Authority::new("ward.local").identity(Role::Operator, "alice");
    let genuine = Signed::new(&alice, "2027-003", b"report").unwrap();
    assert_eq!(case_of(&genuine.proof), Some("2027-003"));
    for (signer, id, file, is_valid) in [
        (&alice, "2027-003", "report", true),
        (&alice, "2027-003", "another", false),
        (&alice, "2027-004", "report", false),
        (&bob, "2027-003", "report", false),
        (&foreign, "2027-003", "report", false),
    ] {
        let case = case_with(vec![CaseEntry {
            signature: Some(Signed::new(signer, id, file.as_bytes()).unwrap().proof),
            ..Action::Reported.body(&genuine.sha256, "report.pdf")
        }]);
        assert_eq!(
            verify(&bob, &case, b"report").is_ok(),
            is_valid,
            "{id} {file}"
        );
        assert!(verify(&bob, &case, b"another").is_err());
    }
}

#[test]
#[ignore = "release-check: measurement"]
fn the_time_for_a_timeline_of_100_000_lines() {
    let line = |number: u64| Line {
        time_ms: OPENED_MS + number * 7_919 % 86_400_000,
        source: Source::Audit,
        who: "gateway:edge".to_owned(),
        device: format!("pump-{}", number % 1_000),
        text: format!(
            "ContainDevice pump-{}: isolate case=2027-003",
            number % 1_000
        ),
    };
    for format in ["HTML", "PDF"] {
        let lines = (0..100_000).map(line).collect();
        let begun = sys::clock::monotonic();
        let document = report_of(case_with(Vec::new()), lines).document("");
        let bytes = match format {
            "HTML" => document.html().len(),
            _ => document.pdf().len(),
        };
        println!(
            "{format}: {bytes} bytes in {:.2} s",
            begun.elapsed().as_secs_f64()
        );
        assert!(bytes > 100_000 * 100);
    }
}
