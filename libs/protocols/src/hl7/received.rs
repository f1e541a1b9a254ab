//! The header of a received message, and its acknowledgement in the original mode (HL7 v2, 2.9.2):
//! for the receiver of test messages.

use super::declaration::{self, Declaration};
use super::message::Message;
use super::{CR, EB, SB, kind_of};

/// The MSH of a message.
pub struct ReceivedHeader<'a>(&'a [u8]);

/// What a receiver writes into an acknowledgement. None of it has a separator.
pub struct Reply<'a> {
    /// MSH-7.
    pub time: &'a str,
    /// MSH-10.
    pub control_id: &'a str,
    /// MSA-1, such as `AA`.
    pub code: &'a str,
    /// MSA-3; may be empty.
    pub text: &'a str,
}

impl<'a> ReceivedHeader<'a> {
    /// One for each message of the frame.
    #[must_use]
    pub fn all_in(frame: &'a Message<'_>) -> Vec<Self> {
        frame.named(b"MSH").map(Self).collect()
    }

    /// Its code and trigger event, such as `ORU^R01`.
    #[must_use]
    pub fn kind(&self) -> Option<String> {
        kind_of(self.0)
    }

    /// MSH-10.
    #[must_use]
    pub fn control_id(&self) -> &[u8] {
        self.field(10)
    }

    /// Whether MSH-11 says that it is not for production: training, debugging, other tests or
    /// validation (table 0103). A real device may leave the field empty.
    #[must_use]
    pub fn is_test(&self) -> bool {
        matches!(self.component(11, 0), b"T" | b"D" | b"N" | b"V")
    }

    /// The acknowledgement in its MLLP frame, with the message's own separators.
    #[must_use]
    pub fn acknowledgement(&self, reply: &Reply<'_>) -> Vec<u8> {
        let separator = self.0.get(3).unwrap_or(&b'|');
        let kind = match self.component(9, 1) {
            b"" => b"ACK".to_vec(),
            event => [b"ACK", event, b"ACK"].join(&self.component_separator()),
        };

        // Sender and receiver change places.
        let msh: [&[u8]; _] = [
            b"MSH",
            self.field(2),
            self.field(5),
            self.field(6),
            self.field(3),
            self.field(4),
            reply.time.as_bytes(),
            b"",
            &kind,
            reply.control_id.as_bytes(),
            self.field(11),
            self.field(12),
        ];
        let mut msa = vec![b"MSA", reply.code.as_bytes(), self.control_id()];
        if !reply.text.is_empty() {
            msa.push(reply.text.as_bytes());
        }

        let segments = [msh.join(separator), msa.join(separator)].join(&CR);
        [&[SB][..], &segments, &[CR, EB, CR]].concat()
    }

    fn field(&self, number: usize) -> &[u8] {
        declaration::field(self.0, Declaration::of(self.0).scheme, number)
    }

    fn component(&self, number: usize, index: usize) -> &[u8] {
        let separator = self.component_separator();
        let mut components = self.field(number).split(|byte| *byte == separator);
        components.nth(index).unwrap_or_default()
    }

    fn component_separator(&self) -> u8 {
        self.field(2).first().copied().unwrap_or(b'^')
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_header<T>(msh: &str, read: impl Fn(&ReceivedHeader<'_>) -> T) -> T {
        let frame = format!("\x0b{msh}\rPID|1\r\x1c\r");
        let message = Message::in_frame(frame.as_bytes()).unwrap();
        read(&ReceivedHeader::all_in(&message)[0])
    }

    #[test]
    fn an_acknowledgement_names_its_message_and_uses_its_separators() {
        let reply = Reply {
            time: "20270101",
            control_id: "A1",
            code: "AR",
            text: "no",
        };
        for (msh, expected) in [
            (
                r"MSH|^~\&|MON|ICU|LAB|HOSP|2026||ORU^R01^ORU_R01|7|T|2.5",
                "MSH|^~\\&|LAB|HOSP|MON|ICU|20270101||ACK^R01^ACK|A1|T|2.5\rMSA|AR|7|no",
            ),
            (
                r"MSH#*~\&#MON######ADT*A01#7#D#2.4",
                "MSH#*~\\&###MON##20270101##ACK*A01*ACK#A1#D#2.4\rMSA#AR#7#no",
            ),
            ("MSH", "MSH||||||20270101||ACK|A1||\rMSA|AR||no"),
        ] {
            let frame = with_header(msh, |header| header.acknowledgement(&reply));
            let expected = format!("\x0b{expected}\r\x1c\r");
            assert_eq!(String::from_utf8(frame).unwrap(), expected);
        }
    }

    #[test]
    fn only_a_message_that_says_so_is_a_test() {
        for (id, expected) in [
            ("T", true),
            ("D^T", true),
            ("P", false),
            ("P^T", false),
            ("", false),
        ] {
            let msh = format!(r"MSH|^~\&|||||||ORU^R01|7|{id}|2.5");
            assert_eq!(with_header(&msh, |it| it.is_test()), expected, "{id}");
        }
    }
}
