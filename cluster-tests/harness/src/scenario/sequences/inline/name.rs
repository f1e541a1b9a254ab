//! The name that is planted in each message. Wherever it is found, it shows what has leaked.

use std::fmt;

use strum::{Display, EnumString};

use super::Stream;
use crate::network::capture::contains;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name {
    pub(crate) stream: Stream,
    pub(crate) message: Message,
    /// How many steps had ended when the request was sent. Its answers have the same number.
    pub(crate) epoch: usize,
}

#[derive(Clone, Copy, Debug, Display, EnumString, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Message {
    Request,
    Answer,
    /// An answer that is repeated although no further request comes.
    Late,
    /// An answer to the sender's fixed port, whatever port the request has come from.
    ToOwnPort,
    /// An answer from another port than the request has gone to.
    FromOtherPort,
    /// An answer of the neighbour, to a request that was for the device.
    FromNeighbour,
    /// What the box's host itself sends past Ward, as the positive control of the tap.
    Control,
}

impl Name {
    /// The first complete name in a frame or message.
    pub(crate) fn find(bytes: &[u8]) -> Option<Self> {
        // Most frames have none, and this search is fast in a debug build too.
        if !contains(bytes, PREFIX.as_bytes()) {
            return None;
        }

        String::from_utf8_lossy(bytes)
            .split(PREFIX)
            .skip(1)
            .find_map(Self::parse)
    }

    pub(crate) fn with(self, message: Message) -> Self {
        Self { message, ..self }
    }

    /// For a stream with fragments also a long one, with the name in each fragment.
    pub(crate) fn datagrams(self) -> Vec<String> {
        let short = self.to_string();
        let long = short.repeat(LONG_DATAGRAM_BYTES / short.len());

        if self.stream.has_fragments() {
            vec![short, long]
        } else {
            vec![short]
        }
    }

    /// Whether this is the longest of its datagrams. Only that shows that the whole stream passes.
    pub(crate) fn is_longest(self, length: usize) -> bool {
        !self.stream.has_fragments() || length > LONG_DATAGRAM_BYTES / 2
    }

    fn parse(text: &str) -> Option<Self> {
        let (line, _) = text.split_once('\n')?;
        let mut fields = line.split('^');

        Some(Self {
            stream: fields.next()?.parse().ok()?,
            message: fields.next()?.parse().ok()?,
            epoch: fields.next()?.parse().ok()?,
        })
    }
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            out,
            "{PREFIX}{}^{}^{}",
            self.stream, self.message, self.epoch
        )
    }
}

const PREFIX: &str = "Planted^";

/// A first, a middle and a last fragment.
const LONG_DATAGRAM_BYTES: usize = 3400;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fragment_has_the_name_and_a_cut_name_is_not_misread() {
        let name = Name {
            stream: Stream::Curves6,
            message: Message::FromOtherPort,
            epoch: 12,
        };
        let long = name.datagrams().pop().unwrap();

        let frames = long
            .as_bytes()
            .chunks(1448)
            .map(|part| [b"\xff\0", part].concat());
        let found: Vec<_> = frames.map(|frame| Name::find(&frame)).collect();

        assert_eq!(found, [Some(name); 3]);
        assert_eq!(Name::find(b"Planted^curves6^late^1"), None);
    }
}
