//! Finds the requests of HTTP/1.1 (RFC 9112), and decides about each by its method and path.
//!
//! A server and its gateway must agree on where each request ends, or one could hide in another's
//! body. So anything ambiguous does not pass: two lengths, folded fields, line ends without CR,
//! chunks with anything odd in their size. Nor do requests for another protocol, or for being
//! treated as one with another method or path.

use httparse::{EMPTY_HEADER, Header, Request, Status};
use memchr::{memchr, memchr_iter, memmem};

use crate::filter::{FilterStep, ParseStop, ProtocolRequest, RequestParser, ViolationReason};
use crate::http::{Body, Chunked, FIELDS_MAX, PendingResponses, body};
use crate::path::{Method, is_plain};

#[derive(Default)]
pub(crate) struct Http {
    /// The method of the last request.
    method: Option<Method>,
    /// Inside its body, which comes in chunks.
    chunked: Option<Chunked>,
    answers: PendingResponses,
}

impl RequestParser for Http {
    fn next<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop> {
        match &mut self.chunked {
            Some(chunked) => {
                let (count, is_last) = pass_line(chunked, bytes)?;
                self.chunked.take_if(|_| is_last);
                Ok(FilterStep::Pass(count))
            }
            // Some clients send an empty line behind a body.
            None if bytes.starts_with(b"\r\n") => Ok(FilterStep::Pass(2)),
            None => self.head(bytes),
        }
    }

    fn allowed(&mut self) {
        if let Some(method) = self.method.take() {
            self.answers.expect(method);
        }
    }

    fn record_response(&mut self, bytes: &[u8]) {
        self.answers.take(bytes);
    }

    fn refusal(&self, reason: ViolationReason) -> Option<Vec<u8>> {
        let status = match reason {
            ViolationReason::Rule(_) => "403 Forbidden",
            ViolationReason::Malformed | ViolationReason::TooLarge => "400 Bad Request",
            ViolationReason::BufferFull | ViolationReason::Bug => "503 Service Unavailable",
        };
        // Before that it would be mistaken for the answer to another request.
        let is_next = self.answers.are_all_given();
        is_next.then(|| {
            format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n").into()
        })
    }
}

impl Http {
    fn head<'a>(&mut self, bytes: &'a [u8]) -> Result<FilterStep<'a>, ParseStop> {
        let end = memmem::find(bytes, b"\r\n\r\n").map(|at| at + 4);
        let head = &bytes[..end.unwrap_or(bytes.len())];
        let is_bare = |at: usize| at == 0 || head[at - 1] != b'\r';
        if memchr_iter(b'\n', head).any(is_bare) {
            return Err(ParseStop::Malformed);
        }
        end.ok_or(ParseStop::Short)?;
        let mut fields = [EMPTY_HEADER; FIELDS_MAX];
        let mut request = Request::new(&mut fields);
        let parsed = request.parse(head);
        let (Ok(Status::Complete(_)), Some(method), Some(target), Some(version)) =
            (parsed, request.method, request.path, request.version)
        else {
            return Err(ParseStop::Malformed);
        };
        let path = target.split('?').next().unwrap_or_default();
        let fields = &*request.headers;
        if !is_plain(path) || fields.iter().any(misleads) || repeats_length(fields) {
            return Err(ParseStop::Malformed);
        }
        let follows = match body(fields, version, Body::Length(0)) {
            Some(Body::Length(0)) => 0,
            // Servers that expect none leave it where it is, and take it for the next request.
            Some(_) if BODILESS.contains(&method) => return Err(ParseStop::Malformed),
            Some(Body::Length(length)) => length,
            Some(Body::Chunked) => {
                self.chunked = Some(Chunked::default());
                0
            }
            Some(Body::UntilEnd) | None => return Err(ParseStop::Malformed),
        };
        self.method = Some(Method::parse(method));
        let count = follows.saturating_add(head.len() as u64);
        Ok(FilterStep::Decide(
            ProtocolRequest::Request { method, path },
            count,
        ))
    }
}

/// Reads a line between chunks: how much may pass with it, and whether the body ends there.
fn pass_line(chunked: &mut Chunked, bytes: &[u8]) -> Result<(u64, bool), ParseStop> {
    let end = memchr(b'\n', bytes).ok_or(ParseStop::Short)?;
    let line = &bytes[..=end];
    let text = line.strip_suffix(b"\r\n").ok_or(ParseStop::Malformed)?;
    // A blank behind a size, or before a folded trailer.
    let digits = text.iter().take_while(|byte| byte.is_ascii_hexdigit());
    let is_odd = text.get(digits.count()) == Some(&b' ') || text.iter().any(u8::is_ascii_control);
    if is_odd {
        return Err(ParseStop::Malformed);
    }
    let (_, is_last) = chunked.take(line).map_err(|_| ParseStop::Malformed)?;
    Ok((line.len() as u64 + chunked.skip_data(), is_last))
}

/// Whether this field could make a server interpret a request differently from its request line.
fn misleads(field: &Header<'_>) -> bool {
    const FIELDS: [&str; 6] = [
        "Upgrade",
        "X-HTTP-Method",
        "X-HTTP-Method-Override",
        "X-Method-Override",
        "X-Original-URL",
        "X-Rewrite-URL",
    ];
    FIELDS
        .iter()
        .any(|name| field.name.eq_ignore_ascii_case(name))
}

/// Whether it has more than one length, even if they are the same.
fn repeats_length(fields: &[Header<'_>]) -> bool {
    let is_length = |field: &&Header<'_>| field.name.eq_ignore_ascii_case("Content-Length");
    let mut lengths = fields.iter().filter(is_length);
    let first = lengths.next();
    lengths.next().is_some() || first.is_some_and(|field| field.value.contains(&b','))
}

/// Methods whose requests mean nothing by a body (RFC 9110, 9.3).
const BODILESS: [&str; 6] = ["GET", "HEAD", "DELETE", "CONNECT", "OPTIONS", "TRACE"];
