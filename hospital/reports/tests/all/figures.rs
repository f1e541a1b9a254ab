//! The figures, and the sentences that are made of them.

use findings::Outcome;
use reports::board::Month;
use serde_json::{Value, json};

use crate::hospital::{Hospital, decision};

fn figures(hospital: &Hospital, month: &str) -> Value {
    serde_json::to_value(hospital.report(month)).unwrap()
}

fn summary(hospital: &Hospital, month: &str) -> String {
    hospital.report(month).document().summary()
}

fn numbers<const N: usize>(of: &Value, names: [&str; N]) -> [u64; N] {
    names.map(|name| of[name].as_u64().unwrap())
}

#[test]
fn each_division_of_the_devices_adds_up() {
    let all = figures(&Hospital::new(), "2031-03");
    let groups = [
        "devices",
        "exploited",
        "other_serious",
        "lesser",
        "none_open",
    ];
    assert_eq!(numbers(&all["exposure"], groups), [10, 2, 2, 1, 5]);
    let encryption = &all["today"]["encryption"];
    let groups = ["devices", "end_to_end", "all_but_last_metre", "unprotected"];
    assert_eq!(numbers(encryption, groups), [10, 1, 8, 1]);
    assert_eq!(encryption["unknown_hosts"], 1);
    // mon-1 has two advisories, and the day of mon-2 has passed.
    let groups = ["devices", "available", "overdue", "forbidden", "planned"];
    assert_eq!(numbers(&all["today"]["patches"], groups), [4, 1, 1, 2, 0]);
}

#[test]
fn an_unrated_weakness_is_not_presented_as_less_serious() {
    let mut hospital = Hospital::new();
    let mentions = |hospital: &Hospital| {
        hospital
            .report("2031-03")
            .document()
            .html()
            .matches("Unrated")
            .count()
    };
    assert_eq!(mentions(&hospital), 0);
    hospital.listed.totals.as_mut().unwrap().unrated_devices = 1;
    let all = figures(&hospital, "2031-03");
    assert_eq!(numbers(&all["exposure"], ["unrated", "lesser"]), [1, 0]);
    assert!(
        summary(&hospital, "2031-03").contains("had an unrated weakness, which may be serious")
    );
    assert_eq!(mentions(&hospital), 1);
    hospital.listed.findings[0].worst = "unrated".to_owned();
    assert!(mentions(&hospital) > 1);
}

#[test]
fn the_conclusion_does_not_present_acceptances_as_fixes() {
    let summary = summary(&Hospital::new(), "2031-03");
    let expected = "On 10 March 2031, 4 of the hospital's 10 networked medical devices had a \
                    serious security weakness that was still open. On 2 of them";
    assert!(summary.starts_with(expected), "{summary}");
    assert!(
        summary.contains("fallen from 7 in February to 4"),
        "{summary}"
    );
    assert!(
        summary.contains("fixing them, on 3 devices (2 more than in the previous month)"),
        "{summary}"
    );
}

#[test]
fn a_past_month_has_its_last_totals_and_says_what_is_of_today() {
    let hospital = Hospital::new();
    let summary = summary(&hospital, "2031-02");
    assert!(
        summary.starts_with("On 28 February 2031, 7 of"),
        "{summary}"
    );
    assert!(
        summary.contains("no figures of the month before"),
        "{summary}"
    );
    assert!(summary.contains("Today the total is 4"), "{summary}");
    let all = figures(&hospital, "2031-02");
    let trend = all["trend"].as_array().unwrap().iter();
    let trend = trend.map(|it| json!([it["month"], it["exposure"]["other_serious"]]));
    let expected = json!([["2030-12", 7], ["2031-01", null], ["2031-02", 5]]);
    assert_eq!(Value::from_iter(trend), expected);
    let html = hospital.report("2031-02").document().html();
    assert!(html.contains("weaknesses <small>as of today, 10 March 2031"));
}

#[test]
fn a_month_without_totals_says_so() {
    let summary = summary(&Hospital::new(), "2031-01");
    assert!(summary.starts_with("There are no figures for January 2031"));
}

#[test]
fn no_advisories_are_not_presented_as_no_weaknesses() {
    let mut hospital = Hospital::new();
    hospital.listed.totals.as_mut().unwrap().advisories = 0;
    // January has no figures, so its report speaks of today.
    for month in ["2031-03", "2031-01"] {
        let summary = summary(&hospital, month);
        assert!(summary.contains("most weaknesses cannot show"), "{summary}");
    }
}

#[test]
fn the_report_names_what_was_not_checked() {
    let mut hospital = Hospital::new();
    let totals = hospital.listed.totals.as_mut().unwrap();
    totals.exploited_devices = 0;
    totals.unchecked_system_devices = Some(6);
    totals.unknown_system_devices = Some(3);

    let html = hospital.report("2031-03").document().html();
    for text in [
        "operating systems were not fully checked",
        "operating system of 6 devices, since its installed updates are not known",
        "operating system of 3 devices, which is not known",
    ] {
        assert!(html.contains(text), "{text}");
    }
    assert!(!html.contains("no known attack"));
}

#[test]
fn a_decision_counts_once_and_in_its_own_month() {
    let mut hospital = Hospital::new();
    hospital.decisions.extend([
        decision(Outcome::NotAffected, "2031-02-28", "another product"),
        decision(Outcome::Accepted, "2031-03-01", "withdrawn later"),
        decision(Outcome::Withdrawn, "2031-03-03", "a mistake"),
    ]);
    let outcomes = ["accepted", "not_affected", "withdrawn"];
    let february = figures(&hospital, "2031-02");
    assert_eq!(numbers(&february["decisions"], outcomes), [0, 1, 0]);
    let march = figures(&hospital, "2031-03");
    assert_eq!(numbers(&march["decisions"], outcomes), [2, 0, 1]);
    let listed = march["acceptances"].as_array().unwrap().iter();
    let listed = listed.map(|it| json!([it["owner"], it["devices"], it["is_ending"]]));
    let expected = json!([["Dr Müller", 3, true], ["ann", 0, false]]);
    assert_eq!(Value::from_iter(listed), expected);
}

#[test]
fn a_report_says_how_many_decisions_are_dated_in_the_future() {
    let mut hospital = Hospital::new();
    let html = |hospital: &Hospital| hospital.report("2031-02").document().html();
    assert!(!html(&hospital).contains("dated in the future"));
    let ahead = decision(Outcome::NotAffected, "2032-04-14", "another product");
    hospital.decisions.push(ahead);
    assert!(html(&hospital).contains("1 decision dated in the future"));
    let march = figures(&hospital, "2031-03");
    assert_eq!(march["decisions"]["month_unknown"], 1);
}

#[test]
fn only_a_month_of_the_calendar_is_read() {
    assert_eq!("2031-12".parse::<Month>().unwrap().to_string(), "2031-12");
    for text in [
        "",
        "2031",
        "2031-13",
        "2031-3",
        "2031-03-01",
        "1969-12",
        "+002031-03",
    ] {
        let error = text.parse::<Month>().unwrap_err();
        assert!(error.message().contains("YYYY-MM"), "{text}");
    }
}
