//! The parameters of a request, or of an item of a batch. As in Vault, numbers and booleans may be
//! written as text, and `null` is the same as a missing parameter. No error repeats a value.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use http::StatusCode;
use serde_json::{Map, Value};

use crate::response::{Refusal, Result};

#[derive(Default)]
pub(crate) struct Fields(Map<String, Value>);

impl Fields {
    pub(crate) fn new(members: Map<String, Value>) -> Self {
        Self(members)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name).filter(|value| !value.is_null())
    }

    /// Whether a parameter was sent, even as `null`.
    pub(crate) fn contains(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Removes a parameter, so that a large one is not copied.
    pub(crate) fn take(&mut self, name: &str) -> Option<Value> {
        self.0.remove(name).filter(|value| !value.is_null())
    }

    /// A text; an empty one counts as missing.
    pub(crate) fn text(&self, name: &str) -> Result<Option<&str>> {
        let text = self.get(name).map(|value| value.as_str().ok_or(()));
        let text = text.transpose().map_err(|()| wrong(name, "a string"))?;
        Ok(text.filter(|text| !text.is_empty()))
    }

    /// Bytes in base64; they may be empty.
    pub(crate) fn bytes(&self, name: &str) -> Result<Option<Vec<u8>>> {
        let decode = |value: &Value| {
            decode_base64(value.as_str().ok_or_else(|| wrong(name, "a string"))?).ok_or_else(|| {
                Refusal::invalid(format!(
                    "failed to base64-decode {name}: illegal base64 data; use the standard \
                     alphabet, with padding"
                ))
            })
        };
        self.get(name).map(decode).transpose()
    }

    pub(crate) fn number(&self, name: &str) -> Result<Option<u32>> {
        let given = self.get(name).filter(|value| *value != "");
        let parse = |value| number(value).ok_or_else(|| wrong(name, "a whole number from 0 on"));
        given.map(parse).transpose()
    }

    /// A list of numbers, or a text with commas between them.
    pub(crate) fn numbers(&self, name: &str) -> Result<Vec<u32>> {
        let numbers: Option<Vec<u32>> = match self.get(name) {
            None => Some(Vec::new()),
            Some(Value::Array(all)) => all.iter().map(number).collect(),
            Some(Value::String(all)) => all.split(',').map(|it| it.trim().parse().ok()).collect(),
            Some(single) => number(single).map(|number| vec![number]),
        };
        numbers.ok_or_else(|| wrong(name, "a list of whole numbers"))
    }

    /// An HTTP status that the caller chooses.
    pub(crate) fn status(&self, name: &str) -> Result<Option<StatusCode>> {
        let status = |number: u32| {
            let number = u16::try_from(number)
                .ok()
                .filter(|it| (200..600).contains(it));
            let status = number.and_then(|number| StatusCode::from_u16(number).ok());
            status.ok_or_else(|| wrong(name, "a status from 200 to 599"))
        };
        self.number(name)?.map(status).transpose()
    }

    /// A duration: seconds, or a text such as `90d` or `1h30m`.
    pub(crate) fn seconds(&self, name: &str) -> Result<Option<u64>> {
        let parse = |value: &Value| {
            let seconds = number(value).map(u64::from);
            let seconds = seconds.or_else(|| seconds_of_text(value.as_str()?));
            seconds.ok_or_else(|| wrong(name, "a duration such as 3600, 24h or 90d"))
        };
        self.get(name).filter(|it| *it != "").map(parse).transpose()
    }

    /// A boolean; false if it is missing.
    pub(crate) fn flag(&self, name: &str) -> Result<bool> {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), Into::into);
        match self.get(name).map(text).as_deref() {
            None | Some("" | "0" | "f" | "F" | "false" | "False" | "FALSE") => Ok(false),
            Some("1" | "t" | "T" | "true" | "True" | "TRUE") => Ok(true),
            Some(_) => Err(wrong(name, "true or false")),
        }
    }

    /// Refuses each of these parameters that has a value other than false, 0 or empty. With each
    /// name comes what to do instead.
    pub(crate) fn refuse(&self, unsupported: &[(&str, &str)]) -> Result<()> {
        let is_set = |name| self.flag(name).unwrap_or(true);
        match unsupported.iter().find(|(name, _)| is_set(name)) {
            Some((name, remedy)) => Err(Refusal::unsupported(name, remedy)),
            None => Ok(()),
        }
    }

    /// Vault's warning about the parameters that are not among `known`, which blanks separate.
    pub(crate) fn ignored(&self, known: &str) -> Option<String> {
        let names = self.0.keys().map(String::as_str);
        let ignored = Vec::from_iter(names.filter(|name| !known.split(' ').any(|it| it == *name)));
        let list = (!ignored.is_empty()).then(|| ignored.join(" "))?;
        Some(format!(
            "Endpoint ignored these unrecognized parameters: [{list}]"
        ))
    }
}

