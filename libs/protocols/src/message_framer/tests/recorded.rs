//! What real clients and servers sent, in the order in which it was forwarded: mosquitto 2.0 in
//! version 5 with QoS 2, and curl 7.88 with six requests on one connection. A line is one read, `>`
//! towards the service, in hexadecimal; an empty one is the end of its direction.

use super::super::*;
use super::{Part, Talk};

/// Checks the labels of the objects of a recording, however its parts arrive.
#[track_caller]
fn check(protocol: Protocol, recording: &str, expected: [&[&str]; 2]) {
    let lines = recording.lines().map(|line| line.split_at(1));
    let parts: Vec<(usize, Vec<u8>)> = lines
        .map(|(arrow, bytes)| {
            (
                usize::from(arrow == "<"),
                hex::decode(bytes.trim()).unwrap(),
            )
        })
        .collect();
    let parts: Vec<Part<'_>> = parts
        .iter()
        .map(|(side, part)| (*side, &part[..]))
        .collect();
    for sizes in [&[usize::MAX][..], &[1], &[7, 2]] {
        let talk = Talk::of(protocol, &parts, sizes);
        for (side, expected) in expected.iter().enumerate() {
            let objects = talk.objects(side);
            let labels: Vec<_> = objects.iter().map(|(_, labels)| labels.as_str()).collect();
            assert_eq!(labels, *expected, "side {side}");
        }
        assert_eq!(talk.anomalies(), [Anomalies::default(); 2]);
    }
}

#[test]
fn mosquitto_publishes_exactly_once() {
    let there = [
        "whole CONNECT",
        "whole PUBLISH",
        "whole PUBREL",
        "whole DISCONNECT",
    ];
    let back = ["whole CONNACK", "whole PUBREC"];
    let recording = include_str!("recorded/mosquitto_pub.txt");
    check(Protocol::Mqtt, recording, [&there, &back]);
}

#[test]
fn mosquitto_subscribes_and_gets_two_messages() {
    let there = [
        "whole CONNECT",
        "whole SUBSCRIBE",
        "whole PUBACK",
        "whole DISCONNECT",
    ];
    let messages = ["whole PUBLISH", "whole PUBLISH", "whole PUBREL"];
    let back = [&["whole CONNACK", "whole SUBACK"], &messages[..]].concat();
    let recording = include_str!("recorded/mosquitto_sub.txt");
    check(Protocol::Mqtt, recording, [&there, &back]);
}

#[test]
fn curl_sends_and_gets_bodies_of_every_kind() {
    let there = ["HEAD", "GET", "PUT", "PUT", "GET", "GET"].map(|it| format!("whole {it}"));
    let back = [
        "whole HEAD 200",
        "whole GET 200",
        "whole PUT 100",
        "whole PUT 201",
        "whole PUT 100",
        "whole PUT 201",
        "whole GET 200",
        "whole GET 200",
    ];
    let there: Vec<&str> = there.iter().map(String::as_str).collect();
    check(
        Protocol::Http,
        include_str!("recorded/curl.txt"),
        [&there, &back],
    );
}
