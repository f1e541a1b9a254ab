//! The health of Ward itself. Nothing of it is audited, so it is read for each request; what
//! cannot be read is unknown. Only routes and segments are those of the cache.

use collector_api::{CollectorClient, v1};
use common::disk::DiskReport;
use common::error::Error;
use common::status::Status;
use common::text::{counted, first_of, grouped};
use common::version::{ProgramReport, RESTART_REMEDY, VERSION, by_program};
use inventory::Declared;
use inventory::phrases::clock;
use kms_client::health::{DiskOwner, Health, Problem, Severity, Subject, Verdict, disk_verdict};
use kms_client::model::{EntryStatus, SecurityWarning};
use segments::loaded_status;
use segments::vlan::host_status;
use serde::Serialize;
use tokio::time::timeout;

use super::page::{page, record_view};
use crate::cache::Controls;
use crate::exchange::Response;
use crate::limits::{CLUSTER_STATUS_WAIT, SYSTEM_ITEMS_MAX};
use crate::session::Session;
use crate::state::State;

#[derive(Default, Serialize)]
struct System {
    nodes: Vec<Item>,
    gateways: Vec<Item>,
    routes: Vec<Item>,
    network: Vec<Item>,
    disks: Vec<Item>,
    backups: Vec<Item>,
    seals: Vec<Item>,
    kmip: Vec<Item>,
    siem: Vec<Item>,
    versions: Vec<Item>,
    /// `None` if the cluster did not answer.
    warnings: Option<Vec<SecurityWarning>>,
}

/// One line of a section. Without a name it is about the whole section.
#[derive(Serialize)]
pub(super) struct Item {
    name: String,
    state: Label,
    text: String,
    /// The device that it is about.
    device: Option<String>,
}

/// The mark of a line, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
enum Label {
    Bad,
    Unknown,
    Warning,
    /// A route that a gateway has not confirmed.
    Pending,
    /// Something optional that the site has not set up.
    Unused,
    Good,
}

pub(super) async fn respond(state: &State, session: &Session) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let actor = state.actor(session)?;
    let report = Box::pin(async {
        let (mut report, review) = actor.client.cluster_report_with_security().await?;
        let is_life_support = |device: &str| current.snapshot.is_life_support_by_class(device);
        report.health.apply_classes(is_life_support);
        Ok::<_, Error>((report, review))
    });
    let (report, collector) = tokio::join!(
        timeout(CLUSTER_STATUS_WAIT, report),
        Box::pin(collector_status(current.answering_collector()))
    );

    let mut system = match report {
        Ok(Ok((report, review))) => System {
            routes: with_delivery(routes(&current.declared), &report.health),
            warnings: Some(review.warnings),
            versions: versions(&report.health, collector.as_ref()),
            ..System::assessed(&report.health)
        },
        Ok(Err(_)) | Err(_) => System::unanswered(),
    };
    system.siem = siem(collector.as_ref());
    system.network = network(&current.controls, collector.as_ref());

    system.disks.push(collector_disks(collector.as_ref()));
    system.disks.sort_by_key(|item| item.state);
    system.disks.truncate(SYSTEM_ITEMS_MAX);
    page(state, &current, system)
}

impl System {
    /// Puts each verdict into its section, except those of [`with_delivery`].
    fn assessed(health: &Health) -> Self {
        let mut system = Self::default();
        for (subject, verdict) in health.verdicts() {
            let (section, name) = match subject {
                Subject::Nodes => (&mut system.nodes, String::new()),
                Subject::Node(id) => (&mut system.nodes, format!("node-{id}")),
                Subject::Deletions => (&mut system.nodes, "Deletions".to_owned()),
                Subject::FormerArchives => (&mut system.backups, "Former archives".to_owned()),
                Subject::Retention => (&mut system.backups, "Retention".to_owned()),
                Subject::Group(id) | Subject::Gateway(id) => (&mut system.gateways, id.clone()),
                Subject::Paths => (&mut system.gateways, "Life support".to_owned()),
                Subject::Delivery(_) => continue,
                Subject::Disks(DiskOwner::Node(id)) => (&mut system.disks, format!("node-{id}")),
                Subject::Disks(DiskOwner::Gateway(id)) => (&mut system.disks, id.clone()),
                Subject::Backups => (&mut system.backups, String::new()),
                Subject::KeyBackups => (&mut system.backups, "Keys".to_owned()),
                Subject::BackupSchedule => (&mut system.backups, "Schedule".to_owned()),
                Subject::NodeBackups(id) => (&mut system.backups, format!("node-{id}")),
                Subject::Archives => (&mut system.backups, "Archives".to_owned()),
                Subject::Generation if verdict.problem().is_none() => continue,
                Subject::Generation => (&mut system.backups, "Restores".to_owned()),
                Subject::ManualSeal => (&mut system.seals, String::new()),
                Subject::NodeSeal(id) => (&mut system.seals, format!("node-{id}")),
                Subject::AutomaticSeals => (&mut system.seals, "After a restart".to_owned()),
                Subject::Kmip => (&mut system.kmip, String::new()),
            };
            section.push(Item::new(name, verdict.into(), text(subject, verdict)));
        }

        if system.kmip.is_empty() {
            let fact = "no storage array, hypervisor or database is a client";
            system.kmip.push(Item::new("", Label::Unused, fact));
        }
        system.shorten_gateways(health);
        system
    }

