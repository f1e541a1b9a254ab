//! Reads a passphrase or PIN from a file, or from the terminal. It is never an argument or a
//! variable, which other processes can see.

use std::fs::File;
use std::os::fd::AsFd;
use std::path::Path;

use zeroize::Zeroizing;

use crate::error::{Failure, Reason};
use crate::hidden_input::{self, HiddenInput};

/// Reads the first line of `file`, or asks for `what`.
pub(super) fn read(what: &str, file: Option<&Path>) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let line = if let Some(path) = file {
        let failed = |error| Failure::io(format!("cannot read {}", path.display()), &error);
        let file = File::open(path).map_err(failed)?;
        sys::private_file::warn_if_public(path);
        hidden_input::read_line(file.as_fd(), LIMIT)?
    } else if let Some(terminal) = HiddenInput::open_terminal()? {
        terminal.read_bytes(&format!("Enter the {what}: "), LIMIT)?
    } else {
        return Err(invalid(format!(
            "the {what} is needed: run this at a terminal, or name a file with it, as --help shows \
             (--passphrase-file for the present one)"
        )));
    };
    let line = line.unwrap_or_default();
    let line = line.strip_suffix(b"\r").unwrap_or(line.as_slice());
    let secret = Zeroizing::new(sys::text::without_byte_order_marks(line));
    if secret.is_empty() {
        return Err(invalid(format!("the {what} is empty: enter it")));
    }
    Ok(secret)
}

/// Reads a new passphrase; at a terminal twice.
pub(super) fn new(file: Option<&Path>) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let passphrase = read("new passphrase", file)?;
    // Each character of UTF-8 has one byte that does not continue another.
    let characters = passphrase.iter().filter(|byte| **byte & 0xc0 != 0x80);
    if characters.count() < CHARACTERS_MIN {
        return Err(invalid(format!(
            "a passphrase has at least {CHARACTERS_MIN} characters: use five or more random words"
        )));
    }
    if file.is_none() && read("new passphrase again", None)? != passphrase {
        return Err(invalid(
            "the two passphrases differ; nothing was changed".to_owned(),
        ));
    }
    Ok(passphrase)
}

fn invalid(sentence: String) -> Failure {
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

const LIMIT: &str = "any passphrase";
const CHARACTERS_MIN: usize = 12;
