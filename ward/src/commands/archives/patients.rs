//! `ward archive patients`: how many patients the messages of devices were about.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;

use archive::reader::Query;
use archive_access::patients::{Count, Patients, Unread};
use archive_access::reading::Reading;
use archive_access::selection::Selection;
use clap::Args;
use collector_api::event::EventKind;
use collector_api::v1;
use common::archive_read::Purpose;
use common::error::Error;
use common::text::{counted, grouped};
use common::time::{DAY_MS, MINUTE_MS};
use findings::Findings;
use kms_client::Client;
use serde::Serialize;

use super::merged::{Merged, PartialArgument};
use super::reason::parse_reason;
use super::search::report_progress;
use super::selection::{period, warn_of_payloads};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::out_file::{OutFile, file_name};
use crate::output::{Output, print, print_note};
use crate::route::DeviceName;
use crate::time::TypedTime;

/// Whose messages are read, and why.
#[derive(Args, Debug)]
pub(crate) struct PatientsArguments {
    /// Read what this device sent and was sent. May be repeated.
    #[arg(long, value_name = "ID", required_unless_present = "case")]
    device: Vec<DeviceName>,
    /// Read the messages of all devices of this case.
    #[arg(long, value_name = "CASE")]
    case: Option<String>,
    /// From this local time on: 14:00, "yesterday 14:00", 2026-12-01.
    #[arg(long, value_name = "TIME")]
    from: Option<TypedTime>,
    /// Before this time; a date alone includes that day.
    #[arg(long, value_name = "TIME")]
    to: Option<TypedTime>,
    /// Why you read it, for the audit log. Name no patient.
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: String,
    /// Write the identifiers as CSV to this file, which is replaced and which only you can read.
    #[arg(long, value_name = "FILE", value_parser = file_name())]
    out: Option<PathBuf>,
    #[command(flatten)]
    partial: PartialArgument,
}

/// Prints the numbers; only exit code 0 means that they are complete.
pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &PatientsArguments,
) -> Result<(), Failure> {
    let period = period(arguments.from.as_ref(), arguments.to.as_ref())?;
    let merged = Merged::open(global, &arguments.partial)?;
    let client = client(global)?;
    let mut devices: BTreeSet<_> = arguments.device.iter().map(ToString::to_string).collect();
    if let Some(id) = &arguments.case {
        let case = cases::load(&client, id).await?;
        if case.devices.is_empty() || !case.warnings.is_empty() {
            let sentence =
                "the case has no devices, or cannot be read in full: use --device instead";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        devices.extend(case.devices.into_keys());
    }
    // Before anything is decrypted.
    let file = arguments.out.as_deref().map(OutFile::create).transpose()?;
    let purpose = if file.is_some() {
        Purpose::Export
    } else {
        Purpose::Show
    };
    let reading = Reading::new(&client, purpose, &arguments.reason);
    let mut query = Query::default();
    query.period = Some(period.range());
    let selection = Selection::new(&merged.archives, query)?.of_devices(&devices);
    let mut patients = Patients::read(&client, &selection, reading, report_progress).await?;
    patients.add_unread(Unread::Archive, merged.unopened);
    match Box::pin(in_plain_text(&client, &devices, period.range())).await {
        Ok(devices) => patients.add_unread(Unread::Plaintext, devices),
        Err(error) => print_note(format_args!(
            "warning: plain text is not archived, and Ward cannot see if any was sent: {error}"
        )),
    }
    let count = &patients.count;
    match file {
        Some(mut file) if count.patients.is_some() => {
            file.append(&patients.csv())?;
            file.finish()?;
        }
        // An empty list would read as "nobody".
        Some(_) => print_note("warning: no file was written"),
        None => {}
    }
    let period = merged.suffix() + &period.suffix();
    print(global.format(), &PatientsView { count, period })?;
    warn_of_payloads(&count.shortfall.without_payloads);
    if count.is_complete {
        return Ok(());
    }
    Err(match patients.count.shortfall.first_error {
        Some(error) => Failure::from(error).of(INCOMPLETE),
        None => Failure::new(Reason::CHECK_FAILED, INCOMPLETE).and("there may be more patients"),
    })
}

/// How many of the devices may have sent past the tunnel. An event marks only its beginning,
/// up to a minute late, and an order lasts up to a day.
async fn in_plain_text(
    client: &Client,
    devices: &BTreeSet<String>,
    period: Range<u64>,
) -> Result<usize, Error> {
    let collector = Findings::connect(client).await?.collector;
    let listed = collector.list_events(v1::ListEventsRequest {
        kinds: vec![EventKind::PlaintextFallback.to_string()],
        since_ms: period.start.saturating_sub(DAY_MS),
        limit: EVENTS_MAX,
        ..v1::ListEventsRequest::default()
    });
    let listed = listed.await?;
    if listed.more {
        return Err(Error::invalid(
            "there are too many events; name a later --from",
        ));
    }
    let end_ms = period.end.saturating_add(MINUTE_MS);
    let events = listed.events.iter().filter(|event| event.time_ms < end_ms);
    let ids: BTreeSet<_> = events.map(|event| &event.device_id).collect();
    Ok(devices.iter().filter(|id| ids.contains(id)).count())
}

#[derive(Serialize)]
struct PatientsView<'a> {
    #[serde(flatten)]
    count: &'a Count,
    #[serde(skip)]
    period: String,
}

impl Output for PatientsView<'_> {
    fn text(&self) -> String {
        let count = self.count;
        let patients = match count.patients {
            Some(number) if count.is_complete => counted(number, "patient"),
            Some(number) => format!("at least {}", counted(number, "patient")),
            None => "an unknown number of patients".to_owned(),
        };
        let mut text = format!(
            "{patients}{}\n{} read, including answers; {} without an identifier\n",
            self.period,
            counted(count.messages, "message"),
            grouped(count.messages_without_identifier),
        );
        for (what, number) in [
            (MATCHED, count.numbers_matched_without_authority),
            (SHARING, count.patients_sharing_a_number),
        ] {
            if number > 0 {
                text += &format!("{what}: {}\n", grouped(number));
            }
        }
        text.extend(count.shortfall.lines().map(|line| line + "\n"));
        text
    }
}

const EVENTS_MAX: u32 = 10_000;
const INCOMPLETE: &str = "the count is incomplete";
const MATCHED: &str = "numbers that are counted once, with and without their authority";
const SHARING: &str = "patients who share a number with another, and may be counted twice";
