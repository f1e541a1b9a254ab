//! The names of the rules.

use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::v1::Finding;

use crate::decision::{UNCLEAR_SYSTEM, UNNAMED_MODEL};

/// What a finding is about. Each has a file in `rules`, and an arm in `resolution`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    Advisory,
    /// What [`Rule::Advisory`] cannot decide.
    Question,
    ArchiveGap,
    Certificate,
    ChangedIdentity,
    ClearPassword,
    ClearTextService,
    CutOff,
    DefaultName,
    DiskSpace,
    DuplicateName,
    EndOfSupport,
    Indicator,
    Mds2,
    NotEnrolled,
    OldPassword,
    OldScan,
    PastWard,
    Plaintext,
    RefusedIdentity,
    Rejected,
    RiskyPort,
    ScanVulnerability,
    SegmentViolation,
    Silent,
    SupportEnding,
    SuricataAlert,
    UnapprovedFirmware,
    UnclearSystem,
    UnexpectedMessage,
    UnnamedModel,
    UnusedPort,
    UnusedRoute,
    UnusualVolume,
    WeakTls,
    WrongSegment,
    ZeekNotice,
}

impl Rule {
    pub(super) const ALL: [Self; 37] = [
        Self::Advisory,
        Self::Question,
        Self::ArchiveGap,
        Self::Certificate,
        Self::ChangedIdentity,
        Self::ClearPassword,
        Self::ClearTextService,
        Self::CutOff,
        Self::DefaultName,
        Self::DiskSpace,
        Self::DuplicateName,
        Self::EndOfSupport,
        Self::Indicator,
        Self::Mds2,
        Self::NotEnrolled,
        Self::OldPassword,
        Self::OldScan,
        Self::PastWard,
        Self::Plaintext,
        Self::RefusedIdentity,
        Self::Rejected,
        Self::RiskyPort,
        Self::ScanVulnerability,
        Self::SegmentViolation,
        Self::Silent,
        Self::SupportEnding,
        Self::SuricataAlert,
        Self::UnapprovedFirmware,
        Self::UnclearSystem,
        Self::UnexpectedMessage,
        Self::UnnamedModel,
        Self::UnusedPort,
        Self::UnusedRoute,
        Self::UnusualVolume,
        Self::WeakTls,
        Self::WrongSegment,
        Self::ZeekNotice,
    ];

    pub const OF_NMAP: &[Self] = &[Self::RiskyPort, Self::ScanVulnerability, Self::UnusedPort];

    pub const OF_ZEEK: &[Self] = &[
        Self::ClearTextService,
        Self::Indicator,
        Self::PastWard,
        Self::SegmentViolation,
        Self::UnusedPort,
        Self::ZeekNotice,
    ];

    pub const OF_SURICATA: &[Self] = &[Self::SuricataAlert];

    /// Whether a finding asks a person for a fact, and is no known weakness.
    #[must_use]
    pub fn is_question(finding: &Finding) -> bool {
        let questions = [Self::Question, Self::UnclearSystem, Self::UnnamedModel];
        questions.iter().any(|rule| rule.as_str() == finding.rule)
    }

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Advisory => ADVISORY,
            Self::Question => QUESTION,
            Self::ArchiveGap => "archive-gap",
            Self::Certificate => "certificate",
            Self::ChangedIdentity => "changed-identity",
            Self::ClearPassword => "clear-password",
            Self::ClearTextService => "clear-text-service",
            Self::CutOff => "cut-off",
            Self::DefaultName => "default-name",
            Self::DiskSpace => "disk-space",
            Self::DuplicateName => "duplicate-name",
            Self::EndOfSupport => "end-of-support",
            Self::Indicator => "indicator",
            Self::Mds2 => "mds2",
            Self::NotEnrolled => "not-enrolled",
            Self::OldPassword => "old-password",
            Self::OldScan => "old-scan",
            Self::PastWard => "past-ward",
            Self::Plaintext => "plaintext",
            Self::RefusedIdentity => "refused-identity",
            Self::Rejected => "rejected",
            Self::RiskyPort => "risky-port",
            Self::ScanVulnerability => "scan-vulnerability",
            Self::SegmentViolation => "segment-violation",
            Self::Silent => "silent",
            Self::SupportEnding => "support-ending",
            Self::SuricataAlert => "suricata-alert",
            Self::UnapprovedFirmware => "unapproved-firmware",
            Self::UnclearSystem => UNCLEAR_SYSTEM,
            Self::UnexpectedMessage => "unexpected-message",
            Self::UnnamedModel => UNNAMED_MODEL,
            Self::UnusedPort => "unused-port",
            Self::UnusedRoute => "unused-route",
            Self::UnusualVolume => "unusual-volume",
            Self::WeakTls => "weak-tls",
            Self::WrongSegment => "wrong-segment",
            Self::ZeekNotice => "zeek-notice",
        }
    }

    /// `None` for a finding that a later version has stored.
    pub(super) fn of(finding: &Finding) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.as_str() == finding.rule)
    }
}
