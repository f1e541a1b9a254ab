//! HTTP by hand, since a library would correct the paths, headers and pauses under test.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::Value;

use super::Agent;
use crate::harness::WAIT_MAX;

impl Agent {
    pub(super) fn get(&self, path: &str) -> Answer {
        self.send("GET", path, "")
    }

    pub(super) fn post(&self, path: &str, body: &Value) -> Answer {
        self.send("POST", path, &body.to_string())
    }

    pub(super) fn patch(&self, path: &str, body: &Value) -> Answer {
        let body = body.to_string();
        let length = format!("Content-Length: {}", body.len());
        let headers = [
            length.as_str(),
            "Content-Type: application/merge-patch+json",
        ];
        self.exchange(&(self.head("PATCH", path, &headers) + &body))
    }

    pub(super) fn delete(&self, path: &str) -> Answer {
        self.send("DELETE", path, "")
    }

    /// `path` is below `/v1/`.
    pub(super) fn send(&self, method: &str, path: &str, body: &str) -> Answer {
        let length = format!("Content-Length: {}", body.len());
        self.exchange(&(self.head(method, path, &[&length]) + body))
    }

    /// The head of a request with the token and these further headers.
    pub(super) fn head(&self, method: &str, path: &str, more: &[&str]) -> String {
        let token = format!("X-Vault-Token: {}", self.token);
        head(
            method,
            path,
            &[&[LOCAL_HOST, token.as_str()], more].concat(),
        )
    }

    pub(super) fn exchange(&self, request: &str) -> Answer {
        Answer::read(self.begin(request))
    }

    /// Opens a connection, and sends this on it.
    pub(super) fn begin(&self, text: &str) -> TcpStream {
        let address = self.address.strip_prefix("http://").unwrap();
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(WAIT_MAX)).unwrap();
        stream.set_write_timeout(Some(WAIT_MAX)).unwrap();
        stream.write_all(text.as_bytes()).unwrap();
        stream
    }
}

/// The head of the only request of a connection.
pub(super) fn head(method: &str, path: &str, headers: &[&str]) -> String {
    let headers = headers.join("\r\n");
    format!("{method} /v1/{path} HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n")
}

pub(super) struct Answer {
    pub(super) status: u16,
    head: String,
    pub(super) body: Vec<u8>,
}

impl Answer {
    /// Reads to the end of the connection. The body must have the announced length.
    pub(super) fn read(mut stream: TcpStream) -> Self {
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).unwrap();
        let end = memchr::memmem::find(&bytes, b"\r\n\r\n").expect("an answer");
        let body = bytes.split_off(end + 4);
        let head = String::from_utf8(bytes).unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        let answer = Self { status, head, body };
        let length = answer.header("content-length").unwrap_or("0");
        assert_eq!(length, answer.body.len().to_string(), "{}", answer.head);
        answer
    }

    /// `name` is in lower case.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.head.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub(super) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }

    /// The `data` of an answer that must be a success.
    #[track_caller]
    pub(super) fn data(&self) -> Value {
        assert_eq!(self.status, 200, "{}", self.text());
        self.json()["data"].take()
    }

    /// For a success without a body.
    #[track_caller]
    pub(super) fn assert_done(&self) {
        assert_eq!(self.status, 204, "{}", self.text());
    }

    #[track_caller]
    pub(super) fn assert_refused(&self, status: u16, phrase: &str) {
        assert_eq!(self.status, status, "{}", self.text());
        let body = self.json();
        let message = body["errors"][0].as_str().unwrap_or_default();
        assert!(message.contains(phrase), "{phrase:?} is not in {body}");
    }
}

pub(super) const LOCAL_HOST: &str = "Host: localhost";
