//! The sender in the header record of a session (LIS2-A2, 6.5), and whether that has a password.
//! Only the first frame counts: a later one may begin in the middle of a record.

use memchr::memchr;

use super::disclosure::{Disclosure, Grammar, NameKind, PasswordMechanism, report, text};
use crate::astm::{ENQ, ETB, ETX, STX};
use crate::cursor::Step;

/// Where in the stream the next byte is.
#[derive(Clone, Copy, Default)]
pub(super) enum Astm {
    /// At its beginning. Some analysers send records over TCP without sessions or frames.
    #[default]
    Start,
    /// Behind an ENQ.
    Session,
    /// In the first frame.
    Header,
    /// In what is not read.
    Content,
}

impl Grammar for Astm {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step {
        let (next, used) = match (*self, bytes) {
            (Self::Start | Self::Session, [STX]) => return Step::Short,
            (Self::Start | Self::Session, [STX, b'1', ..]) => (Self::Header, 2),
            (Self::Start, [b'H', ..]) => (Self::Header, 0),
            // A heartbeat.
            (Self::Start | Self::Session, [byte, ..])
                if !byte.is_ascii_graphic() && *byte != ENQ =>
            {
                (*self, 1)
            }
            (Self::Start | Self::Session | Self::Content, _) => match memchr(ENQ, bytes) {
                Some(at) => (Self::Session, at + 1),
                None => (Self::Content, bytes.len()),
            },
            (Self::Header, _) => {
                let shown = &bytes[..bytes.len().min(RECORD_BYTES_MAX)];
                match shown.iter().position(|byte| ENDS.contains(byte)) {
                    Some(end) => {
                        describe(&shown[..end], shown[end] == b'\r', found);
                    }
                    None if shown.len() < RECORD_BYTES_MAX => return Step::Short,
                    None => {}
                }
                (Self::Content, 0)
            }
        };
        *self = next;
        Step::pass(used)
    }
}

fn describe(record: &[u8], is_whole: bool, found: &mut dyn FnMut(Disclosure<'_>)) -> Option<()> {
    let [b'H', delimiters @ ..] = *record.first_chunk::<5>()? else {
        return None;
    };
    let [field, _, component, _] = delimiters;
    if !delimiters.iter().all(u8::is_ascii_punctuation) || delimiters[1..].contains(&field) {
        return None;
    }
    let mut fields = record.split(|byte| *byte == field);
    if fields.nth(3)?.iter().any(u8::is_ascii_alphanumeric) {
        found(Disclosure::Password(PasswordMechanism::Astm));
    }
    let sender = fields
        .next()
        .filter(|_| is_whole || fields.next().is_some())?;
    let mut components = sender.splitn(2, |byte| *byte == component);
    let name = text(components.next()?);
    let detail = components.next().and_then(|detail| {
        let last = detail.iter().rposition(|byte| *byte != component)?;
        text(&detail[..=last])
    });
    let names = [
        (NameKind::AstmSender, name),
        (NameKind::AstmSenderDetail, detail),
    ];
    report(names, found);
    Some(())
}

/// What ends a record, or the part of it that is in one frame.
const ENDS: [u8; 6] = [b'\r', b'\n', ETB, ETX, STX, ENQ];
const RECORD_BYTES_MAX: usize = 8 * 1024;
