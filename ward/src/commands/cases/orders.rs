//! `ward case contain` and `ward case release`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cases::orders::{self, Contained, Progress, Proposal, Released};
use clap::Args;
use common::error::Error;
use common::text::{counted, first_of, grouped};
use inventory::containment::at_once;
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder, Device};
use segments::care::Warnings;
use segments::vlan::SwitchEffect;
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::confirm::confirm_devices;
use crate::containment::firewalls::Firewalls;
use crate::containment::order::Level;
use crate::containment::route_checks;
use crate::containment::switches::Switches;
use crate::critical_devices::CriticalArguments;
use crate::error::{Failure, Reason};
use crate::notices::{print_notices, print_plain, print_warnings};
use crate::output::{Output, print};
use crate::time::with_shown_times;

/// Which devices of a case, and how far.
#[derive(Args, Debug)]
pub(crate) struct ContainArguments {
    /// The case, such as 2027-003.
    #[arg(value_name = "CASE")]
    case: String,
    /// The level: report their flows, allow only some, cut all, or cut all permanently.
    #[arg(long, value_name = "LEVEL", value_enum)]
    level: Level,
    /// With --level restrict: a service that their flows may still reach; may be repeated.
    #[arg(long, value_name = "SERVICE")]
    service: Vec<String>,
    /// Only this device, also if it is life support or of unknown criticality; may be repeated.
    #[arg(long, value_name = "ID")]
    device: Vec<String>,
    #[command(flatten)]
    critical: CriticalArguments,
    /// Only say which devices would get the order.
    #[arg(long)]
    dry_run: bool,
    /// Wait at most this many seconds until the orders are complete; exits with 1 on timeout.
    #[arg(
        long,
        value_name = "SECONDS",
        num_args = 0..=1,
        default_value = "10",
        default_missing_value = "10",
        value_parser = clap::value_parser!(u32).range(1..=100_000)
    )]
    wait: u32,
    /// Do not ask before --level revoke, and accept a service that looks mistyped.
    #[arg(long)]
    yes: bool,
}

/// Which devices of a case return.
#[derive(Args, Debug)]
pub(crate) struct ReleaseArguments {
    /// The case, such as 2027-003.
    #[arg(value_name = "CASE")]
    case: String,
    /// Only this device; may be repeated.
    #[arg(long, value_name = "ID")]
    device: Vec<String>,
    /// Also devices whose checks have not passed.
    #[arg(long, requires = "reason")]
    anyway: bool,
    /// Why they return anyway.
    #[arg(long, value_name = "TEXT", requires = "anyway")]
    reason: Option<String>,
}

pub(super) async fn contain(
    global: &GlobalOptions,
    arguments: ContainArguments,
) -> Result<(), Failure> {
    if let Some(problem) = arguments.level.conflict(&arguments.service) {
        return Err(Failure::new(Reason::INVALID_ARGUMENT, problem).into_wrong_usage());
    }
    let client = &client(global)?;
    let format = global.format();
    let mut proposal = Box::pin(propose(client, &arguments)).await?;
    print_notices(&proposal.notices, format);
    let ids = Vec::from_iter(proposal.devices.iter().cloned());
    let level = proposal.order.level;
    if !arguments.yes {
        route_checks::services(global, client, &ids, &proposal.order).await?;
    }
    if arguments.dry_run {
        proposal.preview(client).await;
        print_warnings(Warnings(proposal.warnings.clone()));
        route_checks::addresses(client, &ids, level).await;
        return print(format, &proposal);
    }
    if level == ContainLevel::Revoke && !arguments.yes && !ids.is_empty() {
        confirm_devices(global, client, &ids).await?;
    }
    let wait = Duration::from_secs(arguments.wait.into());
    let contained = Box::pin(orders::contain(client, proposal, wait)).await;
    let printed = print(format, &contained);
    print_warnings(Warnings(contained.proposal.warnings.clone()));
    match contained.record(client).await {
        Ok(restarted) if restarted.is_empty() => {}
        Ok(restarted) => print_plain(format!(
            "no-traffic had failed for {}, and counts from now; the lapse stays",
            first_of(&restarted, DEVICES_SHOWN)
        )),
        Err(error) => print_plain(format!(
            "warning: the orders hold, but writing to the case failed: {error}"
        )),
    }
    if level >= ContainLevel::Restrict {
        Box::pin(note_limits(client, &contained)).await;
    }
    require_complete(&contained).and(printed)
}

