//! Reads the head of a message: its method or status, and how long its body is (RFC 9112, 6.3).
//! Nothing else is returned: paths, queries and fields have names and credentials.

use httparse::{EMPTY_HEADER, Header, Request, Response, Status};

use crate::path::Method;

pub(crate) const FIELDS_MAX: usize = 128;

pub(crate) enum Head {
    Request {
        method: Method,
        body: Option<Body>,
    },
    /// From a server; its request can exclude a body.
    Response {
        status: u16,
        body: Option<Body>,
    },
}

/// The body behind the head. `Option<Body>` is `None` where the head is contradictory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Body {
    /// With so many bytes.
    Length(u64),
    Chunked,
    /// Up to the end of the connection.
    UntilEnd,
}

impl Head {
    /// Reads a whole head; `None` when it is none.
    pub(crate) fn parse(bytes: &[u8]) -> Option<Self> {
        let mut fields = [EMPTY_HEADER; FIELDS_MAX];
        if bytes.starts_with(b"HTTP/") {
            let mut response = Response::new(&mut fields);
            is_whole(response.parse(bytes), bytes)?;
            let body = body(response.headers, response.version?, Body::UntilEnd);
            let status = response.code?;
            return Some(Self::Response { status, body });
        }
        let mut request = Request::new(&mut fields);
        is_whole(request.parse(bytes), bytes)?;
        let body = body(request.headers, request.version?, Body::Length(0));
        let method = Method::parse(request.method?);
        Some(Self::Request { method, body })
    }
}

fn is_whole(read: httparse::Result<usize>, bytes: &[u8]) -> Option<()> {
    (read == Ok(Status::Complete(bytes.len()))).then_some(())
}

/// The body of a message with these fields; `without` where it has neither a length nor a coding.
pub(crate) fn body(fields: &[Header<'_>], version: u8, without: Body) -> Option<Body> {
    let lengths = values(fields, "content-length");
    let codings = values(fields, "transfer-encoding");
    match (lengths.as_slice(), codings.as_slice()) {
        ([], []) => Some(without),
        ([length, others @ ..], []) => {
            let same = others.iter().all(|other| other == length);
            let digits = !length.is_empty() && length.bytes().all(|byte| byte.is_ascii_digit());
            let length = length.parse().ok().filter(|_| same && digits)?;
            Some(Body::Length(length))
        }
        // HTTP/1.0 has no transfer codings, and a length beside a coding is ambiguous.
        ([], [codings @ .., last]) if version == 1 => {
            let chunked = |coding: &&str| coding.eq_ignore_ascii_case("chunked");
            match (codings.iter().any(chunked), chunked(last)) {
                (false, true) => Some(Body::Chunked),
                (false, false) if without == Body::UntilEnd => Some(without),
                _ => None,
            }
        }
        _ => None,
    }
}

/// The members of the list that all fields of this name make.
fn values<'a>(fields: &[Header<'a>], name: &str) -> Vec<&'a str> {
    let named = fields
        .iter()
        .filter(|field| field.name.eq_ignore_ascii_case(name));
    let members = named.flat_map(|field| {
        // What is not ASCII is no length and no coding.
        let value = std::str::from_utf8(field.value).unwrap_or("?");
        // Of all that Unicode calls blank, these two are (RFC 9110, 5.6.3).
        let members = value.split(',');
        members.map(|member| member.trim_matches([' ', '\t']))
    });
    members.collect()
}
