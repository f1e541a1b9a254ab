//! What a refusal tells beside what clap does.

use std::ffi::OsString;

use clap::CommandFactory;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::Cli;

/// Adds what to write instead. A verb that is for good is no tip for a typing error.
pub(super) fn with_hint(mut error: clap::Error, words: &[OsString]) -> clap::Error {
    if error.kind() == ErrorKind::UnknownArgument
        && let Some(problem) = wait_apart(words)
    {
        return Cli::command().error(ErrorKind::UnknownArgument, problem);
    }
    if error.kind() == ErrorKind::InvalidSubcommand && words.iter().any(|word| word == "device") {
        let told = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
        let typed = told(ContextKind::InvalidSubcommand);
        let suggests_revoke = told(ContextKind::SuggestedSubcommand).contains("revoke");
        if REMOVALS.contains(&&*typed) || suggests_revoke && !typed.starts_with("rev") {
            let tips = ContextValue::StyledStrs(vec![StyledStr::from(REMOVAL_TIP)]);
            error.remove(ContextKind::SuggestedSubcommand);
            error.insert(ContextKind::Suggested, tips);
        }
    }
    error
}

/// `--wait 5` leaves a 5 over that belongs to nothing, since --wait may stand alone.
pub(super) fn wait_apart(words: &[OsString]) -> Option<String> {
    let number = |word: &OsString| {
        word.to_str()
            .is_some_and(|word| word.parse::<u32>().is_ok())
    };
    let mut pairs = words.windows(2);
    let apart = pairs.find(|pair| pair[0] == "--wait" && number(&pair[1]))?;
    Some(format!("write --wait={} (with `=`)", apart[1].display()))
}

/// What others call it.
const REMOVALS: [&str; 5] = ["remove", "delete", "rm", "del", "disable"];
const REMOVAL_TIP: &str = "`contain ID --level isolate` cuts a device off until `release ID`; \
                           nothing takes it out of the inventory";
