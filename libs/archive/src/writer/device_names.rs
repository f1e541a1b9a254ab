//! Whether a device gives its own name in its protocol. Its identity was proven before that;
//! another name is a mistake or a warning, so it is reported and nothing is cut (ADR 0038).

use std::collections::HashMap;

use protocols::message_framer::MessageFramer;

/// The names that devices may give themselves; those that are not here may take any.
#[derive(Clone, Debug, Default)]
pub struct ExpectedNames(HashMap<String, Vec<String>>);

impl ExpectedNames {
    pub fn add(&mut self, device: &str, names: Vec<String>) {
        self.0.insert(device.to_owned(), names);
    }

    /// Whether the device gives another name. An accepted association repeats both titles, so one
    /// of them has to be its own.
    pub(super) fn is_unexpected(&self, device: &str, framer: &MessageFramer) -> bool {
        let Some(expected) = self.0.get(device) else {
            return false;
        };
        let mut names = framer.names().peekable();
        let is_named = names.peek().is_some();
        is_named && !names.any(|name| expected.iter().any(|known| known == name))
    }
}

#[cfg(test)]
mod tests {
    use protocols::protocol::Protocol;
    use protocols::testing::associate;

    use super::*;

    // Mutation: only the calling title, or a device without a list that has to have a name.
    #[test]
    fn a_name_is_unexpected_if_the_device_has_no_such_name() {
        let [mut framer, idle] = MessageFramer::both_directions(Protocol::Dicom);
        framer.cut(&associate(1, 1));
        let is_unexpected = |expected: &[&str], framer: &MessageFramer| {
            let mut names = ExpectedNames::default();
            let expected = expected.iter().map(|name| (*name).to_owned());
            names.add("ct-1", expected.collect());
            assert!(
                !names.is_unexpected("ct-2", framer),
                "nothing is known of it"
            );
            names.is_unexpected("ct-1", framer)
        };
        for (expected, expected_result) in [
            (&["CT-1"][..], false),
            (&["OTHER", "CT-1"], false),
            (&["PACS"], false),
            (&["CT-2"], true),
            (&["ct-1"], true),
        ] {
            assert_eq!(
                is_unexpected(expected, &framer),
                expected_result,
                "{expected:?}"
            );
        }
        assert!(!is_unexpected(&["CT-1"], &idle), "it gave no name");
    }

    #[test]
    fn a_name_that_is_no_label_is_compared_too() {
        let is_unexpected = |protocol, own: &str, bytes: &[u8]| {
            let [mut framer, _] = MessageFramer::both_directions(protocol);
            framer.cut(bytes);
            let mut names = ExpectedNames::default();
            names.add("a", vec![own.to_owned()]);
            names.is_unexpected("a", &framer)
        };
        let long = "N".repeat(65);
        let endless = "N".repeat(5_000);
        for batch in ["", "FHS|^~\\&\rBHS|^~\\&\r"] {
            let hl7 = |own: &str, name: &str| {
                let message = format!("\x0b{batch}MSH|^~\\&|{name}||||||ORU^R01\rPID|1\r\x1c\r");
                is_unexpected(Protocol::Hl7, own, message.as_bytes())
            };
            for name in ["", " ", "^1.2.3^ISO", "OTHER", &long, &endless] {
                assert!(hl7("MON", name), "{batch}{name}");
            }
            assert!(!hl7("MON", "MON") && !hl7(&long, &long));
            assert!(!hl7("MON", &format!("MON|{endless}")));
        }
        assert!(!is_unexpected(Protocol::Hl7, "MON", b"\x0b\x06\x1c\r"));
        let cyrillic = b"\x0bMSH|^~\\&|\xcd\xc5||||||ORU^R01|||||||||8859/5\r\x1c\r";
        for spelling in ["ЭХ", "ÍÅ"] {
            assert!(!is_unexpected(Protocol::Hl7, spelling, cyrillic));
        }
        let mut untitled = associate(1, 1);
        untitled[10..42].fill(b' ');
        assert!(is_unexpected(Protocol::Dicom, "CT-1", &untitled));
    }
}
