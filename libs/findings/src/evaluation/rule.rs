//! The names of the rules, what a rule gets, and what it returns.

use std::sync::Arc;

use advisories::Catalog;
use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::{DecisionInForce, Finding, FindingAdvisory};
use inventory::{Row, Snapshot};

use super::identities::Identities;
use super::refused::Refused;
use crate::host::StoredHosts;
use crate::in_force::Decisions;
use crate::patch::PatchState;
use crate::severity::Severity;

/// What a finding is about. Each has a file in `rules`, and an arm in `resolution`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    Advisory,
    /// What [`Rule::Advisory`] cannot decide.
    Question,
    ArchiveGap,
    Certificate,
    ClearPassword,
    ClearTextService,
    DefaultName,
    DuplicateName,
    NotEnrolled,
    PastWard,
    Plaintext,
    RefusedIdentity,
    Rejected,
    RiskyPort,
    ScanVulnerability,
    Silent,
    SuricataAlert,
    UnusedPort,
    UnusedRoute,
    WeakTls,
    ZeekNotice,
}

pub struct Input<'a> {
    pub snapshot: &'a Snapshot,
    pub catalog: &'a Catalog,
    pub identities: &'a Identities,
    pub decisions: &'a Decisions,
    pub refused: &'a [Refused],
    /// Whether `refused` has a recent answer of the nodes.
    pub is_refused_current: bool,
    pub hosts: &'a StoredHosts,
    pub now_ms: u64,
}

/// One finding on one device or host. Of several with one subject and row, the worst counts.
#[derive(Clone, Debug)]
pub(crate) struct Detection<'a> {
    pub(crate) row: &'a Row,
    /// Detections of a rule with the same subject are one finding. Decisions name it.
    pub(crate) subject: String,
    pub(crate) title: String,
    pub(crate) severity: Severity,
    /// The evidence in a few words. It is stored when it changes, so it has no relative times.
    pub(crate) why: String,
    /// What to do; whole sentences.
    pub(crate) remedy: String,
    /// Since when it is so; 0 if that is not known.
    pub(crate) since_ms: u64,
    /// Only from the rule for advisories.
    pub(crate) advisory: Option<AdvisoryDetection>,
}

/// What an advisory adds to a detection.
#[derive(Clone, Debug)]
pub(crate) struct AdvisoryDetection {
    /// With the vulnerabilities that concern this device.
    pub(crate) advisory: Arc<FindingAdvisory>,
    pub(crate) entry: String,
    pub(crate) patch: PatchState,
    pub(crate) unfixed: Vec<String>,
    pub(crate) is_question: bool,
    /// The answer that has turned a question into a finding.
    pub(crate) answer: Option<DecisionInForce>,
}

impl Rule {
    pub(super) const ALL: [Self; 21] = [
        Self::Advisory,
        Self::Question,
        Self::ArchiveGap,
        Self::Certificate,
        Self::ClearPassword,
        Self::ClearTextService,
        Self::DefaultName,
        Self::DuplicateName,
        Self::NotEnrolled,
        Self::PastWard,
        Self::Plaintext,
        Self::RefusedIdentity,
        Self::Rejected,
        Self::RiskyPort,
        Self::ScanVulnerability,
        Self::Silent,
        Self::SuricataAlert,
        Self::UnusedPort,
        Self::UnusedRoute,
        Self::WeakTls,
        Self::ZeekNotice,
    ];

    /// Those that read what nmap has found.
    pub const OF_NMAP: &[Self] = &[Self::RiskyPort, Self::ScanVulnerability, Self::UnusedPort];

    /// Those that read what Zeek has logged.
    pub const OF_ZEEK: &[Self] = &[
        Self::ClearTextService,
        Self::PastWard,
        Self::UnusedPort,
        Self::ZeekNotice,
    ];

    /// Those that read Suricata's alerts.
    pub const OF_SURICATA: &[Self] = &[Self::SuricataAlert];

    /// Its name in findings and decisions.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Advisory => ADVISORY,
            Self::Question => QUESTION,
            Self::ArchiveGap => "archive-gap",
            Self::Certificate => "certificate",
            Self::ClearPassword => "clear-password",
            Self::ClearTextService => "clear-text-service",
            Self::DefaultName => "default-name",
            Self::DuplicateName => "duplicate-name",
            Self::NotEnrolled => "not-enrolled",
            Self::PastWard => "past-ward",
            Self::Plaintext => "plaintext",
            Self::RefusedIdentity => "refused-identity",
            Self::Rejected => "rejected",
            Self::RiskyPort => "risky-port",
            Self::ScanVulnerability => "scan-vulnerability",
            Self::Silent => "silent",
            Self::SuricataAlert => "suricata-alert",
            Self::UnusedPort => "unused-port",
            Self::UnusedRoute => "unused-route",
            Self::WeakTls => "weak-tls",
            Self::ZeekNotice => "zeek-notice",
        }
    }

    /// `None` for a finding that a later version has stored.
    pub(super) fn of(finding: &Finding) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.as_str() == finding.rule)
    }
}

impl<'a> Input<'a> {
    /// The devices that are neither revoked nor retired.
    pub(crate) fn devices(&self) -> impl Iterator<Item = &'a Row> + use<'a> {
        self.snapshot.rows.iter().filter(|row| row.is_in_service())
    }
}
