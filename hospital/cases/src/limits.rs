//! The limits of plans and cases.

use std::time::Duration;

/// Of a title, a name, or the text of a step.
pub const LINE_BYTES_MAX: usize = 300;
/// Of a note, an answer or a reason.
pub const TEXT_BYTES_MAX: usize = 8 << 10;
/// Of a plan as JSON. The first entry of a case has a copy.
pub(crate) const PLAN_BYTES_MAX: usize = 24 << 10;
/// Of the device ids in one document.
pub(crate) const DEVICE_IDS_BYTES_MAX: usize = 16 << 10;
/// Of the results in one entry, as JSON.
pub(crate) const RESULTS_BYTES_MAX: usize = 40 << 10;
/// Of each check: how many devices that have not passed a closed case and a report name.
pub const DEVICES_NAMED_MAX: usize = 20;
pub(crate) const DEVICES_MAX: usize = 20_000;
pub(crate) const FINDINGS_MAX: usize = 32;
pub(crate) const FOLLOW_UPS_MAX: usize = 100;

/// How often a write is tried while others write to the same case.
pub(crate) const ATTEMPTS_MAX: u32 = 20;
pub(crate) const CONFLICT_PAUSE_FIRST: Duration = Duration::from_millis(10);
pub(crate) const CONFLICT_PAUSE_MAX: Duration = Duration::from_millis(300);

/// Sensors may state their times in whole seconds.
pub(crate) const CLOCK_RESOLUTION_MS: u64 = 1_000;

/// How long a drill watches a device after its return, whatever the plan says.
pub(crate) const DRILL_WATCH: Duration = Duration::from_secs(60);
