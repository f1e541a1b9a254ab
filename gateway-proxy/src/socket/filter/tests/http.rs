//! HTTP: methods and paths, and what two servers would read in two ways.

use super::*;

const ALLOW: &str = r#"http = ["GET /fhir/*", "POST /fhir/Observation"]"#;

/// A request with these fields and body.
fn request(line: &str, rest: &str) -> Vec<u8> {
    format!("{line} HTTP/1.1\r\nHost: fhir\r\n{rest}").into()
}

#[track_caller]
fn refuses(parts: [&[u8]; 2], why: &str) {
    super::refuses(Protocol::Http, ALLOW, parts, why);
}

#[test]
fn listed_requests_pass_with_their_bodies() {
    let stream = [
        request("GET /fhir/Patient?name=doe", "\r\n"),
        request(
            "POST /fhir/Observation",
            "Content-Length: 25\r\n\r\nDELETE /fhir/Patient HTTP\r\n",
        ),
        request(
            "POST /fhir/Observation",
            "Transfer-Encoding: chunked\r\n\r\n6;a=b\r\nDELETE\r\n0\r\nDigest: 1\r\n\r\n",
        ),
        request("GET /fhir/metadata", "\r\n"),
    ];
    passes(Protocol::Http, ALLOW, &stream.concat());
}

#[test]
fn other_requests_do_not() {
    let first = request("GET /fhir/metadata", "\r\n");
    for (line, why) in [
        ("DELETE /fhir/Patient/7", "http: DELETE"),
        ("POST /fhir/Patient", "http: POST"),
        ("GET /admin", "http: GET"),
        ("BREW /fhir/", "http: another method"),
    ] {
        refuses([&first, &request(line, "\r\n")], why);
    }
}

/// Each of these is how requests were smuggled past a gateway.
// Mutations: the longer of two lengths counts; a line may end without CR; a size may have a blank.
#[test]
fn what_two_servers_read_in_two_ways_does_not_pass() {
    let first = request("GET /fhir/metadata", "\r\n");
    let post = |rest| request("POST /fhir/Observation", rest);
    for odd in [
        post("Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n"),
        post("Content-Length: 5\r\nContent-Length: 5\r\n\r\n"),
        post("Content-Length: 5, 5\r\n\r\n"),
        post("Content-Length: +5\r\n\r\n"),
        post("Content-Length: \u{a0}5\r\n\r\n"),
        post("Transfer-Encoding: chunked, identity\r\n\r\n"),
        post("Transfer-Encoding : chunked\r\n\r\n"),
        post("X: a\r\n Content-Length: 5\r\n\r\n"),
        post("X: a\nContent-Length: 5\r\n\r\n"),
        post("X: a\rContent-Length: 5\r\n\r\n"),
        post("Upgrade: h2c\r\n\r\n"),
        post("X-HTTP-Method-Override: DELETE\r\n\r\n"),
        request("GET /fhir/../admin", "\r\n"),
        request("GET http://fhir/fhir/", "\r\n"),
        request("CONNECT fhir:443", "\r\n"),
        b"GET /fhir/ HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n".to_vec(),
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(),
        b"GET /fhir/\n\n".to_vec(),
    ] {
        refuses([&first, &odd], "malformed");
    }
    let head = post("Transfer-Encoding: chunked\r\n\r\n");
    for odd in [
        "5 \r\n",
        "5\n",
        "+5\r\n",
        "\r\n",
        "5;a\rb\r\n",
        "g\r\n",
        "0\r\n a: b\r\n\r\n",
    ] {
        let passes = if odd.starts_with('0') { 3 } else { 0 };
        let (before, odd) = odd.as_bytes().split_at(passes);
        refuses([&[&head[..], before].concat(), odd], "malformed");
    }
    refuses([&[&head[..], b"1\r\na"].concat(), b"bc\r\n"], "malformed");
}

/// A server that expects no body does not read it, and takes it for the next request.
// Mutation: only a length is checked, and not chunks.
#[test]
fn a_request_cannot_hide_in_a_body_that_is_not_expected() {
    const ANY: &str = r#"http = ["GET /*", "HEAD /*", "DELETE /*", "OPTIONS /*", "TRACE /*"]"#;
    for method in ["GET", "HEAD", "DELETE", "OPTIONS", "TRACE"] {
        let request_with = |rest| request(&format!("{method} /"), rest);
        let empty = request_with("Content-Length: 0\r\n\r\n");
        passes(Protocol::Http, ANY, &empty);
        for body in [
            "Content-Length: 18\r\n\r\nPUT / HTTP/1.1\r\n\r\n",
            "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        ] {
            super::refuses(
                Protocol::Http,
                ANY,
                [&empty, &request_with(body)],
                "malformed",
            );
        }
    }
}

/// A device would take it for the answer to an earlier request.
// Mutation: a refusal is sent at once.
#[test]
fn a_refusal_is_sent_after_all_pending_responses() {
    let refused = |responses: &[&[u8]]| {
        let mut enforcer = enforcer(Protocol::Http, ALLOW);
        let stream = [
            request("GET /fhir/a", "\r\n"),
            request("GET /admin", "\r\n"),
        ];
        show(&mut enforcer, &stream.concat(), 1000);
        responses
            .iter()
            .for_each(|it| enforcer.observe_response(it));
        let rejection = enforcer.rejection_message()?;
        Some(String::from_utf8(rejection).unwrap())
    };
    assert_eq!(refused(&[]), None);
    let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
    assert_eq!(
        refused(&[&answer[..10], &answer[10..answer.len() - 1]]),
        None
    );
    let rejection = refused(&[&answer[..10], &answer[10..]]).unwrap();
    assert!(
        rejection.starts_with("HTTP/1.1 403 Forbidden\r\nConnection: close\r\n"),
        "{rejection}"
    );
    assert_eq!(
        refused(&[answer, b"HTTP/1.1 408 Request Timeout\r\n\r\n"]),
        None
    );
}

#[test]
fn the_first_request_is_refused_by_itself() {
    let mut enforcer = enforcer(Protocol::Http, ALLOW);
    show(&mut enforcer, &request("GET /admin", "\r\n"), 1000);
    assert!(
        enforcer
            .rejection_message()
            .unwrap()
            .starts_with(b"HTTP/1.1 403")
    );
}
