//! Hints that are added to clap's usage errors.

use std::ffi::OsString;

use clap::CommandFactory;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::Cli;

/// Adds what to write instead. An irreversible command is never suggested for a typing error.
pub(super) fn with_hint(mut error: clap::Error, args: &[OsString]) -> clap::Error {
    if error.kind() == ErrorKind::UnknownArgument
        && let Some(problem) = wait_apart(args)
    {
        return Cli::command().error(ErrorKind::UnknownArgument, problem);
    }
    if error.kind() == ErrorKind::InvalidSubcommand && args.iter().any(|arg| arg == "device") {
        let context_text = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
        let typed = context_text(ContextKind::InvalidSubcommand);
        let suggests_revoke = context_text(ContextKind::SuggestedSubcommand).contains("revoke");
        if REMOVALS.contains(&&*typed) || suggests_revoke && !typed.starts_with("rev") {
            let tips = ContextValue::StyledStrs(vec![StyledStr::from(REMOVAL_TIP)]);
            error.remove(ContextKind::SuggestedSubcommand);
            error.insert(ContextKind::Suggested, tips);
        }
    }
    error
}

/// `--wait 5` leaves a stray argument 5, since the value of --wait is optional.
pub(super) fn wait_apart(args: &[OsString]) -> Option<String> {
    let number = |arg: &OsString| arg.to_str().is_some_and(|arg| arg.parse::<u32>().is_ok());
    let mut pairs = args.windows(2);
    let apart = pairs.find(|pair| pair[0] == "--wait" && number(&pair[1]))?;
    Some(format!("write --wait={} (with `=`)", apart[1].display()))
}

/// What others call it.
const REMOVALS: [&str; 5] = ["remove", "delete", "rm", "del", "disable"];
const REMOVAL_TIP: &str = "`contain ID --level isolate` cuts a device off until `release ID`; \
                           nothing takes it out of the inventory";
