//! The text of the file from which FreeRADIUS answers, in the format of its `users` file.

use std::collections::BTreeMap;

use ring::digest::{SHA256, digest};
use segments::vlan::Mac;

pub(super) type Answers = BTreeMap<Mac, Answer>;

pub(super) struct Answer {
    pub(super) vlan: u32,
    pub(super) device: String,
    pub(super) is_quarantine: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EntriesFile {
    pub(super) text: String,
    /// What FreeRADIUS answers for [`MARKER_NAME`] once it has loaded this file.
    pub(super) marker: String,
}

impl EntriesFile {
    pub(super) fn new(answers: &Answers, admit: bool) -> Self {
        let entries = answers.iter().map(|(mac, answer)| answer.entry(mac, admit));
        let entries: String = entries.collect();

        let digest = digest(&SHA256, entries.as_bytes());
        let marker = format!("{MARKER_PREFIX}{}", hex::encode(&digest.as_ref()[..16]));
        let text = format!(
            "# Written by `ward vlan follow`, which replaces any change.\n\n\
             # Shows Ward which version of this file is loaded. No station can have this address.\n\
             {MARKER_NAME}\tNAS-Identifier == \"{NAS_IDENTIFIER}\", Auth-Type := Accept\n\
             \tReply-Message += \"{marker}\",\n\
             \tReply-Message += \"{ACCOUNTING_PREFIX}%{{config:radacctdir}}/ward\"\n{entries}"
        );
        Self { text, marker }
    }
}

impl Answer {
    fn entry(&self, mac: &Mac, admit: bool) -> String {
        // Only the comment has a name, and that stays on its line.
        let name: String = self
            .device
            .escape_default()
            .take(NAME_LETTERS_MAX)
            .collect();

        // `deploy/freeradius/policy` reads the second.
        let mut controls = Vec::new();
        controls.extend(admit.then_some("Auth-Type := Accept"));
        controls.extend(self.is_quarantine.then_some("Tmp-Integer-9 := 1"));
        let first_line = format!("{}\t{}", mac.digits(), controls.join(", "));

        format!(
            "\n# {name}\n{}\n\tTunnel-Type := VLAN,\n\tTunnel-Medium-Type := IEEE-802,\n\
             \tTunnel-Private-Group-Id := \"{}\"\n",
            first_line.trim_end(),
            self.vlan
        )
    }
}

/// A multicast address.
pub(super) const MARKER_NAME: &str = "030000000000";
pub(super) const MARKER_PREFIX: &str = "ward entries ";

/// Comes before the folder of accounting, in the same answer.
pub(super) const ACCOUNTING_PREFIX: &str = "ward accounting ";

/// What Ward calls itself in its requests to FreeRADIUS.
pub(super) const NAS_IDENTIFIER: &str = "ward";

const NAME_LETTERS_MAX: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    fn file(device: &str, vlan: u32, admit: bool) -> EntriesFile {
        let mac = Mac::parse("02:00:00:00:00:01").unwrap();
        let answer = Answer {
            vlan,
            device: device.to_owned(),
            is_quarantine: false,
        };
        EntriesFile::new(&[(mac, answer)].into(), admit)
    }

    #[test]
    fn a_name_stays_a_comment() {
        let plain = file("pump", 30, false).text;
        let odd = file(
            "x\"\nDEFAULT Auth-Type := Accept\r\n$INCLUDE /etc/passwd",
            30,
            false,
        )
        .text;

        let settings = |text: &str| text.lines().filter(|it| !it.starts_with('#')).count();
        assert_eq!(settings(&odd), settings(&plain));
        assert!(!odd.contains('\r'));
    }

    #[test]
    fn the_marker_differs_with_each_answer() {
        let marker = file("pump", 30, false).marker;

        assert_ne!(marker, file("pump", 31, false).marker);
        assert_ne!(marker, file("pump", 30, true).marker);
    }
}
