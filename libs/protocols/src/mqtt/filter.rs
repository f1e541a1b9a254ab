//! Follows a device's MQTT packets (3.1, 3.1.1 and 5), and decides about topics: of the last will
//! in CONNECT, of each PUBLISH, and the filters of each SUBSCRIBE. Payloads pass unread.
//!
//! In version 5 a number can replace a topic: one that was sent on the same connection, and so was
//! allowed.
//!
//! Version 5 has answers for a refusal. A message that its sender would repeat on its next
//! connection is refused by itself first, or that connection would end in the same way. The older
//! versions have an answer to CONNECT, and none later.

use crate::filter::{FilterStep, ParseStop, ProtocolRequest, RequestParser, ViolationReason};
use crate::mqtt::{name_of, remaining_length};
use crate::responses::ResponseTracker;
use crate::topic::{is_filter, is_topic};

pub(crate) struct Mqtt {
    /// From CONNECT.
    version: Option<u8>,
    /// A topic was sent, which a number may replace.
    has_named: bool,
    /// What was decided about last.
    last: LastRequest,
    responses: ResponseTracker,
}

/// What a refusal has to know of its packet.
#[derive(Clone, Copy)]
enum LastRequest {
    ToConnect,
    /// For an acknowledgement of this type, with this number.
    ToAcknowledge(u8, [u8; 2]),
    Other,
}

impl Default for Mqtt {
    fn default() -> Self {
        Self {
            version: None,
            has_named: false,
            last: LastRequest::Other,
            responses: ResponseTracker::new(response_length),
        }
    }
}

impl RequestParser for Mqtt {
    fn next<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop> {
        let name = name_of(bytes[0]).ok_or(ParseStop::Malformed)?;
        let is_first = self.version.is_none();
        if !CLIENT_PACKETS.contains(&name) || (name == "CONNECT") != is_first {
            return Err(ParseStop::Malformed);
        }
        let mut fields = Fields {
            bytes: &bytes[1..],
            left: usize::MAX,
        };
        let length = fields.length()?;
        let count = (bytes.len() - fields.bytes.len() + length) as u64;
        fields.left = length;
        let request = match name {
            "CONNECT" => self.connect(fields)?,
            "PUBLISH" => self.publish(fields, bytes[0])?,
            "SUBSCRIBE" => Some(self.subscribe(fields)?),
            "PINGREQ" if length > 0 => return Err(ParseStop::Malformed),
            _ => None,
        };
        Ok(match request {
            Some(unit) => FilterStep::Decide(unit, count),
            None => FilterStep::Pass(count),
        })
    }

    fn record_response(&mut self, bytes: &[u8]) {
        self.responses.take(bytes);
    }

    fn refusal(&self, reason: ViolationReason) -> Option<Vec<u8>> {
        const NOT_AUTHORIZED: u8 = 0x87;
        const DISCONNECT: [u8; 3] = [0xe0, 1, NOT_AUTHORIZED];
        let is_rule = matches!(reason, ViolationReason::Rule(_));
        if !is_rule || !self.responses.are_whole() {
            return None;
        }
        match (self.last, self.version) {
            (LastRequest::ToConnect, Some(5)) => Some(vec![0x20, 3, 0, NOT_AUTHORIZED, 0]),
            (LastRequest::ToConnect, _) => Some(vec![0x20, 2, 0, 5]),
            // The first packet for a device is its broker's CONNACK (MQTT-3.2.0-1).
            _ if !self.responses.have_begun() => None,
            (LastRequest::ToAcknowledge(kind, [n0, n1]), Some(5)) => {
                let refused = [kind, 3, n0, n1, NOT_AUTHORIZED];
                Some([&refused[..], &DISCONNECT].concat())
            }
            (LastRequest::Other, Some(5)) => Some(DISCONNECT.to_vec()),
            (LastRequest::ToAcknowledge(..) | LastRequest::Other, _) => None,
        }
    }
}

