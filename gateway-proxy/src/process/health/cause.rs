//! The causes of a gateway's faults, each with its reason code, its effect and its explanation.

use archive::writer::Lack;

use super::addresses::Extent;
use crate::firewall::{BridgeFault, DroppedTraffic, RulesFault};

/// Why something is not done for a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    Revoked,
    Firewall(RulesFault),
    /// A box's host drops traffic that has no route.
    BridgeBlocked,
    NoBackstop,
    NoLease,
    Unknown,
    NoCertificate,
    CertificateExpired,
    NoCore,
    SomeCores,
    NoRoute(Extent),
    NoAddress(Extent),
    /// Of the archive, and whether the device is blocked for that.
    Archive(Lack, bool),
    ArchiveMissing,
    /// The archive lacks a closed segment or a side-car.
    ArchiveDamaged,
    LedgerDiverged,
    /// Archived objects get other times than the cluster's clock shows.
    ClockWrong,
    /// A folder of `[[archive.adopt]]` is missing, or the cluster refuses it.
    AdoptionFailed,
    CopyFailing,
    StateMissing,
    StateNotSaved,
    /// The saved routes or orders cannot be read, and the KMS has not replaced them.
    StateUnreadable,
    StaleAddress,
    /// A floating address cannot move to or from this host.
    NoFailover,
    /// Routes fail here that work at another edge with the same floating address.
    BetterPartner,
    /// With `keep_source`, the other cores of a route cannot serve it.
    NoSpare,
    /// A box may not intercept every address of a server's host name.
    UnguardedServer,
}

impl Cause {
    pub(super) const ALL: [Self; 39] = [
        Self::BetterPartner,
        Self::NoSpare,
        Self::UnguardedServer,
        Self::ArchiveMissing,
        Self::ArchiveDamaged,
        Self::LedgerDiverged,
        Self::ClockWrong,
        Self::AdoptionFailed,
        Self::CopyFailing,
        Self::StateMissing,
        Self::StateNotSaved,
        Self::StateUnreadable,
        Self::NoBackstop,
        Self::NoFailover,
        Self::BridgeBlocked,
        Self::Firewall(RulesFault::SomeDropped),
        Self::Firewall(RulesFault::AllDropped),
        Self::Firewall(RulesFault::Bridge(BridgeFault::Swapped)),
        Self::Firewall(RulesFault::Unconfirmed),
        Self::Firewall(RulesFault::Unrecorded),
        Self::Firewall(RulesFault::Missing),
        Self::Revoked,
        Self::NoLease,
        Self::Unknown,
        Self::NoCertificate,
        Self::CertificateExpired,
        Self::StaleAddress,
        Self::NoCore,
        Self::SomeCores,
        Self::NoRoute(Extent::All),
        Self::NoRoute(Extent::Some),
        Self::NoAddress(Extent::All),
        Self::NoAddress(Extent::Some),
        Self::Archive(Lack::Disk, false),
        Self::Archive(Lack::Disk, true),
        Self::Archive(Lack::Space, false),
        Self::Archive(Lack::Space, true),
        Self::Archive(Lack::DataKey, false),
        Self::Archive(Lack::DataKey, true),
    ];

