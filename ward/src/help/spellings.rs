//! Released spellings that an alias cannot express, because the option has another meaning too.

use std::ffi::OsString;

use crate::time::TypedTime;

/// Turns `archive replay --to HOST:PORT` into `--receiver`; with a time, `--to` ends the period.
pub(crate) fn modernize(args: &mut [OsString]) {
    let has = |name: &str| args.iter().any(|arg| arg == name);
    let has_receiver = |arg: &OsString| arg.to_string_lossy().starts_with("--receiver");
    if !has("archive") || !has("replay") || args.iter().any(has_receiver) {
        return;
    }
    let is_address = |value: &str| value.contains(':') && value.parse::<TypedTime>().is_err();
    for at in 0..args.len() {
        let next = args.get(at + 1).and_then(|next| next.to_str());
        match args[at].to_str().and_then(|arg| arg.strip_prefix("--to")) {
            Some("") if next.is_some_and(is_address) => args[at] = "--receiver".into(),
            Some(rest) if rest.strip_prefix('=').is_some_and(is_address) => {
                args[at] = format!("--receiver{rest}").into();
            }
            Some(_) | None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_of_a_replay_becomes_the_receiver() {
        for (typed, expected) in [
            (
                "replay --to 10.0.0.1:2575",
                "replay --receiver 10.0.0.1:2575",
            ),
            (
                "replay --to 14:10 --to=h:1",
                "replay --to 14:10 --receiver=h:1",
            ),
            (
                "replay --to 25:00 --receiver h:1",
                "replay --to 25:00 --receiver h:1",
            ),
            ("list --to h:1", "list --to h:1"),
        ] {
            let typed_line = |line| format!("ward archive {line}");
            let mut args: Vec<_> = typed_line(typed).split(' ').map(OsString::from).collect();
            modernize(&mut args);
            assert_eq!(args.join(std::ffi::OsStr::new(" ")), *typed_line(expected));
        }
    }
}
