//! `--patient`, for `list`, `export` and `replay`.

use std::fmt;

use archive_access::patients::{Search, Searched, Shortfall};
use archive_access::reading::Reading;
use archive_access::selection::{Selection, Subset};
use archive_access::several::Listed;
use clap::Args;
use common::text::{counted, grouped};

use super::reason::ReasonArgument;
use crate::error::{Failure, Reason};
use crate::output::print_note;
use crate::progress;

/// Whose messages are selected.
#[derive(Args)]
pub(super) struct SearchArgument {
    /// Only the messages about this patient: NUMBER, or NUMBER^^^AUTHORITY. Needs --reason.
    ///
    /// Every selected object of HL7, DICOM and ASTM is decrypted to find them. The audit log
    /// records that, without the identifier.
    #[arg(long, value_name = "ID", requires = "reason")]
    patient: Option<String>,
}

impl SearchArgument {
    pub(super) fn is_given(&self) -> bool {
        self.patient.is_some()
    }

    /// The identifier is checked here and not by clap, whose errors repeat the value.
    pub(super) fn parse(&self, reason: &ReasonArgument) -> Result<Option<Search>, Failure> {
        let typed = self.patient.as_deref();
        let search = typed.map(|it| Search::new(it, reason.text())).transpose();
        search.map_err(|error| Failure::from(error).into_wrong_usage())
    }
}

impl fmt::Debug for SearchArgument {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("SearchArgument").finish_non_exhaustive()
    }
}

/// For the commands that hand out what a search has found.
#[derive(Args, Debug)]
pub(super) struct PeopleArgument {
    /// Continue if several people may have the identifier, with the messages of all of them.
    #[arg(long, requires = "patient")]
    pub(super) allow_several_people: bool,
}

impl PeopleArgument {
    /// Fails if several people may have the identifier, unless that is allowed.
    pub(super) fn check(&self, searched: &Searched) -> Result<(), Failure> {
        match searched.ambiguity() {
            Some(sentence) if !self.allow_several_people => {
                let remedy = "`ward archive list --patient` lists the messages, and \
                              --allow-several-people continues with all of them";
                Err(Failure::new(Reason::INVALID_ARGUMENT, sentence).and(remedy))
            }
            Some(_) | None => Ok(()),
        }
    }
}

/// Restricts a selection to the patient's objects. Fails if none is found in an incomplete search,
/// or if `people` does not allow what is found.
pub(super) async fn restrict(
    selection: &mut Selection,
    search: &Search,
    people: &PeopleArgument,
    reading: Reading<'_>,
) -> Result<Searched, Failure> {
    let mut subset = Subset::default();
    let found = |(_, object): &Listed, _: bool| subset.insert(object);
    let searched = Box::pin(search.run(selection, reading, report_progress, found)).await?;
    people.check(&searched)?;
    warn(&searched);

    if searched.objects == 0 {
        require_opened(&searched)?;
        print_note("warning: no object of this patient was found: check identifier and period");
    }
    selection.restrict(subset);
    Ok(searched)
}

/// Warns of what was not searched, and of other people in what was found.
pub(super) fn warn(searched: &Searched) {
    for sentence in searched.omissions().chain(searched.warnings()) {
        print_note(format_args!("warning: {sentence}"));
    }
}

/// Fails if the archive has selected objects that could not be opened.
pub(super) fn require_opened(searched: &Searched) -> Result<(), Failure> {
    match unopened(&searched.shortfall) {
        Some(failure) => Err(failure.of("the search is incomplete")),
        None => Ok(()),
    }
}

/// Why objects could not be opened, if there are such.
pub(super) fn unopened(shortfall: &Shortfall) -> Option<Failure> {
    let error = shortfall.first_error.as_ref()?;
    let failure = Failure::from(error.reworded(sys::terminal::chain(error)));
    Some(
        shortfall
            .key_advice()
            .into_iter()
            .fold(failure, Failure::and),
    )
}

pub(super) fn report_progress(done: u64, total: u64) {
    progress::report(format!("{} of {}", grouped(done), counted(total, "object")));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_identifier_is_not_in_the_debug_form_of_the_arguments() {
        let argument = SearchArgument {
            patient: Some("4711".to_owned()),
        };
        assert!(!format!("{argument:?}").contains("4711"));
    }
}
