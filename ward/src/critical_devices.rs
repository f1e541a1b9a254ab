//! The options with which a command that blocks traffic of many devices includes those that are
//! life support or of unknown criticality. `--yes` never does.

use std::collections::BTreeSet;

use clap::Args;
use common::text::{counted, first_of};
use kms_client::Client;

use crate::error::{Failure, Reason};

/// Which critical devices are included.
#[derive(Args, Debug, Default)]
pub(crate) struct CriticalArguments {
    /// Include this device although it is life support or of unknown criticality; may be repeated.
    #[arg(long, value_name = "DEVICE")]
    include: Vec<String>,
    /// Include all such devices; N is their number.
    #[arg(long, value_name = "N", conflicts_with = "include")]
    include_count: Option<usize>,
}

impl CriticalArguments {
    pub(crate) fn named(&self) -> &[String] {
        &self.include
    }

    /// The client with which to make a change that the nodes guard.
    pub(crate) fn apply(&self, client: &Client) -> Client {
        let count = self.include_count.and_then(|it| u32::try_from(it).ok());
        client.including(&self.include, count)
    }

    /// Those of the `critical` devices that were not included, each once and by id. Fails for a
    /// wrong number, and for a named device that is not among them.
    pub(crate) fn left_out<'a>(&self, critical: &[&'a str]) -> Result<Vec<&'a str>, Failure> {
        let critical: BTreeSet<&'a str> = critical.iter().copied().collect();
        let wrong = |option: String| {
            let all: Vec<_> = critical.iter().copied().collect();
            let mut sentence = format!(
                "{option} does not fit: this concerns {} of life support or unknown criticality",
                counted(all.len() as u64, "device")
            );
            if !all.is_empty() {
                sentence += &format!(" ({})", first_of(&all, 10));
            }
            Failure::new(Reason::INVALID_ARGUMENT, sentence + "; nothing was changed")
        };
        if let Some(id) = self
            .include
            .iter()
            .find(|id| !critical.contains(id.as_str()))
        {
            return Err(wrong(format!("--include {id}")));
        }
        match self.include_count {
            Some(count) if count == critical.len() => Ok(Vec::new()),
            Some(count) => Err(wrong(format!("--include-count {count}"))),
            None => {
                let is_left_out = |id: &&str| !self.include.iter().any(|it| it.as_str() == *id);
                Ok(critical.iter().copied().filter(is_left_out).collect())
            }
        }
    }
}

// For the commands that the nodes refuse if life support would lose its path (ADR 0109). No doc
// comment: clap would take it as the help of the command.
#[derive(Args, Debug, Default)]
pub(crate) struct IncludeOption {
    /// Do it even if it cuts off this device of life support; may be repeated.
    #[arg(long, value_name = "DEVICE")]
    include: Vec<String>,
    /// The same for all such devices; N is their number.
    #[arg(long, value_name = "N", conflicts_with = "include")]
    include_count: Option<u32>,
}

impl IncludeOption {
    /// The client with which to make the change.
    pub(crate) fn apply(&self, client: &Client) -> Client {
        client.including(&self.include, self.include_count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn left_out(include: &[&str], include_count: Option<usize>) -> Option<String> {
        let include = include.iter().map(|it| (*it).to_owned()).collect();
        let arguments = CriticalArguments {
            include,
            include_count,
        };
        Some(arguments.left_out(&["b", "a", "b"]).ok()?.join(" "))
    }

    #[test]
    fn a_critical_device_is_included_only_by_its_name_or_the_right_number() {
        assert_eq!(left_out(&[], None).unwrap(), "a b");
        assert_eq!(left_out(&["a"], None).unwrap(), "b");
        assert_eq!(left_out(&[], Some(2)).unwrap(), "");
        assert_eq!(left_out(&[], Some(3)), None);
        assert_eq!(left_out(&["c"], None), None);
    }
}
