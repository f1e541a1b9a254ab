//! `ward test-message`: a sender and a receiver of HL7, so that a route can be tried without a
//! device or a server.

mod receive;
mod send;
mod values;

use clap::Subcommand;

use crate::error::Failure;
use crate::output::Format;
use crate::runtime;

/// Which end to be.
#[derive(Debug, Subcommand)]
pub(crate) enum TestMessageVerb {
    /// Send one invented HL7 message, as a device would, and show the answer.
    ///
    /// It is an ORU^R01 for the patient TEST^PATIENT with the id TEST-1, and has the processing id
    /// T (training). Exits with 0 only if the answer is AA or CA, and names this message.
    Send(send::SendArguments),
    /// Acknowledge HL7 test messages and discard them, until Ctrl-C.
    ///
    /// Prints a line for each message, without its content. It listens only on loopback. So that no
    /// real message is lost, it rejects with AR each one whose processing id (MSH-11) is P for
    /// production, or is missing.
    Receive(receive::ReceiveArguments),
}

pub(super) fn run(format: Format, verb: &TestMessageVerb) -> Result<(), Failure> {
    match verb {
        TestMessageVerb::Send(arguments) => runtime::block_on(send::run(format, arguments)),
        TestMessageVerb::Receive(arguments) => runtime::block_on(receive::run(format, arguments)),
    }
}
