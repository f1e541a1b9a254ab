//! What a replay sends, and how.

use envelope::id::ObjectId;

/// The default sends no orders, and awaits each answer.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub part: Part,
    /// Also send orders, batches and unknown kinds. A second order can harm a patient.
    pub include_orders: bool,
    /// For a receiver that closes after each message.
    pub connection_per_message: bool,
    /// For an HL7 receiver that sends no acknowledgements.
    pub no_answers: bool,
    /// The DICOM title of the receiver, in place of the one that the device called.
    pub called_ae: Option<String>,
    /// The DICOM title to call as, in place of the device's.
    pub calling_ae: Option<String>,
}

/// Which of the selected objects are sent.
#[derive(Clone, Copy, Debug, Default)]
pub enum Part {
    #[default]
    All,
    After(ObjectId),
    StartAt(ObjectId),
    Only(ObjectId),
}
