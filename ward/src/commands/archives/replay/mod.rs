//! `ward archive replay`: sends archived HL7 messages or DICOM images of a device again.

mod progress;
mod summary;
mod tls;

use std::path::PathBuf;
use std::time::Duration;

use archive::reader::Archive;
use archive_access::reading::{Decryptor, Reading};
use archive_access::replay::{Options, Part, Plan, Receiver, Sender};
use archive_access::selection::Selection;
use clap::Args;
use common::archive_read::Purpose;
use common::error::Error;
use envelope::id::ObjectId;
use net::address::HostPort;
use protocols::protocol::Protocol;

use self::summary::PlanView;
use super::known_devices;
use super::open::archive;
use super::reason::ReasonArgument;
use super::selection::{period, protocol_parser, warn_of_unknown_kinds};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::commands::confirm::is_at_terminal;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note, prompt};
use crate::route::DeviceName;
use crate::time::TypedTime;

/// What to send, where to, and how.
#[derive(Args, Debug)]
pub(crate) struct ReplayArguments {
    /// The device whose messages are sent.
    #[arg(long, value_name = "ID")]
    device: DeviceName,
    /// From this local time on: 14:00, "yesterday 14:00", 2026-12-01, 2026-12-24T14:00+01:00.
    #[arg(long, value_name = "TIME")]
    from: TypedTime,
    /// Before this time; a date alone includes that day [default: now].
    #[arg(long = "to", alias = "until", value_name = "TIME")]
    until: Option<TypedTime>,
    /// The receiver.
    #[arg(long = "receiver", value_name = "HOST:PORT", value_parser = parse_receiver)]
    to: HostPort,
    /// Only this kind of message: ORU^R01, ORU. May be repeated.
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    message: Vec<String>,
    /// Only this protocol, for a device that has sent both.
    #[arg(long, ignore_case = true)]
    #[arg(value_parser = protocol_parser(&[Protocol::Hl7, Protocol::Dicom]))]
    protocol: Option<Protocol>,
    /// Also send orders (ORM, RDE …), batches and unknown kinds. A second order can harm a patient.
    #[arg(long)]
    include_orders: bool,
    /// Messages a second, at most.
    #[arg(long = "rate", value_name = "N", default_value = "20", value_parser = parse_rate)]
    interval: Duration,
    /// How long to wait for the receiver and for each answer.
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=3_600))]
    timeout: u64,
    /// Connect anew for each message, for a receiver that closes after one.
    ///
    /// Also for a receiver that names one control id in all its answers.
    #[arg(long)]
    connection_per_message: bool,
    /// Expect no acknowledgements, for an HL7 receiver that sends none.
    ///
    /// Also for a receiver that answers only one message of a batch. An error answer still stops
    /// the replay; a reset after a message only gives a warning.
    #[arg(long)]
    no_answers: bool,
    /// Send only this object, such as one that was refused.
    ///
    /// A batch is sent whole.
    #[arg(long, value_name = "OBJECT_ID", overrides_with_all = ["after", "start_at", "only"])]
    only: Option<ObjectId>,
    /// Continue a replay that has stopped, behind this object.
    #[arg(long, value_name = "OBJECT_ID", overrides_with_all = ["after", "start_at"])]
    after: Option<ObjectId>,
    /// Continue a replay that has stopped, with this object.
    #[arg(long, value_name = "OBJECT_ID", overrides_with_all = ["after", "start_at"])]
    start_at: Option<ObjectId>,
    /// Show what would be sent, and send nothing.
    #[arg(long)]
    dry_run: bool,
    /// Send without asking.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    reason: ReasonArgument,
    /// Send without TLS; the audit log records it.
    #[arg(long, conflicts_with_all = ["ca", "cert", "server_name"])]
    plaintext: bool,
    /// The receiver's authority, or its self-signed certificate, as PEM [default: the system's].
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The name in the receiver's certificate [default: the host of --receiver].
    #[arg(long, value_name = "NAME")]
    server_name: Option<String>,
    /// A client certificate with its issuers, as PEM.
    #[arg(long, value_name = "FILE", requires = "key")]
    cert: Option<PathBuf>,
    /// The private key of --cert, as PEM.
    #[arg(long, value_name = "FILE", requires = "cert")]
    key: Option<PathBuf>,
    /// The DICOM title of the receiver [default: the one that the device called].
    #[arg(long, value_name = "TITLE", value_parser = parse_title)]
    called_ae: Option<String>,
    /// The DICOM title to call as [default: the device's].
    #[arg(long, value_name = "TITLE", value_parser = parse_title)]
    calling_ae: Option<String>,
}

