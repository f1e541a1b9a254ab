//! `ward device show` and `diagnose`.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use common::reason::Reason::{Denied, DeviceNotFound};
use common::text::{counted, first_of, size};
use common::time::age;
use inventory::containment::order_lines;
use inventory::{Detail, Diagnosis, Field, Peer, Row, Snapshot, collector_client};
use kms_client::Client;
use routes::FROM_ANY;
use serde::Serialize;
use sys::terminal::visible_value;

use super::contain::{self, ContainmentView};
use super::observed::ObservedView;
use super::plaintext;
use super::routes::{self as device_routes, DeviceRoute};
use crate::error::{Failure, Reason};
use crate::file_routes::AllRoutesOption;
use crate::known_device::with_nearest;
use crate::local_order_text;
use crate::notices::print_notices;
use crate::output::{Format, Output, print, print_note};
use crate::route::DeviceName;
use crate::text::Table;
use crate::text::shown_identity;
use crate::time::{formatted, local, local_or};

/// A device, by whatever a person knows of it.
#[derive(Args, Debug)]
pub(crate) struct AnyName {
    /// Its id, asset number, serial number, MAC or IP address; or `?ADDRESS` of an unknown host.
    #[arg(value_name = "DEVICE", value_parser = NonEmptyStringValueParser::new())]
    name: String,
}

impl AnyName {
    /// Reads what is known of the device. An id comes before every other name.
    async fn load(&self, client: &Client) -> Result<Detail, Failure> {
        let is_id = self.name.parse::<DeviceName>().is_ok();
        let by_id = if is_id {
            Detail::load(client, &self.name)
                .await
                .map_err(Failure::from)
        } else {
            let sentence = "no device or host has this name; see `ward device list`";
            let reason = Reason::parse(DeviceNotFound.as_str());
            Err(Failure::new(reason, sentence).into_wrong_usage())
        };
        let failure = match by_id {
            Err(failure) if failure.reason().is(DeviceNotFound) => failure,
            found => return found,
        };
        let (declared, observed) = match Box::pin(Snapshot::load_halves(client)).await {
            Ok(halves) => halves,
            // Without permission to list devices, only ids are known.
            Err(error) if is_id || error.reason() == Denied => return Err(failure),
            // No node has said that there is no such device.
            Err(error) => return Err(error.into()),
        };
        let snapshot = Snapshot::join(&declared, &observed);
        let rows = snapshot.rows.iter().filter(|row| is_named(row, &self.name));
        match *rows.map(|row| row.id.as_str()).collect::<Vec<_>>() {
            [] => Err(with_nearest(client, &self.name, failure).await),
            [id] => {
                let collector = declared.collector.as_ref();
                let collector = collector
                    .map(|it| collector_client(client, it))
                    .transpose()?;
                Ok(Box::pin(Detail::observe(&declared, collector.as_ref(), id)).await?)
            }
            ref ids => {
                let ids = first_of(ids, 5);
                let sentence = format!("several devices have this name; use one of the ids: {ids}");
                Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
            }
        }
    }
}

fn is_named(row: &Row, name: &str) -> bool {
    let declared = [Field::AssetNumber, Field::Serial, Field::Mac].map(|it| row.declared.get(it));
    let sources = row.routes.iter().flat_map(|route| &route.from);
    let sources = sources.map(|source| source.trim_end_matches("/32"));
    let sources = sources.filter(|source| *source != FROM_ANY);
    if name.starts_with('?') {
        return row.id == name;
    }
    let mut names = [row.id.as_str(), &row.address]
        .into_iter()
        .chain(declared)
        .chain(sources);
    !name.is_empty() && names.any(|it| it.eq_ignore_ascii_case(name))
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    name: &AnyName,
    all: AllRoutesOption,
) -> Result<(), Failure> {
    let (detail, plain) = futures::join!(Box::pin(name.load(client)), client.list_policies());
    let detail = detail?;
    let plain = plaintext::orders(plain);
    if !detail.row.is_enrolled() {
        print_notices(&detail.notices, format);
        let diagnosis = DiagnosisView::from(&detail);
        return print(
            format,
            &HostDescription {
                diagnosis,
                detail: &detail,
            },
        );
    }
    let mut view = Box::pin(contain::describe(client, &detail.row.id)).await?;
    print_notices(&detail.notices, format);
    view.report = view.report.map(|device| {
        let device = device.with_observed(&detail.row, ObservedView::detailed(&detail));
        device.in_plain(plain.as_ref())
    });
    for (gateway, order) in &detail.local_orders {
        let sentence = local_order_text::sentence(gateway, order);
        view.warnings.push(sentence);
    }

    // Nodes before 0.5.0 have no register.
    if let Ok(register) = client.register(Some(&detail.row.id)).await {
        let sentence = |case| format!("it is under a legal hold for {case:?}");
        view.warnings
            .extend(register.cases().held.iter().map(sentence));
    }

    let mut routes = None;
    if all.applies() {
        let in_files = all.load(client, Some(&detail.row.id)).await?;
        routes = Some(device_routes::all(&detail.row, in_files));
    }
    print(
        format,
        &Description {
            view,
            routes,
            detail,
        },
    )
}