async fn propose(client: &Client, arguments: &ContainArguments) -> Result<Proposal, Failure> {
    let order = ContainOrder {
        services: arguments.service.clone(),
        ..ContainOrder::of(arguments.level.into())
    };
    let unordered = |error: Error, is_drill: bool| {
        let failure = Failure::from(error).of("nothing was ordered");
        if is_drill {
            return failure;
        }
        let command = single_command(order.level.as_str(), &arguments.case);
        failure.and(format!("{command} does not need the case"))
    };
    let case = cases::load(client, &arguments.case).await;
    let case = case.map_err(|error| unordered(error, false))?;
    let proposal = Proposal::load(client, &case, &order, &arguments.device).await;
    let mut proposal = proposal.map_err(|error| unordered(error, case.is_drill))?;
    let critical = proposal.critical.clone();
    let critical: Vec<_> = critical.iter().map(String::as_str).collect();
    let left_out = arguments.critical.left_out(&critical)?;
    for id in critical
        .iter()
        .filter(|id| left_out.binary_search(id).is_err())
    {
        proposal.include(id);
    }
    Ok(proposal)
}

fn single_command(level: &str, case: &str) -> String {
    let case = visible_value(case);
    format!("`ward device contain ID --level {level} --case {case}`")
}

/// Says where the orders do not stop the devices.
async fn note_limits(client: &Client, contained: &Contained) {
    let reports = contained.orders.iter().filter_map(|it| it.report.as_ref());
    let reports: Vec<_> = reports.collect();
    if reports.is_empty() {
        return;
    }
    let pending = reports.iter().filter(|report| !report.is_complete());
    for report in pending.take(NOTES_MAX) {
        route_checks::note_bypasses(client, report).await;
    }
    let ids: Vec<_> = reports.iter().map(|it| it.device.id.clone()).collect();
    let mut notes = route_checks::notes(client, &ids).await;
    let firewalls = Firewalls::new(client);
    let effects = reports
        .iter()
        .map(|it| Box::pin(firewalls.effect(&it.device)));
    let mut by_effect = BTreeMap::<_, Vec<_>>::new();
    for (id, effect) in ids.iter().zip(at_once(effects.collect()).await) {
        if let Some(effect) = effect {
            by_effect.entry(effect.message).or_default().push(id);
        }
    }
    for (message, ids) in by_effect {
        notes.push(format!("firewall for {}: {message}", first_of(&ids, 3)));
    }
    let devices = Vec::from_iter(reports.iter().map(|report| &report.device));
    let switches = Switches::new(client, &firewalls, &[]);
    let effects = Box::pin(switches.effects(&devices)).await;
    notes.splice(..0, switch_notes(&effects));
    notes.iter().take(NOTES_MAX).for_each(print_plain);
    if notes.len() > NOTES_MAX {
        let more = counted((notes.len() - NOTES_MAX) as u64, "more note");
        print_plain(format!(
            "{more}; `ward device show ID` has those of a device"
        ));
    }
}

/// A line for the devices of each effect, the worst first.
fn switch_notes(effects: &[(&Device, SwitchEffect)]) -> Vec<String> {
    let mut by_effect = BTreeMap::<_, Vec<_>>::new();
    for (device, effect) in effects {
        let ids = by_effect
            .entry((effect.state, &effect.message))
            .or_default();
        ids.push(&device.id);
    }

    let note =
        |((_, message), ids): (_, Vec<_>)| format!("switch for {}: {message}", first_of(&ids, 3));
    by_effect.into_iter().map(note).collect()
}

