//! Shows the warnings of the cluster's review, for `ward harden`, `ward doctor` and
//! `ward cluster status`.

use kms_client::model::SecurityWarning;

use crate::screen;

/// One warning, or several that are shown as one.
pub(crate) struct Entry {
    pub(crate) id: String,
    pub(crate) text: String,
    pub(crate) remedy: String,
    pub(crate) is_accepted: bool,
    is_about_one_person: bool,
}

/// An entry for each warning, for JSON and pipes, which keep the released form.
pub(crate) fn separate(warnings: &[SecurityWarning]) -> Vec<Entry> {
    warnings.iter().map(entry).collect()
}

/// For a screen: all that one person can do is one warning with details, and all that is accepted
/// is one line.
pub(crate) fn combined(warnings: &[SecurityWarning]) -> Vec<Entry> {
    let open = warnings.iter().filter(|it| !it.accepted);
    let (alone, others): (Vec<&SecurityWarning>, Vec<_>) =
        open.partition(|it| it.is_about_one_person());

    let mut entries = Vec::new();
    if let Some(first) = alone.first() {
        let mut text = "Dangerous actions lack a two-person rule:".to_owned();
        text.extend(alone.iter().map(|it| format!("\n      * {}", it.text)));

        entries.push(Entry {
            id: COMBINED_ID.to_owned(),
            text,
            remedy: format!("{} {SOLE_OPTION}", first.remedy),
            ..entry(first)
        });
    }
    entries.extend(others.into_iter().map(entry));

    if let Some(first) = warnings.iter().find(|it| it.accepted) {
        entries.push(Entry {
            id: COMBINED_ID.to_owned(),
            text: ACCEPTED.to_owned(),
            ..entry(first)
        });
    }
    entries
}

/// A line for each warning, and a remedy once after all that share it.
pub(crate) fn text(warnings: &[SecurityWarning]) -> String {
    lines(for_output(warnings))
}

/// As `text`, without the advice to apply two-person rules, which could lock out one person.
pub(crate) fn text_for_sole_administrator(warnings: &[SecurityWarning]) -> String {
    lines(
        for_output(warnings)
            .into_iter()
            .map(with_sole_remedy)
            .collect(),
    )
}

fn with_sole_remedy(mut entry: Entry) -> Entry {
    if entry.is_about_one_person {
        SOLE_REMEDY.clone_into(&mut entry.remedy);
    }
    entry
}

fn for_output(warnings: &[SecurityWarning]) -> Vec<Entry> {
    if screen::get().is_some() {
        combined(warnings)
    } else {
        separate(warnings)
    }
}

fn lines(entries: Vec<Entry>) -> String {
    let (accepted, open): (Vec<Entry>, Vec<_>) = entries.into_iter().partition(|it| it.is_accepted);

    let mut text = String::new();
    for group in open.chunk_by(|one, next| one.remedy == next.remedy) {
        text.extend(group.iter().map(|it| format!("warning: {}\n", it.text)));
        text += &format!("  → {}\n", group[0].remedy);
    }
    text.extend(
        accepted
            .iter()
            .map(|it| format!("accepted risk: {}\n", it.text)),
    );
    text
}

/// The paragraph in `ward cluster status`, or nothing.
pub(crate) fn status_paragraph(warnings: &[SecurityWarning]) -> String {
    let mut shown = warnings.to_vec();

    // A pipe keeps the released text, but only this warning says where a gateway's copy is.
    if screen::get().is_none() {
        shown.retain(|it| it.id == "identity-shared");
    }

    if shown.is_empty() {
        return String::new();
    }
    format!("\n{}", text(&shown))
}

/// The warnings about an outage of the KMS that a pipe does not get, for standard error.
pub(crate) fn outage_note(warnings: &[SecurityWarning]) -> Option<String> {
    let mut shown = warnings.to_vec();
    shown.retain(|it| OUTAGE_IDS.contains(&it.id.as_str()));

    let is_needed = screen::get().is_none() && !shown.is_empty();
    is_needed.then(|| text(&shown))
}

fn entry(warning: &SecurityWarning) -> Entry {
    Entry {
        id: warning.id.clone(),
        text: warning.text.clone(),
        remedy: warning.remedy.clone(),
        is_accepted: warning.accepted,
        is_about_one_person: warning.is_about_one_person(),
    }
}

const OUTAGE_IDS: [&str; 2] = ["offline-allowance", "gateway-needs-kms"];
const COMBINED_ID: &str = "one person";
const ACCEPTED: &str = "The sole administrator, or whoever has one of the two keys, acts alone.";
const SOLE_OPTION: &str = "If you are the only administrator, add --sole-administrator.";
const SOLE_REMEDY: &str = "`ward harden --sole-administrator` accepts this risk for the \
                           administrator and the spare identity, but for nobody else.";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sole_administrator_gets_another_remedy_only_for_acting_alone() {
        for (is_about_one_person, expected) in [(true, SOLE_REMEDY), (false, "original")] {
            let warning = Entry {
                id: String::new(),
                text: String::new(),
                remedy: "original".to_owned(),
                is_accepted: false,
                is_about_one_person,
            };
            assert_eq!(with_sole_remedy(warning).remedy, expected);
        }
    }
}
