//! The peer for data keys and new keys: Vault's transit engine on three nodes with integrated
//! storage, mutual TLS, a token with a policy, and an audit file, on the same disk. Vault does not
//! sync that file.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::Pid;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::pki::Pki;
use super::transit::{Connection, Transit};
use cluster_harness::process::ports::free_addresses;
use cluster_harness::process::wait;

/// The cluster; its processes are killed when it is dropped.
pub struct Vault {
    /// The API of the active node.
    pub transit: Transit,
    /// The first is the active node.
    nodes: Vec<Node>,
}

struct Node {
    api: SocketAddr,
    child: Child,
}

const NODES: usize = 3;
const PROGRAM: &str = "vault";

impl Vault {
    /// Whether it is in the `PATH`.
    pub fn installed() -> bool {
        Command::new(PROGRAM).arg("version").output().is_ok()
    }

    /// Starts three nodes below `dir`, and waits until all of them vote.
    ///
    /// # Errors
    /// When it cannot be started, or refuses a step.
    pub fn start(runtime: &Runtime, dir: &Path, pki: &Pki) -> io::Result<Self> {
        let addresses: [SocketAddr; 2 * NODES] = free_addresses();
        let mut vault = Self {
            transit: Transit::new(addresses[0], Some(pki.clone()), String::new()),
            nodes: Vec::new(),
        };
        for (number, own) in addresses.chunks(2).enumerate() {
            let dir = dir.join(number.to_string());
            let api = own[0];
            let child = start(&dir, &settings(&dir, pki, [api, own[1]], addresses[0]))?;
            vault.nodes.push(Node { api, child });
        }
        vault.unseal(runtime);
        let prepared = runtime.block_on(vault.prepare(dir));
        prepared.map_err(io::Error::other)?;
        Ok(vault)
    }

    fn unseal(&mut self, runtime: &Runtime) {
        let call = |vault: &Self, node, (method, path), body: &Value| {
            let answer = async { vault.connect(node).await?.json(method, path, body).await };
            runtime.block_on(answer).ok()
        };
        let shares = json!({"secret_shares": 1, "secret_threshold": 1});
        let made = wait::until("Vault is initialised", || {
            call(self, 0, ("PUT", "sys/init"), &shares)
        });
        self.transit.token = made["root_token"].as_str().unwrap_or_default().to_owned();
        let share = json!({"key": made["keys"][0]});
        for node in 0..NODES {
            wait::until("Vault is unsealed", || {
                call(self, node, ("PUT", "sys/unseal"), &share).filter(|it| it["sealed"] == false)
            });
        }
        wait::until("all nodes of Vault vote", || {
            let members = ("GET", "sys/storage/raft/configuration");
            let members = call(self, 0, members, &Value::Null)?;
            let members = members["data"]["config"]["servers"].as_array()?.iter();
            (members.filter(|it| it["voter"] == true).count() == NODES).then_some(())
        });
    }

    async fn prepare(&mut self, dir: &Path) -> Result<(), String> {
        let mut root = self.connect(0).await?;
        let policy = r#"path "transit/*" { capabilities = ["create", "update"] }"#;
        let audit = json!({"type": "file", "options": {"file_path": dir.join("audit.log")}});
        for (path, body) in [
            ("sys/mounts/transit", json!({"type": "transit"})),
            ("sys/audit/file", audit),
            ("sys/policies/acl/bench", json!({"policy": policy})),
            ("transit/keys/bench", json!({})),
        ] {
            root.json("POST", path, &body).await?;
        }
        let policies = json!({"policies": ["bench"]});
        let made = root.json("POST", "auth/token/create", &policies).await?;
        let token = made["auth"]["client_token"].as_str();
        self.transit.token = token.ok_or("Vault made no token")?.to_owned();
        Ok(())
    }

    pub fn pids(&self) -> Vec<Pid> {
        let nodes = self.nodes.iter();
        nodes.map(|node| Pid::from_child(&node.child)).collect()
    }

    async fn connect(&self, node: usize) -> Result<Connection, String> {
        self.transit.connect(self.nodes[node].api).await
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // It may have ended already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

fn settings(dir: &Path, pki: &Pki, [api, cluster]: [SocketAddr; 2], first: SocketAddr) -> Value {
    let join = json!({
        "leader_api_addr": format!("https://{first}"),
        "leader_ca_cert_file": pki.ca(),
        "leader_client_cert_file": pki.certificate(),
        "leader_client_key_file": pki.key(),
    });
    let mut settings = json!({
        "api_addr": format!("https://{api}"),
        "cluster_addr": format!("https://{cluster}"),
        "disable_mlock": true,
        "log_level": "warn",
        "listener": {"tcp": {
            "address": api,
            "cluster_address": cluster,
            "tls_cert_file": pki.certificate(),
            "tls_key_file": pki.key(),
            "tls_client_ca_file": pki.ca(),
            "tls_require_and_verify_client_cert": true,
        }},
        "storage": {"raft": {
            "path": dir,
            "node_id": api.port().to_string(),
            // What Vault's documentation recommends for production.
            "performance_multiplier": "1",
        }},
    });
    if api != first {
        settings["storage"]["raft"]["retry_join"] = json!([join]);
    }
    settings
}

fn start(dir: &Path, settings: &Value) -> io::Result<Child> {
    std::fs::create_dir_all(dir)?;
    let path = dir.join("vault.json");
    std::fs::write(&path, settings.to_string())?;
    let log = std::fs::File::create(dir.join("vault.log"))?;
    Command::new(PROGRAM)
        .args(["server", "-config"])
        .arg(path)
        // Fewer collections for more memory.
        .env("GOGC", "400")
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .spawn()
}
