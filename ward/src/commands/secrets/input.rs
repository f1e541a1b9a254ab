//! Reads the value of `ward secret add`: from a person, from standard input or from a file.

use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::path::Path;

use common::secret::SECRET_BYTES_MAX;
use zeroize::Zeroizing;

use crate::error::{Failure, Reason};
use crate::hidden_input::HiddenInput;
use crate::output::print_note;
use crate::progress;

/// Reads the value. Of an input that is too large it reads enough for the client to refuse it.
pub(super) fn read(
    name: &str,
    file: Option<&Path>,
    strip_newline: bool,
) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let _pause = progress::pause();
    let mut value = match file {
        None if io::stdin().is_terminal() => return typed(name),
        None => read_bounded(io::stdin())
            .map_err(|error| Failure::io("cannot read standard input", &error))?,
        Some(file) => File::open(file)
            .inspect(|_| sys::private_file::warn_if_public(file))
            .and_then(read_bounded)
            .map_err(|error| Failure::io(format!("cannot read {}", file.display()), &error))?,
    };
    let Some(line) = value.strip_suffix(b"\n") else {
        return Ok(value);
    };
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    let line_bytes = line.len();
    let is_one_line = !line.contains(&b'\n');
    if strip_newline {
        value.truncate(line_bytes);
    } else if is_one_line {
        print_note(
            "warning: the input ends with a line break, which is part of the value; to store it \
             without, repeat with --strip-newline",
        );
    }
    Ok(value)
}

fn typed(name: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let input = HiddenInput::open()?;
    let limit = "1 023 bytes: give the value with --file";
    let first = input.read_bytes(&format!("Value of {name}: "), limit)?;
    let Some(first) = first.filter(|first| !first.is_empty()) else {
        return Ok(Zeroizing::default());
    };
    if input.read_bytes("Type it again: ", limit)?.as_ref() != Some(&first) {
        let sentence = "the two values differ; nothing was stored. Give a value of several lines \
                        with --file";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(first)
}

fn read_bounded(input: impl Read) -> io::Result<Zeroizing<Vec<u8>>> {
    // Still too large without a CR and an LF at its end.
    let bytes_max = SECRET_BYTES_MAX + 3;
    let mut value = Zeroizing::new(Vec::with_capacity(bytes_max));
    input.take(bytes_max as u64).read_to_end(&mut value)?;
    Ok(value)
}
