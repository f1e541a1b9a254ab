//! `ward device …`.

mod absence;
pub(crate) mod contain;
mod describe;
pub(crate) mod each;
mod export;
mod filter;
mod impact;
mod import;
pub(crate) mod known;
mod list;
pub(super) mod notices;
mod observed;
pub(crate) mod plaintext;
mod relocate;
mod report;
mod update;
pub(crate) mod verbs;
mod vex;
pub(crate) mod view;

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use clap::builder::{OsStringValueParser, TypedValueParser};
use clap::{Args, Subcommand};

use self::absence::AbsenceArguments;
use self::describe::AnyName;
use self::export::ExportArguments;
use self::import::ImportArguments;
use self::list::ListArguments;
use self::relocate::MoveArguments;
use self::report::ReportArguments;
use self::update::{InventoryArguments, UpdateArguments};
use self::vex::VexArguments;
use crate::duration;
use crate::route::DeviceName;

/// What to do with devices.
#[derive(Debug, Subcommand)]
pub(crate) enum DeviceVerb {
    /// Enrol a device and make its key `device/ID`; `ward route add` also connects it.
    #[command(alias = "enroll")]
    Add(Box<EnrollArguments>),
    /// Correct a device's inventory; only the fields that are given change, and '' empties one.
    #[command(alias = "update")]
    Edit(Box<UpdateArguments>),
    /// Assign a device to another edge gateway, with its routes.
    ///
    /// Key, archive and containment stay as they are. The certificate that the former gateway has
    /// for the device is refused from then on, and the new one gets its own.
    Move(MoveArguments),
    /// Take devices out of service: their routes are removed and their connections end.
    ///
    /// Their archive and history stay, and `add --anew` can use their ids again. Asks for
    /// confirmation at a terminal.
    Retire(RetireArguments),
    /// List devices and unknown hosts: what each is, when it was last seen, whom it talks to.
    List(ListArguments),
    /// Show one device: what was declared, what was observed, the progress of its containment.
    ///
    /// It lists the latest 32 orders and releases; the audit log has older ones.
    #[command(alias = "describe")]
    Show(AnyName),
    /// Say why a device does not get through, and what to do.
    ///
    /// The exit status is 0 whatever the cause; programs read `cause`, `reason` and `status` of the
    /// JSON.
    Diagnose(AnyName),
    /// Plan, show or end the absence of a device, in which it is not reported as silent.
    Absence(AbsenceArguments),
    /// Compare with the list of a maintenance system in CSV, and take its values.
    ///
    /// The columns may have any names: a mapping is proposed, confirmed once, and kept. Rows are
    /// matched by id, asset number, serial and MAC address; those that match no device are
    /// enrolled. An empty cell erases nothing. Unreadable rows are left out, and the exit status is
    /// then 1.
    ///
    /// Lines that begin with `# ` are comments.
    Import(ImportArguments),
    /// Write devices to standard output: CSV, CSV for NetBox, or CycloneDX.
    Export(ExportArguments),
    /// Write a CSAF VEX document: which vulnerabilities affect a device, and what Ward mitigates.
    ///
    /// It names the routes and policies in force, the evidence, and what stays in clear. A device
    /// that no advisory concerns has no document.
    Vex(VexArguments),
    /// Report which devices are missing, unknown or changed since the last signed report; sign it.
    #[command(alias = "report")]
    Reconcile(ReportArguments),
    /// Contain devices; the order replaces the one in force.
    ///
    /// At a terminal it first says what stops and whom to call, and asks if a device is life
    /// support or has a clinical contact. Each device has its own result; the exit status is 1 if
    /// any has failed.
    Contain(ContainArguments),
    /// End the containment of devices.
    Release(DevicesArguments),
    /// Revoke devices permanently: flows, identity and new data keys; their archive stays readable.
    ///
    /// Asks for confirmation at a terminal.
    Revoke(RevokeArguments),
    /// Set for how long gateways that cannot reach the KMS serve a device.
    #[command(alias = "allowance")]
    OfflineAllowance(AllowanceArguments),
    /// Let a device's connections go to its server in plain text while no core can forward them.
    /// Another operator must approve it.
    ///
    /// Applies only to routes with `plain` in their edge's gateway.toml. Repeat exactly the same
    /// command once it is approved.
    #[command(alias = "plain")]
    AllowPlaintext(PlainArguments),
}

