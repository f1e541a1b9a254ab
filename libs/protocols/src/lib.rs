//! HL7, DICOM, MQTT, ASTM and HTTP, as devices use them: where messages end, whether a route's
//! rules allow them, and which names peers give themselves. No I/O, no clock: the archive and the
//! gateway feed bytes.

pub mod astm;
pub mod charset;
mod cursor;
pub mod dicom;
pub mod exchange;
pub mod filter;
pub mod filters;
pub mod framer;
pub mod hl7;
pub mod http;
pub mod labels;
pub mod message_framer;
pub mod mqtt;
pub mod names;
pub mod path;
pub mod protocol;
pub mod responses;
pub mod rules;
#[doc(hidden)]
pub mod testing;
pub mod text;
pub mod topic;
