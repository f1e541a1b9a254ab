//! Reads whole MQTT packets, for people.

pub struct Packet<'a> {
    /// Its type, such as `PUBLISH`.
    pub name: &'static str,
    flags: u8,
    /// Everything behind the fixed header.
    pub body: &'a [u8],
}

/// The version of a connection, as far as it decides what a PUBLISH consists of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// 3.1 and 3.1.1, without properties.
    V3,
    V5,
}

impl Version {
    /// By the length of the connection's CONNACK, which has properties too in MQTT 5.
    #[must_use]
    pub fn of_connack(bytes: u64) -> Self {
        if bytes > 4 { Self::V5 } else { Self::V3 }
    }
}

pub struct Publish<'a> {
    pub topic: &'a [u8],
    pub qos: u8,
    pub retain: bool,
    /// The properties of MQTT 5, encoded.
    pub properties: &'a [u8],
    pub payload: &'a [u8],
}

impl<'a> Packet<'a> {
    /// Reads the first packet, and answers what follows it; `None` unless it is whole.
    #[must_use]
    pub fn split(bytes: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let (first, rest) = bytes.split_first()?;
        let (length, rest) = variable_integer(rest)?;
        let (body, rest) = rest.split_at_checked(length)?;
        let name = super::name_of(*first)?;
        let flags = first & 0x0f;
        Some((Self { name, flags, body }, rest))
    }

    /// Its parts, if it is a PUBLISH.
    #[must_use]
    pub fn publish(&self, version: Version) -> Option<Publish<'a>> {
        let (topic, rest) = prefixed(self.body).filter(|_| self.name == "PUBLISH")?;
        let qos = self.flags >> 1 & 3;
        let rest = rest.get(if qos == 0 { 0 } else { 2 }..)?;
        let (length, rest) = match version {
            Version::V3 => (0, rest),
            Version::V5 => variable_integer(rest)?,
        };
        let (properties, payload) = rest.split_at_checked(length)?;
        Some(Publish {
            topic,
            qos,
            retain: self.flags & 1 != 0,
            properties,
            payload,
        })
    }
}

fn prefixed(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u16::from_be_bytes(*length).into())
}

fn variable_integer(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let last = bytes.iter().take(4).position(|byte| byte & 0x80 == 0)?;
    let (digits, rest) = bytes.split_at(last + 1);
    let append = |number: usize, digit: &u8| number << 7 | usize::from(digit & 0x7f);
    Some((digits.iter().rev().fold(0, append), rest))
}
