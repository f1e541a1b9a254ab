//! The names of the rules.

use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::Finding;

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

    pub const OF_NMAP: &[Self] = &[Self::RiskyPort, Self::ScanVulnerability, Self::UnusedPort];

    pub const OF_ZEEK: &[Self] = &[
        Self::ClearTextService,
        Self::PastWard,
        Self::UnusedPort,
        Self::ZeekNotice,
    ];

    pub const OF_SURICATA: &[Self] = &[Self::SuricataAlert];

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
