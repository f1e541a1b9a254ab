//! `ward archive hold` and `release`: whether anything of a device may be deleted. Needs no KMS.

use archive::reader::{Archive, Filter, HoldOrder};
use archive_access::selection::absent::WithoutPayloads;
use clap::Args;
use common::time::rfc3339_or_unknown;
use serde::Serialize;
use sys::terminal::visible_value;

use super::known_devices;
use super::open::archive;
use super::selection::warn_of_payloads;
use crate::arguments::GlobalOptions;
use crate::confirm::confirm_by_name;
use crate::error::Failure;
use crate::output::{Output, print, print_note};
use crate::route::DeviceName;
use crate::time::shown_again;

/// Whose objects, and why.
#[derive(Args, Debug)]
pub(crate) struct HoldArguments {
    /// The device.
    #[arg(value_name = "DEVICE")]
    pub(crate) device: DeviceName,
    /// The reason, for the record.
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: String,
    /// Who orders it, for the record [default: the id of the current user].
    #[arg(long, value_name = "NAME", env = "SUDO_USER")]
    pub(crate) by: Option<String>,
}

/// Whose hold ends, and why.
#[derive(Args, Debug)]
pub(crate) struct ReleaseArguments {
    #[command(flatten)]
    hold: HoldArguments,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

/// Ends a hold. At a terminal it asks first, since the gateway then deletes what has expired.
pub(crate) fn release(global: &GlobalOptions, arguments: ReleaseArguments) -> Result<(), Failure> {
    if !arguments.yes {
        let device = arguments.hold.device.as_str();
        let effect = format!("After this, what {device} sent is deleted if it has expired.");
        confirm_by_name("release", device, &effect)?;
    }
    run(global, arguments.hold, false)
}

/// Holds the device, or releases it; the gateway applies this as soon as it returns.
pub(crate) fn run(
    global: &GlobalOptions,
    arguments: HoldArguments,
    held: bool,
) -> Result<(), Failure> {
    let archive = archive(global)?;
    let user = || format!("uid:{}", rustix::process::getuid().as_raw());
    let by = arguments.by.filter(|by| !by.trim().is_empty());
    let order = HoldOrder {
        time: rfc3339_or_unknown(sys::clock::wall_ms()),
        held,
        device: arguments.device.to_string(),
        by: in_line(&by.unwrap_or_else(user), "_"),
        reason: in_line(&arguments.reason, " "),
    };
    let was_held = archive
        .holds()
        .is_ok_and(|held| held.contains_key(&order.device));
    archive.order_hold(&order)?;
    if held {
        warn_of_what_is_absent(&archive, &order.device);
    } else if was_held {
        print_note(
            "what has expired during the hold is deleted within about a minute, and from an S3 \
             store within about an hour; a key that is due is destroyed within seconds",
        );
    } else {
        print_note(format_args!("warning: {} was not held", order.device));
    }
    if !archive.is_written() {
        print_note(
            "no gateway writes this archive now: where this folder is a copy, the order has no \
             effect; give it at the gateway",
        );
    }
    print(global.format(), &HoldView::from(order))
}

/// A hold keeps only what is there. It is in force already, so nothing here may fail the command.
fn warn_of_what_is_absent(archive: &Archive, device: &str) {
    let archives = std::slice::from_ref(archive);
    known_devices::check(archives, device);

    let device = Some(device.to_owned());
    match WithoutPayloads::read(archives, &Filter { device }.into()) {
        Ok(without_payloads) => warn_of_payloads(&without_payloads),
        Err(error) => print_note(format_args!(
            "warning: whether its payloads were archived is unknown: {error}"
        )),
    }
}

/// Fits a name or a reason into one line, so that its formatting never prevents a hold.
fn in_line(text: &str, between: &str) -> String {
    let parts: Vec<_> = text.split_whitespace().collect();
    visible_value(&parts.join(between)).into_owned()
}

#[derive(Serialize)]
pub(super) struct HoldView {
    device: String,
    held: bool,
    time: String,
    by: String,
    reason: String,
}

impl From<HoldOrder> for HoldView {
    fn from(order: HoldOrder) -> Self {
        Self {
            device: order.device,
            held: order.held,
            time: order.time,
            by: order.by,
            reason: order.reason,
        }
    }
}

impl HoldView {
    pub(super) fn line(&self) -> String {
        let Self {
            device,
            time,
            by,
            reason,
            ..
        } = self;
        let [by, reason] = [by, reason].map(|it| visible_value(it));
        let time = shown_again(time);
        format!("held: {device}, by {by} since {time}: {reason}\n")
    }
}

impl Output for HoldView {
    fn text(&self) -> String {
        let device = &self.device;
        if self.held {
            format!("nothing of {device} is deleted until it is released\n")
        } else {
            format!("what {device} sent expires as it is configured\n")
        }
    }
}