impl DeviceVerb {
    /// The devices that were named, for orders that take several.
    fn devices(&self) -> Option<&DevicesArguments> {
        let (Self::Contain(ContainArguments { devices, .. })
        | Self::Release(devices)
        | Self::Retire(RetireArguments { devices, .. })
        | Self::Revoke(RevokeArguments { devices, .. })) = self
        else {
            return None;
        };
        Some(devices)
    }

    /// Whether more than one device was named.
    pub(super) fn names_several(&self) -> bool {
        self.devices().is_some_and(|devices| devices.ids.len() > 1)
    }

    /// What one argument alone does not show to be wrong.
    pub(super) fn conflict(&self) -> Option<String> {
        if let Some(problem) = self.devices()?.conflict() {
            return Some(problem);
        }
        let Self::Contain(contain) = self else {
            return None;
        };
        match (contain.level == Level::Restrict, contain.service.is_empty()) {
            (true, true) => Some(
                "--level restrict needs a --service that stays open; to close all, isolate"
                    .to_owned(),
            ),
            (false, false) => Some("--service goes with --level restrict alone".to_owned()),
            (true, false) | (false, true) => None,
        }
    }
}

/// Which devices, how far, why.
#[derive(Args, Debug)]
pub(crate) struct ContainArguments {
    #[command(flatten)]
    pub(crate) devices: DevicesArguments,
    /// The level: report its flows, allow only some, cut all, or cut all permanently.
    #[arg(long, value_name = "LEVEL", value_enum)]
    pub(crate) level: Level,
    /// With --level restrict: a service that its flows may still reach; several are allowed.
    ///
    /// A service that the device does not have gets a warning; without --yes, a name that is close
    /// to one of its services is refused.
    #[arg(long, value_name = "SERVICE")]
    pub(crate) service: Vec<String>,
    #[command(flatten)]
    pub(crate) order: OrderArguments,
    /// Give the order at once, without a question; also for --level revoke, which is permanent.
    ///
    /// For the question, the criticality of a class is known only if the collector answers within
    /// 0.4 s.
    #[arg(long)]
    pub(crate) yes: bool,
    /// Only say what would stop and whom to call.
    #[arg(long, conflicts_with = "wait")]
    pub(crate) dry_run: bool,
}

/// Which devices, why.
#[derive(Args, Debug)]
pub(crate) struct RevokeArguments {
    #[command(flatten)]
    pub(crate) devices: DevicesArguments,
    #[command(flatten)]
    pub(crate) order: OrderArguments,
    /// Do not ask for confirmation.
    #[arg(long)]
    pub(crate) yes: bool,
}

/// Which devices go out of service.
#[derive(Args, Debug)]
pub(crate) struct RetireArguments {
    #[command(flatten)]
    pub(crate) devices: DevicesArguments,
    /// Wait at most this many seconds until no gateway can forward for them any more [default
    /// without a value: 10]; exits with 1 on timeout.
    #[arg(
        long,
        value_name = "SECONDS",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "10",
        value_parser = clap::value_parser!(u32).range(1..=100_000)
    )]
    pub(crate) wait: Option<u32>,
    /// Do not ask for confirmation.
    #[arg(long)]
    pub(crate) yes: bool,
}

/// What goes with an order.
#[derive(Args, Debug)]
pub(crate) struct OrderArguments {
    /// The case it belongs to, as your incident tool names it.
    ///
    /// It is stored as one word of at most 64 characters: "INC 4711" becomes INC_4711.
    #[arg(
        long,
        value_name = "CASE",
        default_value = "",
        hide_default_value = true,
        allow_hyphen_values = true,
        value_parser = OsStringValueParser::new().map(comment)
    )]
    pub(crate) case: String,
    /// Wait at most this many seconds until every gateway has enforced it or can no longer forward
    /// [default without a value: 10]; exits with 1 on timeout.
    #[arg(
        long,
        value_name = "SECONDS",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "10",
        value_parser = clap::value_parser!(u32).range(1..=100_000)
    )]
    pub(crate) wait: Option<u32>,
}

