//! Rotates the certificate authority under traffic, with its waiting periods, by moving the clocks.
//!
//! Two edges each reach two cores; one of each may be a released program. A box is off throughout.

mod traffic;

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::reason::Reason;
use envelope::signature::{self, Algorithm};
use kms_client::Client;
use kms_client::model::DestructionCertificate;
use rustls::server::ParsedCertificate;
use serde_json::Value;
use tokio::runtime::Runtime;

pub use self::traffic::Counts;
use self::traffic::Traffic;
use crate::peers::echo::Echo;
use crate::process::ports::free_address;
use crate::process::tool::{Tool, path_text, reason};
use crate::process::wait;
use crate::site::{Site, settings};

/// Runs it with so many open connections for each of four devices. `None` without libfaketime; the
/// skip is reported.
///
/// # Panics
/// When a step is not refused or taken as it should be, or old evidence no longer verifies.
pub fn run(ward: &Path, released: Option<&Path>, dir: &Path, flows: usize) -> Option<Counts> {
    let runtime = Runtime::new().expect("a runtime");
    let server = Echo::start(runtime.handle());
    let mut hospital = Hospital {
        site: Site::with_clocks(runtime.handle(), ward, dir)?,
        bob: Tool {
            program: ward.to_owned(),
            operator: dir.join("bob"),
        },
        runtime: &runtime,
        certificates: Vec::new(),
    };
    let out = path_text(&hospital.bob.operator);
    hospital
        .admin()
        .enroll(&["--role", "operator", "--id", "bob"], &["--out", &out]);
    let destruction = hospital.destroy_key();
    let (ports, box_port) = hospital.start_gateways(released, server.address);
    let [export, backup] = ["audit.ward", "before.wbk"].map(|it| path_text(&dir.join(it)));
    hospital
        .admin()
        .run_as_operator(&["audit", "export", "--out", &export], None);
    hospital
        .admin()
        .run_as_operator(&["backup", "save", "--out", &backup], None);

    let traffic = Traffic::start(&ports, flows);
    hospital.rotate(dir, released.is_some());
    let counts = traffic.finish();

    hospital.enroll_box_again(box_port);
    hospital.verify_the_past(&export, &backup, &destruction);
    hospital.site.stop();
    Some(counts)
}

struct Hospital<'a> {
    site: Site,
    /// He requests, and the first operator approves.
    bob: Tool,
    runtime: &'a Runtime,
    /// Those of the gateways that run, and of their devices.
    certificates: Vec<PathBuf>,
}

