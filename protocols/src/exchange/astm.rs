//! The control characters of LIS1-A, none of which the text of a frame may contain.

use super::event::{Awaited, Exchange, Grammar};
use super::rejection::Rejection;
use crate::astm::{ACK, ENQ, EOT, NAK, STX};
use crate::cursor::Step;

pub(super) struct Astm;

impl Grammar for Astm {
    fn step(&mut self, bytes: &[u8], exchange: &mut Exchange<'_>) -> Step {
        for byte in bytes {
            let is_frame_awaited = *exchange.awaited == Awaited::Answer;
            match *byte {
                ENQ => exchange.request(Awaited::Handshake),
                STX => exchange.request(Awaited::Answer),
                ACK if is_frame_awaited => exchange.accept(),
                // A receiver that wants the line answers a frame with EOT.
                ACK | EOT => exchange.answer_without_result(),
                NAK => exchange.reject(Rejection::Astm),
                _ => {}
            }
        }
        Step::pass(bytes.len())
    }
}