/// Shows the plan, asks, and sends; exit code 0 means that nothing was refused or is unconfirmed.
pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &ReplayArguments,
) -> Result<(), Failure> {
    let archive = archive(global)?;
    let tls = (!arguments.plaintext).then(|| tls::client(arguments));
    let receiver = Receiver {
        address: arguments.to.clone(),
        tls: tls.transpose()?,
        timeout: Duration::from_secs(arguments.timeout),
    };
    let plan = plan(&archive, arguments)?;
    let view = PlanView {
        device: arguments.device.as_str(),
        destination: arguments.to.to_string(),
        plaintext: arguments.plaintext,
        summary: &plan.summary,
    };
    if arguments.dry_run {
        return print(global.format(), &view);
    }
    let client = client(global)?;
    print_note(view.text().trim_end());
    if plan.objects.is_empty() {
        let sentence = "nothing was sent: check device, period and kinds with `ward archive list`";
        return match arguments.after {
            // The replay had stopped at its last message.
            Some(_) => Ok(()),
            None => Err(Failure::new(Reason::INVALID_ARGUMENT, sentence)),
        };
    }
    if !arguments.yes {
        confirm()?;
    }
    let reading = Reading::new(&client, Purpose::Replay, arguments.reason.text());
    let reading = reading.sent_to(arguments.to.to_string(), arguments.plaintext);
    let reading = reading.of(&plan.objects);
    let sender = Sender::new(&plan, &receiver, Decryptor::new(&archive, &reading));
    progress::send_all(global.format(), arguments, &plan.objects, sender).await
}

fn plan(archive: &Archive, arguments: &ReplayArguments) -> Result<Plan, Failure> {
    let device = arguments.device.as_str();
    let period = period(Some(&arguments.from), arguments.until.as_ref())?;
    let mut query = Plan::query(device, period.range());
    query.protocol = arguments.protocol.map(|it| it.as_str().to_owned());
    query.messages.clone_from(&arguments.message);
    let selection = Selection::read(archive, &query)?;
    warn_of_unknown_kinds(&selection.kinds);
    if selection.objects.is_empty() && selection.damage.is_empty() {
        known_devices::check(archive, device);
    }
    let options = Options {
        part: match (arguments.after, arguments.start_at, arguments.only) {
            (Some(id), _, _) => Part::After(id),
            (_, Some(id), _) => Part::StartAt(id),
            (_, _, Some(id)) => Part::Only(id),
            (None, None, None) => Part::All,
        },
        include_orders: arguments.include_orders,
        connection_per_message: arguments.connection_per_message,
        no_answers: arguments.no_answers,
        called_ae: arguments.called_ae.clone(),
        calling_ae: arguments.calling_ae.clone(),
    };
    Ok(Plan::new(archive, selection, options)?)
}

fn confirm() -> Result<(), Failure> {
    let sentence = if is_at_terminal() {
        let answer = prompt("To send them, type yes: ")?;
        if answer.trim().eq_ignore_ascii_case("yes") {
            return Ok(());
        }
        "nothing was sent: the answer was not yes"
    } else {
        "nothing was sent: there is no terminal to ask at; add --yes to send this"
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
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
