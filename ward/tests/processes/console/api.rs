//! A `ward console` whose JSON is read without a browser.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Stdio};

use serde_json::{Value, json};

use crate::harness::Stack;

/// It ends when it is dropped.
pub(crate) struct Console {
    process: Child,
    address: String,
    /// The headers that prove the session.
    session: String,
}

impl Console {
    pub(crate) fn open(stack: &Stack) -> Self {
        let mut command = stack.verb(&["console", "--no-browser"]);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut console = Self {
            process: command.spawn().unwrap(),
            address: String::new(),
            session: String::new(),
        };

        let mut url = String::new();
        let stdout = console.process.stdout.as_mut().unwrap();
        BufReader::new(stdout).read_line(&mut url).unwrap();
        let (origin, token) = url.trim().split_once("/#token=").unwrap();
        console.address = origin.strip_prefix("http://").unwrap().to_owned();

        let token = json!({ "token": token }).to_string();
        let (head, body) = console.request("POST /api/token", &token);
        let (_, cookie) = head.split_once("set-cookie: ").unwrap();
        let (cookie, _) = cookie.split_once(';').unwrap();
        let key = body["key"].as_str().unwrap();
        console.session = format!("Cookie: {cookie}\r\nX-Ward-Key: {key}\r\n");
        console
    }

    pub(crate) fn get(&self, path: &str) -> Value {
        self.request(&format!("GET {path}"), "").1
    }

    /// Returns the head and the body of the response.
    fn request(&self, line: &str, body: &str) -> (String, Value) {
        let Self {
            address, session, ..
        } = self;
        let length = body.len();
        let request = format!(
            "{line} HTTP/1.1\r\nHost: {address}\r\nOrigin: http://{address}\r\n{session}\
             Connection: close\r\nContent-Type: application/json\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        );

        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();

        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        (head.to_owned(), serde_json::from_str(body).unwrap())
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}
