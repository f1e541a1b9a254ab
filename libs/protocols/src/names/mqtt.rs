//! The version in a CONNECT, and whether it has a password.

use super::disclosure::{Disclosure, Grammar, NameKind, PasswordMechanism};
use crate::cursor::Step;
use crate::mqtt::{name_of, remaining_length};

/// The packets of one direction.
#[derive(Default)]
pub(super) struct Mqtt {
    /// The next two bytes are the last of a CONNECT with the password flag.
    is_at_password_end: bool,
}

impl Grammar for Mqtt {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step {
        if self.is_at_password_end {
            return self.password_end(bytes, found);
        }
        if name_of(bytes[0]) != Some("CONNECT") {
            return Step::End;
        }
        let mut ends = 2..=bytes.len().min(HEADER_BYTES_MAX);
        let header = ends.find_map(|end| Some((end, remaining_length(&bytes[1..end])?)));
        let Some((header_bytes, length)) = header else {
            return if bytes.len() < HEADER_BYTES_MAX {
                Step::Short
            } else {
                Step::End
            };
        };
        let Some(hello) = bytes[header_bytes..].first_chunk() else {
            return Step::Short;
        };
        let Some((version, flags)) = version_and_flags(hello) else {
            return Step::End;
        };
        found(Disclosure::Names(&[(
            NameKind::MqttVersion,
            version.into(),
        )]));
        if flags & PASSWORD_FLAG == 0 {
            return Step::End;
        }
        self.is_at_password_end = true;
        Step::Pass(header_bytes as u64 + u64::from(length) - 2)
    }
}

impl Mqtt {
    /// The password is the last field. Some clients set the flag for an empty one, whose length is
    /// then the end of the packet.
    fn password_end(&mut self, bytes: &[u8], found: &mut dyn FnMut(Disclosure<'_>)) -> Step {
        match bytes.first_chunk() {
            None => return Step::Short,
            Some([0, 0]) => {}
            Some([_, _]) => found(Disclosure::Password(PasswordMechanism::Mqtt)),
        }
        Step::End
    }
}

/// Bridges set the highest bit of the level.
fn version_and_flags(hello: &[u8; 10]) -> Option<(&'static str, u8)> {
    let behind = |name: &[u8]| {
        let [level, flags] = *hello.strip_prefix(name)?.first_chunk()?;
        Some((level & 0x7f, flags))
    };
    match (behind(b"\0\x04MQTT"), behind(b"\0\x06MQIsdp")) {
        (Some((4, flags)), _) => Some(("3.1.1", flags)),
        (Some((5, flags)), _) => Some(("5", flags)),
        (_, Some((3, flags))) => Some(("3.1", flags)),
        _ => None,
    }
}

const PASSWORD_FLAG: u8 = 0x40;

/// Type and flags, and a length of at most four bytes.
const HEADER_BYTES_MAX: usize = 5;