    /// Lists the worst gateways first. A list that is empty or too long ends with a summary.
    fn shorten_gateways(&mut self, health: &Health) {
        let items = &mut self.gateways;
        items.sort_by_key(|item| item.state);
        if (1..=SYSTEM_ITEMS_MAX).contains(&items.len()) {
            return;
        }

        let verdicts = health.verdicts();
        let gateways = verdicts.filter(|(subject, _)| matches!(subject, Subject::Gateway(_)));
        let name = format!("All {}", gateways.count());
        let worst = items.first().map_or(Label::Warning, |item| item.state);

        items.truncate(SYSTEM_ITEMS_MAX);
        items.push(Item::new(name, worst, health.all_gateways().to_string()));
    }

    fn unanswered() -> Self {
        let section = || unknown("the cluster does not answer");
        Self {
            nodes: section(),
            gateways: section(),
            routes: section(),
            disks: section(),
            backups: section(),
            seals: section(),
            kmip: section(),
            versions: section(),
            ..Self::default()
        }
    }
}

fn text(subject: &Subject, verdict: &Verdict) -> String {
    match (subject, verdict) {
        // With the age of the report, each of these lines would change at every poll.
        (Subject::Gateway(_) | Subject::Kmip, Verdict::Good(evidence)) => {
            evidence.seen().to_owned()
        }
        (_, Verdict::Problem(problem @ Problem::SealedByHand { sealed_ms, .. })) => {
            let since = clock(*sealed_ms, sys::clock::wall_ms());
            format!("{problem} at {since}; {}", problem.remedy())
        }
        (_, _) => verdict.status().to_string(),
    }
}

impl From<&Verdict> for Label {
    fn from(verdict: &Verdict) -> Self {
        if matches!(verdict.problem(), Some(Problem::ArchivesWithoutStore(_))) {
            return Self::Unused;
        }

        match verdict.severity() {
            None => Self::Good,
            Some(Severity::Warning) => Self::Warning,
            Some(Severity::Unknown) => Self::Unknown,
            Some(Severity::Fault) => Self::Bad,
        }
    }
}

impl Item {
    fn new(name: impl Into<String>, state: Label, text: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            state,
            text: text.into(),
            device: None,
        }
    }
}

fn unknown(missing: &str) -> Vec<Item> {
    vec![Item::new("", Label::Unknown, missing)]
}

/// The routes and services that a gateway cannot apply.
pub(super) fn failed_routes(declared: &Declared) -> Vec<Item> {
    let mut items = not_in_force(declared);
    items.retain(|item| item.state == Label::Bad);
    items.truncate(SYSTEM_ITEMS_MAX);
    items
}

fn routes(declared: &Declared) -> Vec<Item> {
    let all = declared.routes.len() + declared.reverse_routes.len() + declared.services.len();
    if declared.lacks_routes {
        return unknown("the routes could not be read");
    } else if all == 0 {
        return vec![Item::new("", Label::Warning, "the cluster has no route")];
    }
    let mut items = not_in_force(declared);
    let failed = items.iter().filter(|item| item.state == Label::Bad).count();
    let pending = items.len() - failed;
    let in_force = all - items.len();
    let whole = Item {
        name: "Routes and services".to_owned(),
        state: items.first().map_or(Label::Good, |item| item.state),
        text: format!("{failed} failed, {pending} pending, {in_force} in force"),
        device: None,
    };
    items.truncate(SYSTEM_ITEMS_MAX);
    items.insert(0, whole);
    items
}

