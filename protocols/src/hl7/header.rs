//! Reads the first segments of an HL7 v2 message (chapter 2 of the standard): MSH, and MSA where it
//! is an answer. Later ones have data of patients, and are not read.

use envelope::context::reserved;
use memchr::memchr2;

use super::is_blank;
use crate::framer::FramerState;
use crate::text::readable;

/// The header of a message is read up to this length.
pub(super) const HEADER_BYTES_MAX: usize = 4096;

/// The first segments of a message, as far as they came.
#[derive(Default)]
pub(super) struct Header {
    text: Vec<u8>,
    /// Where the last segment in it begins.
    last: usize,
    whole: bool,
}

/// The fields of the first segments by their numbers in the standard; missing ones are empty.
pub(super) struct Fields<'a> {
    commit_block: Option<&'static str>,
    msh: Option<[&'a [u8]; 16]>,
    msa: Option<[&'a [u8]; 3]>,
}

/// The answer to a message.
pub(super) struct Acknowledgement<'a> {
    /// The answered message's control id.
    pub(super) control_id: &'a [u8],
    pub(super) taken: Taken,
}

/// What became of a message, by its answer (table 0008).
pub(super) enum Taken {
    /// It was only taken in custody: the application has still to answer.
    InCustody,
    /// It was not even taken in custody.
    Refused,
    /// The application has answered. Many servers send this also for a message that is only in
    /// custody, and answer again.
    ByApplication,
}

/// Whether a message is to be answered.
pub(super) enum AckMode<'a> {
    /// It is an answer, or a part of the transport.
    Nothing,
    /// By naming this control id, and so often at most.
    Answer(&'a [u8], u8),
    /// It does not begin as a message does, or its first segment is too long.
    Perhaps,
}

impl Header {
    /// Takes the next bytes of the message.
    pub(super) fn take(&mut self, bytes: &[u8]) {
        if self.whole {
            return;
        }
        let capacity = HEADER_BYTES_MAX - self.text.len();
        self.text
            .extend_from_slice(&bytes[..bytes.len().min(capacity)]);
        self.whole = self.is_over() || self.text.len() == HEADER_BYTES_MAX;
        if self.whole {
            self.text.truncate(self.last);
        }
    }

    /// The message has ended.
    pub(super) fn end(&mut self) {
        self.whole = true;
    }

    /// Labels the kind of message once that is known.
    pub(super) fn describe(&self, notes: &mut FramerState) {
        if !self.whole || notes.label_known {
            return;
        }
        notes.label_known = true;
        let fields = self.fields();
        if let Some(kind) = fields.kind() {
            notes.label.set(reserved::MESSAGE, kind);
        }
        if let Some(code) = fields.msa.and_then(|msa| code(msa[1])) {
            notes.label.set(reserved::STATUS, code);
        }
        if let Some(name) = fields.sending_application() {
            notes.label.set(reserved::SENDING_APPLICATION, name);
        }
    }

    /// Reads what came so far.
    pub(super) fn fields(&self) -> Fields<'_> {
        Fields::read(&self.text)
    }

    /// Whether a segment has begun that is not read, or the last one that is has ended.
    fn is_over(&mut self) -> bool {
        loop {
            // Some senders write CR LF, of which the LF may come with the next piece, or a byte
            // order mark in front.
            while self.text.get(self.last).is_some_and(|it| is_blank(*it)) {
                self.last += 1;
            }
            let segment = &self.text[self.last..];
            let Some(name) = segment.first_chunk::<3>() else {
                return false;
            };
            if !HEADERS.contains(&name) {
                return true;
            }
            let Some(end) = memchr2(b'\r', b'\n', segment) else {
                return false;
            };
            let answered = name == b"MSA";
            self.last += end + 1;
            if answered {
                return true;
            }
        }
    }
}

impl<'a> Fields<'a> {
    /// Reads the first segments of a message.
    pub(super) fn read(text: &'a [u8]) -> Self {
        let (mut msh, mut msa, mut separator) = (None, None, None);
        for segment in text.split(|byte| matches!(byte, b'\r' | b'\n')) {
            let blanks = segment.iter().take_while(|byte| is_blank(**byte)).count();
            let segment = &segment[blanks..];
            match segment.first_chunk() {
                Some(b"MSH") if msh.is_none() => {
                    separator = segment.get(3).copied();
                    // Its first field is the separator itself.
                    msh = Some(split(segment, separator, 1));
                }
                Some(b"MSA") => msa = Some(split(segment, separator, 0)),
                _ => {}
            }
        }
        Self {
            commit_block: commit_block(text),
            msh,
            msa,
        }
    }
}

