//! Which stored plan a file was made from, and whether it may replace today's. No I/O.

use common::error::Error;
use common::local_time::local;
use common::reason::Reason;
use inventory::Stored;
use kms_client::documents::IncidentPlan;

use super::file;

/// What is known of a plan that is to be stored.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    /// Of the stored plan that its author has edited.
    revision: Option<u64>,
    /// Whether its author means to replace whatever is stored.
    is_forced: bool,
}

impl Origin {
    #[must_use]
    pub fn of_file(toml: &str, is_forced: bool) -> Self {
        let number = toml.lines().find_map(|line| line.strip_prefix(MARK));
        Self {
            revision: number.and_then(|number| number.trim().parse().ok()),
            is_forced,
        }
    }

    /// Returns a warning if `new` replaces a plan that it was not made from.
    ///
    /// # Errors
    ///
    /// `CONFLICT` if another person has stored that plan, unless it is forced.
    pub(super) fn check(
        self,
        stored: &Stored<IncidentPlan>,
        new: &IncidentPlan,
        author: &str,
    ) -> Result<Option<String>, Error> {
        if self.revision == Some(stored.revision) || stored.value == *new {
            return Ok(None);
        }

        let time = local(stored.written_ms);
        let former = format!("the plan that {} stored at {time}", stored.author);
        if stored.author != author && !self.is_forced {
            let message = format!(
                "this file was not made from {former}; print that with `ward case plan` and \
                 repeat your changes there, or add --replace"
            );
            return Err(Error::new(Reason::Conflict, message));
        }

        let new = file::write(new)?;
        let mut warning = format!("this replaces {former}");
        for line in file::write(&stored.value)?.lines() {
            if !new.lines().any(|other| other == line) {
                warning.extend(["\n  removed: ", line]);
            }
        }
        Ok(Some(warning))
    }
}

/// The stored plan as TOML, with its revision.
pub fn to_toml(stored: &Stored<IncidentPlan>) -> Result<String, Error> {
    let toml = file::write(&stored.value)?;
    Ok(format!("{toml}\n{MARK}{}\n", stored.revision))
}

/// A comment, because earlier versions refuse an unknown key.
const MARK: &str = "# ward:revision=";

#[cfg(test)]
mod tests {
    use super::*;

    fn stored_by_alice(revision: u64, watch: &str) -> Stored<IncidentPlan> {
        Stored {
            value: IncidentPlan {
                watch: watch.to_owned(),
                ..IncidentPlan::default()
            },
            revision,
            written_ms: 1,
            author: "alice".to_owned(),
        }
    }

    #[test]
    fn only_a_file_that_was_made_from_the_stored_plan_replaces_it_silently() {
        let first = stored_by_alice(1, "24h");
        let second = stored_by_alice(2, "48h");
        let edited = to_toml(&first).unwrap().replace("24h", "12h");
        let new = file::read(&edited).unwrap();
        let origin = Origin::of_file(&edited, false);
        assert_eq!(origin.check(&first, &new, "bob").unwrap(), None);

        for stale in [origin, Origin::of_file("", false)] {
            let error = stale.check(&second, &new, "bob").unwrap_err();
            assert_eq!(error.reason(), Reason::Conflict);
        }
        for (origin, author) in [(origin, "alice"), (Origin::of_file(&edited, true), "bob")] {
            let warning = origin.check(&second, &new, author).unwrap().unwrap();
            assert!(warning.contains("removed: watch = \"48h\""), "{warning}");
        }
    }
}
