//! `ward segment add`, `edit` and `remove`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use clap::Args;
use common::document::DocumentKind;
use common::error::Error;
use common::networks::parse_network;
use common::reason::Reason;
use common::text::{counted_ungrouped, first_of};
use common::time::DAY_MS;
use inventory::Stored;
use inventory::limits::FIELD_BYTES_MAX;
use ipnet::IpNet;
use kms_client::Client;
use segments::care::guard_segment_vlans;
use segments::vlan::load_settings;
use segments::{Check, Plan, Segment, Segments, load_declared, load_orders, load_segments};

use super::port;
use super::site::{Change, Site, accept_losses, find, invalid, rules};
use crate::duration;
use crate::error::Failure;
use crate::notices::{print_plain, print_warnings};
use crate::output::{Format, print};

#[derive(Args, Debug)]
pub(crate) struct AddArguments {
    /// Its name: up to 24 of a-z, 0-9 and -, beginning with a letter.
    #[arg(value_parser = name)]
    name: String,
    /// One of its networks, such as 10.20.0.0/24 or fd00:20::/64; may be repeated.
    #[arg(long, value_name = "NETWORK", required = true, value_parser = parse_network)]
    network: Vec<IpNet>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Args, Debug)]
pub(crate) struct EditArguments {
    /// The segment's name.
    name: String,
    /// One of its networks; may be repeated.
    #[arg(long, value_name = "NETWORK", value_parser = parse_network)]
    network: Vec<IpNet>,
    #[command(flatten)]
    settings: Settings,
    /// Declare no gateway.
    #[arg(long, conflicts_with = "gateway")]
    no_gateway: bool,
    /// Name no model.
    #[arg(long, conflicts_with = "model")]
    no_model: bool,
    /// Change it although that blocks traffic of life support or unknown criticality, or ends the
    /// restriction of a device at firewalls.
    #[arg(long)]
    anyway: bool,
}

#[derive(Args, Debug)]
pub(crate) struct RemoveArguments {
    /// The segment's name.
    name: String,
    /// Remove it although that ends the restriction of a device at firewalls. While segments
    /// overlap, this also removes an enforced one.
    #[arg(long)]
    anyway: bool,
}

#[derive(Args, Debug)]
struct Settings {
    /// The number of its VLAN; 0 for none. Switches get it only after `ward vlan assign`.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(..4095))]
    vlan: Option<u32>,
    /// The address of an edge gateway of its devices, not that of its router; may be repeated.
    /// All traffic from and to it is permitted.
    #[arg(long, value_name = "ADDRESS")]
    gateway: Vec<IpAddr>,
    /// A model or class that belongs into it, such as 'Acme P3'; may be repeated.
    #[arg(long, value_parser = model)]
    model: Vec<String>,
    /// The time after which its last scan is too old [default: 90d].
    #[arg(long, value_name = "DURATION", value_parser = duration::span)]
    scan_every: Option<Duration>,
}

impl Settings {
    fn apply(self, networks: &[IpNet], segment: &mut Segment) {
        fn replace(values: &mut Vec<String>, given: impl Iterator<Item = impl ToString>) {
            let given: std::collections::BTreeSet<_> = given.map(|it| it.to_string()).collect();
            if !given.is_empty() {
                *values = given.into_iter().collect();
            }
        }
        replace(&mut segment.networks, networks.iter());
        replace(
            &mut segment.gateways,
            self.gateway.iter().map(IpAddr::to_canonical),
        );
        replace(&mut segment.models, self.model.iter());
        segment.vlan = self.vlan.unwrap_or(segment.vlan);
        if let Some(period) = self.scan_every {
            segment.scan_every_ms = period.as_secs().saturating_mul(1000);
        }
    }
}

pub(super) async fn add(
    client: &Client,
    format: Format,
    arguments: AddArguments,
) -> Result<(), Failure> {
    let mut site = Site::load(client, format).await?;
    let name = &*arguments.name;
    if site.segments.contains_key(name) {
        return Err(invalid(format!(
            "{name} exists; change it with `ward segment edit {name}`"
        )));
    }
    let mut stored = Stored::<Segment>::default();
    stored.value.scan_every_ms = SCAN_EVERY_MS;
    arguments
        .settings
        .apply(&arguments.network, &mut stored.value);
    site.segments.insert(name.to_owned(), stored);
    let devices = describe(&site, name)?;
    let message = format!(
        "{name} has {devices}. It is in audit mode, and blocks only by containment orders.\n\
         `ward segment check {name}` shows what enforcing it would block."
    );
    let review = site.review(client, name).await?;
    site.retain_vlans(client, &review, name).await?;
    site.save(client, format, review, (name, message)).await
}

pub(super) async fn edit(
    client: &Client,
    format: Format,
    arguments: EditArguments,
) -> Result<(), Failure> {
    let mut site = Site::load(client, format).await?;
    let name = &*arguments.name;
    let segment = find(&mut site.segments, name)?;
    let former = segment.clone();
    segment.gateways.retain(|_| !arguments.no_gateway);
    segment.models.retain(|_| !arguments.no_model);
    arguments.settings.apply(&arguments.network, segment);
    if *segment == former {
        let message = format!("{name} is so already; nothing was changed.");
        return print(
            format,
            &Change {
                name,
                segment: Some(segment),
                message,
            },
        );
    }
    let has_gateways = former
        .gateways
        .iter()
        .all(|it| segment.gateways.contains(it));
    if former.enforced_ms != 0 && (segment.networks != former.networks || !has_gateways) {
        return Err(invalid(format!(
            "{name} is enforced, and other networks or fewer gateways could block traffic \
             unchecked. Name its present gateways too, or run `ward segment audit {name}` first"
        )));
    }
    let message = format!("{name} is changed, and has {}.", describe(&site, name)?);
    let mut review = site.review(client, name).await?;
    accept_lifted(&review.lifted, arguments.anyway)?;
    accept_losses(&mut review, arguments.anyway)?;
    site.retain_vlans(client, &review, name).await?;
    site.save(client, format, review, (name, message)).await
}