/// Adds whether routes deliver and spares work. The worst lines come first.
fn with_delivery(mut items: Vec<Item>, health: &Health) -> Vec<Item> {
    const NAME: &str = "Delivery";

    if health.delivery().is_none() {
        let missing = "the node did not report it; upgrade the nodes";
        items.push(Item::new(NAME, Label::Unknown, missing));
    }

    let verdicts = health.verdicts();
    let verdicts = verdicts.filter(|(subject, _)| matches!(subject, Subject::Delivery(_)));
    for (subject, verdict) in verdicts.take(SYSTEM_ITEMS_MAX) {
        let mut item = Item::new(NAME, verdict.into(), text(subject, verdict));
        if let Some(Problem::NotDelivered(route)) = verdict.problem() {
            item.device = (!route.device.is_empty()).then(|| route.device.clone());
        }
        items.push(item);
    }

    items.sort_by_key(|item| item.state);
    items
}

/// Those that have failed come first.
fn not_in_force(declared: &Declared) -> Vec<Item> {
    let item = |name: String, device: Option<&String>, entry: &EntryStatus| {
        let status = entry.status();
        let label = match status {
            Status::Good(_) => Label::Good,
            Status::Bad { .. } => Label::Bad,
            Status::Unknown { .. } => Label::Pending,
        };
        Item {
            device: device.cloned(),
            ..Item::new(name, label, status.to_string())
        }
    };

    let mut items = Vec::new();
    for (route, status) in declared.routes.iter().filter(|it| !it.1.is_in_force()) {
        let name = format!("route to {}", route.service);
        items.push(item(name, Some(&route.device), status));
    }
    for stored in &declared.reverse_routes {
        if !stored.status.is_in_force() {
            let name = format!("reverse route from {}", stored.route.service);
            items.push(item(name, Some(&stored.route.device), &stored.status));
        }
    }
    for (service, status) in declared.services.iter().filter(|it| !it.1.is_in_force()) {
        items.push(item(format!("Service {}", service.name), None, status));
    }
    items.sort_by_key(|item| item.state);
    items
}

/// `None` if no collector answers.
async fn collector_status(
    collector: Option<&CollectorClient>,
) -> Option<v1::GetCollectorStatusResponse> {
    let call = Box::pin(collector?.get_collector_status(v1::GetCollectorStatusRequest {}));
    timeout(CLUSTER_STATUS_WAIT, call).await.ok()?.ok()
}

fn collector_disks(answer: Option<&v1::GetCollectorStatusResponse>) -> Item {
    let disks = answer.iter().flat_map(|answer| &answer.disks);
    let reports: Vec<_> = disks.map(DiskReport::from).collect();

    let verdict = disk_verdict(&reports);
    Item::new(
        "Collector",
        Label::from(&verdict),
        verdict.status().to_string(),
    )
}

/// A line for each program, with the processes that run it.
fn versions(health: &Health, collector: Option<&v1::GetCollectorStatusResponse>) -> Vec<Item> {
    let collector = collector.map(ProgramReport::from).unwrap_or_default();
    let mut processes = vec![
        ("this console".to_owned(), ProgramReport::own()),
        ("collector".to_owned(), collector),
    ];
    processes.extend(health.programs().named(|id| format!("node-{id}")));

    let mut items = Vec::new();
    for (program, names) in by_program(processes) {
        items.push(version_item(&program, &names));
    }
    items.sort_by_key(|item| item.state);
    items.truncate(SYSTEM_ITEMS_MAX);
    items
}

fn version_item(program: &ProgramReport, names: &[String]) -> Item {
    let names = format!("run by {}", first_of(names, SYSTEM_ITEMS_MAX));

    let (label, text) = match program.is_replaced {
        Some(true) => (Label::Warning, format!("{names}; {RESTART_REMEDY}")),
        Some(false) if program.is_current() => (Label::Good, names),
        Some(false) => (
            Label::Warning,
            format!("{names}; this console is {VERSION}"),
        ),
        None => (Label::Unknown, names),
    };
    Item::new(program.to_string(), label, text)
}