/// Says whether returning devices have left the quarantine VLAN, and fails if one may not have.
async fn check_returns(client: &Client, ids: impl Iterator<Item = &String>) -> Result<(), Failure> {
    let described = at_once(ids.map(|id| Box::pin(client.describe_device(id))).collect()).await;
    let devices: Result<Vec<Device>, Error> = described.into_iter().collect();
    let devices = devices.map_err(|error| {
        Failure::from(error).of("the release is recorded, and its progress cannot be read")
    })?;

    let firewalls = Firewalls::new(client);
    let switches = Switches::new(client, &firewalls, &[]);
    let effects = Box::pin(switches.effects(&Vec::from_iter(&devices))).await;
    switch_notes(&effects)
        .iter()
        .take(NOTES_MAX)
        .for_each(print_plain);

    let stuck = effects.iter().filter(|(_, effect)| effect.may_be_stuck);
    let unconfirmed = Vec::from_iter(stuck.map(|(device, _)| &device.id));
    if unconfirmed.is_empty() {
        return Ok(());
    }

    let ids = first_of(&unconfirmed, DEVICES_SHOWN);
    let sentence = format!(
        "released, but may still be in the quarantine VLAN: {ids}; see `ward device show` for each"
    );
    Err(Failure::new(Reason::DEADLINE, sentence))
}

fn require_complete(contained: &Contained) -> Result<(), Failure> {
    if contained.orders.is_empty() {
        let sentence = "nothing was ordered: every device is left out";
        return Err(Failure::new(Reason::CHECK_FAILED, sentence));
    }
    let mut reason = Reason::DEADLINE;
    let mut clauses = Vec::new();
    for (progress, own, what) in [
        (
            Progress::Incomplete,
            Reason::DEADLINE,
            "ordered, but not complete",
        ),
        (
            Progress::Unconfirmed,
            Reason::UNAVAILABLE,
            "not confirmed, so possibly not ordered",
        ),
        (Progress::Refused, Reason::CHECK_FAILED, "not ordered"),
    ] {
        let orders = contained.orders.iter().filter(|it| it.progress == progress);
        let details: BTreeSet<_> = orders.map(|it| it.detail.as_str()).collect();
        if !details.is_empty() {
            let ids = first_of(&contained.devices(progress), 5);
            let details = first_of(&Vec::from_iter(details), 5);
            clauses.push(format!("{what}: {ids} ({})", visible_value(&details)));
            reason = own;
        }
    }
    if clauses.is_empty() {
        return Ok(());
    }
    let command = single_command(contained.proposal.level, &contained.proposal.case_id);
    let failure = Failure::new(reason, clauses.join("; "));
    // A refusal would only be repeated.
    let mut states = contained.orders.iter().map(|order| order.progress);
    if states.all(|it| matches!(it, Progress::Complete | Progress::Refused)) {
        return Err(failure);
    }
    Err(failure.and(format!("repeat this command, or use {command}")))
}

