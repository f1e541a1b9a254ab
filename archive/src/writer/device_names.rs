//! Whether a device gives its own name in its protocol. Its identity was proven before that;
//! another name is a mistake or a warning, so it is reported and nothing is cut (ADR 0038).

use std::collections::HashMap;

use protocols::labels::MessageLabels;

/// The names that devices may give themselves; those that are not here may take any.
#[derive(Clone, Debug, Default)]
pub struct ExpectedNames(HashMap<String, Vec<String>>);

impl ExpectedNames {
    /// Notes the names of a device.
    pub fn add(&mut self, device: &str, names: Vec<String>) {
        self.0.insert(device.to_owned(), names);
    }

    /// Whether the device gives another name. An accepted association repeats both titles, so one
    /// of them has to be its own.
    pub(super) fn is_unexpected(&self, device: &str, label: &MessageLabels) -> bool {
        let Some(expected) = self.0.get(device) else {
            return false;
        };
        let mut names = label.names().peekable();
        let is_named = names.peek().is_some();
        is_named && !names.any(|name| expected.iter().any(|known| known == name))
    }
}

#[cfg(test)]
mod tests {
    use protocols::message_framer::MessageFramer;
    use protocols::protocol::Protocol;
    use protocols::testing::associate;

    use super::*;

    // Mutation: only the calling title, or a device without a list that has to have a name.
    #[test]
    fn a_name_is_unexpected_if_the_device_has_no_such_name() {
        let [mut framer, _] = MessageFramer::both_directions(Protocol::Dicom);
        framer.cut(&associate(1, 1));
        let association = framer.label_so_far().clone();
        let is_unexpected = |expected: &[&str], label: &MessageLabels| {
            let mut names = ExpectedNames::default();
            let expected = expected.iter().map(|name| (*name).to_owned());
            names.add("ct-1", expected.collect());
            assert!(
                !names.is_unexpected("ct-2", label),
                "nothing is known of it"
            );
            names.is_unexpected("ct-1", label)
        };
        for (expected, expected_result) in [
            (&["CT-1"][..], false),
            (&["OTHER", "CT-1"], false),
            (&["PACS"], false),
            (&["CT-2"], true),
            (&["ct-1"], true),
        ] {
            assert_eq!(
                is_unexpected(expected, &association),
                expected_result,
                "{expected:?}"
            );
        }
        assert!(
            !is_unexpected(&["CT-1"], &MessageLabels::default()),
            "it gave no name"
        );
    }
}
