//! A second host with a copy of the single edge's folder.

use std::fs;
use std::process::Command;

use super::World;
use crate::process::wait;
use crate::scenario::sequences::layout::Edge;

impl World {
    /// The clone runs on the router. It reaches the devices from there but lacks the edge's
    /// address, so its report on the routes differs from the original's.
    pub(crate) fn start_clone(&mut self) {
        let original = self.path(&Edge::Single.to_string());
        let copy = self.path(CLONE);

        // The original runs, and may remove a file that `cp` has listed.
        wait::until("the edge's folder is copied", || {
            let status = Command::new("cp").args(["-afT", &original, &copy]).status();
            status.expect("cp is installed").success().then_some(())
        });

        let name = format!("{CLONE}/gateway.toml");
        let settings = fs::read_to_string(self.path(&name)).expect("its settings");
        self.write(&name, settings.replace(&original, &copy));

        self.start_ward("router", CLONE, "gateway");
    }

    pub(crate) fn remove_clone(&mut self) {
        drop(self.processes.remove(CLONE));

        fs::remove_dir_all(self.path(CLONE)).expect("its folder");
    }

    pub(crate) fn confirm_clone_off(&self) {
        let id = Edge::Single;

        self.run_as_operator(&format!("cluster confirm-gateway-off {id} --yes"));
    }

    /// Whether `ward cluster status` has the fault, and does not call the gateways good.
    pub(crate) fn is_clone_shown(&self) -> bool {
        let status = self.read_json("cluster status");

        status.to_string().contains("IDENTITY_SHARED")
            && status["gateway_status"]["state"] != "good"
    }
}

/// The name of its folder and of its log.
const CLONE: &str = "clone";
