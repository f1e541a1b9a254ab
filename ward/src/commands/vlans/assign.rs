//! `ward vlan assign`, `unassign` and `remove`.

use std::collections::BTreeSet;

use clap::Args;
use common::text::{counted_ungrouped, first_of, nearest};
use kms_client::Client;
use segments::vlan::{
    Assignment, Assignments, Observations, RadiusSettings, Switchover, VlanSite, describe_port,
    remove_entries,
};
use serde::Serialize;
use sys::terminal::visible_value;

use super::reports::read_reports;
use super::results::{Explained, NAMES_SHOWN, invalid};
use crate::critical_devices::CriticalArguments;
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::notices::print_plain;
use crate::output::{Format, print};

#[derive(Args, Debug)]
pub(crate) struct AssignArguments {
    #[command(flatten)]
    common: UnassignArguments,
    /// Assign it although accounting shows some of its devices in another VLAN.
    #[arg(long)]
    anyway: bool,
}

#[derive(Args, Debug)]
pub(crate) struct UnassignArguments {
    /// The segment's name.
    segment: String,
    #[command(flatten)]
    critical: CriticalArguments,
    /// Show what would change, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask at a terminal. It includes no device.
    #[arg(long, short)]
    yes: bool,
}

/// What a command has changed, or would change.
#[derive(Serialize)]
struct Outcome<'a> {
    segment: &'a str,
    /// 0 after `unassign`.
    vlan: u32,
    /// The devices that get another answer.
    changed: Vec<&'a str>,
    /// Those that would get one if they were included.
    left_out: Vec<Reasoned<'a>>,
    /// Those to which no VLAN can be assigned.
    problems: Vec<Reasoned<'a>>,
    dry_run: bool,
}

#[derive(Serialize)]
struct Reasoned<'a> {
    device: &'a str,
    reason: String,
}

pub(super) async fn assign(
    client: &Client,
    format: Format,
    arguments: &AssignArguments,
) -> Result<(), Failure> {
    let site = VlanSite::load(client).await?;
    let name = &arguments.common.segment;
    let Some(stored) = site.documents.segments.get(name) else {
        return Err(no_segment(&site, name));
    };

    let vlan = stored.value.vlan;
    if vlan == 0 {
        return Err(invalid(format!(
            "{name} has no VLAN; set it with `ward segment edit {name} --vlan NUMBER`"
        )));
    }
    if vlan == site.documents.settings.value.quarantine_vlan {
        return Err(invalid(format!(
            "{vlan} is the quarantine VLAN; correct it with `ward segment edit {name} --vlan NUMBER`"
        )));
    }

    switch_over(
        client,
        format,
        &site,
        &arguments.common,
        (vlan, arguments.anyway),
    )
    .await
}

pub(super) async fn unassign(
    client: &Client,
    format: Format,
    arguments: &UnassignArguments,
) -> Result<(), Failure> {
    let site = VlanSite::load(client).await?;
    let documents = &site.documents;
    let name = &arguments.segment;

    // Entries outlast their segment.
    let is_known = documents.segments.contains_key(name)
        || documents.settings.value.segments.contains_key(name)
        || documents
            .entries
            .values()
            .any(|entry| entry.value.segment == *name);
    if !is_known {
        return Err(no_segment(&site, name));
    }

    switch_over(client, format, &site, arguments, (0, true)).await
}

async fn switch_over(
    client: &Client,
    format: Format,
    site: &VlanSite,
    arguments: &UnassignArguments,
    (vlan, may_move): (u32, bool),
) -> Result<(), Failure> {
    let (observations, reports) = futures::join!(
        Box::pin(Observations::load(client, site)),
        Box::pin(read_reports(client)),
    );
    let observations = observations?;

    let mut switchover = Switchover::new(site, &observations, &arguments.segment, vlan);
    switchover.set_retained(reports.into_iter().flatten().flat_map(|host| host.retained));

    let named = named_devices(&switchover, &arguments.critical)?;
    let outcome = Outcome::of(&switchover, arguments, vlan, &named);
    if vlan != 0 {
        let quarantine_vlan = site.documents.settings.value.quarantine_vlan;
        let moves = moves(&switchover, &observations, [vlan, quarantine_vlan]);
        accept_moves(&moves, vlan, may_move || arguments.dry_run)?;
    }

    if !arguments.dry_run {
        confirm(&outcome, arguments.yes)?;
        switchover.store(client, &named).await?;
    }

    let lines = outcome.lines(&site.documents.settings.value);
    print(
        format,
        &Explained {
            result: outcome,
            lines,
        },
    )
}

