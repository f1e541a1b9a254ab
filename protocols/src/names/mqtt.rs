//! The version in a CONNECT, and whether messages are published or subscribed to.

use super::finding::{Finding, Grammar, NameKind, Step};
use crate::mqtt::{name_of, remaining_length};

/// The packets of one direction.
#[derive(Default)]
pub(super) struct Mqtt {
    is_connected: bool,
}

impl Grammar for Mqtt {
    fn step(&mut self, bytes: &[u8], found: &mut dyn FnMut(Finding<'_>)) -> Step {
        let Some(name) = name_of(bytes[0]) else {
            return Step::End;
        };
        let mut ends = 2..=bytes.len().min(HEADER_BYTES_MAX);
        let header = ends.find_map(|end| Some((end, remaining_length(&bytes[1..end])?)));
        let Some((header_bytes, length)) = header else {
            return match bytes.len() < HEADER_BYTES_MAX {
                true => Step::Short,
                false => Step::End,
            };
        };
        match (name, self.is_connected) {
            ("CONNECT", false) => {
                let Some(hello) = bytes[header_bytes..].first_chunk() else {
                    return Step::Short;
                };
                let Some(version) = version(hello) else {
                    return Step::End;
                };
                found(Finding::Names(&[(NameKind::MqttVersion, version.into())]));
            }
            ("CONNACK" | "AUTH", false) => {}
            (_, false) => return Step::End,
            ("PUBLISH" | "SUBSCRIBE", true) => found(Finding::MessageKind(name)),
            (_, true) => {}
        }
        self.is_connected = true;
        Step::Pass(header_bytes as u64 + u64::from(length))
    }
}

/// Bridges set the highest bit of the level.
fn version(hello: &[u8; 9]) -> Option<&'static str> {
    let level = |name: &[u8]| Some(hello.strip_prefix(name)?.first()? & 0x7f);
    match (level(b"\0\x04MQTT"), level(b"\0\x06MQIsdp")) {
        (Some(4), _) => Some("3.1.1"),
        (Some(5), _) => Some("5"),
        (_, Some(3)) => Some("3.1"),
        _ => None,
    }
}

/// Type and flags, and a length of at most four bytes.
const HEADER_BYTES_MAX: usize = 5;
