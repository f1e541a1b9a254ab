//! The methods of a client's requests, and whether they have passwords.

use memchr::memchr_iter;

use super::finding::{Finding, Grammar, PasswordMechanism, Step};
use super::http_passwords::{has_password_field, read_head};
use crate::http::head::Head;
use crate::http::{Body, Chunked, HEAD_BYTES_MAX};

/// The requests of a client.
#[derive(Default)]
pub(super) struct Http {
    /// Inside a body in chunks.
    chunked: Option<Chunked>,
    /// So many bytes of the head were searched for its end.
    searched: usize,
    /// The length of the form that comes next.
    form_bytes: Option<usize>,
}

impl Grammar for Http {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Finding<'_>)) -> Step {
        if let Some(chunked) = &mut self.chunked {
            let Ok((used, has_ended)) = chunked.take(bytes) else {
                return Step::End;
            };
            self.chunked.take_if(|_| has_ended);
            return Step::pass(used);
        }
        if let Some(length) = self.form_bytes {
            let Some(form) = bytes.get(..length) else {
                return Step::Short;
            };
            if has_password_field(form) {
                found(Finding::Password(PasswordMechanism::HttpForm));
            }
            self.form_bytes = None;
            return Step::pass(length);
        }
        if matches!(bytes[0], b'\r' | b'\n') {
            return Step::Pass(1);
        }
        let shown = &bytes[..bytes.len().min(HEAD_BYTES_MAX)];
        let from = std::mem::take(&mut self.searched);
        let mut lines = memchr_iter(b'\n', &shown[from..]).map(|end| &shown[..=from + end]);
        match lines.find(|head| head.ends_with(b"\n\r\n") || head.ends_with(b"\n\n")) {
            Some(head) => self.request(head, found).unwrap_or(Step::End),
            None if shown.len() == HEAD_BYTES_MAX => Step::End,
            None => {
                self.searched = shown.len();
                Step::Short
            }
        }
    }
}

impl Http {
    fn request(&mut self, head: &[u8], found: &mut dyn FnMut(Finding<'_>)) -> Option<Step> {
        let Head::Request { method, body } = Head::parse(head)? else {
            return None;
        };
        if let Some(name) = method.name() {
            found(Finding::MessageKind(name));
        }
        let is_form = read_head(head, found);
        match body? {
            Body::Length(length @ 1..=FORM_BYTES_MAX) if is_form => {
                self.form_bytes = Some(length as usize);
                Some(Step::pass(head.len()))
            }
            Body::Length(length) => Some(Step::Pass(length.checked_add(head.len() as u64)?)),
            Body::Chunked => {
                self.chunked = Some(Chunked::default());
                Some(Step::pass(head.len()))
            }
            Body::UntilEnd => None,
        }
    }
}

/// A longer form is no login, and is skipped like any other body.
const FORM_BYTES_MAX: u64 = 8 * 1024;
