//! Starts `ward console`, and calls its API in a session, as its page does.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use rustix::process::Pid;
use serde_json::{Value, json};

use crate::peers::raw_http::exchange_plaintext;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::wait;

pub(crate) struct Console {
    running: Running,
    address: SocketAddr,
    /// The header lines of the session.
    session: String,
}

impl Console {
    /// Starts it as the tool's operator, with its log in `dir`.
    pub(crate) fn open(tool: &Tool, dir: &Path) -> Self {
        let arguments = format!(
            "exec \"$0\" --data-dir {} console --no-browser >&2",
            path_text(&tool.operator)
        );
        let service = Service {
            name: "console".to_owned(),
            program: "sh".into(),
            arguments: vec!["-c".to_owned(), arguments, path_text(&tool.program)],
            environment: Vec::new(),
            folder: dir.to_owned(),
        };
        let running = service.start();

        let (address, token) = wait::until("the console's address", || {
            let log = fs::read_to_string(service.log()).ok()?;
            let (address, rest) = log.split_once("http://")?.1.split_once("/#token=")?;
            let (token, _) = rest.split_once(char::is_whitespace)?;
            Some((address.parse().ok()?, json!({ "token": token })))
        });

        let mut console = Self {
            running,
            address,
            session: String::new(),
        };
        let (head, body) = console.request("POST /api/token", &token.to_string());
        let cookie = head
            .split_once("set-cookie: ")
            .and_then(|(_, rest)| rest.split(';').next());
        let (cookie, key) = cookie.zip(body["key"].as_str()).expect("a session");
        console.session = format!("Cookie: {cookie}\r\nX-Ward-Key: {key}\r\n");
        console
    }

    pub(crate) fn pid(&self) -> Pid {
        self.running.pid()
    }

    /// The answer for a path below `/api/`.
    pub(crate) fn get(&self, path: &str) -> Value {
        self.request(&format!("GET /api/{path}"), "").1
    }

    fn request(&self, line: &str, body: &str) -> (String, Value) {
        let address = self.address;
        let session = &self.session;
        let length = body.len();
        let request = format!(
            "{line} HTTP/1.1\r\nHost: {address}\r\nOrigin: http://{address}\r\n{session}\
             Connection: close\r\nContent-Type: application/json\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        );
        let response = exchange_plaintext(address, request.as_bytes());
        let response = String::from_utf8_lossy(&response);
        let (head, body) = response.split_once("\r\n\r\n").expect("a response");
        (head.to_owned(), serde_json::from_str(body).expect("JSON"))
    }
}
