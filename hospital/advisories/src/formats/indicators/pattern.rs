//! Takes the addresses and digests out of a STIX pattern (STIX 2.1, section 9). It evaluates
//! nothing: brackets, AND and OR are skipped, so one pass without recursion reads any pattern.

use crate::indicator::Observable;
use crate::limits::INDICATOR_VALUES_MAX;

/// The values of the comparisons that are not negated. Without any, it returns one that says why.
pub(super) fn values(pattern: &str) -> Vec<Observable> {
    let mut tokens = tokens(pattern).peekable();
    let mut found = Vec::new();
    let mut other = None;
    while let Some(path) = tokens.next() {
        // STIX has NOT only before an operator. What another one applies to is not known.
        if path.eq_ignore_ascii_case("NOT") {
            break;
        }
        if path.starts_with('\'') || !path.contains(':') {
            continue;
        }
        let is_negated = tokens
            .next_if(|it| it.eq_ignore_ascii_case("NOT"))
            .is_some();
        let operator = tokens.next_if(|it| !it.contains(':')).unwrap_or_default();
        let is_positive =
            !is_negated && POSITIVE.iter().any(|it| operator.eq_ignore_ascii_case(it));
        let letters = path.chars().filter(char::is_ascii_alphanumeric);
        let name = letters.collect::<String>().to_ascii_lowercase();
        let reader = reader_of(&name);
        while let Some(token) = tokens.next_if(|it| it.starts_with(['\'', '(', ','])) {
            let Some(literal) = token
                .strip_prefix('\'')
                .and_then(|it| it.strip_suffix('\''))
            else {
                continue;
            };
            match reader {
                // One more than the limit is enough for the file to be refused.
                Some(_) if found.len() > INDICATOR_VALUES_MAX => return found,
                Some(read) if is_positive => found.push(read(literal)),
                Some(_) => other = Some(Observable::unusable("other comparison", literal)),
                None => other = other.or_else(|| Some(Observable::other(&name, literal))),
            }
        }
    }
    if found.is_empty() {
        found.push(other.unwrap_or_else(|| Observable::unusable("other", pattern)));
    }
    found
}

/// `name` is a path with only its letters and digits, so that its spellings are equal.
fn reader_of(name: &str) -> Option<fn(&str) -> Observable> {
    let is_resolved = name.starts_with("domainnameresolvestorefs") && name.ends_with("value");
    if is_resolved || ADDRESS_PATHS.contains(&name) {
        Some(Observable::address)
    } else if ENDPOINT_PATHS.contains(&name) {
        Some(endpoint)
    } else if name == "filehashessha256" {
        Some(Observable::sha256)
    } else {
        None
    }
}

/// An end of a connection is an address or a domain.
fn endpoint(text: &str) -> Observable {
    let last_label = text.trim_end_matches('.').rsplit_once('.').map(|it| it.1);
    let is_name = last_label.is_some_and(|it| it.contains(char::is_alphabetic));
    let address = Observable::address(text);
    if is_name && matches!(address, Observable::Unusable(..)) {
        Observable::unusable("domain", text)
    } else {
        address
    }
}

fn tokens(mut rest: &str) -> impl Iterator<Item = &str> {
    let all = std::iter::from_fn(move || {
        let text = rest.trim_start();
        let (token, after) = text.split_at(token_length(text)?);
        rest = after;
        Some(token)
    });
    all.filter(|token| !token.starts_with("/*"))
}

fn token_length(text: &str) -> Option<usize> {
    let first = text.chars().next()?;
    Some(if let Some(comment) = text.strip_prefix("/*") {
        comment.find("*/").map_or(text.len(), |end| end + 4)
    } else if first == '\'' {
        quoted_length(text.as_bytes())
    } else if first.is_ascii_alphabetic() {
        term_length(text.as_bytes())
    } else if OPERATOR_SIGNS.contains(&first) {
        text.len() - text.trim_start_matches(OPERATOR_SIGNS).len()
    } else {
        first.len_utf8()
    })
}

/// With both quotation marks; all of the text if the second is missing.
fn quoted_length(text: &[u8]) -> usize {
    let mut at = 1;
    while let Some(byte) = text.get(at) {
        match byte {
            b'\'' => return at + 1,
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
    text.len()
}

/// A keyword, or a path such as `file:hashes.'SHA-256'` or `domain-name:resolves_to_refs[*].value`.
fn term_length(text: &[u8]) -> usize {
    let mut at = 1;
    let mut is_path = false;
    while let Some(&byte) = text.get(at) {
        is_path |= byte == b':';
        if byte == b'\'' && b".:[".contains(&text[at - 1]) {
            at += quoted_length(&text[at..]);
        } else if byte.is_ascii_alphanumeric()
            || b"-_:.".contains(&byte)
            || (is_path && b"[*]".contains(&byte))
        {
            at += 1;
        } else {
            break;
        }
    }
    at
}

const POSITIVE: [&str; 4] = ["=", "==", "IN", "ISSUBSET"];
const OPERATOR_SIGNS: [char; 4] = ['=', '!', '<', '>'];
const ADDRESS_PATHS: [&str; 2] = ["ipv4addrvalue", "ipv6addrvalue"];
const ENDPOINT_PATHS: [&str; 2] = ["networktrafficdstrefvalue", "networktrafficsrcrefvalue"];
