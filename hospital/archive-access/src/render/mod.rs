//! Decrypted objects as lines for people. No line has a character that a terminal would obey, and
//! what cannot be read as its protocol is a hex dump.

mod dicom;
#[cfg(test)]
mod tests;

use std::iter::once;

use archive::reader::ObjectInfo;
use common::local_time::local;
use common::text::counted;
use protocols::hl7::message::decoded_segments;
use protocols::mqtt::packet::{Packet, Version};
use protocols::protocol::Protocol;
use sys::terminal::visible_value;

use crate::selection::label;

pub type Lines<'a> = Box<dyn Iterator<Item = String> + 'a>;

/// One line about an object of which `bytes` were decrypted.
pub fn heading(object: &ObjectInfo, bytes: usize) -> String {
    let kind = format!("{} {}", object.protocol, label(object, "message"));
    let heading = format!(
        "# {}, {} {}, {}, {}{}",
        local(object.time_ms()),
        object.device,
        object.direction,
        kind.trim_end(),
        counted(bytes as u64, "byte"),
        if object.complete { "" } else { ", incomplete" },
    );
    visible_value(&heading).into_owned()
}

/// The lines of an object's bytes; `version` is that of its flow, if that is of MQTT and known.
pub fn lines<'a>(protocol: &str, bytes: &'a [u8], version: Option<Version>) -> Lines<'a> {
    let lines = match protocol.parse() {
        Ok(Protocol::Hl7) => Some(hl7(bytes)),
        Ok(Protocol::Dicom) => dicom::lines(bytes).map(|it| Box::new(it.into_iter()) as Lines<'_>),
        Ok(Protocol::Mqtt) => mqtt(bytes, version),
        Ok(Protocol::Http) => Some(http(bytes)),
        Ok(Protocol::Astm) => Some(astm(bytes)),
        Ok(Protocol::Tls | Protocol::Tcp | Protocol::Udp) | Err(_) => None,
    };
    lines.unwrap_or_else(|| hex_dump(bytes))
}

fn hl7(bytes: &[u8]) -> Lines<'_> {
    let segments = decoded_segments(bytes).into_iter();
    Box::new(segments.map(|segment| visible_value(&segment).into_owned()))
}

fn mqtt(mut bytes: &[u8], version: Option<Version>) -> Option<Lines<'_>> {
    let mut packets = Vec::new();
    while !bytes.is_empty() {
        let (packet, rest) = Packet::split(bytes)?;
        packets.push(packet);
        bytes = rest;
    }
    let lines = packets.into_iter().flat_map(move |packet| {
        let Some(publish) = packet.publish(version.unwrap_or(Version::V3)) else {
            return once(packet.name.to_owned()).chain(hex_dump(packet.body));
        };
        let mut line = format!("PUBLISH {}, QoS {}", escaped(publish.topic), publish.qos);
        if publish.retain {
            line += ", retained";
        }
        if !publish.properties.is_empty() {
            line += &format!(", properties {}", publish.properties.escape_ascii());
        }
        if version.is_none() {
            line += ", version unknown: in MQTT 5 the first bytes are not of the payload";
        }
        once(line).chain(text_or_hex_dump(publish.payload))
    });
    Some(Box::new(lines))
}

fn http(bytes: &[u8]) -> Lines<'_> {
    match memchr::memmem::find(bytes, b"\r\n\r\n") {
        Some(at) => {
            let (head, body) = bytes.split_at(at + 4);
            Box::new(text(head).chain(text_or_hex_dump(body)))
        }
        None => text_or_hex_dump(bytes),
    }
}

/// A frame a line, with control characters by their names, as the manuals of analysers have them.
fn astm(bytes: &[u8]) -> Lines<'_> {
    let names = [
        (0x02, "<STX>"),
        (0x03, "<ETX>"),
        (0x04, "<EOT>"),
        (0x05, "<ENQ>"),
        (0x06, "<ACK>"),
        (0x0d, "<CR>"),
        (0x15, "<NAK>"),
        (0x17, "<ETB>"),
    ];
    let lines = bytes.split_inclusive(|byte| b"\n\x05".contains(byte));
    Box::new(lines.map(move |line| {
        let mut named = Vec::new();
        for byte in without_line_end(line) {
            match names.iter().find(|(known, _)| known == byte) {
                Some((_, name)) => named.extend_from_slice(name.as_bytes()),
                None => named.push(*byte),
            }
        }
        escaped(&named)
    }))
}

fn text_or_hex_dump(bytes: &[u8]) -> Lines<'_> {
    if is_text(bytes) {
        text(bytes)
    } else {
        hex_dump(bytes)
    }
}

/// Whether at most one byte in ten would be escaped.
fn is_text(bytes: &[u8]) -> bool {
    let is_control = |byte: &&u8| byte.is_ascii_control() && !byte.is_ascii_whitespace();
    let invalid: usize = bytes.utf8_chunks().map(|it| it.invalid().len()).sum();
    (invalid + bytes.iter().filter(is_control).count()) * 10 <= bytes.len()
}

fn text(bytes: &[u8]) -> Lines<'_> {
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    Box::new(lines.map(|line| escaped(without_line_end(line))))
}

fn without_line_end(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\r\n").unwrap_or(line);
    line.strip_suffix(b"\n").unwrap_or(line)
}

fn hex_dump(bytes: &[u8]) -> Lines<'_> {
    Box::new(bytes.chunks(16).enumerate().map(|(number, row)| {
        let digits: Vec<_> = row.chunks(2).map(hex::encode).collect();
        let letter = |byte: &u8| match byte {
            b' '..=b'~' => char::from(*byte),
            _ => '.',
        };
        let letters: String = row.iter().map(letter).collect();
        format!("{:08x}  {:<39}  {letters}", number * 16, digits.join(" "))
    }))
}

/// UTF-8, with other bytes as `\xfc`.
fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text += &visible_value(chunk.valid());
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}