    /// What it means for the devices.
    pub(super) fn effect(self) -> &'static str {
        match self {
            Self::Revoked
            | Self::Firewall(
                RulesFault::Missing
                | RulesFault::PortClosed
                | RulesFault::Bridge(_)
                | RulesFault::AllDropped,
            )
            | Self::StateUnreadable
            | Self::NoLease
            | Self::Unknown
            | Self::NoCertificate
            | Self::CertificateExpired
            | Self::NoCore
            | Self::NoRoute(Extent::All)
            | Self::NoAddress(Extent::All)
            | Self::Archive(_, true) => NOT_SERVED,
            Self::BridgeBlocked
            | Self::Firewall(RulesFault::MaybeDropped | RulesFault::SomeDropped)
            | Self::SomeCores
            | Self::NoRoute(Extent::Some)
            | Self::NoAddress(Extent::Some) => "partly_served",
            Self::Archive(_, false) => "not_archived",
            Self::Firewall(RulesFault::Unconfirmed | RulesFault::Unrecorded)
            | Self::NoBackstop
            | Self::NoFailover
            | Self::BetterPartner
            | Self::NoSpare
            | Self::UnguardedServer
            | Self::ArchiveMissing
            | Self::ArchiveDamaged
            | Self::LedgerDiverged
            | Self::ClockWrong
            | Self::AdoptionFailed
            | Self::CopyFailing
            | Self::StateMissing
            | Self::StateNotSaved
            | Self::StaleAddress => AT_RISK,
        }
    }

    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::Revoked => routes::DENIED,
            Self::Firewall(RulesFault::Unconfirmed) => routes::FIREWALL_UNCONFIRMED,
            Self::Firewall(RulesFault::Bridge(BridgeFault::Swapped)) => routes::CABLES_SWAPPED,
            Self::Firewall(
                RulesFault::MaybeDropped | RulesFault::SomeDropped | RulesFault::AllDropped,
            ) => routes::HOST_FIREWALL,
            Self::BridgeBlocked => routes::BRIDGE_BLOCKED,
            Self::NoBackstop => routes::NO_BACKSTOP,
            Self::Firewall(_) => routes::NO_FIREWALL_RULES,
            Self::NoFailover => routes::NO_FAILOVER,
            Self::BetterPartner => routes::PARTNER_DOES_BETTER,
            Self::NoSpare => routes::NO_SPARE,
            Self::UnguardedServer => routes::SERVER_UNGUARDED,
            Self::ArchiveMissing => routes::ARCHIVE_MISSING,
            Self::ArchiveDamaged => routes::ARCHIVE_DAMAGED,
            Self::LedgerDiverged => routes::LEDGER_DIVERGED,
            Self::ClockWrong => routes::CLOCK_WRONG,
            Self::AdoptionFailed => routes::ADOPTION_FAILED,
            Self::CopyFailing => routes::ARCHIVE_COPY_FAILING,
            Self::StateMissing => routes::STATE_MISSING,
            Self::StateNotSaved => routes::STATE_NOT_SAVED,
            Self::StateUnreadable => routes::STATE_UNREADABLE,
            Self::NoLease => routes::NO_LEASE,
            Self::Unknown => routes::DEVICE_NOT_FOUND,
            Self::NoCertificate => routes::NO_CERTIFICATE,
            Self::CertificateExpired => routes::CERTIFICATE_EXPIRED,
            Self::StaleAddress => routes::NAME_SERVER_FAILED,
            Self::NoCore | Self::SomeCores => routes::CORE_UNREACHABLE,
            Self::NoRoute(_) => routes::ROUTE_NOT_APPLIED,
            Self::NoAddress(_) => routes::ADDRESS_LOST,
            Self::Archive(Lack::Disk, _) => routes::ARCHIVE_STALLED,
            Self::Archive(Lack::Space, _) => routes::ARCHIVE_FULL,
            Self::Archive(Lack::DataKey, _) => routes::NO_DATA_KEY,
        }
    }

    /// What is wrong, and what to do.
    pub(super) fn explanation(self) -> &'static str {
        match self {
            Self::Revoked => "the KMS has revoked this gateway; enrol it again",
            Self::Firewall(RulesFault::Unconfirmed) => {
                "nothing checks rules that were loaded by hand; enable ward-gateway-rules-follow"
            }
            Self::Firewall(RulesFault::Unrecorded) => {
                "nothing shows that their firewall rules are loaded, so their packets may pass \
                    this gateway unencrypted; enable ward-gateway-rules-follow"
            }
            Self::Firewall(RulesFault::Bridge(fault)) => fault.explanation(),
            Self::Firewall(
                RulesFault::MaybeDropped | RulesFault::SomeDropped | RulesFault::AllDropped,
            ) => DroppedTraffic::REMEDY,
            Self::BridgeBlocked => DroppedTraffic::BRIDGED_EXPLANATION,
            Self::NoBackstop => NO_BACKSTOP,
            Self::Firewall(RulesFault::Missing) => {
                "their firewall rules are not loaded, so their packets pass this gateway \
                    unencrypted; enable ward-gateway-rules-follow"
            }
            Self::Firewall(RulesFault::PortClosed) => {
                "this box has loaded no firewall rules since its boot, so it passes none of its \
                    device's traffic; enable and start ward-gateway-rules-follow, and see its log"
            }
            Self::NoLease => {
                "the KMS was unreachable for longer than their offline allowance; check that its \
                    nodes run, and the network to them"
            }
            Self::Unknown => NOT_ENROLLED,
            Self::NoCertificate => {
                "they have no valid certificate yet; check that they are enrolled at this edge, \
                    and the log"
            }
            Self::CertificateExpired => {
                "the core gateways refuse their certificates as expired; check the clocks of both \
                    gateways, and that the KMS can renew them"
            }
            Self::StaleAddress => {
                "the name server fails, so the last known addresses are used; repair it before \
                    one of them changes"
            }
            Self::SomeCores => {
                "only their routes and reverse listeners there are not served; start that core \
                    gateway, or check the network to it"
            }
            Self::NoCore => {
                "no core gateway of their route answers; start one, or check the network between \
                    them"
            }
            Self::NoFailover => NO_FAILOVER,
            Self::BetterPartner => BETTER_PARTNER,
            Self::NoSpare => NO_SPARE,
            Self::UnguardedServer => UNGUARDED_SERVER,
            Self::ArchiveMissing | Self::StateMissing | Self::StateNotSaved => SEE_STORES,
            Self::StateUnreadable => NEEDS_KMS,
            Self::ArchiveDamaged => "the archive has lost files; see `ward archive verify`",
            Self::LedgerDiverged => "see `ward archive verify`",
            Self::ClockWrong => "check the time service of this host and of the nodes",
            Self::AdoptionFailed => "a former archive is not adopted; see `ward archive register`",
            Self::CopyFailing => "the archive's copy is behind; see `ward gateway status`",
            Self::NoRoute(_) => "their routes cannot be applied; `ward route list` says why",
            Self::NoAddress(_) => {
                "this host no longer has the address that it listens on for them; see `ip address`"
            }
            Self::Archive(lack, _) => archive_explanation(lack),
        }
    }
}