/// Prints why a device does not get through, and what to do.
pub(super) async fn diagnose(
    client: &Client,
    format: Format,
    name: &AnyName,
) -> Result<(), Failure> {
    let mut detail = Box::pin(name.load(client)).await?;
    print_notices(&detail.notices, format);

    Box::pin(segments::care::diagnose(client, &mut detail)).await;
    print(format, &DiagnosisView::from(&detail))?;
    // A host that is not enrolled has none.
    if let Ok(orders) = Box::pin(contain::describe(client, &detail.row.id)).await {
        orders.warnings.into_iter().for_each(print_note);
    }
    Ok(())
}

#[derive(Serialize)]
struct DiagnosisView<'a> {
    device_id: &'a str,
    #[serde(flatten)]
    diagnosis: &'a Diagnosis,
}

impl<'a> From<&'a Detail> for DiagnosisView<'a> {
    fn from(detail: &'a Detail) -> Self {
        Self {
            device_id: &detail.row.id,
            diagnosis: &detail.diagnosis,
        }
    }
}

/// A host that is not enrolled: only what was observed.
#[derive(Serialize)]
#[serde(transparent)]
struct HostDescription<'a> {
    diagnosis: DiagnosisView<'a>,
    #[serde(skip)]
    detail: &'a Detail,
}

impl Output for HostDescription<'_> {
    fn text(&self) -> String {
        observed(self.detail)
    }
}

impl Output for DiagnosisView<'_> {
    fn text(&self) -> String {
        let Diagnosis { why, advice, .. } = self.diagnosis;
        format!(
            "{}\n{}\n",
            visible_value(why),
            visible_value(&advice.to_string())
        )
    }
}

#[derive(Serialize)]
struct Description {
    #[serde(flatten)]
    view: ContainmentView,
    /// Of every origin; only at a terminal and with --all-routes.
    #[serde(skip_serializing_if = "Option::is_none")]
    routes: Option<Vec<DeviceRoute>>,
    #[serde(skip)]
    detail: Detail,
}

impl Output for Description {
    fn text(&self) -> String {
        let detail = &self.detail;
        let mut text = declared(&self.view);
        text += &match &self.routes {
            Some(routes) => device_routes::tables(routes),
            None => device_routes::released_table(&detail.row),
        };
        if !detail.is_observed {
            return text;
        }
        format!("{text}\n{}", observed(detail))
    }
}

fn observed(detail: &Detail) -> String {
    let sections = [
        summary(detail),
        alarms(detail),
        comparison(detail),
        conversations(detail),
        facts(detail),
        certificates(detail),
        events(detail),
    ];
    let sections: Vec<_> = sections.into_iter().filter(|it| !it.is_empty()).collect();
    sections.join("\n")
}

fn declared(view: &ContainmentView) -> String {
    let mut text = view.report.text();
    for warning in &view.warnings {
        text += &format!("{}\n", visible_value(warning));
    }
    let orders = order_lines(view.containment_history.as_deref().unwrap_or_default());
    if !orders.is_empty() {
        let orders = orders.into_iter();
        let rows = orders.map(|order| {
            [
                local(order.time_ms),
                order.action,
                shown_identity(&order.by),
                order.case,
            ]
        });
        text += &format!("\n{}", table(["CONTAINMENT", "ORDER", "BY", "CASE"], rows));
    }
    text
}

fn summary(detail: &Detail) -> String {
    let row = &detail.row;
    let seen = |ms| if ms == 0 { String::new() } else { local(ms) };
    let sourced = |value: &str, source: &str| match value {
        "" => String::new(),
        _ => format!("{value} ({source})"),
    };
    let class = row.class.clone().unwrap_or_default();
    let twins = row
        .observed
        .as_ref()
        .map(|it| it.same_hardware_as.join(", "));
    let last_metre = match row.last_metre {
        Some(inventory::LastMetre::Cable) => "its own cable to a box",
        Some(inventory::LastMetre::Network) => "a network",
        None => "",
    };
    let lines = [
        ("now", detail.diagnosis.why.clone()),
        ("what it is", sourced(&row.what, row.what_source.as_str())),
        ("fingerprint", row.fingerprint().to_owned()),
        ("class", class.name),
        ("class criticality", class.criticality),
        ("class kind", class.kind),
        ("of its model", of_model(row)),
        ("note", row.identity_notes.join(" ")),
        ("address", row.address.clone()),
        ("first seen", seen(row.first_seen_ms)),
        ("last seen", seen(row.last_seen_ms)),
        ("protected", row.protected.to_owned()),
        ("last metre", last_metre.to_owned()),
        ("not covered", row.protection_note.to_owned()),
        ("same hardware as", twins.unwrap_or_default()),
    ];
    let lines = lines.iter().filter(|(_, value)| !value.is_empty());
    let line = |(name, value): &(_, String)| format!("{name:<17} {}\n", visible_value(value));
    lines.map(line).collect()
}