/// The firewalls of each enforced segment, and each RADIUS host. The worst come first.
fn network(controls: &Controls, answer: Option<&v1::GetCollectorStatusResponse>) -> Vec<Item> {
    let (Ok(plan), Some(radius)) = (&controls.plan, &controls.radius) else {
        return unknown("the segments or the settings of VLANs could not be read");
    };
    let item = |name: String, status: Option<Status>| {
        let status = status.unwrap_or_else(|| Status::unknown("no collector answers"));
        let verdict = Verdict::from(status);

        // With the age of the report, a good line would change at every poll.
        let text = match &verdict {
            Verdict::Good(evidence) => evidence.seen().to_owned(),
            Verdict::Problem(_) => verdict.status().to_string(),
        };
        Item::new(name, Label::from(&verdict), text)
    };

    let mut items = Vec::new();
    for rules in plan.segments.iter().filter(|rules| rules.is_enforced()) {
        let status = answer.map(|answer| loaded_status(rules, &answer.firewalls));
        items.push(item(format!("Segment {}", rules.name), status));
    }
    for id in &radius.hosts {
        let status = answer.map(|answer| host_status(id, &answer.radius_hosts, None));
        items.push(item(format!("RADIUS host {id}"), status));
    }

    if items.is_empty() {
        let fact = "no segment is enforced, and no RADIUS host is registered";
        return vec![Item::new("", Label::Unused, fact)];
    }
    items.sort_by_key(|item| item.state);
    items.truncate(SYSTEM_ITEMS_MAX);
    items
}

fn siem(answer: Option<&v1::GetCollectorStatusResponse>) -> Vec<Item> {
    let Some(answer) = answer else {
        return unknown("no collector answers");
    };
    if answer.siem.is_empty() {
        let fact = "nothing is sent to a SIEM; add `[[siem]]` to the collector's settings";
        return vec![Item::new("", Label::Unused, fact)];
    }
    let mut items = Vec::new();
    for destination in &answer.siem {
        let status = destination.status(answer.now_ms);
        let text = format!("{status}; waiting: {}", grouped(destination.backlog));
        let label = Label::from(&Verdict::from(status));
        items.push(Item::new(&destination.name, label, text));

        if destination.missing > 0 {
            let records = counted(destination.missing, "record");
            let text = format!("deleted before delivery: {records}");
            items.push(Item::new(&destination.name, Label::Bad, text));
        }
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_fact_is_a_warning_and_never_good_news() {
        let label = |problem| Label::from(&Verdict::Problem(problem));
        assert_eq!(label(Problem::NoBackupSchedule), Label::Warning);
        assert_eq!(label(Problem::LeaseUnknown), Label::Unknown);
        assert_eq!(label(Problem::GroupUnserved), Label::Bad);
    }

    #[test]
    fn what_a_site_does_not_use_is_a_note_and_what_is_not_known_is_not() {
        let no_store = Verdict::Problem(Problem::ArchivesWithoutStore(vec!["core".to_owned()]));
        assert_eq!(Label::from(&no_store), Label::Unused);

        let no_siem = v1::GetCollectorStatusResponse::default();
        assert_eq!(siem(Some(&no_siem))[0].state, Label::Unused);
        assert_eq!(siem(None)[0].state, Label::Unknown);
    }

    #[test]
    fn a_radius_host_is_good_only_while_its_server_answers() {
        let none = Declared::default();
        let settings = segments::vlan::RadiusSettings {
            hosts: vec!["radius-1".to_owned()],
            ..Default::default()
        };
        let controls = Controls {
            plan: segments::Plan::new(&Default::default(), &Default::default(), &none),
            firmware: None,
            radius: Some(settings),
        };
        let label = |error: &str| {
            let host = v1::RadiusHost {
                id: "radius-1".to_owned(),
                digest: "00".to_owned(),
                error: error.to_owned(),
                reporting: true,
                ..Default::default()
            };
            let answer = v1::GetCollectorStatusResponse {
                radius_hosts: vec![host],
                ..Default::default()
            };
            network(&controls, Some(&answer))[0].state
        };

        assert_eq!(label(""), Label::Good);
        assert_eq!(label("FreeRADIUS does not answer"), Label::Bad);
        assert_eq!(network(&controls, None)[0].state, Label::Unknown);
    }

    #[test]
    fn only_the_installed_program_of_this_version_is_good() {
        for (version, is_replaced, expected) in [
            (Some(VERSION), Some(false), Label::Good),
            (Some(VERSION), Some(true), Label::Warning),
            (Some("99.0.0"), Some(false), Label::Warning),
            (None, None, Label::Unknown),
        ] {
            let program = ProgramReport::checked(version, is_replaced);
            assert_eq!(version_item(&program, &[]).state, expected);
        }
    }

    #[test]
    fn no_routes_differ_from_routes_that_could_not_be_read() {
        for (lacks_routes, expected) in [(false, Label::Warning), (true, Label::Unknown)] {
            let declared = Declared {
                lacks_routes,
                ..Declared::default()
            };
            assert_eq!(routes(&declared)[0].state, expected);
        }
    }
}
