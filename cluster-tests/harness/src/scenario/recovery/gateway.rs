//! A gateway that is enrolled and started as on a host of its own.

use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::operator::strs;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::{files, wait};
use crate::site::settings;

/// See the module. Dropping it kills it.
pub(super) struct Gateway {
    running: Option<Running>,
    service: Service,
    /// `ward`, as it runs on this host, with the gateway's identity.
    pub(super) tool: Tool,
}

pub(super) struct GatewayPlan<'a> {
    pub(super) program: &'a Path,
    pub(super) root: &'a Path,
    /// `edge-N` or `core-N`.
    pub(super) id: &'a str,
    pub(super) ops: SocketAddr,
    /// The settings of its role.
    pub(super) sections: String,
}

impl Gateway {
    /// Enrols it, and waits until it is ready.
    pub(super) fn start(operator: &Tool, plan: &GatewayPlan<'_>) -> Self {
        let (role, _) = plan.id.split_once('-').expect("a role and a number");
        let home = plan.root.join(plan.id);
        files::create_private_folder(&home);
        let out = path_text(&home);
        let config = path_text(&home.join(CONFIG));
        let settings = settings::gateway(&out, plan.id, role, plan.ops, &plan.sections);
        fs::write(&config, settings).expect("a file");
        let tool = Tool {
            program: plan.program.to_owned(),
            operator: home,
        };
        let invitation = operator.invite(&["--role", role, "--id", plan.id]);
        tool.run(&[&strs(&invitation)[..], &["--role", role, "--out", &out]].concat());
        let service = Service {
            name: plan.id.to_owned(),
            program: tool.program.clone(),
            arguments: ["gateway", "--config", &config].map(String::from).into(),
            environment: Vec::new(),
            folder: plan.root.to_owned(),
        };
        let mut running = service.start();
        running.wait_ready();
        Self {
            running: Some(running),
            service,
            tool,
        }
    }

    /// Appends to its settings, and reloads them.
    pub(super) fn add(&self, sections: &str) {
        let file = fs::File::options().append(true).open(self.config());
        let appended = file.and_then(|mut file| file.write_all(sections.as_bytes()));
        appended.expect("its settings");
        let config = path_text(&self.config());
        self.tool.run(&["gateway", "reload", "--config", &config]);
    }

    /// Points it at another node.
    pub(super) fn set_endpoint(&self, api: SocketAddr) {
        let config = path_text(&self.config());
        let api = api.to_string();
        self.tool
            .run(&["endpoints", "set", "--config", &config, &api]);
    }

    /// Whether the process that was started first still runs.
    pub(super) fn is_running(&mut self) -> bool {
        let running = self.running.as_mut();
        running.is_some_and(|running| running.exit_status().is_none())
    }

    pub(super) fn stop(mut self) {
        self.running.take().expect("it runs").stop();
    }

    fn config(&self) -> PathBuf {
        self.tool.operator.join(CONFIG)
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.service.print_end_of_log();
        }
    }
}

/// The objects of an archive, as `ward archive list` prints them.
pub(super) fn objects(operator: &Tool, archive: &Path) -> Vec<serde_json::Value> {
    let arguments = ["--archive-dir", &path_text(archive), "archive", "list"];
    let listed = operator.run_as_operator(&arguments, None);
    let objects = serde_json::Deserializer::from_slice(&listed).into_iter();
    objects.map(|object| object.expect("JSON")).collect()
}

/// Copies an archive, also while its gateway writes.
pub(super) fn copy_archive(from: &Path, to: &Path) {
    // A temporary file may be renamed between the listing and its copy.
    wait::until("a copy of the archive", || {
        let output = Command::new("cp").arg("-aT").args([from, to]).output();
        output.expect("cp").status.success().then_some(())
    });
}

const CONFIG: &str = "gateway.toml";