/// Which device, how long, why; or no longer.
#[derive(Args, Debug)]
pub(crate) struct PlainArguments {
    #[command(flatten)]
    pub(crate) device: DeviceArguments,
    /// The duration: 30m or 4h, at most 24h.
    #[arg(long = "for", value_name = "TIME", value_parser = plaintext_ttl, required_unless_present = "end")]
    pub(crate) ttl: Option<Duration>,
    /// The reason, for the approver and the auditor.
    #[arg(long, value_name = "WHY", required_unless_present = "end")]
    pub(crate) reason: Option<String>,
    /// End the order that is in force. One operator is enough.
    #[arg(long, conflicts_with_all = ["ttl", "reason"])]
    pub(crate) end: bool,
}

fn plaintext_ttl(text: &str) -> Result<Duration, &'static str> {
    const DAY: Duration = Duration::from_secs(24 * 60 * 60);
    duration::read(text, "smh", DAY).ok_or("a whole number and s, m or h, at most 24h, such as 4h")
}

/// Which device, how long.
#[derive(Args, Debug)]
pub(crate) struct AllowanceArguments {
    #[command(flatten)]
    pub(crate) device: DeviceArguments,
    /// Seconds, 0 (nothing without the KMS) to 86400 (a day).
    #[arg(value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(0..=86_400))]
    pub(crate) seconds: u32,
}

/// How far a device is contained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Level {
    /// Its flows continue; gateways report each of them.
    Observe,
    /// Only flows to the named services continue.
    Restrict,
    /// All flows are blocked until it is released.
    Isolate,
    /// All flows are blocked permanently.
    Revoke,
}

/// Free text in any charset: an invalid encoding is no reason to refuse an order.
fn comment(text: OsString) -> String {
    match text.into_string() {
        Ok(text) => text,
        Err(text) => text.as_bytes().iter().copied().map(char::from).collect(),
    }
}

/// Which devices.
#[derive(Args, Debug)]
pub(crate) struct DevicesArguments {
    /// The ids: 1 to 64 of a-z 0-9 - . _
    // Validated one by one: a mistyped id leaves no other device connected.
    #[arg(value_name = "ID", required = true)]
    pub(crate) ids: Vec<String>,
}

impl DevicesArguments {
    /// Why none of the ids can be one, if that is so.
    fn conflict(&self) -> Option<String> {
        let problems = self.ids.iter().map(|id| id.parse::<DeviceName>().err());
        let problems: Option<Vec<_>> = problems.collect();
        problems?.first().map(ToString::to_string)
    }
}

/// Which device.
#[derive(Args, Debug)]
pub(crate) struct DeviceArguments {
    /// Its id: 1 to 64 of a-z 0-9 - . _
    #[arg(value_name = "ID")]
    pub(crate) id: DeviceName,
}

/// The device and what the inventory shall hold of it.
#[derive(Args, Debug)]
pub(crate) struct EnrollArguments {
    /// Its id: 1 to 64 of a-z 0-9 - . _
    #[arg(value_name = "ID")]
    pub(crate) id: DeviceName,
    #[command(flatten)]
    pub(crate) inventory: InventoryArguments,
    /// The edge gateway that serves it [default: any].
    #[arg(long, default_value = "", hide_default_value = true)]
    pub(crate) gateway: String,
    /// Use the id of a retired or revoked device again, with a new version of its key.
    ///
    /// If the former key was destroyed, it is then named `device/ID/KEY_ID`.
    #[arg(long = "anew")]
    pub(crate) replace_revoked: bool,
    /// For how long gateways that cannot reach the KMS serve it, in seconds: 0 to 86400
    /// [default: 3600].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(0..=86_400))]
    pub(crate) offline_allowance: Option<u32>,
}
