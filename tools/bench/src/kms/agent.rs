//! `ward agent` with its default settings, as an application of the cluster under load.

use std::io;

use rustix::process::Pid;

use super::transit::Transit;
use super::ward::Ward;
use cluster_harness::process::ports::free_address;
use cluster_harness::process::service::{Running, Service};
use cluster_harness::process::tool::path_text;

/// The process; it is killed when it is dropped.
pub struct Agent {
    pub transit: Transit,
    running: Running,
}

impl Agent {
    /// Enrols an application, creates its key, and waits until its agent listens.
    ///
    /// # Errors
    /// When its token cannot be read.
    ///
    /// # Panics
    /// When the cluster refuses a step, or the agent does not start.
    pub fn start(ward: &Ward) -> io::Result<Self> {
        let tool = &ward.cluster.tool;
        let dir = ward.cluster.root();
        let identity = path_text(&dir.join("application"));
        tool.enroll(&["--role", "app", "--id", "bench"], &["--out", &identity]);
        tool.run_as_operator(&["key", "add", "app/bench/bench"], None);
        let address = free_address();
        let token_file = dir.join("agent.token");
        let service = Service {
            name: "agent".to_owned(),
            program: tool.program.clone(),
            arguments: vec![
                format!("--data-dir={identity}"),
                "agent".to_owned(),
                format!("--listen={address}"),
                format!("--token-file={}", token_file.display()),
            ],
            environment: Vec::new(),
            folder: dir.to_owned(),
        };
        let mut running = service.start();
        running.wait_ready();
        let transit = Transit::new(address, None, std::fs::read_to_string(token_file)?);
        Ok(Self { transit, running })
    }

    pub fn pid(&self) -> Pid {
        self.running.pid()
    }

    /// Ends it; it must not have failed.
    pub fn stop(self) {
        self.running.stop();
    }
}