impl Mqtt {
    fn connect<'a>(
        &mut self,
        mut fields: Fields<'a>,
    ) -> Result<Option<ProtocolRequest<'a>>, ParseStop> {
        let protocol = fields.text()?;
        // Bridges set the highest bit.
        let version = fields.byte()? & 0x7f;
        if !matches!((protocol, version), ("MQTT", 4 | 5) | ("MQIsdp", 3)) {
            return Err(ParseStop::Malformed);
        }
        let has_will = fields.byte()? & 4 != 0;
        let _keepalive = fields.pair()?;
        fields.properties(version)?;
        let _client = fields.text()?;
        let mut will = None;
        if has_will {
            fields.properties(version)?;
            let topic = Some(fields.text()?).filter(|topic| is_topic(topic));
            will = Some(ProtocolRequest::Will {
                topic: topic.ok_or(ParseStop::Malformed)?,
            });
        }
        (self.version, self.last) = (Some(version), LastRequest::ToConnect);
        Ok(will)
    }

    fn publish<'a>(
        &mut self,
        mut fields: Fields<'a>,
        first: u8,
    ) -> Result<Option<ProtocolRequest<'a>>, ParseStop> {
        const PUBACK: u8 = 0x40;
        const PUBREC: u8 = 0x50;
        let topic = fields.text()?;
        self.last = match first & 6 {
            0 => LastRequest::Other,
            2 => LastRequest::ToAcknowledge(PUBACK, fields.pair()?),
            _ => LastRequest::ToAcknowledge(PUBREC, fields.pair()?),
        };
        if topic.is_empty() && self.version == Some(5) && self.has_named {
            return Ok(None);
        }
        if !is_topic(topic) {
            return Err(ParseStop::Malformed);
        }
        self.has_named = true;
        Ok(Some(ProtocolRequest::Publish { topic }))
    }

    fn subscribe<'a>(&mut self, mut fields: Fields<'a>) -> Result<ProtocolRequest<'a>, ParseStop> {
        let _number = fields.pair()?;
        fields.properties(self.version.unwrap_or_default())?;
        let mut filters = Vec::new();
        while filters.is_empty() || fields.left > 0 {
            let request = fields.text()?;
            let _options = fields.byte()?;
            // A group of subscribers shares what one filter brings.
            let filter = match request.strip_prefix("$share/") {
                Some(shared) => shared.split_once('/').map(|(_group, filter)| filter),
                None => Some(request),
            };
            let filter = filter.filter(|filter| is_filter(filter));
            filters.push(filter.ok_or(ParseStop::Malformed)?);
        }
        self.last = LastRequest::Other;
        Ok(ProtocolRequest::Subscribe { filters })
    }
}

/// The fields of a packet, as far as they have come.
struct Fields<'a> {
    bytes: &'a [u8],
    /// How many bytes the packet still has.
    left: usize,
}

impl<'a> Fields<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], ParseStop> {
        self.left = self.left.checked_sub(count).ok_or(ParseStop::Malformed)?;
        let taken;
        (taken, self.bytes) = self.bytes.split_at_checked(count).ok_or(ParseStop::Short)?;
        Ok(taken)
    }

    fn byte(&mut self) -> Result<u8, ParseStop> {
        Ok(self.take(1)?[0])
    }

    fn pair(&mut self) -> Result<[u8; 2], ParseStop> {
        Ok([self.byte()?, self.byte()?])
    }

    fn text(&mut self) -> Result<&'a str, ParseStop> {
        let length = u16::from_be_bytes(self.pair()?);
        let text = self.take(length.into())?;
        std::str::from_utf8(text).map_err(|_| ParseStop::Malformed)
    }

    fn length(&mut self) -> Result<usize, ParseStop> {
        let mut groups = [0; 4];
        for at in 0..groups.len() {
            groups[at] = self.byte()?;
            if let Some(length) = remaining_length(&groups[..=at]) {
                return Ok(length as usize);
            }
        }
        Err(ParseStop::Malformed)
    }

    /// Skips the properties that version 5 has here.
    fn properties(&mut self, version: u8) -> Result<(), ParseStop> {
        if version == 5 {
            let length = self.length()?;
            self.take(length)?;
        }
        Ok(())
    }
}

/// How long the packet is that this begins, once its header is whole.
fn response_length(header: &[u8]) -> Option<u32> {
    match header {
        [] => None,
        [_, groups @ ..] if groups.len() < 4 => remaining_length(groups),
        // No packet: it has no end behind which an answer could begin.
        [_, groups @ ..] => remaining_length(groups).or(Some(u32::MAX)),
    }
}

const CLIENT_PACKETS: [&str; 11] = [
    "CONNECT",
    "PUBLISH",
    "PUBACK",
    "PUBREC",
    "PUBREL",
    "PUBCOMP",
    "SUBSCRIBE",
    "UNSUBSCRIBE",
    "PINGREQ",
    "DISCONNECT",
    "AUTH",
];