pub(super) async fn release(
    global: &GlobalOptions,
    arguments: ReleaseArguments,
) -> Result<(), Failure> {
    let client = &client(global)?;
    let unreleased = |error: Error| {
        let failure = Failure::from(error).of("nothing was released");
        failure.and("`ward device release ID` does not need the case")
    };
    let case = cases::load(client, &arguments.case)
        .await
        .map_err(unreleased)?;
    let anyway = arguments.reason.as_deref().filter(|_| arguments.anyway);
    let released = Box::pin(orders::release(client, &case, &arguments.device, anyway));
    let released = released.await.map_err(unreleased)?;
    print(global.format(), &released)?;
    let returning = released.observed.iter().chain(&released.ended);
    let returned = Box::pin(check_returns(client, returning)).await;

    if let Some(why) = &released.unrecorded {
        let sentence = format!("the case may lack the return of {}", visible_value(why));
        return Err(Failure::new(Reason::UNAVAILABLE, sentence));
    }
    let sentence = if !released.held.is_empty() {
        let count = counted(released.held.len() as u64, "device");
        let id = &case.id;
        format!(
            "{count} cannot go on yet; do the steps of `ward case show {id}`, skip those that do \
             not apply, or add --anyway --reason TEXT"
        )
    } else if released.observed.is_empty() && released.ended.is_empty() {
        "nothing was released: no device has an order that this case can end".to_owned()
    } else {
        return returned;
    };
    Err(Failure::new(Reason::CHECK_FAILED, sentence))
}

impl Output for Proposal {
    fn text(&self) -> String {
        let ids = Vec::from_iter(&self.devices);
        let mut first = format!(
            "{} would get the order {}",
            counted(ids.len() as u64, "device"),
            self.level
        );
        if !ids.is_empty() {
            first += &format!(": {}", first_of(&ids, DEVICES_SHOWN));
        }
        with_left_out(first, self) + "Nothing was changed.\n"
    }
}

impl Output for Contained {
    fn text(&self) -> String {
        let complete = grouped(self.devices(Progress::Complete).len() as u64);
        let all = grouped(self.orders.len() as u64);
        let seconds = Duration::from_millis(self.elapsed_ms).as_secs_f64();
        let mut first = format!("{complete} of {all} complete in {seconds:.1} s");
        first.extend(self.statements().iter().map(|it| format!("; {it}")));
        with_left_out(first, &self.proposal)
    }
}

fn with_left_out(mut text: String, proposal: &Proposal) -> String {
    let unnamed = &proposal.unnamed;
    let others = &proposal.left_out;
    let is_cutting = !proposal.is_drill;
    let left_out = unnamed.iter().filter(|_| is_cutting).chain(others);
    text += &match with_reasons(left_out) {
        Some(list) => format!(". Left out: {list}\n"),
        None => ".\n".to_owned(),
    };
    if proposal.is_drill {
        text += "This is a drill: every order is observe, and nothing is cut.\n";
        if let Some(list) = with_reasons(unnamed.iter()) {
            text += &format!("An incident would leave out: {list}\n");
        }
    } else if !unnamed.is_empty() {
        let count = proposal.critical.len();
        text += &format!("--include ID includes a critical device, --include-count {count} all.\n");
    }
    text
}

fn with_reasons<'a>(devices: impl Iterator<Item = (&'a String, &'a String)>) -> Option<String> {
    let all = devices.map(|(id, why)| format!("{id} ({})", visible_value(why)));
    let all: Vec<_> = all.collect();
    (!all.is_empty()).then(|| first_of(&all, DEVICES_SHOWN))
}

impl Output for Released {
    fn text(&self) -> String {
        let mut lines = Vec::new();
        if !self.observed.is_empty() {
            let ids = first_of(&self.observed, DEVICES_SHOWN);
            lines.push(format!("Returned, under observation: {ids}"));
            lines.push("Repeat this command when the step `watch` has passed.".to_owned());
        }
        if !self.ended.is_empty() {
            lines.push(format!(
                "Order ended: {}",
                first_of(&self.ended, DEVICES_SHOWN)
            ));
        }
        lines.extend(with_reasons(self.left_out.iter()).map(|list| format!("Left out: {list}")));
        for warning in &self.warnings {
            lines.push(format!("Warning: {}", visible_value(warning)));
        }
        for (id, why) in &self.held {
            lines.push(format!(
                "{id} stays: {}",
                with_shown_times(&visible_value(why))
            ));
        }
        lines.into_iter().map(|line| line + "\n").collect()
    }
}

const DEVICES_SHOWN: usize = 20;
const NOTES_MAX: usize = 8;
