//! The result of an association (PS3.8, 9.3), and the command and status of each message (PS3.7).
//! An accepted association alone accepts nothing: each image can still be refused.

use super::event::Purpose::{Delivery, Probe};
use super::event::{Awaited, Exchange, Grammar};
use super::rejection::Rejection;
use crate::cursor::Step;
use crate::dicom::Command;
use crate::dicom::association::Association;
use crate::dicom::dimse::is_warning;
use crate::dicom::headers::{
    A_ABORT, A_ASSOCIATE_AC, A_ASSOCIATE_RJ, A_ASSOCIATE_RQ, A_RELEASE_RP, A_RELEASE_RQ,
    FragmentHeader, HEADER_BYTES, P_DATA, PduHeader,
};

#[derive(Default)]
pub(super) struct Dicom {
    is_associated: bool,
    /// Bytes of the current P-DATA-TF that are still to come.
    data_left: u32,
    /// The command set whose fragments are coming.
    command: Command,
}

impl Grammar for Dicom {
    fn step(&mut self, bytes: &[u8], exchange: &mut Exchange<'_>) -> Step {
        let Some((header, rest)) = bytes.split_first_chunk() else {
            return Step::Short;
        };
        let step = if self.data_left == 0 {
            self.pdu(*header, bytes, exchange)
        } else {
            self.fragment(*header, rest, exchange)
        };
        step.unwrap_or(Step::End)
    }
}

impl Dicom {
    fn pdu(
        &mut self,
        header: [u8; HEADER_BYTES],
        bytes: &[u8],
        exchange: &mut Exchange<'_>,
    ) -> Option<Step> {
        let PduHeader { kind, length } = PduHeader::parse(header)?;
        self.is_associated |= matches!(kind, A_ASSOCIATE_RQ | A_ASSOCIATE_AC);
        if kind == P_DATA && self.is_associated {
            self.data_left = length;
            return Some(Step::pass(HEADER_BYTES));
        }
        let whole = HEADER_BYTES + length as usize;
        match (kind, bytes.get(..whole)) {
            (A_ASSOCIATE_RQ, _) => exchange.request(Awaited::Probe),
            (A_ASSOCIATE_AC, _) if whole > HELD_BYTES_MAX => exchange.answer_without_result(Probe),
            (P_DATA, _) => return None,
            (_, None) => return Some(Step::Short),
            (A_ASSOCIATE_AC, Some(pdu)) if accepts_no_context(pdu) => {
                exchange.reject(Delivery, Rejection::DicomContexts);
            }
            (A_ASSOCIATE_AC, _) => exchange.answer_without_result(Probe),
            (A_ASSOCIATE_RJ, Some([.., source, reason])) => {
                exchange.reject(Probe, Rejection::DicomAssociation(*source, *reason));
            }
            // Servers also abort associations that are merely idle.
            (A_ABORT, _) if *exchange.awaited != Awaited::Nothing => {
                exchange.reject(exchange.purpose(), Rejection::DicomAbort);
            }
            (A_ABORT | A_RELEASE_RQ | A_RELEASE_RP, _) => {}
            _ => return None,
        }
        Some(Step::pass(whole))
    }

    fn fragment(
        &mut self,
        header: [u8; HEADER_BYTES],
        rest: &[u8],
        exchange: &mut Exchange<'_>,
    ) -> Option<Step> {
        let fragment = FragmentHeader::parse(header)?;
        let whole = fragment.length.checked_add(HEADER_BYTES as u32)?;
        let data_left = self.data_left.checked_sub(whole)?;
        if fragment.is_command {
            if whole as usize > HELD_BYTES_MAX {
                return None;
            }
            let Some(body) = rest.get(..fragment.length as usize) else {
                return Some(Step::Short);
            };
            self.command.take(body);
            if fragment.is_last {
                describe(std::mem::take(&mut self.command), exchange);
            }
        } else if fragment.is_last && *exchange.awaited == Awaited::RestOfRequest {
            exchange.request(Awaited::Answer);
        }
        self.data_left = data_left;
        Some(Step::Pass(whole.into()))
    }
}

fn accepts_no_context(pdu: &[u8]) -> bool {
    Association::parse(pdu)
        .is_some_and(|answer| answer.contexts.iter().all(|context| context.result != 0))
}

fn describe(command: Command, exchange: &mut Exchange<'_>) -> Option<()> {
    let (info, has_data_set) = command.end()?;
    if let Some(kind) = info.name()?.strip_suffix("-RQ") {
        exchange.kind(kind);
        if PROBES.contains(&kind) {
            exchange.query();
        } else if has_data_set {
            exchange.request(Awaited::RestOfRequest);
        } else if kind != "C-CANCEL" {
            exchange.request(Awaited::Answer);
        }
        return Some(());
    }
    let purpose = if PROBES.contains(&info.name()?.trim_end_matches("-RSP")) {
        Probe
    } else {
        Delivery
    };
    match info.status? {
        // Cancelled, and pending.
        0xfe00 | 0xff00 | 0xff01 => exchange.answer_without_result(purpose),
        status if status == 0 || is_warning(status) => exchange.accept(purpose),
        status => exchange.reject(purpose, Rejection::DicomStatus(status)),
    }
    Some(())
}

/// A server that answers these may still store no image.
const PROBES: [&str; 5] = ["C-ECHO", "C-FIND", "C-GET", "C-MOVE", "N-GET"];

/// More than a command set, or an A-ASSOCIATE-AC with 128 contexts, has.
const HELD_BYTES_MAX: usize = 32 * 1024;
