//! An OpenID provider in this process: it publishes one key, and signs the claims that a test asks
//! for.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use rustls_pki_types::PrivatePkcs8KeyDer;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

pub(crate) struct Provider {
    pub(crate) ca_pem: String,
    pub(crate) shared: Arc<Shared>,
    server: JoinHandle<()>,
}

pub(crate) struct Shared {
    pub(crate) issuer: String,
    /// None while the provider is away.
    key: Mutex<Option<EcdsaKeyPair>>,
    pub(crate) key_fetches: AtomicUsize,
}

impl Provider {
    pub(crate) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = PrivatePkcs8KeyDer::from(own.signing_key.serialize_der());
        let config = rustls::ServerConfig::builder_with_provider(net::crypto_provider::provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![own.cert.der().clone()], key.into())
            .unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let shared = Arc::new(Shared {
            issuer: format!("https://{}", listener.local_addr().unwrap()),
            key: Mutex::new(Some(new_key())),
            key_fetches: AtomicUsize::new(0),
        });
        let served = Arc::clone(&shared);
        let server = sys::task::spawn("provider", async move {
            while let Ok((stream, _)) = listener.accept().await {
                served.respond(&acceptor, stream).await;
            }
        });
        Self {
            ca_pem: own.cert.pem(),
            shared,
            server,
        }
    }

    pub(crate) fn rotate_key(&self) {
        *self.shared.key.lock().unwrap() = Some(new_key());
    }

    /// Publishes no key any more: requests for keys get no response.
    pub(crate) fn fail(&self) {
        *self.shared.key.lock().unwrap() = None;
    }

    pub(crate) fn sign(&self, claims: &Value) -> String {
        let encode = |json: &Value| URL_SAFE_NO_PAD.encode(json.to_string());
        let signed = format!("{}.{}", encode(&json!({"alg": "ES256"})), encode(claims));
        let key = self.shared.key.lock().unwrap();
        let signature = key
            .as_ref()
            .unwrap()
            .sign(&SystemRandom::new(), signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.unwrap()))
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        self.server.abort();
    }
}

impl Shared {
    async fn respond(&self, acceptor: &TlsAcceptor, stream: TcpStream) -> Option<()> {
        let mut stream = BufReader::new(acceptor.accept(stream).await.ok()?);
        let mut head = String::new();
        while stream.read_line(&mut head).await.ok()? > "\r\n".len() {}
        let body = self.page(&head)?.to_string();
        let length = body.len();
        let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{body}");
        stream.write_all(response.as_bytes()).await.ok()?;
        stream.shutdown().await.ok()
    }

    fn page(&self, head: &str) -> Option<Value> {
        let issuer = &self.issuer;
        if !head.starts_with("GET /keys ") {
            return Some(json!({
                "issuer": issuer,
                "authorization_endpoint": format!("{issuer}/auth"),
                "token_endpoint": format!("{issuer}/token"),
                "jwks_uri": format!("{issuer}/keys"),
            }));
        }
        self.key_fetches.fetch_add(1, Ordering::Relaxed);
        let key = self.key.lock().unwrap();
        let (x, y) = key.as_ref()?.public_key().as_ref()[1..].split_at(32);
        let [x, y] = [x, y].map(|it| URL_SAFE_NO_PAD.encode(it));
        Some(json!({"keys": [{"kty": "EC", "crv": "P-256", "x": x, "y": y}]}))
    }
}

fn new_key() -> EcdsaKeyPair {
    let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
    let random = SystemRandom::new();
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
    EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap()
}
