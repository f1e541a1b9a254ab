//! Shares in the hands of people: `ceremony` hands out new ones, the functions here read them.
//!
//! At a terminal nothing is echoed, and a wrong share is requested again. Any other standard input
//! has one share a line, and the first wrong one ends the command: a script cannot correct it.

mod ceremony;

use envelope::id::ClusterId;
use kms_server::seal::{Share, ShareError, ShareSet};

pub(crate) use self::ceremony::hand_out;
use crate::error::{Failure, Reason};
use crate::hidden_input::HiddenInput;
use crate::output::print_note;

/// Reads different shares of one of `seals`: `count` of them, or else as many as their set needs.
pub(crate) fn read_set(
    cluster: ClusterId,
    seals: &[&str],
    count: Option<usize>,
) -> Result<ShareSet, Failure> {
    let console = HiddenInput::open()?;
    let mut set = ShareSet::default();
    loop {
        let entered = set.shares().len();
        let needed = count.or(set.shares().first().map(|it| it.threshold().into()));
        let which = match needed {
            Some(needed) if entered == needed => return Ok(set),
            Some(needed) => format!("share {} of the {needed} needed", entered + 1),
            None => "the first share".to_owned(),
        };
        let added = read(&console, &which, |share| {
            share.check_belongs(cluster, seals.iter().copied())?;
            set.add(share)
        });
        added?.ok_or_else(|| match needed {
            Some(needed) => input_ended(&format!("only {entered} of {needed} shares were entered")),
            None => input_ended("no share was entered"),
        })?;
    }
}

/// Reads one share of any set.
pub(crate) fn read_one() -> Result<Share, Failure> {
    let share = read(&HiddenInput::open()?, "your share", Ok)?;
    share.ok_or_else(|| input_ended("no share was entered"))
}

/// Reads shares until `accept` takes one; `None` at the end of the input.
fn read<T>(
    console: &HiddenInput,
    which: &str,
    mut accept: impl FnMut(Share) -> Result<T, ShareError>,
) -> Result<Option<T>, Failure> {
    for _ in 0..TRIES_MAX {
        let Some(line) = console.read_line(&format!("Enter {which} (not shown): "))? else {
            return Ok(None);
        };
        match Share::parse(&line).and_then(&mut accept) {
            Ok(accepted) => return Ok(Some(accepted)),
            Err(problem) if console.is_terminal() => print_note(problem),
            Err(problem) => return Err(Failure::from(problem).of(which)),
        }
    }
    Err(too_many_tries())
}

fn input_ended(what: &str) -> Failure {
    let sentence =
        format!("{what}: type each at a terminal, or write one a line to standard input");
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

fn too_many_tries() -> Failure {
    let sentence =
        format!("stopped after {TRIES_MAX} wrong tries: check the share and start again");
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

impl From<ShareError> for Failure {
    fn from(error: ShareError) -> Self {
        Self::new(Reason::INVALID_ARGUMENT, error.to_string())
    }
}

/// How often one share may be typed at a terminal.
const TRIES_MAX: usize = 5;
