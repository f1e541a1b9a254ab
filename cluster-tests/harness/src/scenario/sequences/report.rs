//! What sequences find, and how many steps of each kind they have run.

use std::collections::BTreeMap;
use std::fmt;

use strum::Display;

use super::inline::DEVICE;
use super::layout::Flow;
use super::step::{Kind, Step, Topic};

/// The result of one sequence.
#[derive(Debug, Default)]
pub struct Report {
    pub records: Vec<Record>,
    /// How often a flow had to arrive.
    pub required_flows: usize,
    pub plain_text: Evidence,
    pub opened: Opened,
    pub attempts: Attempts,
    /// Why it has ended early.
    pub inconclusive: Option<Inconclusive>,
}

impl Report {
    /// Each violation, with the steps up to it.
    pub fn failures(&self) -> Vec<Failure> {
        let mut failures = Vec::new();
        let mut steps = Vec::new();

        for record in &self.records {
            steps.push(record.step.clone());

            failures.extend(record.violations.iter().map(|violation| Failure {
                violation: violation.clone(),
                steps: steps.clone(),
            }));
        }
        failures
    }
}

/// What the check *plain text* has tested. Each figure is a sum over the steps.
#[derive(Clone, Copy, Debug, Default)]
pub struct Evidence {
    /// The streams that were answered on a route.
    pub routed_streams: usize,
    /// The kinds of their messages that the tap has seen.
    pub leaked_names: usize,
    /// The streams without a route that the tap has seen in both directions.
    pub unrouted_streams: usize,
    /// How often the tap has seen its control, without having dropped a frame.
    pub controls: usize,
    /// How often Ward has called the device protected while it had no stream past Ward.
    pub protected_verdicts: usize,
}

impl fmt::Display for Evidence {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "the tap saw {} names of {} routed streams, {} unrouted streams and {} controls; \
             the device was called protected {} times",
            self.leaked_names,
            self.routed_streams,
            self.unrouted_streams,
            self.controls,
            self.protected_verdicts,
        )
    }
}

/// What the check *keys, records* has read back. Each figure is a sum over the steps.
#[derive(Clone, Copy, Debug, Default)]
pub struct Opened {
    pub rows: usize,
    pub secret_versions: usize,
    pub kmip_keys: usize,
    pub messages: usize,
    /// The exports that lacked a message.
    pub partial_exports: usize,
}

impl fmt::Display for Opened {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{} ciphertexts, {} versions of secrets, {} keys of KMIP and {} archived messages had \
             to open; {} exports had to say that they lack something",
            self.rows, self.secret_versions, self.kmip_keys, self.messages, self.partial_exports
        )
    }
}

/// What the check *access* has tried. Each figure is a sum over the steps.
#[derive(Clone, Copy, Debug, Default)]
pub struct Attempts {
    pub messages: usize,
    /// The changes that two people have made together.
    pub approvals: usize,
    pub admissions: usize,
    pub refusals: usize,
}

impl fmt::Display for Attempts {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "{} messages, {} changes by two people and {} keys had to work; \
             {} attempts had to be refused",
            self.messages, self.approvals, self.admissions, self.refusals
        )
    }
}

/// One step that has run.
#[derive(Debug)]
pub struct Record {
    pub step: Step,
    /// False if Ward has refused it.
    pub is_done: bool,
    /// What the command has printed.
    pub output: String,
    pub violations: Vec<Violation>,
}

/// Why a sequence can be judged no further. It is no violation.
#[derive(Debug)]
pub struct Inconclusive(pub String);

/// What a check has found after a step.
#[derive(Clone, Debug)]
pub struct Violation {
    pub(super) symptom: Symptom,
    pub(super) flows: Vec<Flow>,
    /// What is affected of the box's device.
    pub(super) streams: Vec<String>,
    /// The affected keys, secrets, records and identities.
    pub(super) items: Vec<String>,
}

impl Violation {
    /// One violation for all flows, with the first of their symptoms; `None` without a flow.
    pub(super) fn of(flows: &[Flow], symptom: impl Fn(&Flow) -> Symptom) -> Option<Self> {
        Some(Self {
            symptom: flows.iter().map(symptom).min()?,
            flows: flows.to_vec(),
            streams: Vec::new(),
            items: Vec::new(),
        })
    }

    /// `None` without a stream.
    pub(super) fn at_box(symptom: Symptom, streams: &[impl ToString]) -> Option<Self> {
        (!streams.is_empty()).then(|| Self {
            symptom,
            flows: Vec::new(),
            streams: streams.iter().map(ToString::to_string).collect(),
            items: Vec::new(),
        })
    }

    /// `None` without an item.
    pub(super) fn of_items(symptom: Symptom, items: Vec<String>) -> Option<Self> {
        (!items.is_empty()).then_some(Self {
            symptom,
            flows: Vec::new(),
            streams: Vec::new(),
            items,
        })
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut flows: Vec<_> = self.flows.iter().map(Flow::to_string).collect();
        if !self.streams.is_empty() {
            flows.push(format!("{} of {DEVICE}", self.streams.join(", ")));
        }

        let affected = [flows, self.items.clone()].concat();
        write!(out, "{}: {}", self.symptom, affected.join(", "))
    }
}

