//! Reads whole MQTT packets, for people.

/// A control packet.
pub struct Packet<'a> {
    /// Its type, such as `PUBLISH`.
    pub name: &'static str,
    flags: u8,
    /// Everything behind the fixed header.
    pub body: &'a [u8],
}

/// The parts of a PUBLISH.
pub struct Publish<'a> {
    /// The topic's name.
    pub topic: &'a [u8],
    /// The quality of service.
    pub qos: u8,
    /// Whether the broker retains it.
    pub retain: bool,
    /// The properties of MQTT 5, encoded.
    pub properties: &'a [u8],
    /// The application's message.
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

    /// Its parts, if it is a PUBLISH. Only a flow's CONNECT names the version, so what is well
    /// formed as properties of MQTT 5 counts as such.
    #[must_use]
    pub fn publish(&self) -> Option<Publish<'a>> {
        let (topic, rest) = prefixed(self.body).filter(|_| self.name == "PUBLISH")?;
        let qos = self.flags >> 1 & 3;
        let rest = rest.get(if qos == 0 { 0 } else { 2 }..)?;
        let split = variable_integer(rest).and_then(|(length, it)| it.split_at_checked(length));
        let split = split.filter(|(properties, _)| skip_properties(properties).is_some());
        // A binary payload of MQTT 3 may begin with a zero, too, and must not lose it.
        let split = split.filter(|(it, payload)| !it.is_empty() || is_text(payload));
        let (properties, payload) = split.unwrap_or((&[], rest));
        Some(Publish {
            topic,
            qos,
            retain: self.flags & 1 != 0,
            properties,
            payload,
        })
    }
}

fn is_text(bytes: &[u8]) -> bool {
    bytes.first().is_some_and(u8::is_ascii_graphic) && bytes.len() > 3 && !bytes.contains(&0)
}

/// `None` unless these are properties of a PUBLISH (MQTT 5, 3.3.2.3).
fn skip_properties(mut bytes: &[u8]) -> Option<()> {
    while let Some((id, rest)) = bytes.split_first() {
        bytes = match id {
            0x01 => rest.get(1..)?,
            0x02 => rest.get(4..)?,
            0x23 => rest.get(2..)?,
            0x03 | 0x08 | 0x09 => prefixed(rest)?.1,
            0x0b => variable_integer(rest)?.1,
            0x26 => prefixed(prefixed(rest)?.1)?.1,
            _ => return None,
        };
    }
    Some(())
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
