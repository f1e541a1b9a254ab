//! The processes of a soak that `ward up` does not start: an application's agent, and a console.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use rustix::process::Pid;

use crate::console::Console;
use crate::peers::raw_http::exchange_plaintext;
use crate::process::ports::free_address;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::stack::Stack;

pub(super) struct Clients {
    pub(super) agent: Agent,
    pub(super) console: Console,
}

pub(super) struct Agent {
    running: Running,
    address: SocketAddr,
    token: String,
}

impl Clients {
    /// Starts them, with their files in `dir`.
    pub(super) fn start(ward: &Path, stack: &Stack, dir: &Path) -> Self {
        let tool = Tool {
            program: ward.to_owned(),
            operator: stack.dir().to_owned(),
        };
        Self {
            agent: Agent::start(&tool, dir),
            console: Console::open(&tool, dir),
        }
    }

    pub(super) fn processes(&self) -> [(String, Pid); 2] {
        [
            ("agent".to_owned(), self.agent.running.pid()),
            ("console".to_owned(), self.console.pid()),
        ]
    }
}

impl Agent {
    fn start(tool: &Tool, dir: &Path) -> Self {
        let identity = path_text(&dir.join("agent"));
        tool.enroll(&["--role", "app", "--id", "soak"], &["--out", &identity]);
        tool.json(&["key", "create", "app/soak/rows"]);

        let address = free_address();
        let token_file = format!("{identity}/token");
        let service = Service {
            name: "agent".to_owned(),
            program: tool.program.clone(),
            arguments: vec![
                "agent".to_owned(),
                format!("--data-dir={identity}"),
                format!("--token-file={token_file}"),
                format!("--listen={address}"),
            ],
            environment: Vec::new(),
            folder: dir.to_owned(),
        };
        let mut running = service.start();
        running.wait_ready();

        let token = fs::read_to_string(token_file).expect("the agent has written it");
        Self {
            running,
            address,
            token: token.trim().to_owned(),
        }
    }

    /// Encrypts a few bytes, and returns the whole HTTP response.
    pub(super) fn encrypt(&self) -> String {
        let Self { address, token, .. } = self;
        let body = r#"{"plaintext":"c29haw=="}"#;
        let length = body.len();
        let request = format!(
            "POST /v1/transit/encrypt/rows HTTP/1.1\r\nHost: {address}\r\n\
             X-Vault-Token: {token}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
        );

        let response = exchange_plaintext(*address, request.as_bytes());
        String::from_utf8_lossy(&response).into_owned()
    }
}