/// Decodes as Go does, which skips the line ends that the program `base64` writes.
pub(crate) fn decode_base64(text: &str) -> Option<Vec<u8>> {
    const CONFIG: GeneralPurposeConfig =
        GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true);
    const ENGINE: GeneralPurpose = GeneralPurpose::new(&STANDARD, CONFIG);
    let without_line_ends = |_| ENGINE.decode(text.replace(['\r', '\n'], ""));
    ENGINE.decode(text).or_else(without_line_ends).ok()
}

fn number(value: &Value) -> Option<u32> {
    match value.as_str() {
        Some(text) => text.parse().ok(),
        None => value.as_u64()?.try_into().ok(),
    }
}

fn seconds_of_text(text: &str) -> Option<u64> {
    const UNITS: [(char, u64); 4] = [('d', 86_400), ('h', 3600), ('m', 60), ('s', 1)];
    let part_seconds = |part: &str| {
        let (unit, seconds) = UNITS.into_iter().find(|(unit, _)| part.ends_with(*unit))?;
        Some(u64::from(part.strip_suffix(unit)?.parse::<u32>().ok()?) * seconds)
    };
    let mut parts = text.split_inclusive(UNITS.map(|(unit, _)| unit));
    parts.try_fold(0, |sum: u64, part| sum.checked_add(part_seconds(part)?))
}

fn wrong(name: &str, expected: &str) -> Refusal {
    Refusal::invalid(format!(
        "Field validation failed: {name} must be {expected}"
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn field(value: Value) -> Fields {
        Fields::new(Map::from_iter([("x".to_owned(), value)]))
    }

    #[test]
    fn numbers_and_flags_may_be_text() {
        assert_eq!(field(json!("2")).number("x").unwrap(), Some(2));
        assert_eq!(field(json!(null)).number("x").unwrap(), None);
        for wrong in [json!(-1), json!(1.5), json!("two"), json!(1_u64 << 32)] {
            assert!(field(wrong).number("x").is_err());
        }
        assert_eq!(field(json!("1, 2")).numbers("x").unwrap(), [1, 2]);
        assert_eq!(field(json!(["1", 2])).numbers("x").unwrap(), [1, 2]);
        assert_eq!(
            field(json!("1d1h30m0s")).seconds("x").unwrap(),
            Some(91_800)
        );
        assert!(field(json!("1h30")).seconds("x").is_err());
        assert!(field(json!("true")).flag("x").unwrap());
        assert!(field(json!("yes")).flag("x").is_err());
    }

    #[test]
    fn base64_may_have_line_ends_and_its_error_has_no_value() {
        assert_eq!(field(json!("aG\nk=\n")).bytes("x").unwrap().unwrap(), b"hi");
        let refusal = field(json!("Jane Doe")).bytes("x").unwrap_err();
        assert!(!refusal.message.contains("Jane"), "{refusal:?}");
    }

    #[test]
    fn an_unsupported_parameter_is_refused_only_when_it_is_set() {
        for harmless in [
            json!(false),
            json!("false"),
            json!(0),
            json!(""),
            json!(null),
        ] {
            assert!(field(harmless).refuse(&[("x", "omit it")]).is_ok());
        }
        for set in [json!(true), json!("true"), json!(2), json!("AAAA")] {
            assert!(field(set).refuse(&[("x", "omit it")]).is_err());
        }
    }
}
