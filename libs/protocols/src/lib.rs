//! HL7, DICOM, MQTT, ASTM and HTTP, as devices use them: where messages end, whether a route's
//! rules allow them, and which names peers give themselves. No I/O, no clock: the archive and the
//! gateway feed bytes.
//!
//! A *framer* finds where messages end, and never changes or stops bytes. A *filter* decides by a
//! route's rules whether a message is forwarded.
//!
//! # Where to change what
//!
//! * One protocol's framer or filter: its folder or file, such as `hl7/`
//! * What each framer implements: `framer.rs`
//! * What all framers share: `message_framer/`
//! * What all filters share: `filter.rs`
//! * A route's rules: `rules.rs`
//! * Which answers a gateway counts as positive: `exchange/`
//! * What a peer says about itself: `names/`
//! * Passwords in plain text: also `names/`, such as `names/ftp.rs`
//! * Which HL7 messages a replay treats as orders: `hl7/message.rs`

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
