//! `ward gateway firewall-rules`: prints, follows or prunes the rules of a gateway's host.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use gateway_proxy::config::{Config, SavedRoutes};
use gateway_proxy::firewall::{Rule, RuleSet, rules_of};
use serde::Serialize;

use crate::error::Failure;
use crate::host::firewall::{
    Loader, PortTable, Resets, UplinkMonitor, box_script, recording_script,
};
use crate::host::gateway_file::load;
use crate::output::{Format, Output, line, print};
use crate::progress;

/// For which gateway.
#[derive(Args, Debug)]
pub(crate) struct RulesArguments {
    /// Its settings, gateway.toml.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Also redirect what others send to the same servers through this host to the gateway, which
    /// refuses it; without this option that traffic passes as before, in plain text.
    #[arg(long)]
    pub(crate) closed: bool,
    /// Load the rules, and each second those that are missing, until stopped. Removes none: the
    /// device of a removed route stays refused. Needs root.
    #[arg(long, group = "load")]
    pub(crate) follow: bool,
    /// Remove the rules that no route needs any more: their devices then pass in plain text. Add
    /// --closed if servers are to stay closed. Needs root.
    #[arg(long, group = "load")]
    pub(crate) prune: bool,
    /// With --follow or --prune: save the loaded rules as this script, for the next boot.
    #[arg(long, alias = "save", value_name = "FILE", requires = "load")]
    pub(crate) out: Option<PathBuf>,
}

pub(crate) fn run(arguments: &RulesArguments, format: Format) -> Result<(), Failure> {
    let file = load(&arguments.config)?.meant;
    let mut loader = Loader::new(&file, arguments.out.clone());
    if arguments.follow {
        progress::stop();
        return follow(arguments, file, loader);
    }
    if arguments.prune {
        let _lock = loader.lock();
        let removed = loader.prune(&required(&file, arguments.closed)?)?;
        return print(format, &PrunedView { removed });
    }
    let rules = required(&file, arguments.closed)?;
    if let Some(inline) = &file.inline {
        return line(box_script(&file.id, inline, &rules).trim_end());
    }
    line(recording_script(&file.id, &rules, &file.state_dir)?.trim_end())
}

/// Fails only if its first load does. A signal may end it at any moment: the rules stay.
fn follow(arguments: &RulesArguments, mut file: Config, mut loader: Loader) -> Result<(), Failure> {
    let _log = sys::log::start(sys::log::FILTER, &[]);
    let mut logged = Vec::new();
    let mut port = PortTable::new(&file, arguments.out.as_deref());
    let mut resets = Resets::default();
    let mut uplink = UplinkMonitor::default();
    loop {
        let began = sys::clock::monotonic();
        let lock = loader.lock();
        let mut failures = Vec::new();
        // As in the gateway, the former settings stay while the file has an error.
        match load(&arguments.config) {
            Ok(loaded) => file = loaded.meant,
            Err(failure) => failures.push(failure.to_string()),
        }
        // First, since the other rules add the device's port to the bridge.
        if let Err(failure) = port.ensure(&file) {
            if !loader.has_loaded() && port.has_failed() {
                return Err(failure);
            }
            failures.push(failure.to_string());
        }

        if let Some(inline) = &file.inline
            && let Err(failure) = resets.ensure(inline, port.is_isolated())
        {
            failures.push(failure.to_string());
        }

        // Before the rules are checked: the bridge's routes go with its last address.
        failures.extend(uplink.check(&file).err().map(|it| it.to_string()));

        let rules = required(&file, arguments.closed).unwrap_or_else(|failure| {
            failures.push(failure.to_string());
            rules_of(&file, arguments.closed)
        });
        loader.set_inline(file.inline.clone());
        if !loader.has_loaded() && awaits_cluster(&file, &port) {
            failures.push(AWAITS_CLUSTER.to_owned());
        } else if let Err(failure) = loader.add(&rules) {
            if !loader.has_loaded() {
                return Err(failure);
            }
            failures.push(failure.to_string());
        }

        if let Some(inline) = &file.inline
            && let Some(loaded) = loader.rules()
            && let Err(failure) = resets.probe(inline, loaded)
        {
            failures.push(failure.to_string());
        }

        drop(lock);
        for failure in failures.iter().filter(|failure| !logged.contains(*failure)) {
            tracing::error!("{failure}");
        }
        logged = failures;
        std::thread::sleep(
            CHECK_INTERVAL
                .saturating_sub(began.elapsed())
                .max(PAUSE_MIN),
        );
    }
}

/// Whether a box lacks the cluster's routes or the rules of its port. If it replaces another one,
/// its device may have routes or be isolated already, and would pass.
fn awaits_cluster(file: &Config, port: &PortTable) -> bool {
    let lacks_routes =
        file.cluster.bounds.is_some() && !SavedRoutes::path(&file.state_dir).exists();
    file.inline.is_some() && (lacks_routes || !port.is_loaded())
}

/// The rules for the settings `file`, and for the cluster's routes within its bounds.
fn required(file: &Config, closed: bool) -> Result<RuleSet, Failure> {
    // Without bounds there are none, and whoever may read the settings may print the rules.
    if file.cluster.bounds.is_none() {
        return Ok(rules_of(file, closed));
    }
    let mut saved = SavedRoutes::load(&file.state_dir).map_err(|error| {
        let path = SavedRoutes::path(&file.state_dir);
        Failure::io(
            format!("cannot read the cluster's routes in {}", path.display()),
            &error,
        )
    })?;
    let requested = rules_of(&saved.merged_with(file).0, closed);
    // A former version stays in force where the gateway's host refuses a change.
    saved.requested = saved.in_force.clone();
    let in_force = rules_of(&saved.merged_with(file).0, closed);
    Ok(requested.iter().chain(in_force.iter()).collect())
}

#[derive(Serialize)]
struct PrunedView {
    removed: Vec<Rule>,
}

impl Output for PrunedView {
    fn text(&self) -> String {
        if self.removed.is_empty() {
            return "nothing was removed: every rule is needed\n".to_owned();
        }
        let line = |rule| format!("removed {rule}: without a route, this now passes the gateway\n");
        self.removed.iter().map(line).collect()
    }
}

const AWAITS_CLUSTER: &str = "the device's port stays off until the gateway has got its routes and \
    the port's rules from the KMS; if this lasts, check the gateway, and that the two cables are \
    not swapped";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Lets a prune take the lock on a slow host.
const PAUSE_MIN: Duration = Duration::from_millis(200);
