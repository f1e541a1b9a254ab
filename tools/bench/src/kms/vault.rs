//! The peer for data keys and new keys: Vault's transit engine on three nodes with integrated
//! storage, mutual TLS, a token with a policy, and an audit file, on the same disk. Vault does not
//! sync that file.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use rustix::process::Pid;
use rustls::pki_types::ServerName;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::runtime::Runtime;
use tokio::sync::Mutex;
use tokio_rustls::TlsConnector;

use super::load::Caller;
use super::pki::Pki;
use cluster_tests::process::ports::free_addresses;
use cluster_tests::process::wait;

/// The cluster; its processes are killed when it is dropped.
pub struct Vault {
    pki: Pki,
    /// The first is the active node.
    nodes: Vec<Node>,
    token: String,
    ciphertext: Value,
    made: Arc<AtomicU64>,
}

struct Node {
    api: SocketAddr,
    child: Child,
}

#[derive(Clone, Copy)]
pub enum Op {
    /// One data key, with its plaintext.
    DataKey,
    /// A small value is opened.
    Decrypt,
    /// So many small values are opened at once.
    DecryptBatch(usize),
    CreateKey,
}

/// HTTP/1.1 with keep-alive, which costs Vault less than HTTP/2.
struct Connection {
    sender: SendRequest<Full<Bytes>>,
    token: String,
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
            pki: pki.clone(),
            nodes: Vec::new(),
            token: String::new(),
            ciphertext: Value::Null,
            made: Arc::default(),
        };
        for (number, own) in addresses.chunks(2).enumerate() {
            let (dir, api) = (dir.join(number.to_string()), own[0]);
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
        self.token = made["root_token"].as_str().unwrap_or_default().to_owned();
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
        let plaintext = json!({"plaintext": "A".repeat(43) + "="});
        let sealed = root.json("POST", "transit/encrypt/bench", &plaintext);
        self.ciphertext = sealed.await?["data"]["ciphertext"].take();
        let policies = json!({"policies": ["bench"]});
        let made = root.json("POST", "auth/token/create", &policies).await?;
        let token = made["auth"]["client_token"].as_str();
        self.token = token.ok_or("Vault made no token")?.to_owned();
        Ok(())
    }

    pub fn pids(&self) -> Vec<Pid> {
        let nodes = self.nodes.iter();
        nodes.map(|node| Pid::from_child(&node.child)).collect()
    }

    /// A client with its own connection to the active node.
    ///
    /// # Errors
    /// When it cannot connect.
    pub async fn caller(&self, op: Op) -> Result<Caller, String> {
        let connection = Arc::new(Mutex::new(self.connect(0).await?));
        let one = json!({"ciphertext": self.ciphertext});
        let body = match op {
            Op::DataKey | Op::CreateKey => json!({}),
            Op::Decrypt => one,
            Op::DecryptBatch(count) => json!({"batch_input": vec![one; count]}),
        };
        let (body, made) = (Bytes::from(body.to_string()), Arc::clone(&self.made));
        Ok(Box::new(move || {
            let path = match op {
                Op::DataKey => "transit/datakey/plaintext/bench".to_owned(),
                Op::Decrypt | Op::DecryptBatch(_) => "transit/decrypt/bench".to_owned(),
                Op::CreateKey => format!("transit/keys/{}", made.fetch_add(1, Ordering::Relaxed)),
            };
            let (connection, body) = (Arc::clone(&connection), body.clone());
            Box::pin(async move {
                let mut connection = connection.lock_owned().await;
                connection.send("POST", &path, body).await.map(drop)
            })
        }))
    }

    async fn connect(&self, node: usize) -> Result<Connection, String> {
        let address = self.nodes[node].api;
        let mut config = Arc::unwrap_or_clone(self.pki.client());
        config.alpn_protocols.clear();
        let stream = TcpStream::connect(address).await.map_err(text)?;
        stream.set_nodelay(true).map_err(text)?;
        let connector = TlsConnector::from(Arc::new(config));
        let stream = connector.connect(ServerName::from(address.ip()), stream);
        let stream = TokioIo::new(stream.await.map_err(text)?);
        let (sender, connection) = handshake(stream).await.map_err(text)?;
        // It ends with its sender.
        drop(sys::task::spawn("vault", connection));
        let token = self.token.clone();
        Ok(Connection { sender, token })
    }
}

impl Connection {
    async fn json(&mut self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        let answer = self.send(method, path, body.to_string().into()).await?;
        // Some answers are empty.
        Ok(serde_json::from_slice(&answer).unwrap_or_default())
    }

    async fn send(&mut self, method: &str, path: &str, body: Bytes) -> Result<Bytes, String> {
        let request = http::Request::builder()
            .method(method)
            .uri(format!("/v1/{path}"))
            .header("host", "127.0.0.1")
            .header("x-vault-token", &self.token);
        let request = request.body(Full::new(body)).map_err(text)?;
        self.sender.ready().await.map_err(text)?;
        let answer = self.sender.send_request(request).await.map_err(text)?;
        let status = answer.status();
        let body = answer.into_body().collect().await.map_err(text)?.to_bytes();
        if status.is_success() {
            Ok(body)
        } else {
            Err(format!("{path}: {}", String::from_utf8_lossy(&body)))
        }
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

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