fn of_model(row: &inventory::Row) -> String {
    let fields = inventory::Field::OF_MODEL.into_iter();
    let declared = fields.filter(|field| !row.of_model(*field).is_empty());
    let parts = declared.map(|field| format!("{}: {}", field.spaced_name(), row.of_model(field)));
    Vec::from_iter(parts).join("; ")
}

fn alarms(detail: &Detail) -> String {
    let alarms = detail.row.observed.iter().flat_map(|it| &it.alarms);
    let rows = alarms.map(|it| [minute(it.time_ms), it.severity.clone(), it.sentence.clone()]);
    table(["ALARM", "SEVERITY", "WHY"], rows)
}

fn comparison(detail: &Detail) -> String {
    let compared = detail.comparison.iter();
    let rows = compared.filter(|it| !it.observed.is_empty()).map(|value| {
        let name = value.field.as_str();
        let note = if value.differs { "differs" } else { "" };
        [
            &*name.replace('_', " "),
            &value.declared,
            &value.observed,
            note,
        ]
        .map(str::to_owned)
    });
    table(["FIELD", "DECLARED", "OBSERVED", ""], rows)
}

fn conversations(detail: &Detail) -> String {
    let cells = |peer: &Peer| {
        let through = peer.conversation.clone().unwrap_or_default();
        let is_reverse = through.id.is_some_and(|id| id.reverse);
        // Counters arrive later than the conversation.
        let volume = (through.bytes_24h > 0).then(|| {
            format!(
                "{} in {}",
                size(through.bytes_24h),
                counted(through.flows_24h, "flow")
            )
        });
        let rejections = through.answers.filter(|answers| answers.rejections > 0);
        let rejections = rejections.map(|answers| answers.rejections.to_string());
        let path = [through.edge, through.core, through.server];
        let path: Vec<_> = path.into_iter().filter(|it| !it.is_empty()).collect();
        [
            format!(
                "{}{}",
                peer.label(),
                if is_reverse { " (connects to it)" } else { "" }
            ),
            peer.protocol.clone(),
            first_of(&through.message_kinds, 4),
            path.join(" → "),
            age(peer.last_seen_ms, detail.now_ms),
            volume.unwrap_or_default(),
            peer.protection.label().to_owned(),
            rejections.unwrap_or_default(),
        ]
    };
    let heading = [
        "TALKS TO",
        "PROTOCOL",
        "MESSAGES",
        "PATH",
        "LAST",
        "24 HOURS",
        "PROTECTED",
        "REJECTED",
    ];
    table(heading, detail.row.peers.iter().map(cells))
}

fn facts(detail: &Detail) -> String {
    let rows = detail.facts.iter().map(|fact| {
        let first = minute(fact.first_seen_ms);
        let last = minute(fact.last_seen_ms);
        [&fact.name, &fact.value, &fact.source, &first, &last].map(String::clone)
    });
    table(["FACT", "VALUE", "SOURCE", "FIRST SEEN", "LAST SEEN"], rows)
}

fn certificates(detail: &Detail) -> String {
    let rows = detail.certificates.iter().filter_map(|observed| {
        let it = observed.certificate.clone()?;
        Some([
            it.usage,
            it.subject,
            minute(it.not_after_ms),
            observed.source.clone(),
        ])
    });
    table(["CERTIFICATE", "SUBJECT", "ENDS", "SOURCE"], rows)
}

fn events(detail: &Detail) -> String {
    let latest = detail.events.iter().take(EVENTS_SHOWN_MAX);
    let rows = latest.map(|it| [minute(it.time_ms), it.message.clone()]);
    table(["LATEST EVENTS", ""], rows)
}

/// Empty without rows.
fn table<const N: usize>(heading: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let mut rows = rows.peekable();
    if rows.peek().is_none() {
        return String::new();
    }
    let mut table = Table::new(&heading);
    rows.for_each(|cells| table.row(cells));
    table.text()
}

fn minute(time_ms: u64) -> String {
    local_or(time_ms, formatted(time_ms, "%Y-%m-%d %H:%M"))
}

const EVENTS_SHOWN_MAX: usize = 10;