impl Hospital<'_> {
    fn admin(&self) -> &Tool {
        &self.site.cluster.tool
    }

    fn client(&self) -> Client {
        self.site
            .cluster
            .client_as(&self.site.operator(), None, wait::DEADLINE)
    }

    fn destroy_key(&mut self) -> DestructionCertificate {
        self.admin()
            .run_as_operator(&["key", "create", KEY], Some(Reason::NameTaken));
        self.admin()
            .run_as_operator(&["key", "destroy", KEY, "--in", "7d"], None);
        self.site.advance_clocks(Duration::from_hours(8 * 24));
        let client = self.client();
        wait::until("a certificate of destruction", || {
            // A node applies each confirmed time once, also before it has seen its clock jump.
            let now_ms = self.site.now_ms();
            drop(self.runtime.block_on(client.confirm_time(now_ms)));
            let all = self.runtime.block_on(client.describe_destructions(KEY));
            all.ok()?.pop()?.certificate
        })
    }

    /// Returns the ports of the devices that speak, and that of the box, which is off again.
    fn start_gateways(
        &mut self,
        released: Option<&Path>,
        server: SocketAddr,
    ) -> (Vec<SocketAddr>, SocketAddr) {
        let programs = [None, released.map(Path::to_owned)];
        let cores = [(free_address(), "core-1"), (free_address(), "core-2")];
        let devices = ["mon-1-1", "mon-1-2", "mon-2-1", "mon-2-2", "pump"];
        for ((tunnel, core), program) in cores.into_iter().zip(programs.clone()) {
            self.site.gateway_program = program;
            let rest = settings::tunnel(tunnel) + &STREAM.service(server, &devices);
            self.site.start_gateway(core, "core", &rest);
            self.certificates
                .push(self.site.home(core).join("cert.pem"));
        }
        let mut ports = Vec::new();
        let edges = ["edge-1", "edge-2"].into_iter().zip(devices.chunks(2));
        for ((edge, devices), program) in edges.zip(programs) {
            let mut rest = String::new();
            for (device, core) in devices.iter().zip(cores) {
                self.site.enroll(device, edge, None);
                let port = free_address();
                rest += &STREAM.route(device, port, core);
                ports.push(port);
            }
            self.site.gateway_program = program;
            self.site.start_gateway(edge, "edge", &rest);
            let mut folders = vec![self.site.home(edge)];
            folders.extend(devices.iter().map(|it| self.site.device_identity(edge, it)));
            self.certificates
                .extend(folders.iter().map(|it| it.join("cert.pem")));
        }
        let port = free_address();
        self.site.gateway_program = None;
        self.site.enroll("pump", "box", None);
        self.site
            .start_gateway("box", "edge", &STREAM.route("pump", port, cores[0]));
        self.site.device_identity("box", "pump");
        self.site.kill("box");
        (ports, port)
    }

    fn rotate(&mut self, dir: &Path, has_released: bool) {
        self.take(&["prepare"]);
        self.assert_refused("activate", "may be in use until");
        self.pass_a_day();
        self.take(&["activate"]);
        self.pass_a_day();
        self.assert_refused("retire", "no verified backup");
        let backup = path_text(&dir.join("activated.wbk"));
        self.admin()
            .run_as_operator(&["backup", "save", "--out", &backup], None);
        let node = path_text(&self.site.cluster.home(1).join("node.toml"));
        self.admin()
            .run_as_operator(&["backup", "verify", &backup, "--config", &node], None);
        self.assert_refused("retire", "gateway/box");
        self.assert_obstacles_of_retirement(has_released);
        self.take(&["retire", "--force"]);
        self.pass_half_a_day();
        for certificate in &self.certificates {
            let trusted = fs::read_to_string(certificate.with_file_name("ca.pem")).expect("a file");
            assert_eq!(
                trusted.matches("BEGIN").count(),
                1,
                "{}",
                certificate.display()
            );
        }
    }

    /// Besides the box, only released gateways delay the retirement: they report nothing.
    fn assert_obstacles_of_retirement(&self, has_released: bool) {
        let obstacles = wait::until("what was stored is reported", || {
            let obstacles = self.bob.json(&["ca", "status"])["obstacles"].take();
            (!obstacles.to_string().contains("edge-1")).then_some(obstacles)
        });

        let unreported = usize::from(has_released);
        assert_eq!(
            obstacles[unreported],
            "not renewed since `activate`: gateway/box"
        );
        assert_eq!(
            obstacles.as_array().map(Vec::len),
            Some(unreported + 2),
            "{obstacles}"
        );

        let released = "not reported as stored: gateway/core-2, gateway/edge-2";
        assert_eq!(obstacles.to_string().contains(released), has_released);
    }

    fn take(&self, step: &[&str]) {
        let arguments = [&["ca"], step].concat();
        let alone = self
            .bob
            .command()
            .args(&arguments)
            .output()
            .expect("it starts");
        assert_eq!(reason(&alone), Some(Reason::ApprovalRequired), "{alone:?}");
        let waiting = self.runtime.block_on(self.client().list_approvals());
        let id = hex::encode(waiting.expect("they are listed")[0].id);
        self.admin()
            .run_as_operator(&["approve", &id, "--yes"], None);
        self.bob.json(&arguments);
        // It renews the approver's certificate.
        self.admin().json(&["ca", "status"]);
    }

    fn assert_refused(&self, step: &str, why: &str) {
        let output = self
            .bob
            .command()
            .args(["ca", step])
            .output()
            .expect("it starts");
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && printed.contains(why),
            "{printed}"
        );
    }

    /// In halves, so that no certificate expires.
    fn pass_a_day(&mut self) {
        self.pass_half_a_day();
        self.pass_half_a_day();
    }

    fn pass_half_a_day(&mut self) {
        let read = |path: &PathBuf| fs::read(path).expect("a certificate");
        let before: Vec<_> = self.certificates.iter().map(read).collect();
        self.site.advance_clocks(Duration::from_mins(12 * 60 + 30));
        // The next half day must not pass while a certificate of the last one is presented. A
        // gateway presents a new one up to a second after it is stored; and if its clock has moved
        // before those of the nodes, its first renewal has their former date.
        let renewed_s = (self.site.now_ms() / 1000 + 18 * 3600) as f64;
        for gateway in ["core-1", "core-2", "edge-1", "edge-2"] {
            wait::until("a gateway presents certificates of this half day", || {
                let expiry_s = self
                    .site
                    .metric(gateway, "ward_certificate_expires_seconds");
                expiry_s.filter(|expiry_s| *expiry_s > renewed_s)
            });
        }
        wait::until("gateways and devices have renewed", || {
            let mut pairs = self.certificates.iter().zip(&before);
            pairs
                .all(|(path, former)| read(path) != *former)
                .then_some(())
        });
    }

    /// Does what `ward ca status` says.
    fn enroll_box_again(&mut self, port: SocketAddr) {
        let locked_out = |tool: &Tool| -> Vec<Value> {
            let status = tool.json(&["ca", "status"]);
            let pending = status["pending"].as_array().expect("a list").iter();
            let locked_out = pending.filter(|it| it["must_enroll"] == true);
            locked_out.map(|it| it["identity"].clone()).collect()
        };
        assert_eq!(locked_out(self.admin()), ["gateway/box"]);
        let home = self.site.home("box");
        for name in ["cert.pem", "key.pem"] {
            fs::remove_file(home.join(name)).expect("a file");
        }
        let out = ["--role", "edge", "--out", &path_text(&home)];
        self.admin()
            .enroll(&["--role", "edge", "--id", "box"], &out);
        self.site.restart("box");
        wait::until("the box forwards again", || traffic::connect(port).ok());
        assert!(locked_out(self.admin()).is_empty());
    }

    fn verify_the_past(&self, export: &str, backup: &str, destruction: &DestructionCertificate) {
        let admin = self.admin();
        let status = admin.json(&["ca", "status"]);
        let retired = status["authorities"][1]["ca_sha256"]
            .as_str()
            .expect("a digest");
        let exported = [
            "audit",
            "verify",
            "--export",
            export,
            "--ca-sha256",
            retired,
        ];
        assert_eq!(admin.json(&exported)["sound"], true);
        assert_eq!(admin.json(&["audit", "verify"])["sound"], true);
        assert_eq!(
            admin.json(&["backup", "show", backup])["same_cluster"],
            true
        );
        admin.run_as_operator(&["key", "destruction", KEY, "--certificate"], None);

        let listed = self.runtime.block_on(self.client().list_authorities());
        let retired = listed.expect("they are listed").remove(1).certificate;
        let retired = ParsedCertificate::try_from(&retired).expect("a certificate");
        let message = format!("ward/destruction/v1\0{}", destruction.document);
        let verified = signature::verify(
            Algorithm::EcdsaP256,
            &retired.subject_public_key_info(),
            message.as_bytes(),
            &destruction.signature,
        );
        assert!(verified.is_ok(), "the certificate of destruction");
    }
}

const KEY: &str = "destroyed";
const STREAM: settings::Service<'_> = settings::Service {
    name: "stream",
    protocol: "tcp",
};
