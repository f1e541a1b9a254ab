//! Whether the client of a `tcp` route logs in to FTP, and with a password (RFC 959, 4.1.1).
//!
//! The route may carry anything, so reading ends at the first line that is no command of a login.

use memchr::memchr;

use super::disclosure::{Disclosure, Grammar, PasswordMechanism};
use crate::cursor::Step;

/// The first lines of a client.
#[derive(Default)]
pub(super) struct Ftp {
    /// The last command was `USER`, for a user who is not anonymous.
    has_user: bool,
}

impl Grammar for Ftp {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step {
        if !bytes[0].is_ascii_alphabetic() {
            return Step::End;
        }
        let Some(end) = memchr(b'\n', bytes) else {
            return Step::Short;
        };
        let mut parts = bytes[..end].trim_ascii_end().splitn(2, |it| *it == b' ');
        let command = parts.next().unwrap_or_default();
        let argument = parts.next();
        let had_user = std::mem::take(&mut self.has_user);
        // Also with a protected login: the data connections are others.
        if is_one_of(command, &["USER"])
            || is_one_of(bytes[..end].trim_ascii_end(), &["AUTH TLS", "AUTH SSL"])
        {
            found(Disclosure::Ftp);
        }
        if is_one_of(command, &["USER"]) {
            self.has_user = argument.is_some_and(|user| !is_one_of(user, &ANONYMOUS));
        } else if is_one_of(command, &["PASS"]) {
            if had_user && argument.is_some() {
                found(Disclosure::Password(PasswordMechanism::Ftp));
            }
        } else if !is_one_of(command, &BEFORE_LOGIN) {
            return Step::End;
        }
        Step::pass(end + 1)
    }
}

fn is_one_of(text: &[u8], names: &[&str]) -> bool {
    let mut names = names.iter();
    names.any(|name| text.eq_ignore_ascii_case(name.as_bytes()))
}

/// Their password is an e-mail address (RFC 1635).
const ANONYMOUS: [&str; 2] = ["anonymous", "ftp"];

/// What clients send before `USER`. If the server accepts `AUTH`, no further line is a command.
const BEFORE_LOGIN: [&str; 12] = [
    "AUTH", "CLNT", "CSID", "FEAT", "HELP", "HOST", "LANG", "NOOP", "OPTS", "PBSZ", "PROT", "SYST",
];