/// The protected members that the command includes.
fn named_devices<'a>(
    switchover: &'a Switchover<'_>,
    arguments: &CriticalArguments,
) -> Result<BTreeSet<&'a str>, Failure> {
    let is_typed = |device: &Assignment| arguments.named().contains(&device.device);
    if let Some(device) = switchover.problems().find(|device| is_typed(device))
        && !switchover
            .members()
            .any(|member| member.device == device.device)
    {
        let Assignment {
            device, problem, ..
        } = device;
        return Err(invalid(format!(
            "nothing was changed: {device} can get no VLAN, since {problem}"
        )));
    }

    let is_member = |id: &String| switchover.members().any(|member| member.device == *id);
    if let Some(id) = arguments.named().iter().find(|id| !is_member(id)) {
        return Err(invalid(format!(
            "nothing was changed: {} is no device of this segment. Check its id, and the --from of \
             its routes or its model, with `ward vlan list`",
            visible_value(id)
        )));
    }

    // A device may be named again, as after a restore.
    let members = switchover.members();
    let candidates = members.filter(|member| {
        is_typed(member) || (switchover.changes(member) && switchover.protection(member).is_some())
    });
    let candidates = Vec::from_iter(candidates.map(|member| member.device.as_str()));

    let left_out = BTreeSet::from_iter(arguments.left_out(&candidates)?);
    Ok(&BTreeSet::from_iter(candidates) - &left_out)
}

/// The members that accounting shows outside of these VLANs; a phrase for each.
fn moves(switchover: &Switchover<'_>, observations: &Observations, vlans: [u32; 2]) -> Vec<String> {
    let mut moves = Vec::new();
    let mut unseen = Vec::new();

    for member in switchover
        .members()
        .filter(|member| switchover.changes(member))
    {
        let id = &member.device;
        match member
            .mac
            .as_ref()
            .and_then(|mac| observations.sessions.with_vlan(mac))
        {
            Some(session) if vlans.contains(&session.vlan) => {}
            Some(session) => {
                moves.push(format!(
                    "{id} in {} at {}",
                    session.vlan,
                    describe_port(session)
                ));
            }
            None => unseen.push(id),
        }
    }

    if !unseen.is_empty() {
        print_plain(format!(
            "warning: no accounting shows the present VLAN of {}",
            first_of(&unseen, NAMES_SHOWN)
        ));
    }
    moves
}

/// A mistyped number would move the whole segment.
fn accept_moves(moves: &[String], vlan: u32, may_move: bool) -> Result<(), Failure> {
    if moves.is_empty() {
        return Ok(());
    }

    let fact = format!(
        "switches have these devices in another VLAN than {vlan}: {}. A device with a static \
         address loses its traffic in the wrong one",
        first_of(moves, NAMES_SHOWN)
    );
    if may_move {
        print_plain(format!("warning: {fact}"));
        return Ok(());
    }

    let sentence = format!(
        "nothing was changed: {fact}. Check the segment's --vlan; to move them, add --anyway"
    );
    Err(Failure::new(Reason::CHECK_FAILED, sentence))
}

fn confirm(outcome: &Outcome<'_>, is_confirmed: bool) -> Result<(), Failure> {
    let devices = counted_ungrouped(outcome.changed.len(), "device");
    let question = match outcome.vlan {
        0 => format!("Take the VLAN from {devices} of {}?", outcome.segment),
        vlan => format!("Give {devices} of {} the VLAN {vlan}?", outcome.segment),
    };

    if let Some(dialog) = Dialog::open().filter(|_| !is_confirmed)
        && !dialog.agrees(&question)?
    {
        return Err(Failure::new(Reason::INTERRUPTED, "nothing was changed"));
    }
    Ok(())
}

