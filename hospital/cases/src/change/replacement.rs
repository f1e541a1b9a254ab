//! What a change would replace of that which somebody has written before. No I/O.

use common::error::Error;
use common::local_time::local;
use kms_client::documents::CaseEntry;
use sys::terminal::visible_value;

use crate::case::Case;
use crate::entry::{Action, Entry};

/// Returns a warning for `author` if `new` replaces something.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if that is another person's answer, which was not taken back.
pub(super) fn check(case: &Case, new: &CaseEntry, author: &str) -> Result<Option<String>, Error> {
    let subject = &new.subject;
    let is = |action: Action| new.action == <&str>::from(action);

    if is(Action::Done) || is(Action::Skipped) {
        return check_answer(case, new, author);
    }
    if is(Action::Took) {
        let holder = if new.owner.is_empty() {
            author
        } else {
            new.owner.as_str()
        };
        let former = case.roles.get(subject).filter(|it| it.as_str() != holder);
        return Ok(former.map(|it| format!("This replaces {} as {subject}.", visible_value(it))));
    }

    let replaced = if is(Action::Renamed) {
        latest(case, Action::Renamed).map(|entry| (entry, case.title.clone()))
    } else if is(Action::Aware) {
        latest(case, Action::Aware).map(|entry| (entry, local(case.aware_ms)))
    } else if is(Action::Undone) {
        case.answers(subject)
            .next()
            .map(|entry| (entry, entry.body.text.clone()))
    } else {
        None
    };
    let of_another = replaced.filter(|(entry, _)| entry.author != author);
    Ok(of_another.map(|(entry, value)| format!("This replaces {}.", quoted(entry, &value))))
}

fn check_answer(case: &Case, new: &CaseEntry, author: &str) -> Result<Option<String>, Error> {
    let step = &new.subject;
    let Some(former) = case.answers(step).next() else {
        return Ok(None);
    };

    // Skips add up, since each may be for other devices.
    let is_same_action = former.body.action == new.action;
    if is_same_action && (former.is(Action::Skipped) || former.body.text == new.text) {
        return Ok(None);
    }

    let described = quoted(former, &former.body.text);
    if former.is(Action::Done) && former.author != author {
        return Err(Error::invalid(format!(
            "{step} already has the answer {described}; add yours as a note, or first `ward case \
             undo {} {step}`",
            case.id
        )));
    }
    Ok(Some(format!("This replaces {described}.")))
}

/// The entry that has set what `action` sets.
fn latest(case: &Case, action: Action) -> Option<&Entry> {
    case.entries_of(action).next_back().or(case.entries.first())
}

fn quoted(entry: &Entry, value: &str) -> String {
    let value = visible_value(value);
    let time = local(entry.written_ms);
    format!("\"{value}\", which {} wrote at {time}", entry.author)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{OPENED_MS, case_of, write};

    fn answered_by_alice() -> Case {
        let mut case = case_of(&["pump-7"]);
        write(&mut case, OPENED_MS, Action::Took.body("lead", ""));
        write(
            &mut case,
            OPENED_MS,
            Action::Done.body("root-cause", "a laptop"),
        );
        case
    }

    #[test]
    fn the_answer_of_another_person_must_be_taken_back_first() {
        for action in [Action::Done, Action::Skipped] {
            let mut case = answered_by_alice();
            let new = action.body("root-cause", "a stick");
            let error = check(&case, &new, "bob").unwrap_err();
            assert!(error.message().contains("which alice wrote"), "{error}");

            write(&mut case, OPENED_MS, Action::Undone.body("root-cause", ""));
            assert_eq!(check(&case, &new, "bob").unwrap(), None);
        }
    }

    #[test]
    fn whatever_else_is_replaced_is_named() {
        let case = answered_by_alice();
        for (author, action, subject, expected) in [
            ("alice", Action::Done, "root-cause", "a laptop"),
            ("bob", Action::Undone, "root-cause", "a laptop"),
            ("bob", Action::Took, "lead", "alice as lead"),
            ("bob", Action::Renamed, "", "pumps"),
            ("bob", Action::Aware, "", "which alice wrote"),
        ] {
            let warning = check(&case, &action.body(subject, "new"), author).unwrap();
            assert!(warning.unwrap().contains(expected), "{expected}");
        }
    }
}
