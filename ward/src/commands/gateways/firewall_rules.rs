//! `ward gateway firewall-rules`: prints, follows or prunes the rules of a gateway's host.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::Args;
use gateway_proxy::firewall::{Rule, used_sources};
use serde::Serialize;

use crate::error::Failure;
use crate::host::firewall::{
    FollowOptions, Loader, box_script, follow_rules, recording_script, required_answers,
    required_rules, router_script,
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
    /// Load the rules, and again whenever some are missing, until stopped. Removes none: the
    /// device of a removed route stays refused. Needs root.
    #[arg(long, group = "load")]
    pub(crate) follow: bool,
    /// Remove the rules that no route needs any more: their devices then pass in plain text. Add
    /// --closed if servers are to stay closed. Needs root.
    #[arg(long, group = "load")]
    pub(crate) prune: bool,
    /// With --prune, at a core: also forward what servers send to this former address of a device,
    /// in plain text. Can be repeated.
    #[arg(long, value_name = "ADDRESS", requires = "prune")]
    pub(crate) free: Vec<IpAddr>,
    /// With --follow or --prune: save the loaded rules as this script, for the next boot.
    #[arg(long, alias = "save", value_name = "FILE", requires = "load")]
    pub(crate) out: Option<PathBuf>,
}

pub(crate) fn run(arguments: &RulesArguments, format: Format) -> Result<(), Failure> {
    let file = load(&arguments.config)?.meant;
    if arguments.follow {
        progress::stop();
        let options = FollowOptions {
            config: arguments.config.clone(),
            closed: arguments.closed,
            boot_script: arguments.out.clone(),
        };
        return follow_rules(options, file);
    }
    if arguments.prune {
        let mut loader = Loader::new(&file, arguments.out.clone());
        let _lock = loader.lock();
        let rules = required_rules(&file, arguments.closed)?;
        used_sources::forget(&file.state_dir, &arguments.free)
            .map_err(|error| Failure::io("cannot rewrite used-sources.json", &error))?;

        let removed = loader.prune(&rules, required_answers(&file), &arguments.free)?;
        return print(format, &PrunedView { removed });
    }
    let rules = required_rules(&file, arguments.closed)?;
    if let Some(inline) = &file.inline {
        return line(box_script(&file.id, inline, &rules).trim_end());
    }
    let script = router_script(&file.id, &rules, &required_answers(&file));
    line(recording_script(&script, &rules, &file.state_dir)?.trim_end())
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
