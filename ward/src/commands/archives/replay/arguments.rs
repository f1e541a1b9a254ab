//! The arguments of `ward archive replay`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use common::error::Error;
use envelope::id::ObjectId;
use net::address::HostPort;
use protocols::protocol::Protocol;

use crate::commands::archives::completeness::CompletenessArgument;
use crate::commands::archives::merged::PartialArgument;
use crate::commands::archives::reason::ReasonArgument;
use crate::commands::archives::search::{PeopleArgument, SearchArgument};
use crate::commands::archives::selection::protocol_parser;
use crate::receiver_tls::ReceiverTls;
use crate::route::DeviceName;
use crate::time::TypedTime;

/// What to send, where to, and how.
#[derive(Args, Debug)]
pub(crate) struct ReplayArguments {
    /// The device whose messages are sent.
    #[arg(long, value_name = "ID")]
    pub(super) device: DeviceName,
    /// From this local time on: 14:00, "yesterday 14:00", 2026-12-01, 2026-12-24T14:00+01:00.
    #[arg(long, value_name = "TIME")]
    pub(super) from: TypedTime,
    /// Before this time; a date alone includes that day [default: now].
    #[arg(long = "to", alias = "until", value_name = "TIME")]
    pub(super) until: Option<TypedTime>,
    /// The receiver.
    #[arg(long = "receiver", value_name = "HOST:PORT", value_parser = parse_receiver)]
    pub(super) to: HostPort,
    /// Only this kind of message: ORU^R01, ORU. May be repeated.
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    pub(super) message: Vec<String>,
    /// Only this protocol, for a device that has sent both.
    #[arg(long, ignore_case = true)]
    #[arg(value_parser = protocol_parser(&[Protocol::Hl7, Protocol::Dicom]))]
    pub(super) protocol: Option<Protocol>,
    #[command(flatten)]
    pub(super) search: SearchArgument,
    #[command(flatten)]
    pub(super) people: PeopleArgument,
    /// Also send orders (ORM, RDE …), batches and unknown kinds. A second order can harm a patient.
    #[arg(long)]
    pub(super) include_orders: bool,
    /// Messages a second, at most.
    #[arg(long = "rate", value_name = "N", default_value = "20", value_parser = parse_rate)]
    pub(super) interval: Duration,
    /// How long to wait for the receiver and for each answer.
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub(super) timeout: u64,
    /// Connect anew for each message, for a receiver that closes after one.
    ///
    /// Also for a receiver that names one control id in all its answers.
    #[arg(long)]
    pub(super) connection_per_message: bool,
    /// Expect no acknowledgements, for an HL7 receiver that sends none.
    ///
    /// Also for a receiver that answers only one message of a batch. An error answer still stops
    /// the replay; a reset after a message only gives a warning.
    #[arg(long)]
    pub(super) no_answers: bool,
    /// Send only this object, such as one that was refused.
    ///
    /// A batch is sent whole.
    #[arg(long, value_name = "OBJECT_ID", overrides_with_all = ["after", "start_at", "only"])]
    pub(super) only: Option<ObjectId>,
    /// Continue a replay that has stopped, behind this object.
    #[arg(long, value_name = "OBJECT_ID", overrides_with_all = ["after", "start_at"])]
    pub(super) after: Option<ObjectId>,
    /// Continue a replay that has stopped, with this object.
    #[arg(long, value_name = "OBJECT_ID", overrides_with_all = ["after", "start_at"])]
    pub(super) start_at: Option<ObjectId>,
    /// Show what would be sent, and send nothing.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Send without asking.
    #[arg(long)]
    pub(super) yes: bool,
    #[command(flatten)]
    pub(super) reason: ReasonArgument,
    /// Send without TLS; the audit log records it.
    #[arg(long, conflicts_with_all = ["ca", "cert", "server_name"])]
    pub(super) plaintext: bool,
    /// The receiver's authority, or its self-signed certificate, as PEM [default: the system's].
    #[arg(long, value_name = "FILE")]
    pub(super) ca: Option<PathBuf>,
    /// The name in the receiver's certificate [default: the host of --receiver].
    #[arg(long, value_name = "NAME")]
    pub(super) server_name: Option<String>,
    /// A client certificate with its issuers, as PEM.
    #[arg(long, value_name = "FILE", requires = "key")]
    pub(super) cert: Option<PathBuf>,
    /// The private key of --cert, as PEM.
    #[arg(long, value_name = "FILE", requires = "cert")]
    pub(super) key: Option<PathBuf>,
    /// The DICOM title of the receiver [default: the one that the device called].
    #[arg(long, value_name = "TITLE", value_parser = parse_title)]
    pub(super) called_ae: Option<String>,
    /// The DICOM title to call as [default: the device's].
    #[arg(long, value_name = "TITLE", value_parser = parse_title)]
    pub(super) calling_ae: Option<String>,
    #[command(flatten)]
    pub(super) partial: PartialArgument,
    #[command(flatten)]
    pub(super) completeness: CompletenessArgument,
}

impl ReplayArguments {
    pub(super) fn tls(&self) -> ReceiverTls<'_> {
        ReceiverTls {
            server_name: self.server_name.as_deref().unwrap_or(self.to.host()),
            ca: self.ca.as_deref(),
            own: self.cert.as_deref().zip(self.key.as_deref()),
        }
    }
}

fn parse_receiver(text: &str) -> Result<HostPort, Error> {
    if text.parse::<TypedTime>().is_ok() {
        return Err(Error::invalid(
            "that is a time: the period ends with --to, and --receiver is HOST:PORT",
        ));
    }
    let address = net::typed_address::parse(text.trim())?;
    match address.port() {
        0 => Err(Error::invalid("name the port that the receiver listens on")),
        _ => Ok(address),
    }
}

/// The time between two messages.
fn parse_rate(text: &str) -> Result<Duration, &'static str> {
    let rate = text.trim_end_matches("/s").parse::<f64>().ok();
    let rate = rate.filter(|rate| (0.001..=100_000.0).contains(rate));
    let rate = rate.ok_or("write a number from 0.001 to 100000, such as 20 or 0.5")?;
    Ok(Duration::from_secs_f64(1.0 / rate))
}

fn parse_title(text: &str) -> Result<String, &'static str> {
    let title = text.trim();
    let is_allowed = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'\\';
    if (1..=16).contains(&title.len()) && title.bytes().all(is_allowed) {
        Ok(title.to_owned())
    } else {
        Err("a title has 1 to 16 characters of ASCII, and no backslash")
    }
}
