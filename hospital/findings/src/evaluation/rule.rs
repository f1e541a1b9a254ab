//! The names of the rules.

use collector_api::finding::{ADVISORY, QUESTION};
use collector_api::scan::SCAN_VULNERABILITY;
use collector_api::v1::Finding;

use crate::decision::{UNCLEAR_SYSTEM, UNNAMED_MODEL};

/// What a finding is about. Each has a file in `rules`, and an arm in `resolution`. The manual's
/// page of rules is made from the comments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// An advisory affects the device. Resolved when it no longer does, as with a new version, or
    /// when the advisory is withdrawn or removed.
    Advisory,
    /// Ward cannot tell whether an advisory applies. A person answers with `ward finding answer`.
    Question,
    /// Medium. The archive lacks bytes of the device. Resolved when it has sent again, and 7 days
    /// have passed without a gap.
    ArchiveGap,
    /// Medium; high from 7 days before. The certificate of a device, listener or server expires
    /// within 30 days. Resolved when a connection uses a new one.
    Certificate,
    /// Medium; an alarm. The device's fingerprint, MAC address or EUI-64 has a value that it never
    /// had, without a planned absence or a new enrolment. Resolved when it has sent again, and 7
    /// days have passed.
    ChangedIdentity,
    /// High. A password of HTTP, MQTT, DICOM, ASTM or FTP crosses a link without TLS. Resolved when
    /// device and server use TLS, or after three days of traffic without one. Change the password
    /// then: the archive has it. Gateways search the first 64 KiB of a connection (1 KiB on `tcp`
    /// routes), and miss passwords in JSON, XML and MSH-8.
    ClearPassword,
    /// Low or medium. Zeek sees an unencrypted connection outside Ward. Resolved after 30 days
    /// without one.
    ClearTextService,
    /// High; medium for unknown criticality. A segment, or the containment of another device,
    /// filters life support although nobody chose that. Resolved when the rules exempt the device,
    /// or you confirm it with `--include`.
    CutOff,
    /// Low. The device uses a name such as `STORESCU`. Resolved when it states another.
    DefaultName,
    /// High. A KMIP client or an operator has destroyed objects; one finding for each hour.
    /// Resolved when they are brought back with `ward kmip undelete`, or erased.
    DestroyedKey,
    /// Medium or high. A disk of Ward has little space, or less than 14 days left. Resolved a
    /// quarter above the threshold.
    DiskSpace,
    /// Low or medium. Two devices state the same AE title or EUI-64. Resolved when one is renamed
    /// or retired.
    DuplicateName,
    /// High; `KEV` if the catalog lists the system's family. The support of the operating system or
    /// the model has ended. Resolved when you declare a supported system or a later date, but not
    /// when you clear the field.
    EndOfSupport,
    /// Medium; high for life support. A report of a scanner or of nmap has a device that must not
    /// be scanned, or an unknown host in its DHCP pool. Resolved after 7 days if its /24 has since
    /// been scanned without it, or when you declare `--scanning allowed`.
    ForbiddenScan,
    /// High; low for the hospital's own addresses. A host has a connection with an address that a
    /// threat feed lists, or a device's firmware has a listed digest. Resolved when the indicator
    /// is revoked, after 30 days without that traffic, or with another version.
    Indicator,
    /// Low to high, by the data that the device holds. Its maker declares that it cannot encrypt
    /// stored data, or cannot demand a second factor. Resolved when `yes` or `n/a` is declared.
    Mds2,
    /// Low or medium. An unknown host connects to a service's server, uses a DICOM or HL7 port, or
    /// is refused at a route. Resolved when it is matched to a device, its port is closed, or after
    /// 30 days without that traffic.
    NotEnrolled,
    /// Medium. A secret below `device/ID/` is older than a year, or than the device's
    /// `--password-max-age`. Resolved when a new one is confirmed. Names with `licen` count as
    /// licence keys, and never become too old.
    OldPassword,
    /// Medium. A segment has no imported scan from the last 90 days, or its `--scan-every`.
    /// Resolved when a new scan reaches a port of one of its devices. Devices that must not be
    /// scanned do not get it.
    OldScan,
    /// Low to high. The device has traffic outside its routes, other than DNS, NTP and the like.
    /// Resolved when a route carries it, a box drops it, or after 30 days without it.
    PastWard,
    /// High. A connection is unencrypted by an emergency order. Resolved when the next one uses the
    /// tunnel.
    Plaintext,
    /// High. A revoked or replaced key is used. Resolved when it has been unused for 7 days.
    RefusedIdentity,
    /// Medium; high for life support. A server rejects the device's messages. Resolved when it
    /// accepts them again.
    Rejected,
    /// Medium or high. nmap finds Telnet, FTP, SMB, RDP, VNC or the like. Resolved when a later
    /// scan of that port finds it closed.
    RiskyPort,
    /// A scanner's report or an nmap script has a vulnerability, with its severity; `KEV` if a
    /// scanner's CVE is in that catalog. Resolved when a later scan by the same tool could have
    /// found it, and has not.
    ScanVulnerability,
    /// Low to high. The device has traffic that its segment forbids; a second, high finding opens
    /// if the firewall lets it through. Resolved when you permit it, or after 30 days without it.
    SegmentViolation,
    /// Medium; high for life support. The device has paused for much longer than usual. Resolved
    /// when it sends, is absent as planned, or is contained.
    Silent,
    /// Low. The support of the operating system or the model ends within a year.
    SupportEnding,
    /// An alert of Suricata involves the device, with the alert's severity. Resolved after 30 days
    /// without another.
    SuricataAlert,
    /// Medium; high for life support. The model has approved firmware, and the device has another
    /// version. Resolved when its declared and its reported version are approved.
    UnapprovedFirmware,
    /// A question. The operating system is too vague to find its end of support, such as `Windows
    /// 10`. Declare edition and release.
    UnclearSystem,
    /// Medium; high for queries; an alarm. A message breaks the route's rules, or its type is new
    /// for the device's model. Resolved when the device has sent again, and 7 days have passed.
    UnexpectedMessage,
    /// A question. A model is known only by its order number, so any advisory of its vendor may
    /// apply. Declare its name.
    UnnamedModel,
    /// Low. nmap has found a port open, and Zeek sees no data on it for 30 days, or it has no known
    /// use. Resolved when the port is used, permitted in the segment, or closed.
    UnusedPort,
    /// Low. A route of the cluster, or a permanent entry of a segment, has had no traffic for 30
    /// days. Resolved when it is used or removed.
    UnusedRoute,
    /// Low; high with another alarm that day; an alarm. The device has far more traffic with a
    /// service than in the last 28 days. Resolved when it has sent again, and 7 days have passed.
    UnusualVolume,
    /// Medium; high for SSL 3 or no TLS. A `tls` route carries less than TLS 1.2. Resolved when it
    /// carries 1.2 or 1.3.
    WeakTls,
    /// Medium. The device is outside the segments that name its model, or an unknown host is in
    /// one. Resolved when it is moved or enrolled, or unseen for 30 days.
    WrongSegment,
    /// Medium; high for a critical device, and about the quarantine VLAN. RADIUS accounting shows
    /// the device in another VLAN than it should be in. Resolved by a session in the right one.
    WrongVlan,
    /// Low to high. Zeek's `notice.log` names the device. Resolved after 30 days without another.
    ZeekNotice,
}

