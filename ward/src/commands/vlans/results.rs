//! How the commands for VLANs show results and refusals.

use serde::Serialize;
use sys::terminal::visible_value;

use crate::error::{Failure, Reason};
use crate::output::Output;

/// A result, with its sentences for people.
#[derive(Serialize)]
pub(super) struct Explained<T> {
    #[serde(flatten)]
    pub(super) result: T,
    #[serde(skip)]
    pub(super) lines: Vec<String>,
}

impl<T: Serialize> Output for Explained<T> {
    fn text(&self) -> String {
        let lines = self.lines.iter();
        lines
            .map(|line| format!("{}\n", visible_value(line)))
            .collect()
    }
}

/// A VLAN in a table.
pub(super) fn cell(vlan: u32) -> String {
    match vlan {
        0 => "-".to_owned(),
        _ => vlan.to_string(),
    }
}

pub(super) fn invalid(sentence: impl Into<String>) -> Failure {
    Failure::new(Reason::INVALID_ARGUMENT, sentence.into())
}

pub(super) const NAMES_SHOWN: usize = 10;
