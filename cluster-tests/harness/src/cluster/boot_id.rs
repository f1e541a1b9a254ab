//! A boot id for one node, as a machine gets a new one with each boot. The node sees it in place of
//! the machine's, in a mount namespace of its own.

use std::path::{Path, PathBuf};

use crate::process::tool::path_text;

/// Names the present run of a node's machine.
pub(crate) struct BootId {
    file: PathBuf,
    number: u64,
}

impl BootId {
    /// The first, named in a file in `folder`.
    pub(crate) fn new(folder: &Path, name: &str) -> Self {
        let mut boot = Self {
            file: folder.join(format!("{name}.boot")),
            number: 0,
        };
        boot.reboot();
        boot
    }

    /// Simulates a reboot.
    pub(crate) fn reboot(&mut self) {
        self.number += 1;
        let id = format!("00000000-0000-4000-8000-{:012x}\n", self.number);
        std::fs::write(&self.file, id).expect("a file");
    }

    /// The program and the arguments that run `program` on that machine.
    pub(crate) fn command(&self, program: &Path, arguments: &[String]) -> (PathBuf, Vec<String>) {
        // What is mounted and unmounted outside is so inside as well.
        let around = ["--mount", "--propagation", "slave", "sh", "-c", BIND];
        let mut all: Vec<String> = around.map(String::from).into();
        all.extend([path_text(&self.file), path_text(program)]);
        all.extend_from_slice(arguments);
        ("unshare".into(), all)
    }
}

/// The same process becomes the program.
const BIND: &str = r#"mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@""#;
