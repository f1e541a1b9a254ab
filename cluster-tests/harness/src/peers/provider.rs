//! An OpenID provider with the habits of real ones, at which a chosen person logs in at once.
//!
//! Every path is an issuer with the same accounts, as before and after a change of its address.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ring::digest::{SHA256, digest};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use strum::{Display, EnumIter, EnumString};

use super::authority::Issued;

#[derive(Clone, Copy, Debug, Display, EnumIter, EnumString, PartialEq, Eq)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Habit {
    /// Tokens are dated five minutes back, and have no nonce in the device flow (Entra ID).
    Backdates,
    /// A person has a `sub` for each client, and one `oid` (Entra ID).
    Pairwise,
    /// The device flow needs PKCE (Keycloak, if so configured).
    Pkce,
    /// `verification_uri` has this name.
    VerificationUrl,
    /// The first poll of each device flow gets 503.
    Busy,
}

pub(crate) struct Provider {
    state: Arc<Mutex<State>>,
}

struct State {
    address: SocketAddr,
    habits: Vec<Habit>,
    key: EcdsaKeyPair,
    account: String,
    clock_offset: Duration,
    /// The parameters with which the present login began.
    authorization: Form,
    fails_next_poll: bool,
    token_count: usize,
}

type Form = BTreeMap<String, String>;

impl Provider {
    /// Starts one on a free port; its threads end with the process.
    pub(crate) fn start(certificate: &Issued) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(&ES256, &random).expect("a key");

        let state = Arc::new(Mutex::new(State {
            address: listener.local_addr().expect("it is bound"),
            habits: Vec::new(),
            key: EcdsaKeyPair::from_pkcs8(&ES256, key.as_ref(), &random).expect("a key"),
            account: String::new(),
            clock_offset: Duration::ZERO,
            authorization: Form::new(),
            fails_next_poll: false,
            token_count: 0,
        }));

        let tls = certificate.server_config();
        let shared = state.clone();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let tls = tls.clone();
                let state = shared.clone();
                thread::spawn(move || drop(serve(stream, tls, &state)));
            }
        });

        Self { state }
    }

    pub(crate) fn set_habits(&self, habits: Vec<Habit>) {
        self.lock().habits = habits;
    }

    pub(crate) fn url(&self) -> String {
        format!("https://{}", self.lock().address)
    }

    pub(crate) fn subject(&self, account: &str, client: &str) -> String {
        self.lock().subject(account, client)
    }

    /// Chooses who logs in next. Each account is in the one group that has its name.
    pub(crate) fn select(&self, account: &str, clock_offset: Duration) {
        let mut state = self.lock();

        state.account = account.to_owned();
        state.clock_offset = clock_offset;
    }

    /// Stands for a browser's visit in the code flow. Returns the parameters of the redirect.
    pub(crate) fn authorize(&self, url: &str) -> Value {
        let mut state = self.lock();

        state.authorization = parse_form(url.split_once('?').unwrap_or_default().1);
        state.fails_next_poll = false;
        json!({"code": "code", "state": state.authorization.get("state")})
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread panicked")
    }
}

impl State {
    fn answer(&mut self, path: &str, form: Form) -> (u16, Value) {
        let (realm, page) = path.rsplit_once('/').unwrap_or_default();
        let realm = realm.trim_end_matches("/.well-known");
        let issuer = format!("https://{}{realm}", self.address);

        match page {
            "openid-configuration" => (200, self.configuration(&issuer)),
            "keys" => (200, self.keys()),
            "device" => self.begin_device_flow(&issuer, form),
            "token" => self.token(&issuer, &form),
            _ => (404, json!({})),
        }
    }

    fn configuration(&self, issuer: &str) -> Value {
        let subject_type = if self.has(Habit::Pairwise) {
            "pairwise"
        } else {
            "public"
        };

        json!({
            "issuer": issuer,
            "jwks_uri": format!("{issuer}/keys"),
            "authorization_endpoint": format!("{issuer}/authorize"),
            "device_authorization_endpoint": format!("{issuer}/device"),
            "token_endpoint": format!("{issuer}/token"),
            "subject_types_supported": [subject_type],
            "code_challenge_methods_supported": ["S256"],
        })
    }

    fn keys(&self) -> Value {
        // The first byte says that the point is not compressed.
        let (x, y) = self.key.public_key().as_ref()[1..].split_at(32);

        json!({"keys": [{
            "kty": "EC",
            "crv": "P-256",
            "use": "sig",
            "kid": "1",
            "x": BASE64.encode(x),
            "y": BASE64.encode(y),
        }]})
    }