impl<'a> Outcome<'a> {
    fn of(
        switchover: &'a Switchover<'_>,
        arguments: &'a UnassignArguments,
        vlan: u32,
        named: &BTreeSet<&str>,
    ) -> Self {
        let problems = switchover
            .problems()
            .filter(|_| vlan != 0)
            .map(|device| Reasoned {
                device: &device.device,
                reason: device.problem.clone(),
            });
        let mut outcome = Self {
            segment: &arguments.segment,
            vlan,
            changed: Vec::new(),
            left_out: Vec::new(),
            problems: problems.collect(),
            dry_run: arguments.dry_run,
        };

        for member in switchover
            .members()
            .filter(|member| switchover.changes(member))
        {
            let device = member.device.as_str();
            match switchover
                .protection(member)
                .filter(|_| !named.contains(device))
            {
                Some(reason) => outcome.left_out.push(Reasoned { device, reason }),
                None => outcome.changed.push(device),
            }
        }
        outcome
    }

    fn lines(&self, settings: &RadiusSettings) -> Vec<String> {
        let Self { segment, vlan, .. } = self;
        let mut devices = counted_ungrouped(self.changed.len(), "device");
        if !self.changed.is_empty() {
            devices += &format!(" ({})", first_of(&self.changed, NAMES_SHOWN));
        }

        let mut lines = vec![match (vlan, self.dry_run) {
            (0, true) => format!("{segment} would assign no VLAN; that would change {devices}."),
            (0, false) => format!("{segment} assigns no VLAN; that changes {devices}."),
            (_, true) => {
                format!("{segment} would assign VLAN {vlan}; that would change {devices}.")
            }
            (_, false) => format!("{segment} assigns VLAN {vlan}; that changes {devices}."),
        }];

        lines.extend(by_reason("Left out, and as before", &self.left_out));
        if !self.left_out.is_empty() {
            lines.push(format!(
                "To include them, repeat this with --include DEVICE or --include-count {}.",
                self.left_out.len()
            ));
        }
        lines.extend(by_reason("Cannot be assigned", &self.problems));

        if !self.dry_run {
            lines.push(when_loaded(settings).to_owned());
        }
        lines
    }
}

/// A line for each of the first reasons.
fn by_reason(heading: &str, devices: &[Reasoned<'_>]) -> Vec<String> {
    let mut groups = std::collections::BTreeMap::<_, Vec<_>>::new();
    for Reasoned { device, reason } in devices {
        groups.entry(reason).or_default().push(*device);
    }

    let line = |(reason, ids): (_, &Vec<&str>)| {
        format!("{heading}: {} ({reason}).", first_of(ids, NAMES_SHOWN))
    };
    let mut lines = Vec::from_iter(groups.iter().take(NAMES_SHOWN).map(line));
    if groups.len() > NAMES_SHOWN {
        lines.push("`--output json` has the others.".to_owned());
    }
    lines
}

pub(super) async fn remove(client: &Client, format: Format, ids: &[String]) -> Result<(), Failure> {
    let site = VlanSite::load(client).await?;
    let assignments = Assignments::new(&site.documents, &site.declared);

    let devices: Option<Vec<_>> = ids.iter().map(|id| assignments.devices.get(id)).collect();
    let devices =
        devices.ok_or_else(|| invalid("no device in service has this id; see `ward vlan list`"))?;
    remove_entries(client, &site, &assignments, &devices).await?;

    let lines = vec![
        format!(
            "Until the next `ward vlan assign`, Ward gives no VLAN to {}.",
            first_of(ids, NAMES_SHOWN)
        ),
        when_loaded(&site.documents.settings.value).to_owned(),
    ];
    let result = serde_json::json!({"devices": ids});
    print(format, &Explained { result, lines })
}

fn when_loaded(settings: &RadiusSettings) -> &'static str {
    if settings.hosts.is_empty() {
        return "No RADIUS host follows: load `ward vlan export` into your server, or see `ward vlan \
                setup --help`.";
    }
    "RADIUS hosts load this within 10 s; `ward vlan list` shows whether they have. A device moves \
     at its next authentication."
}

fn no_segment(site: &VlanSite, name: &str) -> Failure {
    match nearest(name, site.documents.segments.keys().map(String::as_str)) {
        Some(meant) => invalid(format!("no segment has this name; did you mean {meant}?")),
        None => invalid("no segment has this name; see `ward segment list`"),
    }
}
