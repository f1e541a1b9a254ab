//! Tells the parts of a name that a model has from those of one device or one version.
//!
//! Classes are stored under the results. After a change of these rules, the former result has to
//! remain among a device's former fingerprints.

use std::net::Ipv4Addr;

/// An HL7 application without a number of the device at its start or its end, and that number.
pub(super) fn split_device_number(name: &str) -> (&str, Option<&str>) {
    if is_device_number(name) {
        return ("", Some(name));
    }
    let cuts = name.match_indices(SEPARATORS);
    let cuts = cuts.map(|(at, _)| (&name[..at], &name[at + 1..]));
    let splits = cuts.flat_map(|(start, end)| [(start, end), (end, start)]);
    let splits = splits.filter(|(_, number)| is_device_number(number));
    match splits.max_by_key(|(_, number)| number.len()) {
        Some((rest, number)) => (rest.trim_matches(SEPARATORS), Some(number)),
        None => (name, None),
    }
}

/// The maker's prefix of a MAC address or an EUI-64.
pub(super) fn hardware_prefix(number: &str) -> Option<String> {
    let groups = hex_groups(number)?;
    let is_regular = groups.iter().all(|length| *length == groups[0]);
    let is_hardware = is_regular && matches!(groups.iter().sum::<usize>(), 12 | 16);
    let digits = number.chars().filter(char::is_ascii_hexdigit);
    is_hardware.then(|| digits.take(6).collect::<String>().to_ascii_uppercase())
}

/// An ASTM or HL7 sender with the model that follows it; `None` if none does.
///
/// ASTM leaves the components open. Usual are `MAKER^MODEL^VERSION^SERIAL` and
/// `MODEL^VERSION^SERIAL`.
pub(super) fn with_model(sender: &str, detail: &str) -> Option<String> {
    // `GAS800^ICU`: a sender with a model number is followed by what its owner chose.
    if has_digit(sender.trim_start_matches(|letter: char| !letter.is_alphabetic())) {
        return None;
    }
    let components = detail.split(ASTM_DELIMITERS).map(str::trim);
    let components: Vec<_> = components.filter(|part| !part.is_empty()).collect();
    let count = match components[..] {
        [number, version, _, ..] if is_model_number(number) && is_version(version) => 1,
        [family, model, version, ..]
            if !has_digit(family) && is_model(model) && is_version(version) =>
        {
            2
        }
        [model, ..] if is_model(model) => 1,
        _ => return None,
    };
    let terms = components[..count]
        .iter()
        .flat_map(|part| part.split_whitespace());
    let terms = terms.filter(|term| !(term.contains('.') && is_version(term)));
    Some(
        [sender]
            .into_iter()
            .chain(terms)
            .collect::<Vec<_>>()
            .join(" "),
    )
}

fn is_device_number(text: &str) -> bool {
    let digits = text.trim_start_matches(|letter: char| letter.is_ascii_alphabetic());
    let is_long_number = text.len() - digits.len() <= SERIAL_LETTERS_MAX
        && digits.len() >= SERIAL_DIGITS_MIN
        && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_long_number
        || is_marked_serial(text)
        || hardware_prefix(text).is_some()
        || hex_groups(text).is_some_and(|groups| groups == UUID_GROUPS)
        || text.parse::<Ipv4Addr>().is_ok()
}

/// The lengths of the groups of a text that has only hex digits.
fn hex_groups(text: &str) -> Option<Vec<usize>> {
    let length = |group: &str| {
        group
            .bytes()
            .all(|byte| byte.is_ascii_hexdigit())
            .then_some(group.len())
    };
    text.split([':', '-', '.']).map(length).collect()
}

/// Such as `SN 4711`.
fn is_marked_serial(text: &str) -> bool {
    number_after(text, &["sn", "s/n", "serial"])
        .is_some_and(|number| number.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

fn is_model(text: &str) -> bool {
    let mut numbers = text.split(|letter: char| !letter.is_ascii_digit());
    text.contains(char::is_alphabetic)
        && numbers.all(|number| number.len() <= MODEL_DIGITS_MAX)
        && !is_version(text)
        && !is_device_number(text)
}

fn is_model_number(text: &str) -> bool {
    (3..=MODEL_DIGITS_MAX).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Such as `1.60`, `00-11` or `Ver 2`.
fn is_version(text: &str) -> bool {
    let is_dotted = number_after(text, &["", "r"]).is_some_and(|number| {
        number.contains('.') || (number.contains('-') && !text.contains(char::is_alphabetic))
    });
    is_dotted || number_after(text, &["v", "ver", "version", "rev", "sw", "fw"]).is_some()
}

/// What follows one of these words, if it begins with a digit.
fn number_after<'a>(text: &'a str, terms: &[&str]) -> Option<&'a str> {
    let (term, number) = text.split_at(text.find(|letter: char| letter.is_ascii_digit())?);
    let term = term.trim_end_matches(SEPARATORS);
    terms
        .iter()
        .any(|known| known.eq_ignore_ascii_case(term))
        .then_some(number)
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

const SEPARATORS: [char; 8] = [' ', '_', '-', '.', ':', '/', '#', '@'];
/// An analyser chooses its own, and gateways do not report which.
const ASTM_DELIMITERS: [char; 6] = ['^', '!', '~', '$', '@', '`'];
const UUID_GROUPS: [usize; 5] = [8, 4, 4, 4, 12];
/// Part numbers, which all devices of a model share, often have six digits.
const SERIAL_DIGITS_MIN: usize = 7;
const SERIAL_LETTERS_MAX: usize = 2;
const MODEL_DIGITS_MAX: usize = 4;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_a_device_is_no_part_of_its_name() {
        for (name, expected) in [
            ("020000FFFE004401", ""),
            ("02-00-00-ff-fe-00-44-01", ""),
            ("10.3.0.88", ""),
            ("123e4567-e89b-12d3-a456-426614174000", ""),
            ("VENT_5_02:00:00:00:44:01", "VENT_5"),
            ("B650-020000004401", "B650"),
            ("DE12345678 - Gerät", "Gerät"),
            ("PUMP SN 4711", "PUMP"),
            ("SN4711-PUMP", "PUMP"),
            ("BC-6800", "BC-6800"),
            ("MON_865240", "MON_865240"),
        ] {
            assert_eq!(split_device_number(name).0, expected, "{name}");
        }
    }

    #[test]
    fn a_model_is_told_from_versions_and_serial_numbers() {
        for (field, expected) in [
            ("Acme^GAS-9^1.60^1001", Some("Acme GAS-9")),
            ("Acme^GAS-9 V1.60", Some("Acme GAS-9")),
            ("Acme^^Uriscan^ICU", Some("Acme Uriscan")),
            ("Acme^GAS-9!1.60!1001", Some("Acme GAS-9")),
            ("Acme^500^2.1^1001", Some("Acme 500")),
            ("LAB^Acme^Gas S^V1.0^115", Some("LAB Acme Gas S")),
            ("Hemoline^1.00^A17", None),
            ("Hemoline^Ver. 2", None),
            ("Hemoline^1001^2.1", None),
            ("Hemoline^AB00031^2.1", None),
            ("GAS800^ICU", None),
        ] {
            let (sender, detail) = field.split_once('^').unwrap();
            assert_eq!(with_model(sender, detail).as_deref(), expected, "{field}");
        }
    }
}