impl Rule {
    pub(super) const ALL: [Self; 40] = [
        Self::Advisory,
        Self::Question,
        Self::ArchiveGap,
        Self::Certificate,
        Self::ChangedIdentity,
        Self::ClearPassword,
        Self::ClearTextService,
        Self::CutOff,
        Self::DefaultName,
        Self::DestroyedKey,
        Self::DiskSpace,
        Self::DuplicateName,
        Self::EndOfSupport,
        Self::ForbiddenScan,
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
        Self::WrongVlan,
        Self::ZeekNotice,
    ];

    pub const OF_NMAP: &[Self] = &[
        Self::ForbiddenScan,
        Self::RiskyPort,
        Self::ScanVulnerability,
        Self::UnusedPort,
    ];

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
            Self::DestroyedKey => "destroyed-key",
            Self::DiskSpace => "disk-space",
            Self::DuplicateName => "duplicate-name",
            Self::EndOfSupport => "end-of-support",
            Self::ForbiddenScan => "forbidden-scan",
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
            Self::ScanVulnerability => SCAN_VULNERABILITY,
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
            Self::WrongVlan => "wrong-vlan",
            Self::ZeekNotice => "zeek-notice",
        }
    }

    /// `None` for a finding that a later version has stored.
    pub(super) fn of(finding: &Finding) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.as_str() == finding.rule)
    }
}
