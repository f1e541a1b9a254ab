//! `ward class …`: names for fingerprints.

mod exchange;

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use common::text::{counted, first_of, nearest};
use inventory::{Class, Declared, Row, Snapshot, criticality_rank};
use kms_client::Client;
use segments::care;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::listing::count_line;
use crate::notices::{print_notices, print_warnings};
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;

/// What to do with classes.
#[derive(Debug, Subcommand)]
pub(crate) enum ClassVerb {
    /// List the fingerprints of all devices, with their names; the most frequent first.
    List,
    /// Name all devices with one fingerprint, also those that come later.
    ///
    /// Only the options that are given change. What is declared of a device itself comes first.
    #[command(alias = "set")]
    Edit(SetArguments),
    /// Remove the name of a fingerprint.
    #[command(alias = "delete")]
    Remove(ClassName),
    /// Write classes and answers to advisories' questions for other hospitals, without your data.
    Export(exchange::ExportArguments),
    /// Show another hospital's classes and answers as proposals, and accept some.
    Import(exchange::ImportArguments),
}

/// Which class.
#[derive(Args, Debug)]
pub(crate) struct ClassName {
    /// A device that has the fingerprint, or the fingerprint.
    #[arg(value_name = "DEVICE|FINGERPRINT")]
    class: String,
}

/// Which class, and what its devices are.
#[derive(Args, Debug)]
pub(crate) struct SetArguments {
    #[command(flatten)]
    class: ClassName,
    /// What they are, such as 'Mindray N Series'.
    #[arg(long, required_unless_present_any = ["vendor", "criticality", "kind"])]
    name: Option<String>,
    /// Their manufacturer.
    #[arg(long)]
    vendor: Option<String>,
    /// The criticality of those that have none declared: life-support, diagnostic, administrative.
    #[arg(long)]
    criticality: Option<String>,
    /// The kind of those that have none declared, such as monitor, pump or ventilator.
    #[arg(long)]
    kind: Option<String>,
}

pub(super) async fn run(global: &GlobalOptions, verb: ClassVerb) -> Result<(), Failure> {
    let client = &client(global)?;
    let format = global.format();
    match verb {
        ClassVerb::List => {
            let (declared, snapshot) = load(client, format).await?;
            let mut classes: Vec<_> = classes(&declared, &snapshot).into_values().collect();
            classes.sort_by_key(|class| std::cmp::Reverse(class.devices.len()));
            print(format, &ClassList(classes))
        }
        ClassVerb::Edit(arguments) => {
            let (declared, snapshot) = load(client, format).await?;
            let mut classes = classes(&declared, &snapshot);
            let class = find(&mut classes, &snapshot, &arguments.class.class)?;
            let view = set(client, &snapshot, class, arguments).await?;
            print(format, &view)
        }
        ClassVerb::Remove(name) => {
            let (declared, snapshot) = load(client, format).await?;
            let member = snapshot.row(&name.class).filter(|row| row.class.is_some());
            let typed = member.map_or(&name.class, |row| &row.class_fingerprint);
            let mut view = find(&mut classes(&declared, &snapshot), &snapshot, typed)?;
            if view.revision > 0 {
                let deleted =
                    care::delete_class(client, &snapshot, view.fingerprint, view.revision);
                print_warnings(deleted.await?);
            }
            (view.class, view.revision) = (Class::default(), 0);
            print(format, &view)
        }
        ClassVerb::Export(arguments) => Box::pin(exchange::export(client, arguments)).await,
        ClassVerb::Import(arguments) => Box::pin(exchange::import(client, format, arguments)).await,
    }
}

async fn load(client: &Client, format: Format) -> Result<(Declared, Snapshot), Failure> {
    let (declared, observed) = Snapshot::load_halves(client).await?;
    let snapshot = Snapshot::join(&declared, &observed);
    print_notices(&snapshot.notices, format);
    Ok((declared, snapshot))
}

async fn set<'a>(
    client: &Client,
    snapshot: &Snapshot,
    mut view: ClassView<'a>,
    arguments: SetArguments,
) -> Result<ClassView<'a>, Failure> {
    let before = view.class.clone();
    if let Some(former) = view.former_class.filter(|_| view.revision == 0) {
        // Another name is another model, but only `--criticality` lowers a criticality.
        if arguments
            .name
            .as_ref()
            .is_none_or(|name| *name == former.name)
        {
            view.class.clone_from(former);
        } else if arguments.criticality.is_none() && !former.criticality.is_empty() {
            view.class.criticality.clone_from(&former.criticality);
            let criticality = visible_value(&former.criticality);
            print_note(format_args!(
                "they stay {criticality}; --criticality changes that"
            ));
        }
    }
    view.class = Class {
        name: arguments.name.unwrap_or(view.class.name),
        vendor: arguments.vendor.unwrap_or(view.class.vendor),
        criticality: arguments.criticality.unwrap_or(view.class.criticality),
        kind: arguments.kind.unwrap_or(view.class.kind),
        ..before.clone()
    };
    if view.class != before || view.revision == 0 || view.has_unconfirmed {
        let (revision, warnings) = care::set_class(
            client,
            snapshot,
            view.fingerprint,
            &view.class,
            view.revision,
        )
        .await?;
        view.revision = revision;
        print_warnings(warnings);
    }
    if !view.warning.is_empty() {
        print_note(format_args!(
            "warning: {} To name one device: ward device edit DEVICE --model MODEL",
            view.warning
        ));
    }
    Ok(view)
}

