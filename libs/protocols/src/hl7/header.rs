//! Reads the first segments of an HL7 v2 message (chapter 2 of the standard): MSH, and MSA where it
//! is an answer. Later ones have data of patients, and are not read.

use envelope::context::reserved;
use memchr::memchr2;

use super::declaration::Declaration;
use super::is_blank;
use crate::charset::{Charset, Scheme};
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
    /// The last segment did not end within the limit; only its sender is read.
    is_cut: bool,
}

/// The fields of the first segments by their numbers in the standard; missing ones are empty.
#[derive(Default)]
pub(super) struct Fields<'a> {
    commit_block: Option<&'static str>,
    msh: Option<[&'a [u8]; 19]>,
    msa: Option<[&'a [u8]; 3]>,
    charset: Charset,
    /// Receivers can find two kinds of message in it.
    is_ambiguous: bool,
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
    pub(super) fn take(&mut self, bytes: &[u8]) {
        if self.whole {
            return;
        }
        let capacity = HEADER_BYTES_MAX - self.text.len();
        self.text
            .extend_from_slice(&bytes[..bytes.len().min(capacity)]);
        if self.is_over() {
            self.whole = true;
            self.text.truncate(self.last);
        } else if self.text.len() == HEADER_BYTES_MAX {
            (self.whole, self.is_cut) = (true, true);
        }
    }

    /// The message has ended: labels it unless that was done, and returns its fields.
    pub(super) fn end(&mut self, notes: &mut FramerState) -> Fields<'_> {
        self.whole = true;

        let fields = self.fields();
        if !notes.label_known {
            self.label(&fields, notes);
        }
        fields
    }

    /// Labels the kind of message once that is known.
    pub(super) fn describe(&self, notes: &mut FramerState) {
        if self.whole && !notes.label_known {
            self.label(&self.fields(), notes);
        }
    }

    fn label(&self, fields: &Fields<'_>, notes: &mut FramerState) {
        notes.label_known = true;
        if let Some(kind) = fields.kind() {
            notes.label.set(reserved::MESSAGE, kind);
        }
        if let Some(code) = fields.msa.and_then(|msa| code(msa[1])) {
            notes.label.set(reserved::STATUS, code);
        }
        match fields.msh {
            Some(_) => fields.describe_sender(notes, NAME_BYTES_MAX),
            None => Fields::read(&self.text).describe_sender(notes, 0),
        }
    }

    /// Reads what came so far; nothing of a batch, whose first message does not stand for the rest.
    pub(super) fn fields(&self) -> Fields<'_> {
        match self.text.iter().find(|byte| !is_blank(**byte)) {
            Some(b'F' | b'B') => Fields::default(),
            _ if self.is_cut => Fields::read(&self.text[..self.last]),
            _ => Fields::read(&self.text),
        }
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
        let mut msh = None;
        let mut msa = None;
        let mut separator = None;
        let mut charset = Charset::default();
        let mut is_ambiguous = false;
        for segment in text.split(|byte| matches!(byte, b'\r' | b'\n')) {
            let blanks = segment.iter().take_while(|byte| is_blank(**byte)).count();
            let segment = &segment[blanks..];
            match segment.first_chunk() {
                Some(b"MSH") if msh.is_none() => {
                    separator = segment.get(3).copied();
                    // Its first field is the separator itself.
                    let mut fields = split(segment, Scheme::Bytes, separator, 1);
                    let declared = Declaration::with_field(segment, fields[18]);
                    if declared.scheme != Scheme::Bytes {
                        fields = split(segment, declared.scheme, separator, 1);
                    }

                    (charset, is_ambiguous) = (declared.charset, declared.is_ambiguous(segment));
                    msh = Some(fields);
                }
                Some(b"MSA") => msa = Some(split(segment, charset.scheme(), separator, 0)),
                _ => {}
            }
        }
        Self {
            commit_block: commit_block(text),
            msh,
            msa,
            charset,
            is_ambiguous,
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
        let mut components = self.components(9).filter(|_| !self.is_ambiguous)?;
        let kind = short(components.next()?)?;
        Some(match components.next().and_then(event) {
            Some(event) => [kind, "^", event].concat(),
            None => kind.to_owned(),
        })
    }

    /// Notes the sending application: as a label if it has 1 to `label_bytes_max` bytes.
    fn describe_sender(&self, notes: &mut FramerState, label_bytes_max: usize) {
        let Some(bytes) = self.components(3).and_then(|mut it| it.next()) else {
            return;
        };
        let mut sender = name(bytes);
        if let Some(converted) = self.charset.convert_name(bytes) {
            // Settings may have the name as it is listed without regard to MSH-18.
            notes.unlabelled_names.extend(sender);
            sender = name(converted.as_bytes());
        }
        // An escaped byte takes four.
        let fits = |it: &str| bytes.len() <= label_bytes_max && it.len() <= 4 * label_bytes_max;
        match sender {
            Some(sender) if fits(&sender) => notes.label.set(reserved::SENDING_APPLICATION, sender),
            sender => notes.unlabelled_names.push(sender.unwrap_or_default()),
        }
    }

    /// The components of a field of MSH.
    fn components(&self, field: usize) -> Option<impl Iterator<Item = &[u8]>> {
        let msh = self.msh?;
        let separator = msh[2].first().copied();
        Some(self.charset.scheme().split(msh[field], separator))
    }
}

/// The fields of a segment, whose name gets the index `first`.
pub(crate) fn split<const N: usize>(
    segment: &[u8],
    scheme: Scheme,
    separator: Option<u8>,
    first: usize,
) -> [&[u8]; N] {
    let mut fields = [&b""[..]; N];
    let found = scheme.split(segment, separator);
    for (field, found) in fields[first..].iter_mut().zip(found) {
        *field = found.trim_ascii();
    }
    fields
}

/// The blocks that MLLP release 2 sends instead of a message to acknowledge or refuse one.
pub(super) fn commit_block(text: &[u8]) -> Option<&'static str> {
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
pub(crate) fn code(text: &[u8]) -> Option<&'static str> {
    let codes = ["AA", "AE", "AR", "CA", "CE", "CR"];
    codes.into_iter().find(|code| code.as_bytes() == text)
}

fn name(text: &[u8]) -> Option<String> {
    let is_ascii = text.iter().all(|byte| (b' '..=b'~').contains(byte));
    match std::str::from_utf8(text).ok().filter(|_| is_ascii) {
        // A backslash is HL7's own there.
        Some(name) => Some(name.to_owned()).filter(|name| !name.is_empty()),
        None => readable(text),
    }
}

/// The segments that may precede a message's content.
const HEADERS: [&[u8; 3]; 6] = [b"FHS", b"BHS", b"MSH", b"SFT", b"UAC", b"MSA"];

/// Longer than any name in use; a namespace id has 20 at most.
const NAME_BYTES_MAX: usize = 64;