    fn begin_device_flow(&mut self, issuer: &str, mut form: Form) -> (u16, Value) {
        if self.has(Habit::Pkce) && !form.contains_key("code_challenge") {
            return (400, json!({"error": "invalid_request"}));
        }

        if self.has(Habit::Backdates) {
            form.remove("nonce");
        }
        self.authorization = form;
        self.fails_next_poll = self.has(Habit::Busy);

        let address_field = if self.has(Habit::VerificationUrl) {
            "verification_url"
        } else {
            "verification_uri"
        };
        let answer = json!({
            "device_code": "code",
            "user_code": "CODE",
            address_field: issuer,
            "expires_in": 600,
            "interval": 1,
        });
        (200, answer)
    }

    fn token(&mut self, issuer: &str, form: &Form) -> (u16, Value) {
        if std::mem::take(&mut self.fails_next_poll) {
            return (503, json!({}));
        }

        let hash = |verifier: &String| BASE64.encode(digest(&SHA256, verifier.as_bytes()));
        let challenge = form.get("code_verifier").map(hash);
        if challenge.as_ref() != self.authorization.get("code_challenge") {
            return (400, json!({"error": "invalid_grant"}));
        }

        self.token_count += 1;
        let parts = [json!({"alg": "ES256", "kid": "1"}), self.claims(issuer)];
        let signed = parts.map(|part| BASE64.encode(part.to_string())).join(".");
        let signature = self.key.sign(&SystemRandom::new(), signed.as_bytes());
        let token = format!(
            "{signed}.{}",
            BASE64.encode(signature.expect("a signature"))
        );

        (
            200,
            json!({"token_type": "Bearer", "access_token": "unused", "id_token": token}),
        )
    }

    fn claims(&self, issuer: &str) -> Value {
        let client = &self.authorization["client_id"];
        let now_s = sys::clock::wall_ms() / 1000 + self.clock_offset.as_secs();

        let mut claims = json!({
            "iss": issuer,
            "aud": client,
            "sub": self.subject(&self.account, client),
            "preferred_username": self.account,
            "groups": [self.account],
            "iat": now_s,
            "exp": now_s + 3600,
            "jti": self.token_count.to_string(),
        });

        if let Some(nonce) = self.authorization.get("nonce") {
            claims["nonce"] = json!(nonce);
        }
        if self.has(Habit::Backdates) {
            claims["iat"] = json!(now_s - 300);
            claims["nbf"] = json!(now_s - 300);
        }
        if self.has(Habit::Pairwise) {
            let guid = |name: &str| format!("00000000-0000-4000-8000-{:0>12}", hex::encode(name));
            claims["tid"] = json!(guid("tenant"));
            claims["oid"] = json!(guid(&self.account));
        }
        claims
    }

    fn subject(&self, account: &str, client: &str) -> String {
        if self.has(Habit::Pairwise) {
            hex::encode(format!("{account} {client}"))
        } else {
            hex::encode(account)
        }
    }

    fn has(&self, habit: Habit) -> bool {
        self.habits.contains(&habit)
    }
}

/// Answers one request.
fn serve(stream: TcpStream, tls: Arc<ServerConfig>, state: &Mutex<State>) -> io::Result<()> {
    let connection = ServerConnection::new(tls).map_err(io::Error::other)?;
    let mut reader = BufReader::new(StreamOwned::new(connection, stream));

    let mut head = String::new();
    while reader.read_line(&mut head)? > "\r\n".len() {}

    let path = head.split(' ').nth(1).unwrap_or_default();
    let length = head
        .to_lowercase()
        .lines()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());

    let mut body = String::new();
    reader
        .by_ref()
        .take(length.unwrap_or(0))
        .read_to_string(&mut body)?;

    let (status, answer) = state
        .lock()
        .expect("no thread panicked")
        .answer(path, parse_form(&body));
    let answer = answer.to_string();
    let response = format!(
        "HTTP/1.1 {status} \r\nConnection: close\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{answer}",
        answer.len()
    );

    let stream = reader.get_mut();
    stream.write_all(response.as_bytes())?;
    stream.conn.send_close_notify();
    stream.flush()
}

/// The values that are read here need no percent-encoding.
fn parse_form(text: &str) -> Form {
    let pairs = text.split('&').filter_map(|pair| pair.split_once('='));

    pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}
