//! A monitor that sends each second is cut off by one fault after the other. Within a minute no
//! command or page may call it well, and its diagnosis must name the cause.

mod bedside;
mod faults;
mod peers;
mod views;

use std::path::Path;
use std::time::Duration;

use self::bedside::Bedside;
use self::faults::{FAULTS, Fault};
use self::views::Views;
use crate::process::wait;

/// What became of one fault.
#[derive(Debug)]
pub struct Outcome {
    pub name: &'static str,
    /// When the monitor was cut off, nothing called it well, and the cause was named; `None` if
    /// that took more than a minute.
    pub noticed_after: Option<Duration>,
    pub diagnosis: String,
    /// The commands and pages that still called it well; `device` if it was still answered.
    pub well: Vec<&'static str>,
}

/// Causes the faults with these names, or all. `None` where processes cannot have their own clocks.
///
/// # Panics
/// When the monitor is not called well before each fault, or a name is unknown.
pub fn run(ward: &Path, dir: &Path, names: &[&str], mut report: impl FnMut(Outcome)) -> Option<()> {
    let is_selected = |fault: &&Fault| names.is_empty() || names.contains(&fault.name);
    let faults: Vec<_> = FAULTS.iter().filter(is_selected).collect();
    assert!(faults.len() >= names.len(), "unknown among {names:?}");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let mut bedside = Bedside::start(runtime.handle(), ward, dir)?;
    let views = Views::open(&bedside.site.cluster.tool, dir);
    for fault in faults {
        let accepted = bedside.peers.accepted();
        wait::until("three accepted messages", || {
            (bedside.peers.accepted() >= accepted + 3).then_some(())
        });
        let is_well = || {
            views
                .read()
                .1
                .iter()
                .all(|(_, is_well)| *is_well)
                .then_some(())
        };
        let was_well = wait::within(2 * MINUTE, is_well).is_some();
        assert!(was_well, "before {}: {:?}", fault.name, views.read());
        report(observe(&mut bedside, &views, fault));
        fault.steps.iter().rev().for_each(|step| bedside.undo(step));
    }
    Some(())
}

fn observe(bedside: &mut Bedside, views: &Views, fault: &Fault) -> Outcome {
    fault.steps.iter().for_each(|step| bedside.apply(step));
    let began = sys::clock::monotonic();
    let mut diagnosis = String::new();
    let mut well = Vec::new();
    let noticed_after = wait::within(MINUTE, || {
        let (text, mut opinions) = views.read();
        opinions.push(("device", bedside.peers.is_accepted()));
        opinions.retain(|(_, is_well)| *is_well);
        (diagnosis, well) = (text, opinions.iter().map(|(view, _)| *view).collect());
        (well.is_empty() && diagnosis.contains(fault.cause)).then(|| began.elapsed())
    });
    Outcome {
        name: fault.name,
        noticed_after,
        diagnosis,
        well,
    }
}

const MINUTE: Duration = Duration::from_secs(60);