/// Every fingerprint that has a name or a device in service.
fn classes<'a>(declared: &'a Declared, snapshot: &'a Snapshot) -> BTreeMap<&'a str, ClassView<'a>> {
    let mut classes = BTreeMap::<_, ClassView<'_>>::new();
    for (fingerprint, stored) in &declared.classes {
        let view = classes.entry(&**fingerprint).or_default();
        (view.class, view.revision) = (stored.value.clone(), stored.revision);
    }
    let rows = snapshot.rows.iter().filter(|row| row.is_in_service());
    for row in rows {
        let former = row
            .class
            .as_ref()
            .filter(|_| row.class_fingerprint != row.fingerprint());
        if former.is_some() {
            classes
                .entry(&row.class_fingerprint)
                .or_default()
                .devices
                .push(&row.id);
        }
        if row.fingerprint().is_empty() {
            continue;
        }
        let view = classes.entry(row.fingerprint()).or_default();
        let formers = view.former_class.into_iter().chain(former);
        view.former_class = formers.min_by_key(|class| criticality_rank(&class.criticality));
        view.has_unconfirmed |= former.is_some() || row.class_before_images.is_some();
        view.warning = row.fingerprint_warning;
        view.devices.push(&row.id);
        let facts = row.observed.iter().flat_map(|it| &it.fingerprint_facts);
        view.facts.extend(facts.map(|it| (&*it.name, &*it.value)));
    }
    for (fingerprint, view) in &mut classes {
        view.fingerprint = fingerprint;
    }
    classes
}

fn find<'a>(
    classes: &mut BTreeMap<&'a str, ClassView<'a>>,
    snapshot: &'a Snapshot,
    typed: &str,
) -> Result<ClassView<'a>, Failure> {
    let device = snapshot.row(typed);
    if let Some(class) = classes.remove(device.map_or(typed, Row::fingerprint)) {
        return Ok(class);
    }
    if !snapshot.is_observed {
        let sentence = "fingerprints are what the collector has observed, which was not read";
        return Err(Failure::new(Reason::UNAVAILABLE, sentence));
    }
    let ids = snapshot.rows.iter().map(|row| &*row.id);
    let sentence = match (device, nearest(typed, ids.chain(classes.keys().copied()))) {
        (Some(Row { id, .. }), _) => format!(
            "{id} has no fingerprint: it has not been seen to name itself; say what it is with \
             `ward device edit {id} --model MODEL`"
        ),
        (None, Some(meant)) => format!("no such device or fingerprint; did you mean {meant}?"),
        (None, None) => "no such device or fingerprint; see `ward class list`".to_owned(),
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

#[derive(Default, Serialize)]
struct ClassView<'a> {
    fingerprint: &'a str,
    /// Empty texts if it has no name.
    #[serde(flatten)]
    class: Class,
    /// 0 if it has no name.
    revision: u64,
    /// What its devices say of themselves.
    facts: BTreeMap<&'a str, &'a str>,
    devices: Vec<&'a str>,
    /// Why other models may have this fingerprint, or empty.
    warning: &'a str,
    /// The most critical class that its devices have by a former fingerprint.
    #[serde(skip)]
    former_class: Option<&'a Class>,
    /// Whether a device keeps another class until this one is written.
    #[serde(skip)]
    has_unconfirmed: bool,
}

impl Output for ClassView<'_> {
    fn text(&self) -> String {
        let fingerprint = self.fingerprint;
        let name = visible_value(&self.class.name);
        let count = counted(self.devices.len() as u64, "device");
        let colon = if self.devices.is_empty() { "" } else { ": " };
        let devices = format!("{count}{colon}{}", first_of(&self.devices, 5));
        match self.revision {
            0 => format!("{fingerprint} has no name; {devices}\n"),
            _ => format!("{fingerprint} is {name}; {devices}\n"),
        }
    }
}

#[derive(Serialize)]
#[serde(transparent)]
struct ClassList<'a>(Vec<ClassView<'a>>);

impl Output for ClassList<'_> {
    fn text(&self) -> String {
        let heading = [
            "FINGERPRINT",
            "NAME",
            "CRITICALITY",
            "DEVICES",
            "SUCH AS",
            "THEY SAY",
            "KIND",
        ];
        let mut table = Table::new(&heading);
        for view in &self.0 {
            table.row([
                view.fingerprint.to_owned(),
                view.class.name.clone(),
                view.class.criticality.clone(),
                view.devices.len().to_string(),
                view.devices.first().copied().unwrap_or_default().to_owned(),
                view.facts.values().copied().collect::<Vec<_>>().join(", "),
                view.class.kind.clone(),
            ]);
        }
        let mut text = table.text() + &count_line(self.0.len(), self.0.len(), "fingerprint");
        if self.0.iter().any(|view| view.former_class.is_some()) {
            text += "A device that has the class of a former fingerprint counts under both.\n";
        }
        text
    }
}
