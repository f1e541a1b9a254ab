//! `ward segment enforce` and `audit`.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use common::text::{counted_ungrouped, first_of};
use inventory::{Field, MOST_CRITICAL, Row, Snapshot};
use kms_client::Client;
use segments::care::{Cause, refusal};
use segments::{Check, Plan, Segment, load_segments, store_segment};

use super::check::CheckView;
use super::port;
use super::site::{Site, TO_BE_LOADED, find, invalid, print_change, sentences};
use crate::critical_devices::CriticalArguments;
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print_note};

#[derive(Args, Debug)]
pub(crate) struct EnforceArguments {
    /// The segment's name.
    name: String,
    /// Let only this box enforce it, and containment orders, on all traffic of its port. A box is
    /// named as the edge of its device.
    #[arg(long = "box", value_name = "EDGE")]
    edge: Option<String>,
    /// Enforce it although it was observed for less than 14 days, or not completely.
    #[arg(long)]
    anyway: bool,
    #[command(flatten)]
    critical: CriticalArguments,
    /// Do not ask at a terminal. It includes no device.
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn enforce(
    client: &Client,
    format: Format,
    arguments: &EnforceArguments,
) -> Result<(), Failure> {
    let mut site = Site::load(client, format).await?;
    let name = &*arguments.name;
    if let Some(edge) = &arguments.edge {
        return Box::pin(enforce_at_box(client, format, &site, edge, arguments)).await;
    }
    let check = site.check(client, name).await?;
    let plan = site.plan()?;
    let view = CheckView {
        check: &check,
        now_ms: site.snapshot.now_ms,
    };
    print_note(view.text().trim_end());
    arguments.accept(&check.errors, &check.doubts)?;
    let ids: BTreeSet<_> = check.devices.iter().collect();
    let rows = &site.snapshot.rows;
    let members: Vec<_> = rows.iter().filter(|it| ids.contains(&it.id)).collect();

    let segment = find(&mut site.segments, name)?;
    let former = segment.clone();
    let named = named_devices(&former, &check, &site.snapshot, &arguments.critical)?;
    note_exceptions(segment, &plan, &members, &named);
    // Without observations, the guard cannot decide on these again.
    if site.snapshot.is_observed {
        segment.postponed.clear();
    }

    // Traffic before this time is no evidence, so a mere repetition must not move it.
    if segment.enforced_ms == 0 || *segment != former {
        segment.enforced_ms = sys::clock::wall_ms();
    }
    let left_out = segment.left_out.clone();

    // Who names a device chooses that it is filtered, and not that it loses its routes.
    let mut review = site.review(client, name).await?;
    review
        .losses
        .retain(|loss| !named.contains(&loss.device) || matches!(loss.cause, Cause::Route { .. }));
    refusal(&review.losses)?;

    print_note(sentences(contacts(&check, rows, &left_out)).trim_end());
    let count = members.len() - left_out.len();
    arguments.confirm(&format!("{count} of {} devices", members.len()))?;
    let devices = counted_ungrouped(count, "device");
    let mut message =
        format!("{name} is to be enforced for {devices}, and for all unknown hosts in it.\n");
    if !left_out.is_empty() {
        let ids = left_out.join(", ");
        let count = left_out.len() + vital_peers(&check).len();
        message += &format!(
            "Left out as life support or of unknown criticality, and not filtered: {ids}.\n\
             To include them, repeat this with --include DEVICE or --include-count {count}.\n"
        );
    }
    message += &format!("{TO_BE_LOADED}\n`ward segment audit {name}` undoes it.");
    site.save(client, format, review, (name, message)).await
}

async fn enforce_at_box(
    client: &Client,
    format: Format,
    site: &Site,
    edge: &str,
    arguments: &EnforceArguments,
) -> Result<(), Failure> {
    let check = port::PortCheck::read(client, site, &arguments.name, edge).await?;
    print_note(check.text().trim_end());
    arguments.accept(&check.errors, &check.warnings)?;
    let critical: Vec<_> = check.critical.iter().map(String::as_str).collect();
    let unnamed = arguments.critical.left_out(&critical)?;
    if !unnamed.is_empty() {
        return Err(invalid(format!(
            "nothing was enforced: it may cut traffic of life support or unknown criticality ({}). \
             Name each with --include",
            first_of(&unnamed, 10)
        )));
    }
    arguments.confirm(&format!("the port of {edge}"))?;
    check.enforce(client, format).await
}

impl EnforceArguments {
    fn accept(&self, errors: &[String], warnings: &[String]) -> Result<(), Failure> {
        if let Some(error) = errors.first() {
            return Err(refused(error, ""));
        }
        if let Some(warning) = warnings.first().filter(|_| !self.anyway) {
            return Err(refused(
                warning,
                " To enforce it all the same, add --anyway.",
            ));
        }
        Ok(())
    }

