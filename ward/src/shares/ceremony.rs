//! Hands out new shares one at a time. Each is typed back before the next is shown.

use std::io::IsTerminal;

use kms_server::seal::Share;
use zeroize::Zeroizing;

use super::{TRIES_MAX, input_ended, too_many_tries};
use crate::error::{Failure, Reason};
use crate::hidden_input::HiddenInput;
use crate::output::line_at_once;

/// Shows each share, and returns the texts that were typed back.
pub(crate) fn hand_out(
    shares: &[Zeroizing<String>],
    threshold: u32,
) -> Result<Vec<Zeroizing<String>>, Failure> {
    let mut console = HiddenInput::open()?;
    if console.is_terminal() && !std::io::stderr().is_terminal() {
        let sentence = "standard error is redirected, and would store the shares: leave that out";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    let mut typed = Vec::new();
    for text in shares {
        let share = Share::parse(text)?;
        let number = share.number();
        let count = shares.len();
        let seal = share.seal_name();
        let heading =
            format!("Share {number} of {count} of {seal}; any {threshold} open the cluster.\n\n");
        typed.push(if console.is_terminal() {
            show_to_person(&mut console, &heading, &share)?
        } else {
            print_for_script(&console, &share)?
        });
    }
    Ok(typed)
}

/// The share is hidden while it is typed back, so that the written copy is what is checked.
fn show_to_person(
    console: &mut HiddenInput,
    heading: &str,
    share: &Share,
) -> Result<Zeroizing<String>, Failure> {
    let mut notice = "Only the person who will hold this share should see the screen.".to_owned();
    for _ in 0..TRIES_MAX {
        console.show(&[heading, &notice, "\n\n"])?;
        read_answer(console, "Press Enter to show it. ")?;
        console.show(&[heading, "    ", &share.text(), "\n\n"])?;
        read_answer(console, "Write it down. Press Enter to hide it. ")?;
        console.show(&[heading])?;
        let typed = read_answer(console, "Type it back from your copy (not shown): ")?;
        match compare(&typed, share) {
            Ok(()) => return Ok(typed),
            Err(problem) => notice = format!("Not accepted: {}.", problem.sentence()),
        }
    }
    Err(too_many_tries())
}

fn print_for_script(console: &HiddenInput, share: &Share) -> Result<Zeroizing<String>, Failure> {
    if !line_at_once(&share.text())? {
        return Err(Failure::new(Reason::STORAGE, "standard output was closed"));
    }
    let typed = read_answer(console, "")?;
    compare(&typed, share).map(|()| typed)
}

fn read_answer(console: &HiddenInput, prompt: &str) -> Result<Zeroizing<String>, Failure> {
    let line = console.read_line(prompt)?;
    line.ok_or_else(|| input_ended("the input ended before every share was typed back"))
}

fn compare(typed: &str, shown: &Share) -> Result<(), Failure> {
    let typed = Share::parse(typed)?;
    if typed.text() == shown.text() {
        return Ok(());
    }
    let found = typed.number();
    let expected = shown.number();
    let sentence = if typed.seal_name() == shown.seal_name() {
        format!("this is share {found}, not share {expected}; type the one that was shown")
    } else {
        "this share is of another set or cluster; type the one that was shown".to_owned()
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}