fn archive_explanation(lack: Lack) -> &'static str {
    match lack {
        Lack::Disk => {
            "the archive's disk is not writable, is too slow, or is still being recovered after a \
             crash; if this lasts, check the disk and the log"
        }
        Lack::Space => "the archive's capacity is used up; raise it, or free space",
        Lack::DataKey => {
            "the KMS issues no data key for them; check the network to its nodes, and do not \
             restart this gateway: it would lose the messages that wait for a key"
        }
    }
}

const NO_BACKSTOP: &str = "its host has no backstop, so it would pass plain text after a flush of \
    nftables; restart ward-gateway-rules-follow, and check the modules: sch_ingress and cls_bpf \
    with `tc` on a box, xfrm_user on a router, where no other program may mark the packets of \
    routes";
const NO_FAILOVER: &str = "keepalived does not check this gateway, or the link to the devices is \
    down; see `systemctl status keepalived` and the cable";
const BETTER_PARTNER: &str = "routes fail here that work at the other edge, so this one leaves the \
    floating address to it; `ward cluster status` names the cause";
const NO_SPARE: &str = "a service of theirs has `keep_source`, so only this core, its server's \
    router, can serve it, and it has no spare; give it only this core, or use `send_proxy` instead";
const UNGUARDED_SERVER: &str = "this box cannot look up the host name of their server, or listen \
    at all its addresses, so they may reach it unencrypted; check the box's name server, bounds \
    and log";
const NEEDS_KMS: &str =
    "only the KMS can replace that; check that its nodes run, and the network to them";
const NOT_ENROLLED: &str =
    "the KMS does not know them; enrol them, or correct their names in the settings";
const SEE_STORES: &str = "see `ward store list` on its host";

pub(super) const NOT_SERVED: &str = "not_served";
pub(super) const AT_RISK: &str = "at_risk";
