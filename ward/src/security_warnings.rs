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
    let entries = if screen::get().is_some() {
        combined(warnings)
    } else {
        separate(warnings)
    };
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

fn entry(warning: &SecurityWarning) -> Entry {
    Entry {
        id: warning.id.clone(),
        text: warning.text.clone(),
        remedy: warning.remedy.clone(),
        is_accepted: warning.accepted,
    }
}

const COMBINED_ID: &str = "one person";
const ACCEPTED: &str = "The sole administrator, or whoever has one of the two keys, acts alone.";
