//! The claims by which a hospital admits only some people.

use std::fmt;
use std::str::FromStr;

use serde_json::Value;

/// `CLAIM=VALUE`: the claim has this value, or is a list with it. A name with dots can also name a
/// nested claim, such as `realm_access.roles`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequiredClaim {
    name: String,
    value: String,
}

impl RequiredClaim {
    pub(super) fn is_in(&self, claims: &Value) -> bool {
        let nested = || self.name.split('.').fold(claims, |it, name| &it[name]);
        let claim = claims.get(&self.name).unwrap_or_else(nested);
        let single = std::slice::from_ref(claim);
        let values = claim.as_array().map_or(single, Vec::as_slice);
        values.iter().any(|value| match value {
            Value::String(text) => *text == self.value,
            Value::Bool(flag) => self.value.parse() == Ok(*flag),
            Value::Number(number) => number.to_string() == self.value,
            Value::Null | Value::Array(_) | Value::Object(_) => false,
        })
    }
}

impl FromStr for RequiredClaim {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split_once('=') {
            Some((name, value)) if !name.is_empty() && !value.is_empty() => Ok(Self {
                name: name.to_owned(),
                value: value.to_owned(),
            }),
            _ => Err("write CLAIM=VALUE, such as groups=clinical-engineering"),
        }
    }
}

impl fmt::Display for RequiredClaim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_matches_by_its_whole_value() {
        let claims = serde_json::json!({
            "groups": ["cn=biomed,ou=groups"], "realm": {"roles": ["ward"]}, "a.b": "c", "ok": true,
        });
        for (text, expected) in [
            ("groups=cn=biomed,ou=groups", true),
            ("groups=cn=biomed", false),
            ("realm.roles=ward", true),
            ("a.b=c", true),
            ("ok=true", true),
            ("missing=null", false),
        ] {
            let required: RequiredClaim = text.parse().unwrap();
            assert_eq!(required.is_in(&claims), expected, "{text}");
        }
    }
}
