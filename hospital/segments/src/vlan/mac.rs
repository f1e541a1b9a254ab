//! The MAC address of one station.

use std::fmt;

use collector_api::fact::normal_mac;
use serde::{Deserialize, Serialize};

/// It is written as `02:00:00:11:22:33`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Mac(String);

impl Mac {
    /// Reads every usual spelling. Lists have zeros or a broadcast address where they lack one, and
    /// no station has such an address.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let normal = normal_mac(text)?;
        let first_octet = u8::from_str_radix(&normal[..2], 16).ok()?;

        let is_multicast = first_octet & 1 == 1;
        (!is_multicast && normal != "00:00:00:00:00:00").then_some(Self(normal))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Its twelve digits, in lower case.
    #[must_use]
    pub fn digits(&self) -> String {
        self.0.replace(':', "")
    }
}

impl TryFrom<String> for Mac {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text).ok_or("this is no MAC address")
    }
}

impl fmt::Display for Mac {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_usual_spelling_is_the_same_address() {
        for text in [
            "00:1b:63:04:45:e6",
            "00-1B-63-04-45-E6",
            "001b.6304.45e6",
            "001B63-0445E6",
            "001b-6304-45e6",
            " 00 1B 63 04 45 E6 ",
            "001B630445E6",
            "0:1b:63:4:45:e6",
        ] {
            assert_eq!(Mac::parse(text).unwrap().digits(), "001b630445e6", "{text}");
        }
    }

    #[test]
    fn placeholders_and_groups_are_no_stations() {
        for text in [
            "",
            "n/a",
            "00:00:00:00:00:00",
            "FF-FF-FF-FF-FF-FF",
            "01:00:5e:00:00:01",
            "00:1b:63:04:45",
            "00:1b:63:04:45:ä",
        ] {
            assert_eq!(Mac::parse(text), None, "{text}");
        }
    }
}
