//! HTTP/1.1: where messages end by the rules of RFC 9112, 6.3, what becomes opaque, and that only
//! method and status are labels.

use super::super::*;
use super::{Talk, check, cut_all, observer};
use crate::http::HEAD_BYTES_MAX;

#[test]
fn each_request_and_each_response_is_one_object() {
    let talk = check(
        Protocol::Http,
        &[(0, GET), (1, OK), (0, POST), (1, CREATED)],
        [
            &[(GET, "whole GET"), (POST, "whole POST")],
            &[(OK, "whole GET 200"), (CREATED, "whole POST 201")],
        ],
    );
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn a_device_may_be_the_server() {
    let expected: [&[(&[u8], &str)]; 2] = [&[(OK, "whole GET 200")], &[(GET, "whole GET")]];
    check(Protocol::Http, &[(1, GET), (0, OK)], expected);
}

#[test]
fn pipelined_requests_are_matched_with_their_responses() {
    let head: &[u8] = b"HEAD /a HTTP/1.1\r\nHost: a\r\n\r\n";
    let requests = [head, GET, head].concat();
    let bodiless: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n";
    let responses = [bodiless, OK, bodiless].concat();
    check(
        Protocol::Http,
        &[(0, &requests), (1, &responses)],
        [
            &[
                (head, "whole HEAD"),
                (GET, "whole GET"),
                (head, "whole HEAD"),
            ],
            &[
                (bodiless, "whole HEAD 200"),
                (OK, "whole GET 200"),
                (bodiless, "whole HEAD 200"),
            ],
        ],
    );
}

#[test]
fn responses_without_a_body_are_recognised_whatever_their_length_field() {
    let interim: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";
    let same: &[u8] = b"HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n";
    let empty: &[u8] = b"HTTP/1.1 204 No Content\r\n\r\n";
    check(
        Protocol::Http,
        &[
            (0, POST),
            (0, GET),
            (0, GET),
            (1, interim),
            (1, CREATED),
            (1, same),
            (1, empty),
        ],
        [
            &[(POST, "whole POST"), (GET, "whole GET"), (GET, "whole GET")],
            &[
                (interim, "whole POST 100"),
                (CREATED, "whole POST 201"),
                (same, "whole GET 304"),
                (empty, "whole GET 204"),
            ],
        ],
    );
}

#[test]
fn a_body_in_chunks_ends_behind_its_trailers() {
    let parts = [(0, CHUNKED_POST), (0, GET), (1, CHUNKED), (1, OK)];
    let talk = check(
        Protocol::Http,
        &parts,
        [
            &[(CHUNKED_POST, "whole POST"), (GET, "whole GET")],
            &[(CHUNKED, "whole POST 200"), (OK, "whole GET 200")],
        ],
    );
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn a_response_without_a_length_ends_with_the_connection() {
    let response: &[u8] = b"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\nsome text\r\n\r\n";
    let expected: [&[(&[u8], &str)]; 2] = [&[(GET, "whole GET")], &[(response, "whole GET 200")]];
    check(
        Protocol::Http,
        &[(0, GET), (1, response), (1, b"")],
        expected,
    );
    let mut cut_off = Talk::of(Protocol::Http, &[(0, GET), (1, response)], &[1]);
    assert_eq!(cut_off.observers[1].idle_timeout(), None);
    assert_eq!(cut_off.observers[1].ended(false), Completeness::Incomplete);
}

#[test]
fn behind_an_upgrade_or_a_connect_something_else_is_spoken() {
    let upgrade: &[u8] = b"GET /ws HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
    let switched: &[u8] = b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\n";
    let connect: &[u8] = b"CONNECT pacs:443 HTTP/1.1\r\nHost: pacs:443\r\n\r\n";
    let connected: &[u8] = b"HTTP/1.1 200 Connection established\r\n\r\n";
    for (request, name, response, status) in [
        (upgrade, "whole GET", switched, "whole GET 101"),
        (connect, "whole CONNECT", connected, "whole CONNECT 200"),
    ] {
        let parts = [
            (0, request),
            (1, response),
            (0, GET),
            (1, b"\x81\x02hi"),
            (0, GET),
        ];
        let both = GET.repeat(2);
        let expected: [&[(&[u8], &str)]; 2] = [
            &[(request, name), (&both, "open")],
            &[(response, status), (b"\x81\x02hi", "open")],
        ];
        let talk = check(Protocol::Http, &parts, expected);
        assert_eq!(talk.anomalies(), [Anomalies::default(); 2], "by agreement");
    }
}

#[test]
fn after_a_refused_connect_http_continues() {
    let connect: &[u8] = b"CONNECT pacs:443 HTTP/1.1\r\nHost: pacs:443\r\n\r\n";
    let refused: &[u8] = b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n";
    check(
        Protocol::Http,
        &[(0, connect), (1, refused), (0, GET), (1, OK)],
        [
            &[(connect, "whole CONNECT"), (GET, "whole GET")],
            &[(refused, "whole CONNECT 407"), (OK, "whole GET 200")],
        ],
    );
}

// Mutation: `body` in head.rs goes by the first length that it finds.
#[test]
fn what_can_be_read_in_two_ways_is_opaque_and_counted() {
    for fields in [
        "Content-Length: 5\r\nTransfer-Encoding: chunked",
        "Content-Length: 5\r\nContent-Length: 6",
        "Content-Length: 5, 6",
        "Content-Length: +5",
        "Content-Length: 5 5",
        "Content-Length: \u{a0}5",
        "Transfer-Encoding: chunked\u{3000}",
        "Content-Length:",
        "Content-Length: 99999999999999999999",
        "Transfer-Encoding: chunked, gzip",
        "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: xchunked",
        "Transfer-Encoding : chunked",
        "Transfer-Encoding: chunked\r\n folded: yes",
    ] {
        let odd = format!("POST /a HTTP/1.1\r\n{fields}\r\n\r\n");
        let cut_off = is_given_up(odd.as_bytes());
        assert_eq!(cut_off, odd.as_bytes(), "no body was looked for: {fields}");
    }
    is_given_up(b"POST /a HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n");
}

#[test]
fn what_is_no_http_is_opaque_and_counted() {
    is_given_up(b"\x16\x03\x01\x02\0\x01\0\x01\xfc\x03\x03");
    is_given_up(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    is_given_up(b"GET /\r\n\r\n");
    let many = "A: b\r\n".repeat(200);
    is_given_up(format!("GET / HTTP/1.1\r\n{many}\r\n").as_bytes());
    let chunks = b"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
    for odd in [
        &b"5\nhello\r\n"[..],
        b"-5\r\n",
        b"\r\n",
        b"5 5\r\n",
        b"5\r\nhello!\r\n",
    ] {
        is_given_up(&[chunks, odd].concat());
    }
    is_given_up(&[chunks, &[b'0'; 5_000][..]].concat());
}

/// Checks that a stream is followed up to here and no further; answers the object that was cut off.
#[track_caller]
fn is_given_up(odd: &[u8]) -> Vec<u8> {
    let stream = [GET, odd, GET, GET].concat();
    let mut seen = Vec::new();
    for sizes in [&[usize::MAX][..], &[1], &[40, 3]] {
        let mut observer = observer(Protocol::Http);
        let objects = cut_all(&mut observer, &stream, sizes);
        assert_eq!(objects[0], (GET.to_vec(), Some(Completeness::Complete)));
        let rest: Vec<u8> = objects.iter().flat_map(|it| it.0.clone()).collect();
        assert_eq!(rest, stream);
        let Anomalies {
            framing, degraded, ..
        } = observer.anomalies();
        let odd = String::from_utf8_lossy(odd);
        assert_eq!((framing, degraded), (1, 1), "{odd}");
        assert!(observer.idle_timeout().is_some(), "{odd}: silence ends it");
        seen.push(objects);
    }
    assert!(seen.iter().all(|objects| *objects == seen[0]));
    seen[0][1].0.clone()
}

#[test]
fn a_repeated_length_and_a_coding_before_chunked_are_valid() {
    let twice: &[u8] = b"PUT /a HTTP/1.1\r\nContent-Length: 2\r\ncontent-length: 2, 2\r\n\r\nhi";
    let coded: &[u8] = b"PUT /a HTTP/1.1\r\nTransfer-Encoding: gzip, Chunked\r\n\r\n0\r\n\r\n";
    let expected = [(twice, "whole PUT"), (coded, "whole PUT")];
    check(Protocol::Http, &[(0, twice), (0, coded)], [&expected, &[]]);
}

#[test]
fn an_empty_line_between_messages_is_no_object() {
    let after = [b"\r\n", GET].concat();
    let expected: [(&[u8], &str); 2] = [(POST, "whole POST"), (&after, "whole GET")];
    check(Protocol::Http, &[(0, POST), (0, &after)], [&expected, &[]]);
    // One that came with the message belongs to that.
    let behind = [POST, b"\r\n"].concat();
    let expected: [(&[u8], &str); 2] = [(&behind, "whole POST"), (GET, "whole GET")];
    let stream = [&behind, GET].concat();
    check(Protocol::Http, &[(0, &stream)], [&expected, &[]]);
}

#[test]
fn a_head_is_read_up_to_its_limit() {
    let capacity = HEAD_BYTES_MAX - b"GET / HTTP/1.1\r\nA: \r\n\r\n".len();
    for (length, degraded) in [(capacity, 0), (capacity + 1, 1)] {
        let head = format!("GET / HTTP/1.1\r\nA: {}\r\n\r\n", "x".repeat(length));
        let mut observer = observer(Protocol::Http);
        cut_all(&mut observer, head.as_bytes(), &[1_000]);
        assert_eq!(observer.anomalies().degraded, degraded);
    }
}

#[test]
fn a_response_to_nothing_is_counted_and_followed() {
    let timeout: &[u8] = b"HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\n\r\n";
    let talk = check(
        Protocol::Http,
        &[(1, timeout)],
        [&[], &[(timeout, "whole 408")]],
    );
    let [
        _,
        Anomalies {
            framing, degraded, ..
        },
    ] = talk.anomalies();
    assert_eq!((framing, degraded), (1, 0));
}

#[test]
fn after_lost_requests_responses_are_opaque_and_no_error_is_counted() {
    let mut talk = Talk::of(Protocol::Http, &[(0, GET), (0, GET)], &[usize::MAX]);
    talk.observers[0].resynchronize();
    talk.receive(0, POST, &[usize::MAX]);
    for _ in 0..4 {
        talk.receive(1, OK, &[1]);
    }
    let labels: Vec<_> = talk
        .objects(1)
        .into_iter()
        .map(|(_, labels)| labels)
        .collect();
    assert_eq!(labels, ["whole GET 200", "whole GET 200", "open"]);
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn more_requests_than_are_remembered_leave_the_rest_opaque() {
    let mut talk = Talk::of(Protocol::Http, &[(0, &GET.repeat(100))], &[usize::MAX]);
    talk.receive(1, &OK.repeat(100), &[usize::MAX]);
    assert_eq!(talk.objects(0).len(), 100);
    assert_eq!(talk.objects(1).len(), 65);
    assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
}

#[test]
fn unregistered_methods_are_not_labelled() {
    let odd: &[u8] = b"DOE-JOHN /a HTTP/1.1\r\n\r\n";
    check(Protocol::Http, &[(0, odd)], [&[(odd, "whole")], &[]]);
}

const GET: &[u8] = b"GET /fhir/Patient?name=DOE HTTP/1.1\r\nHost: ehr\r\n\
    Authorization: Basic c2VjcmV0\r\n\r\n";
const OK: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";
const POST: &[u8] = b"POST /fhir/Observation HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}";
const CREATED: &[u8] = b"HTTP/1.1 201 Created\r\nLocation: /4711\r\nContent-Length: 0\r\n\r\n";
const CHUNKED_POST: &[u8] = b"POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n\
    5\r\nhello\r\n0\r\n\r\n";
/// The body has what looks like its end.
const CHUNKED: &[u8] = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTrailer: A\r\n\r\n\
    7;a=b\r\n0\r\n\r\n\r\n\r\nA \r\n0123456789\r\n0\r\nA: b\r\n\r\n";

pub(super) const PARTS: &[&[u8]] = &[
    GET,
    OK,
    POST,
    CREATED,
    CHUNKED_POST,
    CHUNKED,
    b"HEAD / HTTP/1.1\r\n\r\n",
    b"CONNECT a:1 HTTP/1.1\r\n\r\n",
    b"HTTP/1.1 101 Switching Protocols\r\n\r\n",
    b"HTTP/1.1 100 Continue\r\n\r\n",
    b"HTTP/1.1 200 OK\r\n\r\nhello",
    b"\r\n",
];