impl Fields<'_> {
    /// Which message it answers, if it is an answer.
    pub(super) fn answers(&self) -> Option<Acknowledgement<'_>> {
        let [_, code, control_id] = self.msa?;
        Some(Acknowledgement {
            control_id,
            taken: match code {
                b"CA" => Taken::InCustody,
                b"CE" | b"CR" => Taken::Refused,
                _ => Taken::ByApplication,
            },
        })
    }

    /// Whether an answer is expected: for an answer itself only where it requests one, in the
    /// enhanced mode.
    pub(super) fn ack_mode(&self) -> AckMode<'_> {
        if self.commit_block.is_some() {
            return AckMode::Nothing;
        }
        let Some(msh) = self.msh else {
            return AckMode::Perhaps;
        };
        let is_requested = !matches!(msh[15], b"" | b"NE");
        if self.msa.is_some() && !is_requested {
            return AckMode::Nothing;
        }
        // In the enhanced mode there is an answer when the message is in custody, and then one of
        // the application, maybe behind the answers to later messages.
        AckMode::Answer(msh[10], if is_requested { 2 } else { 1 })
    }

    /// A message's code and trigger event, such as `ORU^R01`.
    pub(super) fn kind(&self) -> Option<String> {
        if let Some(block) = self.commit_block {
            return Some(block.to_owned());
        }
        let mut components = self.components(9)?;
        let kind = short(components.next()?)?;
        Some(match components.next().and_then(event) {
            Some(event) => format!("{kind}^{event}"),
            None => kind.to_owned(),
        })
    }

    fn sending_application(&self) -> Option<String> {
        name(self.components(3)?.next()?)
    }

    /// The components of a field of MSH.
    fn components(&self, field: usize) -> Option<impl Iterator<Item = &[u8]>> {
        let msh = self.msh?;
        let separator = msh[2].first().copied();
        Some(msh[field].split(move |byte| Some(*byte) == separator))
    }
}

/// The fields of a segment, whose name gets the index `first`.
pub(crate) fn split<const N: usize>(
    segment: &[u8],
    separator: Option<u8>,
    first: usize,
) -> [&[u8]; N] {
    let mut fields = [&b""[..]; N];
    let found = segment.split(|byte| Some(*byte) == separator);
    for (field, found) in fields[first..].iter_mut().zip(found) {
        *field = found.trim_ascii();
    }
    fields
}

/// The blocks that MLLP release 2 sends instead of a message to acknowledge or refuse one.
fn commit_block(text: &[u8]) -> Option<&'static str> {
    match text {
        [0x06] => Some("COMMIT-ACK"),
        [0x15] => Some("COMMIT-NAK"),
        _ => None,
    }
}

/// Three capital letters or digits, as all codes and events have (tables 0076 and 0003): longer
/// text could be anything.
pub(crate) fn short(text: &[u8]) -> Option<&str> {
    let fits = text.len() == 3
        && text
            .iter()
            .all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit());
    std::str::from_utf8(text).ok().filter(|_| fits)
}

/// A trigger event; all but a few have a digit, and names have none.
pub(crate) fn event(text: &[u8]) -> Option<&str> {
    short(text).filter(|event| event.bytes().any(|byte| byte.is_ascii_digit()))
}

/// An acknowledgement code (table 0008).
pub(super) fn code(text: &[u8]) -> Option<&'static str> {
    let codes = ["AA", "AE", "AR", "CA", "CE", "CR"];
    codes.into_iter().find(|code| code.as_bytes() == text)
}

/// An application's name.
fn name(text: &[u8]) -> Option<String> {
    if text.len() > NAME_BYTES_MAX {
        return None;
    }
    let is_ascii = text.iter().all(|byte| (b' '..=b'~').contains(byte));
    match std::str::from_utf8(text).ok().filter(|_| is_ascii) {
        // A backslash is HL7's own there.
        Some(name) => Some(name.to_owned()).filter(|name| !name.is_empty()),
        None => readable(text),
    }
}

/// The segments that may precede a message's content.
const HEADERS: [&[u8; 3]; 4] = [b"MSH", b"SFT", b"UAC", b"MSA"];

/// Longer than any name in use; a namespace id has 20 at most.
const NAME_BYTES_MAX: usize = 64;