    fn confirm(&self, whom: &str) -> Result<(), Failure> {
        if let Some(dialog) = Dialog::open().filter(|_| !self.yes)
            && !dialog.agrees(&format!("Enforce {} for {whom}?", self.name))?
        {
            return Err(Failure::new(Reason::INTERRUPTED, "nothing was enforced"));
        }
        Ok(())
    }
}

/// What is included stays so while the segment is enforced.
fn note_exceptions(segment: &mut Segment, plan: &Plan, members: &[&Row], named: &BTreeSet<String>) {
    let ids = |is_listed: &dyn Fn(&Row) -> bool| {
        let listed = members.iter().filter(|row| is_listed(row));
        Vec::from_iter(listed.map(|row| row.id.clone()))
    };

    let included = named | &segment.included.iter().cloned().collect();
    let less_critical = ids(&|row| !row.needs_naming());
    let critical = included
        .iter()
        .filter(|id| less_critical.binary_search(id).is_err());
    segment.included = critical.cloned().collect();
    segment.left_out = ids(&|row| row.needs_naming() && !included.contains(&row.id));
    segment.less_critical = ids(&|row| row.declared.needs_naming() && !row.needs_naming());

    // Routers of release 0.3.0 leave out each of these addresses, also that of an included device.
    let filtered = ids(&|row| !row.needs_naming() || named.contains(&row.id));
    segment
        .left_out_addresses
        .retain(|_, id| filtered.binary_search(id).is_err());

    // They then also outlast a change of routes that has not passed the guard.
    for id in ids(&|row| row.criticality == MOST_CRITICAL && !included.contains(&row.id)) {
        let addresses = plan
            .addresses(&id)
            .map(|address| (address.to_string(), id.clone()));
        segment.left_out_addresses.extend(addresses);
    }
}

/// The critical members and peers that this command includes.
fn named_devices(
    segment: &Segment,
    check: &Check,
    snapshot: &Snapshot,
    arguments: &CriticalArguments,
) -> Result<BTreeSet<String>, Failure> {
    let is_critical = |id: &&String| snapshot.row(id).is_some_and(Row::needs_naming);
    let included = BTreeSet::from_iter(&segment.included);
    let members = check.devices.iter().filter(|id| !included.contains(id));

    // Any other critical device may be a peer. It is included by name only, and not counted.
    let named_peers = arguments.named();

    let critical = members
        .chain(named_peers)
        .filter(is_critical)
        .map(String::as_str);
    let critical = Vec::from_iter(critical.chain(vital_peers(check)));
    let left_out = arguments.left_out(&critical)?;

    let named = critical
        .into_iter()
        .filter(|id| left_out.binary_search(id).is_err());
    Ok(named.map(str::to_owned).collect())
}

/// Life support outside of the segment that has forbidden traffic with it.
fn vital_peers(check: &Check) -> BTreeSet<&str> {
    let groups = check.blocked.iter().filter(|it| it.answered != Some(false));
    let ids = groups.flat_map(|it| &it.life_support);
    let ids = ids.filter(|id| check.devices.binary_search(*id).is_err());
    ids.map(String::as_str).collect()
}

/// The devices that lose traffic: members that are filtered, and their peers.
fn cut_off(check: &Check, is_left_out: impl Fn(&str) -> bool) -> BTreeSet<&str> {
    let is_member = |id: &&String| {
        check.devices.binary_search(*id).is_ok() || id.parse::<std::net::IpAddr>().is_ok()
    };
    let mut cut = BTreeSet::new();
    for group in check.blocked.iter().filter(|it| it.answered != Some(false)) {
        let ids = group.devices.iter().filter(|id| !is_left_out(id.as_str()));
        let ids: Vec<_> = ids.collect();
        if ids.iter().any(is_member) {
            cut.extend(ids.into_iter().map(String::as_str));
        }
    }
    cut
}

/// Whom to call for the devices that lose traffic. `left_out` is sorted.
fn contacts(check: &Check, rows: &[Row], left_out: &[String]) -> Vec<String> {
    let is_left_out = |id: &str| left_out.binary_search_by(|it| it.as_str().cmp(id)).is_ok();
    let cut = cut_off(check, is_left_out);
    let mut contacts = BTreeMap::<_, Vec<_>>::new();
    for row in rows.iter().filter(|row| cut.contains(row.id.as_str())) {
        let contact = row.declared.get(Field::Contact);
        contacts.entry(contact).or_default().push(&row.id);
    }
    let sentence = |(contact, ids): (&str, Vec<&String>)| match (contact, first_of(&ids, 10)) {
        ("", ids) => format!("Traffic of {ids} stops; no clinical contact is declared."),
        (contact, ids) => format!("Traffic of {ids} stops; call {contact}."),
    };
    contacts.into_iter().map(sentence).collect()
}

fn refused(why: &str, advice: &str) -> Failure {
    Failure::new(
        Reason::CHECK_FAILED,
        format!("nothing was enforced. {why}{advice}"),
    )
}

/// It needs neither the collector nor the devices, so that it works when they do not.
pub(super) async fn audit(client: &Client, format: Format, name: &str) -> Result<(), Failure> {
    let mut segments = load_segments(client).await?;
    let segment = find(&mut segments, name)?;
    segment.enforced_ms = 0;
    (segment.included, segment.left_out) = Default::default();
    (segment.less_critical, segment.left_out_addresses) = Default::default();
    segment.postponed.clear();
    let message =
        format!("{name} is in audit mode; containment orders still apply.\n{TO_BE_LOADED}");
    store_segment(client, &mut segments, name, sys::clock::wall_ms()).await?;
    print_change(format, &segments, (name, message))?;
    if let Some(sentence) = port::enforcing(client, name)
        .await
        .ok()
        .and_then(|it| it.remedy())
    {
        print_note(sentences([sentence]).trim_end());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use segments::{Blocked, Direction, Transport};

    use super::*;

    #[test]
    fn life_support_outside_of_a_segment_must_be_named_if_its_peer_is_filtered() {
        let blocked = Blocked {
            direction: Direction::In,
            transport: Transport::Tcp,
            peer: [10, 30, 0, 7].into(),
            port: 24105,
            devices: ["station".to_owned(), "vent".to_owned()].into(),
            life_support: ["vent".to_owned()].into(),
            last_seen_ms: 1,
            answered: Some(true),
            passed_firewall: false,
            is_left_out: false,
            is_route: false,
        };
        let check = Check {
            devices: vec!["station".to_owned()],
            blocked: vec![blocked],
            ..Check::default()
        };
        assert_eq!(vital_peers(&check), ["vent"].into());
        assert!(cut_off(&check, |_| false).contains("vent"));
        assert!(cut_off(&check, |id| id == "station").is_empty());
    }
}
