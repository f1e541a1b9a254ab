//! Whether an HTTP request has a password: in its credentials (RFC 9110, 11.6.2 and 11.7.2), in its
//! query or in a form. Names and schemes are compared; of a value, only whether it is empty.

use memchr::memchr;

use super::disclosure::{Disclosure, PasswordMechanism};

/// Reads a head that is well formed. Returns whether its body is a form.
pub(super) fn read_head(head: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> bool {
    let mut lines = head.split(|byte| *byte == b'\n');
    let target = lines
        .next()
        .and_then(|it| it.split(|it| *it == b' ').nth(1));
    let query = target.and_then(|target| split_at_byte(target, b'?'));
    if query.is_some_and(|(_, query)| has_password_field(query)) {
        found(Disclosure::Password(PasswordMechanism::HttpQuery));
    }
    let mut is_form = false;
    for (name, value) in lines.filter_map(|line| split_at_byte(line, b':')) {
        let value = value.trim_ascii();
        if is(name, "authorization") || is(name, "proxy-authorization") {
            if let Some(mechanism) = mechanism(value) {
                found(Disclosure::Password(mechanism));
            }
        } else if is(name, "content-type") {
            let media_type = split_at_byte(value, b';').map_or(value, |(first, _)| first);
            is_form = is(media_type.trim_ascii(), "application/x-www-form-urlencoded");
        }
    }
    is_form
}

/// Whether a query or a form has a field that is named like a password, and is not empty.
pub(super) fn has_password_field(fields: &[u8]) -> bool {
    let fields = fields.split(|byte| *byte == b'&');
    let mut fields = fields.filter_map(|field| split_at_byte(field, b'='));
    fields.any(|(name, value)| !value.is_empty() && FIELDS.iter().any(|known| is(name, known)))
}

/// The value is trimmed, so something follows a blank in it.
fn mechanism(credentials: &[u8]) -> Option<PasswordMechanism> {
    match split_at_byte(credentials, b' ')? {
        (scheme, _) if is(scheme, "basic") => Some(PasswordMechanism::HttpBasic),
        (scheme, _) if is(scheme, "bearer") => Some(PasswordMechanism::HttpBearer),
        _ => None,
    }
}

fn split_at_byte(bytes: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    let at = memchr(separator, bytes)?;
    Some((&bytes[..at], &bytes[at + 1..]))
}

fn is(text: &[u8], name: &str) -> bool {
    text.eq_ignore_ascii_case(name.as_bytes())
}

/// Not `pass`, which is also the result of a test.
const FIELDS: [&str; 7] = [
    "password",
    "passwd",
    "pwd",
    "passcode",
    "passphrase",
    "j_password",
    "client_secret",
];
