//! The arguments that name devices, and those of enrolments and orders.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;

use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser};

use crate::containment::order::Level;
use crate::offline_allowance::DeviceAllowance;
use crate::route::DeviceName;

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
    /// The reason: the case that it belongs to, as your incident tool names it.
    ///
    /// It is stored as one word of at most 64 characters: "INC 4711" becomes INC_4711.
    #[arg(
        long,
        alias = "reason",
        value_name = "CASE",
        default_value = "",
        hide_default_value = true,
        allow_hyphen_values = true,
        value_parser = OsStringValueParser::new().map(comment)
    )]
    pub(crate) case: String,
    /// Also cut off this device, which shares its address or its switch port; may be repeated. The
    /// device's own id quarantines it with its box.
    #[arg(long, value_name = "DEVICE")]
    pub(crate) include: Vec<String>,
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

/// Which device, how long.
#[derive(Args, Debug)]
pub(crate) struct AllowanceArguments {
    #[command(flatten)]
    pub(crate) device: DeviceArguments,
    /// Seconds, 0 (nothing without the KMS) to 86400 (a day); none for no limit, or default.
    #[arg(value_name = "SECONDS", value_parser = DeviceAllowance::read)]
    pub(crate) seconds: DeviceAllowance,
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
    pub(super) fn conflict(&self) -> Option<String> {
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

/// Free text in any charset: an invalid encoding is no reason to refuse an order.
fn comment(text: OsString) -> String {
    match text.into_string() {
        Ok(text) => text,
        Err(text) => text.as_bytes().iter().copied().map(char::from).collect(),
    }
}
