//! The control characters of LIS1-A, none of which the text of a frame may contain.
//! A receiver can accept the header and refuse the results, so only a whole transfer is a delivery.

use super::event::Purpose::{Delivery, Probe};
use super::event::{Awaited, Exchange, ExchangeEvent, Grammar, Role};
use super::rejection::Rejection;
use crate::astm::{ACK, ENQ, EOT, NAK, STX};
use crate::cursor::Step;

pub(super) struct Astm;

impl Grammar for Astm {
    fn step(&mut self, bytes: &[u8], exchange: &mut Exchange<'_>) -> Step {
        for byte in bytes {
            let sends = exchange.role != Role::Server;
            let answers = exchange.role != Role::Client;
            match (*byte, *exchange.awaited) {
                (ENQ, _) => exchange.request(Awaited::Probe),
                (STX, _) => exchange.request(Awaited::Frame),
                (ACK, Awaited::Frame) if answers => {
                    exchange.accept(Probe);
                    *exchange.awaited = Awaited::NextFrame;
                }
                (NAK, Awaited::Frame) if answers => {
                    exchange.reject(Probe, Rejection::Astm);
                    *exchange.awaited = Awaited::Repetition;
                }
                (EOT, Awaited::NextFrame) if sends => {
                    end(ExchangeEvent::Accepted(Delivery), exchange)
                }
                (EOT, Awaited::Repetition) if sends => end(
                    ExchangeEvent::Rejected(Delivery, Rejection::AstmTransfer),
                    exchange,
                ),
                // The sender has not waited for the last answer.
                (EOT, Awaited::Frame) if sends => exchange.request(Awaited::Answer),
                (ACK, Awaited::Answer) => exchange.accept(Delivery),
                // A receiver that wants the line answers a frame with EOT.
                (ACK | EOT, _) => exchange.answer_without_result(Probe),
                (NAK, _) => exchange.reject(Probe, Rejection::Astm),
                _ => {}
            }
        }
        Step::pass(bytes.len())
    }
}

/// The sender's EOT makes the receiver's last answer final.
fn end(result: ExchangeEvent<'_>, exchange: &mut Exchange<'_>) {
    *exchange.awaited = Awaited::Nothing;
    (exchange.found)(result);
}