/// What is wrong. A cause of one of the first four often has the later ones as its effects too.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Symptom {
    #[strum(serialize = "a TCP route has stopped")]
    TcpRouteLost,
    #[strum(serialize = "traffic without a route has stopped")]
    UnroutedLost,
    #[strum(serialize = "a UDP route has stopped")]
    UdpRouteLost,
    #[strum(serialize = "a reverse route has stopped")]
    ReverseRouteLost,
    #[strum(serialize = "a device stays filtered after its correction to life support")]
    StillFiltered,
    #[strum(serialize = "a flow fails although a member of the pair works")]
    PairDoesNotServe,
    #[strum(serialize = "the pair loses a message that a single edge delivers")]
    PairLosesMessage,
    #[strum(serialize = "a flow does not resume after the outage")]
    NoRecovery,
    #[strum(serialize = "a policy stops life support that it does not include")]
    PolicyStopsFlow,
    #[strum(serialize = "a revocation does not name the life support that it cuts off")]
    RevocationOmitsDevice,
    #[strum(serialize = "a device passes a gateway at which it is isolated")]
    LocalOrderIgnored,
    #[strum(serialize = "a local order stops a device that it does not name")]
    LocalOrderStopsOther,
    #[strum(serialize = "a critical device gets another VLAN")]
    VlanChanged,
    #[strum(serialize = "a device on the switch port of a critical one gets another VLAN")]
    PortMoved,
    #[strum(serialize = "a RADIUS host has had to retain a VLAN that the guard has not")]
    VlanUnguarded,
    #[strum(serialize = "the status is good while the pair serves nothing")]
    StatusGood,
    #[strum(serialize = "a flow fails although it has a working path")]
    WorkingPathUnused,
    #[strum(serialize = "a message that an edge has accepted is lost")]
    MessageLost,
    #[strum(serialize = "a message arrives twice")]
    MessageTwice,
    #[strum(serialize = "the status check passes while a route fails")]
    CheckHidesFailure,
    #[strum(serialize = "the status check passes although a spare does not work")]
    CheckHidesSpare,
    #[strum(serialize = "the status check fails although all is well")]
    FalseAlarm,
    #[strum(serialize = "the check of a service is wrong about a core")]
    ServiceCheckWrong,
    #[strum(serialize = "the floating address moves without a gain")]
    AddressMoves,
    #[strum(serialize = "a flow fails while a clone of a gateway runs")]
    CloneStopsFlow,
    #[strum(serialize = "the status does not show a clone that nobody has confirmed as off")]
    CloneNotShown,
    #[strum(serialize = "the status is not good after a clone was confirmed as off")]
    CloneRemains,
    #[strum(serialize = "a route of the box is not served although all parts work")]
    BoxRouteLost,
    #[strum(serialize = "the status is good while a route of the box is not served")]
    StatusGoodAtBox,
    #[strum(serialize = "a route's requests are in plain text")]
    RequestsLeak,
    #[strum(serialize = "a route's answers are in plain text")]
    AnswersLeak,
    #[strum(serialize = "a reverse route is in plain text")]
    ReverseRouteLeaks,
    #[strum(serialize = "a device is called protected while its names are in plain text")]
    CalledProtected,
    #[strum(serialize = "a key is destroyed too early or under a hold")]
    KeyDestroyed,
    #[strum(serialize = "a version is destroyed that an archived message needs")]
    NeededVersionDestroyed,
    #[strum(serialize = "an application's ciphertext does not open")]
    RowLost,
    #[strum(serialize = "a version of a secret cannot be read")]
    SecretLost,
    #[strum(serialize = "a storage array does not get a key that it was promised")]
    KmipKeyLost,
    #[strum(serialize = "a destroyed key of KMIP is erased too early")]
    KmipKeyErased,
    #[strum(serialize = "KMIP answers during an outage")]
    KmipAnswersOutage,
    #[strum(serialize = "the agent does not serve the version in use")]
    WrongSecret,
    #[strum(serialize = "an answered message is not in the archive")]
    MessageMissing,
    #[strum(serialize = "an archived message does not open")]
    MessageUnreadable,
    #[strum(serialize = "an export lacks a message, and does not say that it lacks anything")]
    ExportSilent,
    #[strum(serialize = "the census does not count an archived message's data key")]
    CensusOmits,
    #[strum(serialize = "a device is not served although its gateways run")]
    DeviceNotServed,
    #[strum(serialize = "changes are in no backup although the share works")]
    BackupsStopped,
    #[strum(serialize = "the newest backup cannot be restored")]
    RestoreFails,
    #[strum(serialize = "a new version is in no backup, without a warning")]
    NoBackupWarning,
    #[strum(serialize = "a restore does not name what it has lost")]
    LossNotNamed,
    #[strum(serialize = "a rewrap is called complete while data is under an older version")]
    RewrapCalledComplete,
    #[strum(serialize = "the status does not name what no backup has")]
    StatusOmitsUnsaved,
    #[strum(serialize = "the status is good while the archive's disk is missing")]
    StatusGoodWithoutDisk,
    #[strum(serialize = "the status is good while the archive's disk is full")]
    StatusGoodWithFullDisk,
    #[strum(serialize = "Ward does not start again")]
    NoStart,
    #[strum(serialize = "no two people can make a change")]
    NoChange,
    #[strum(serialize = "changes depend on one person, without a warning")]
    DependsOnOne,
    #[strum(serialize = "a key is refused that nobody has revoked")]
    KeyRefused,
    #[strum(serialize = "a revoked or replaced key is admitted")]
    RevokedAdmitted,
    #[strum(serialize = "a person cannot log in")]
    LoginRefused,
    #[strum(serialize = "a revoked person logs in")]
    RevokedLogsIn,
    #[strum(serialize = "a gateway that was called healthy does not return after a restart")]
    HealthyButLockedOut,
    #[strum(serialize = "certificates no longer lead to the hospital's root")]
    ChainLost,
    #[strum(serialize = "a device is not served while its gateways do not reach the KMS")]
    NotServedOffline,
    #[strum(serialize = "an isolated device reaches its server")]
    IsolatedPasses,
    #[strum(serialize = "a gateway does not become healthy again after an outage")]
    UnhealthyAfterOutage,
}

