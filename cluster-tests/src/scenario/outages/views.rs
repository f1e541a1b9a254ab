//! What the commands and the console's pages say of the monitor.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::thread;

use serde_json::{Value, json};

use crate::peers::raw_http::exchange_plaintext;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::wait;

pub(super) struct Views {
    tool: Tool,
    _console: Running,
    address: SocketAddr,
    /// The header lines of the console's session.
    session: String,
}

impl Views {
    pub(super) fn open(tool: &Tool, dir: &Path) -> Self {
        let program = tool.program.clone();
        let operator = tool.operator.clone();
        let arguments = format!(
            "exec \"$0\" --data-dir {} console --no-browser >&2",
            path_text(&operator)
        );
        let service = Service {
            name: "console".to_owned(),
            program: "sh".into(),
            arguments: vec!["-c".to_owned(), arguments, path_text(&program)],
            environment: Vec::new(),
            folder: dir.to_owned(),
        };
        let console = service.start();
        let (address, token) = wait::until("the console's address", || {
            let log = fs::read_to_string(service.log()).ok()?;
            let (address, rest) = log.split_once("http://")?.1.split_once("/#token=")?;
            let (token, _) = rest.split_once(char::is_whitespace)?;
            Some((address.parse().ok()?, json!({ "token": token })))
        });
        let mut views = Self {
            tool: Tool { program, operator },
            _console: console,
            address,
            session: String::new(),
        };
        let (head, body) = views.request("POST /api/token", &token.to_string());
        let cookie = head
            .split_once("set-cookie: ")
            .and_then(|(_, rest)| rest.split(';').next());
        let (cookie, key) = cookie.zip(body["key"].as_str()).expect("a session");
        views.session = format!("Cookie: {cookie}\r\nX-Ward-Key: {key}\r\n");
        views
    }

    /// The diagnosis, and whether each view calls the monitor well.
    pub(super) fn read(&self) -> (String, Vec<(&'static str, bool)>) {
        let lines = [
            "diagnose mon-1",
            "describe mon-1",
            "list --search mon-1",
            "list --search mon-1 --output json",
        ];
        // Together, because each may wait for a process that is frozen.
        let [diagnosis, described, listed, listed_json] = thread::scope(|scope| {
            let commands = lines.map(|line| scope.spawn(move || self.device_command(line)));
            commands.map(|command| command.join().expect("it does not panic"))
        });
        let listed_json: Value = serde_json::from_str(&listed_json).unwrap_or_default();
        let page = |path: &str| self.request(&format!("GET /api/{path}"), "").1;
        let device = page("device?id=mon-1");
        let overview = page("overview");
        let is_good = |state: &str| ["active", "new"].contains(&state);
        let is_flagged = overview["attention"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|item| {
                item["ids"][0] == "mon-1"
                    && !["new", "unnamed"].iter().any(|kind| item["kind"] == *kind)
            });
        let table = page(
            "devices?selection=%7B%22query%22:%7B%22search%22:%22mon-1%22%7D,%22limit%22:9%7D",
        );
        let opinions = vec![
            ("diagnose", diagnosis.contains("gets through")),
            ("describe", described.contains("gets through")),
            ("list", listed.split_whitespace().any(is_good)),
            (
                "list as JSON",
                listed_json[0]["observed"]["gets_through"] == true,
            ),
            ("device page", device["diagnosis"]["cause"] == "none"),
            (
                "table",
                table["rows"][0]["state"].as_str().is_some_and(is_good),
            ),
            (
                "overview",
                overview["totals"]["devices"] == 2 && !is_flagged,
            ),
        ];
        (diagnosis, opinions)
    }

    /// Its output, or its error.
    fn device_command(&self, line: &str) -> String {
        let output = self
            .tool
            .command()
            .arg("device")
            .args(line.split(' '))
            .output();
        let output = output.expect("the tool can be started");
        let text = if output.status.success() {
            output.stdout
        } else {
            output.stderr
        };
        String::from_utf8_lossy(&text).into_owned()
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
