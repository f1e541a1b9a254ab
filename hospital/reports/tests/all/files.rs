//! The HTML file, and the PDF file as Poppler reads it.

use std::io::Write;
use std::process::{Command, Stdio};

use reports::Document;
use reports::difference::{Difference, Kind, Report};
use testkit::skip;

use crate::hospital::{Hospital, finding, occurrence};
use crate::safeguards::in_use;

const HOSTILE: &str = "</td><script>x</script>\") Tj \\ \u{1b}[2J\u{202e} 病院";

/// What a program of Poppler prints of the PDF file, with single spaces; it must not complain.
pub(crate) fn poppler(line: &str, document: &Document) -> Option<String> {
    let mut parts = line.split(' ');
    let mut command = Command::new(parts.next().unwrap());
    command.args(parts).stdin(Stdio::piped());
    let Ok(mut child) = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
    else {
        skip("the report as PDF (install poppler-utils)");
        return None;
    };
    let pdf = document.pdf();
    child.stdin.take().unwrap().write_all(&pdf).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    assert!(output.status.success());
    let text = String::from_utf8(output.stdout).unwrap();
    Some(text.split_whitespace().collect::<Vec<_>>().join(" "))
}

#[test]
#[ignore = "ci: needs another program"]
fn the_pdf_has_two_pages_a_title_and_no_jargon() {
    let document = Hospital::new().report_with("2031-03", in_use()).document();
    let Some(info) = poppler("pdfinfo -", &document) else {
        return;
    };
    assert!(info.contains("Pages: 2"), "{info}");
    assert!(info.contains("board of Lakeside Hospital for March 2031 so far"));
    let text = poppler("pdftotext -raw - -", &document).unwrap();
    for expected in [
        &*document.summary(),
        "Set a deadline for the 2 devices",
        "over the network could read its data or disrupt it, without logging in.",
        "Dr Müller",
        "31 Mar 2031 soon",
        "Sources are out of date.",
        "the newest dated 1 June 2030",
        "Page 2 of 2",
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    for jargon in [
        "KEV", "EPSS", "CVSS", "VEX", "advisory", "finding", "%", "?",
    ] {
        assert!(!text.contains(jargon), "{jargon}: {text}");
    }
}

#[test]
fn the_board_sets_no_deadline_for_updates_that_are_scheduled_and_not_late() {
    for (due, request) in [
        ("2031-03-20", "Follow up the scheduled updates of the 2"),
        ("2031-03-09", "Set a deadline for the 2"),
    ] {
        let mut hospital = Hospital::new();
        for it in &mut hospital.listed.findings[0].occurrences {
            let patch = it.patch.as_mut().unwrap();
            (patch.state, patch.due) = ("planned".into(), due.into());
        }
        let html = hospital.report("2031-03").document().html();
        assert!(html.contains(request), "{html}");
    }
}

#[test]
#[ignore = "ci: needs another program"]
fn foreign_text_stays_text() {
    let mut hospital = Hospital::new();
    HOSTILE.clone_into(&mut hospital.name);
    hospital.listed.findings[0].occurrences[0].model = HOSTILE.to_owned();
    hospital.accept(vec![occurrence("ct-1", "none")], HOSTILE, HOSTILE);
    let document = hospital.report("2031-03").document();
    let html = document.html();
    assert_eq!(html.matches("&lt;script&gt;").count(), 5);
    assert!(!html.contains("<script") && !html.contains(['\u{1b}', '\u{202e}']));
    assert!(html.contains("病院"));
    let Some(text) = poppler("pdftotext -raw - -", &document) else {
        return;
    };
    assert!(
        text.contains("<script>x</script>\") Tj \\ ?[2J? ??"),
        "{text}"
    );
    assert!(text.contains("? stands for characters that the font lacks"));
}

#[test]
#[ignore = "ci: needs another program"]
fn the_longest_texts_stay_inside_the_margins() {
    let mut hospital = Hospital::new();
    let long = "W".repeat(2_000);
    long.clone_into(&mut hospital.name);
    for number in 100..150 {
        let mut device = occurrence("ct-1", "none");
        long.clone_into(&mut device.model);
        let open = finding(number, "high", vec![device.clone()]);
        hospital.listed.findings.push(open);
        hospital.accept(vec![device], &long, &long);
    }
    let document = hospital.report("2031-03").document();
    let Some(boxes) = poppler("pdftotext -bbox - -", &document) else {
        return;
    };
    let most = |name| {
        let values = boxes.split(name).skip(1);
        let values = values.map(|it| it.split('"').nth(1).unwrap().parse::<f32>().unwrap());
        values.fold(0.0, f32::max)
    };
    assert!(most("xMax") < 548.0 && most("yMax") < 815.0, "{boxes}");
    assert!(boxes.matches("<page ").count() <= 4);
    assert!(document.html().contains("The table omits 45 "));
}

#[test]
#[ignore = "ci: needs another program"]
fn an_empty_hospital_has_a_report_that_claims_nothing() {
    let document = Hospital::default().report("2031-03").document();
    assert!(
        document
            .summary()
            .contains("no medical device was registered")
    );
    assert!(
        document
            .html()
            .contains("Have the medical devices registered.")
    );
    let info = poppler("pdfinfo -", &document);
    assert!(info.is_none_or(|it| it.contains("Pages: 1")));
}

#[test]
#[ignore = "ci: needs another program"]
fn the_difference_report_says_the_same_in_both_forms() {
    let report = Report {
        name: "2031-03-01".to_owned(),
        differences: vec![Difference {
            kind: Kind::Missing,
            id: "ct-1".to_owned(),
            what: HOSTILE.to_owned(),
            detail: "never seen".to_owned(),
        }],
        ..Report::default()
    };
    let document = report.document(None);
    let html = document.html();
    assert!(html.contains("<title>Device report 2031-03-01</title>"));
    assert!(!html.contains("<script") && !html.contains(['\u{1b}', '\u{202e}']));
    assert!(!html.contains("<footer>") && !html.contains("class=\"summary\""));
    for text in [html]
        .into_iter()
        .chain(poppler("pdftotext -raw - -", &document))
    {
        for expected in [
            "nobody",
            "Missing (1)",
            "never seen",
            "Unknown (0)",
            "Date, name and signature",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
    }
}
