//! Whether a client's requests have passwords.

use super::disclosure::{Disclosure, Grammar, PasswordMechanism};
use super::http_passwords::{has_password_field, read_head};
use crate::cursor::Step;
use crate::http::head::Head;
use crate::http::{Body, HeadFinder};

/// The requests of a client.
#[derive(Default)]
pub(super) struct Http {
    messages: HeadFinder,
    /// The length of the form that comes next.
    form_bytes: Option<usize>,
}

impl Grammar for Http {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step {
        if let Some(length) = self.form_bytes {
            let Some(form) = bytes.get(..length) else {
                return Step::Short;
            };
            if has_password_field(form) {
                found(Disclosure::Password(PasswordMechanism::HttpForm));
            }
            self.form_bytes = None;
            return Step::pass(length);
        }
        self.messages.step(bytes, |head| {
            let Head::Request { body, .. } = Head::parse(head)? else {
                return None;
            };
            if read_head(head, found)
                && let Some(Body::Length(length @ 1..=FORM_BYTES_MAX)) = body
            {
                self.form_bytes = Some(length as usize);
                return Some(Body::Length(0));
            }
            body
        })
    }
}

/// A longer form is no login, and is skipped like any other body.
const FORM_BYTES_MAX: u64 = 8 * 1024;