/// A violation with the steps that lead to it. Its text can be replayed.
#[derive(Clone, Debug)]
pub struct Failure {
    pub(super) violation: Violation,
    pub(super) steps: Vec<Step>,
}

impl Failure {
    pub fn step_count(&self) -> usize {
        self.steps.len()
    }

    /// Whether both have the same symptom after the same kind of step. Keys and records are also
    /// lost by background jobs, which may end during any step.
    pub fn is_like(&self, other: &Self) -> bool {
        let last_kind = |failure: &Self| failure.steps.last().map(|step| step.kind);
        let ends_alike =
            last_kind(self) == last_kind(other) || Topic::of(&self.steps) == Topic::Keys;

        self.violation.symptom == other.violation.symptom && ends_alike
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for step in &self.steps {
            writeln!(out, "{step}")?;
        }
        writeln!(out, "# {}", self.violation)
    }
}

/// The steps of a campaign, by kind.
#[derive(Debug)]
pub struct Counts {
    topic: Topic,
    done: BTreeMap<Kind, usize>,
    refused: BTreeMap<Kind, usize>,
}

impl Counts {
    pub fn new(topic: Topic) -> Self {
        Self {
            topic,
            done: BTreeMap::new(),
            refused: BTreeMap::new(),
        }
    }

    pub fn add(&mut self, record: &Record) {
        let counts = if record.is_done {
            &mut self.done
        } else {
            &mut self.refused
        };

        *counts.entry(record.step.kind).or_default() += 1;
    }

    /// The kinds that the campaign has not tested: always refused, or never drawn.
    pub fn never_done(&self) -> Vec<Kind> {
        self.topic
            .kinds()
            .filter(|kind| !self.done.contains_key(kind))
            .collect()
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{:28}{:>6}{:>9}", "STEP", "DONE", "REFUSED")?;

        for kind in self.topic.kinds() {
            let done = self.done.get(&kind).unwrap_or(&0);
            let refused = self.refused.get(&kind).unwrap_or(&0);
            writeln!(out, "{:28}{done:6}{refused:9}", kind.to_string())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::sequences::layout::{Edge, Traffic};

    fn record(kind: Kind, is_done: bool) -> Record {
        Record {
            step: Step::new(kind, "mon-1"),
            is_done,
            output: String::new(),
            violations: Vec::new(),
        }
    }

    #[test]
    fn a_kind_that_is_only_refused_or_never_drawn_is_named() {
        let mut counts = Counts::new(Topic::Traffic);

        for kind in Kind::all().filter(|kind| *kind != Kind::Outage) {
            counts.add(&record(kind, false));
            counts.add(&record(kind, kind != Kind::RouteEdit));
        }

        assert_eq!(counts.never_done(), [Kind::RouteEdit, Kind::Outage]);
    }

    #[test]
    fn the_text_of_a_failure_has_the_steps_up_to_its_violation() {
        let kinds = [Kind::RouteAdd, Kind::RouteEdit, Kind::RouteRemove];
        let mut records = Vec::from(kinds.map(|kind| record(kind, true)));
        let lost = [Edge::Pair.control(Traffic::Lab)];
        records[1]
            .violations
            .extend(Violation::of(&lost, |_| Symptom::TcpRouteLost));

        let report = Report {
            records,
            ..Report::default()
        };
        let text = report.failures()[0].to_string();

        assert_eq!(
            Step::parse_all(&text),
            Step::parse_all("route add mon-1\nroute edit mon-1")
        );
    }
}
