//! The client of Vault's transit API. Vault and `ward agent` get the same requests from it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use http::StatusCode;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio_rustls::TlsConnector;

use super::load::Caller;
use super::pki::Pki;

/// A server that has the key `transit/keys/bench`.
pub struct Transit {
    address: SocketAddr,
    /// For mutual TLS; without it the connections are plain.
    pki: Option<Pki>,
    pub(super) token: String,
    calls: Arc<AtomicU64>,
    /// Answers with a ciphertext that are not verified yet.
    samples: Arc<Mutex<Vec<Sample>>>,
}

/// An operation, and the body of its answer.
type Sample = (Op, Vec<u8>);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Op {
    /// One data key, with its plaintext.
    DataKey,
    /// A small value is encrypted.
    Encrypt,
    /// A small value is opened.
    Decrypt,
    /// So many small values are opened at once.
    DecryptBatch(usize),
    CreateKey,
}

/// HTTP/1.1 with keep-alive, which costs Vault less than HTTP/2.
pub(super) struct Connection {
    sender: SendRequest<Full<Bytes>>,
    token: String,
}

impl Transit {
    pub(super) fn new(address: SocketAddr, pki: Option<Pki>, token: String) -> Self {
        Self {
            address,
            pki,
            token,
            calls: Arc::default(),
            samples: Arc::default(),
        }
    }

    /// A client with its own connection.
    ///
    /// # Errors
    /// When it cannot connect or encrypt.
    pub async fn caller(&self, op: Op) -> Result<Caller, String> {
        let mut connection = self.connect(self.address).await?;
        let plaintext = json!({"plaintext": PLAINTEXT});
        let sealed = connection.json("POST", ENCRYPT, &plaintext).await?;
        let one = json!({"ciphertext": sealed["data"]["ciphertext"]});
        let body = match op {
            Op::DataKey | Op::CreateKey => json!({}),
            Op::Encrypt => plaintext,
            Op::Decrypt => one,
            Op::DecryptBatch(count) => json!({"batch_input": vec![one; count]}),
        };
        let connection = Arc::new(Mutex::new(connection));
        let body = Bytes::from(body.to_string());
        let calls = Arc::clone(&self.calls);
        let samples = Arc::clone(&self.samples);
        Ok(Box::new(move || {
            let number = calls.fetch_add(1, Ordering::Relaxed);
            let path = match op {
                Op::DataKey => "transit/datakey/plaintext/bench".to_owned(),
                Op::Encrypt => ENCRYPT.to_owned(),
                Op::Decrypt | Op::DecryptBatch(_) => DECRYPT.to_owned(),
                Op::CreateKey => format!("transit/keys/{number}"),
            };
            let connection = Arc::clone(&connection);
            let body = body.clone();
            let is_sample =
                matches!(op, Op::DataKey | Op::Encrypt) && number.is_multiple_of(CALLS_PER_SAMPLE);
            let samples = is_sample.then(|| Arc::clone(&samples));
            Box::pin(async move {
                let mut connection = connection.lock_owned().await;
                let (status, answer) = connection.send("POST", &path, body).await?;
                if status != StatusCode::OK {
                    return Err(format!("{path}: {status}"));
                }
                if let Some(samples) = samples {
                    // A copy, since the answer holds the connection's read buffer.
                    samples.lock().await.push((op, answer.to_vec()));
                }
                Ok(())
            })
        }))
    }

    /// Decrypts the samples of the last load. It is called after the load, so it is not measured.
    ///
    /// # Errors
    /// When one does not decrypt to the input, or to the data key of its answer.
    pub async fn verify_samples(&self) -> Result<(), String> {
        let samples = std::mem::take(&mut *self.samples.lock().await);
        let mut connection = self.connect(self.address).await?;
        for (op, answer) in samples {
            let answer: Value = serde_json::from_slice(&answer).map_err(text)?;
            let expected = if op == Op::Encrypt {
                PLAINTEXT
            } else {
                let key = answer["data"]["plaintext"].as_str();
                key.ok_or("an answer has no data key")?
            };
            let body = json!({"ciphertext": answer["data"]["ciphertext"]});
            let opened = connection.json("POST", DECRYPT, &body).await?;
            if opened["data"]["plaintext"].as_str() != Some(expected) {
                return Err("a sample decrypts to another value".to_owned());
            }
        }
        Ok(())
    }

    /// Connects to the server, or to another node of its cluster.
    pub(super) async fn connect(&self, address: SocketAddr) -> Result<Connection, String> {
        let stream = TcpStream::connect(address).await.map_err(text)?;
        stream.set_nodelay(true).map_err(text)?;
        let token = self.token.clone();
        let Some(pki) = &self.pki else {
            return Connection::open(stream, token).await;
        };
        let mut config = Arc::unwrap_or_clone(pki.client());
        config.alpn_protocols.clear();
        let connector = TlsConnector::from(Arc::new(config));
        let stream = connector.connect(ServerName::from(address.ip()), stream);
        Connection::open(stream.await.map_err(text)?, token).await
    }
}

impl Connection {
    async fn open<S>(stream: S, token: String) -> Result<Self, String>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(text)?;
        // It ends with its sender.
        drop(sys::task::spawn("transit", connection));
        Ok(Self { sender, token })
    }

    pub(super) async fn json(
        &mut self,
        method: &str,
        path: &str,
        body: &Value,
    ) -> Result<Value, String> {
        let (_, answer) = self.send(method, path, body.to_string().into()).await?;
        // Some answers are empty.
        Ok(serde_json::from_slice(&answer).unwrap_or_default())
    }

    async fn send(
        &mut self,
        method: &str,
        path: &str,
        body: Bytes,
    ) -> Result<(StatusCode, Bytes), String> {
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
            Ok((status, body))
        } else {
            Err(format!("{path}: {}", String::from_utf8_lossy(&body)))
        }
    }
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}

const CALLS_PER_SAMPLE: u64 = 50;
const ENCRYPT: &str = "transit/encrypt/bench";
const DECRYPT: &str = "transit/decrypt/bench";
/// 32 bytes in base64.
const PLAINTEXT: &str = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
