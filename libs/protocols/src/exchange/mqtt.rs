//! The type of each packet, and the return or reason code of an answer (MQTT 3.1.1 and 5).

use super::event::Purpose::{Delivery, Probe};
use super::event::{Awaited, Exchange, Grammar};
use super::rejection::Rejection;
use crate::cursor::Step;
use crate::mqtt::{name_of, remaining_length};

#[derive(Default)]
pub(super) struct Mqtt {
    has_begun: bool,
}

impl Grammar for Mqtt {
    fn step(&mut self, bytes: &[u8], exchange: &mut Exchange<'_>) -> Step {
        let may_come =
            |name: &&str| self.has_begun || matches!(*name, "CONNECT" | "CONNACK" | "AUTH");
        let Some(name) = name_of(bytes[0]).filter(may_come) else {
            return Step::End;
        };
        let mut ends = 2..=bytes.len().min(HEADER_BYTES_MAX);
        let (header_bytes, length) =
            match ends.find_map(|end| Some((end, remaining_length(&bytes[1..end])?))) {
                Some((end, length)) => (end, length as usize),
                None if bytes.len() < HEADER_BYTES_MAX => return Step::Short,
                None => return Step::End,
            };
        if matches!(name, "PUBLISH" | "SUBSCRIBE") {
            exchange.kind(name);
        }
        match name {
            "PUBLISH" if bytes[0] & QOS_BITS != 0 => exchange.request(Awaited::Answer),
            "CONNECT" | "PINGREQ" | "SUBSCRIBE" if *exchange.awaited == Awaited::Nothing => {
                exchange.request(Awaited::Probe)
            }
            "PINGRESP" => exchange.answer_without_result(Probe),
            "CONNACK" | "PUBACK" | "PUBREC" | "SUBACK" | "DISCONNECT"
                if length <= ANSWER_BYTES_MAX =>
            {
                let Some(body) = bytes[header_bytes..].get(..length) else {
                    return Step::Short;
                };
                describe(name, body, exchange);
            }
            _ => {}
        }
        self.has_begun = true;
        Step::pass(header_bytes + length)
    }
}

fn describe(name: &'static str, body: &[u8], exchange: &mut Exchange<'_>) {
    let purpose = match name {
        "PUBACK" | "PUBREC" => Delivery,
        "DISCONNECT" => exchange.awaited.due().unwrap_or(Probe),
        _ => Probe,
    };
    match (name, body) {
        ("CONNACK", [0 | 1, code @ 1..=0xff, ..])
        | ("PUBACK" | "PUBREC", [_, _, code @ 0x80..=0xff, ..])
        | ("SUBACK", [_, _, .., code @ 0x80..=0xff])
        | ("DISCONNECT", [code @ 0x80..=0xff, ..]) => {
            exchange.reject(purpose, Rejection::Mqtt(name, *code))
        }
        ("CONNACK", [0 | 1, 0, ..]) | ("PUBACK" | "PUBREC" | "SUBACK", [_, _, ..]) => {
            exchange.accept(purpose)
        }
        _ => {}
    }
}

const QOS_BITS: u8 = 0b0110;
/// Type and flags, and a length of at most four bytes.
const HEADER_BYTES_MAX: usize = 5;
/// A longer answer is not read.
const ANSWER_BYTES_MAX: usize = 8 * 1024;