/// Warns of what is probably not meant, and counts the devices.
fn describe(site: &Site, name: &str) -> Result<String, Failure> {
    let plan = site.plan()?;
    let rules = rules(&plan, name)?;
    let check = Check::of(&plan, rules, &site.snapshot, &[]);
    check.errors.iter().for_each(print_plain);
    for address in rules.restricted.keys() {
        print_plain(format!(
            "warning: {address} is restricted, so a firewall drops what {name} does not permit it"
        ));
    }
    for model in &rules.document.value.models {
        if !site
            .snapshot
            .rows
            .iter()
            .any(|row| row.is_of_model_or_class(model))
        {
            print_plain(format!("warning: no device has the model or class {model}"));
        }
    }
    Ok(counted_ungrouped(check.devices.len(), "device"))
}

/// It also removes a segment that cannot be read, which stops every export.
pub(super) async fn remove(
    client: &Client,
    format: Format,
    arguments: &RemoveArguments,
) -> Result<(), Failure> {
    let name = &*arguments.name;
    let Some(document) = client.document(DocumentKind::Segment, name).await? else {
        return find(&mut load_segments(client).await?, name).map(drop);
    };

    // `audit` stores no segment that is not valid.
    let valid = Stored::parse(&document)
        .ok()
        .map(|stored| Segments::from([(name.to_owned(), stored)]))
        .filter(|segments| Plan::of_segments(segments).is_ok())
        .unwrap_or_default();
    let is_enforced = valid.values().any(|stored| stored.value.enforced_ms != 0);

    // Nor does it store any while two overlap, so removing one is the only repair.
    let is_repair = is_enforced && arguments.anyway && are_invalid_together(client).await;
    if is_enforced && !is_repair {
        return Err(invalid(format!(
            "{name} is enforced; to open its firewall, run `ward segment audit {name}` first"
        )));
    }
    if let Some(sentence) = port::enforcing(client, name).await?.remedy() {
        return Err(invalid(sentence));
    }

    if load_settings(client)
        .await?
        .value
        .segments
        .contains_key(name)
    {
        return Err(invalid(format!(
            "{name} assigns its VLAN; run `ward vlan unassign {name}` first"
        )));
    }

    match Box::pin(restrictions(client, &valid)).await {
        Ok(lifted) => accept_lifted(&lifted, arguments.anyway)?,
        Err(error) if arguments.anyway || error.reason() == Reason::Denied => print_plain(format!(
            "warning: whether this ends a restriction at firewalls is not known: {}",
            error.message()
        )),
        Err(error) => return Err(error.into()),
    }

    print_warnings(guard_segment_vlans(client, name, &Segment::default()).await?);
    client
        .delete_document(DocumentKind::Segment, name, document.revision)
        .await?;
    let message = format!("{name} is removed.");
    print(
        format,
        &Change {
            name,
            segment: None,
            message,
        },
    )
}

async fn are_invalid_together(client: &Client) -> bool {
    let segments = Box::pin(load_segments(client)).await;
    segments.is_ok_and(|segments| Plan::of_segments(&segments).is_err())
}

/// The addresses that these segments restrict, with their devices.
async fn restrictions(
    client: &Client,
    segments: &Segments,
) -> Result<BTreeMap<IpAddr, String>, Error> {
    if client.list_contained_devices().await?.is_empty() {
        return Ok(BTreeMap::new());
    }

    let declared = load_declared(client).await?;
    let orders = load_orders(client, &declared).await?;
    Ok(Plan::new(segments, &orders, &declared)?.restrictions_lifted_by(&Plan::default()))
}

/// A restriction is what the segment permits, so nothing can retain it outside of all segments.
fn accept_lifted(lifted: &BTreeMap<IpAddr, String>, anyway: bool) -> Result<(), Failure> {
    if lifted.is_empty() {
        return Ok(());
    }

    let devices = Vec::from_iter(
        lifted
            .iter()
            .map(|(address, id)| format!("{id} at {address}")),
    );
    let devices = first_of(&devices, NAMES_SHOWN);
    if !anyway {
        return Err(invalid(format!(
            "nothing was changed: without a segment, firewalls would no longer restrict {devices}. \
             First release each device, or isolate it, which needs no segment. To do it all the \
             same, add --anyway"
        )));
    }

    print_plain(format!(
        "warning: without a segment, firewalls no longer restrict {devices}"
    ));
    Ok(())
}

/// It becomes a part of names in firewalls, of which zones have the shortest.
fn name(text: &str) -> Result<String, &'static str> {
    let is_allowed = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-';
    let is_name = text.starts_with(|it: char| it.is_ascii_lowercase())
        && text.len() <= 24
        && text.chars().all(is_allowed)
        && text != "outside";
    let advice = "write up to 24 of a-z, 0-9 and -, beginning with a letter, and not `outside`";
    is_name.then(|| text.to_owned()).ok_or(advice)
}

fn model(text: &str) -> Result<String, &'static str> {
    let is_name = (1..=FIELD_BYTES_MAX).contains(&text.trim().len());
    is_name
        .then(|| text.trim().to_owned())
        .ok_or("write a name of at most 256 bytes")
}

const NAMES_SHOWN: usize = 10;
const SCAN_EVERY_MS: u64 = 90 * DAY_MS;
