//! MQTT: topics wherever a device can name one, and the refusals of each version.

use super::*;

const ALLOW: &str = r##"mqtt_publish = ["ward-3/#"]
    mqtt_subscribe = ["ward-3/+/set"]"##;

/// Of version 5, where a refusal has a reason code.
const CONNACK: [u8; 5] = [0x20, 3, 0, 0, 0];

fn text(text: &str) -> Vec<u8> {
    [&(text.len() as u16).to_be_bytes()[..], text.as_bytes()].concat()
}

fn packet(first: u8, body: &[u8]) -> Vec<u8> {
    let low = body.len() as u8 % 128;
    let high = (body.len() / 128) as u8;
    match high {
        0 => [&[first, low], body].concat(),
        _ => [&[first, low | 0x80, high], body].concat(),
    }
}

/// Properties of version 5 that say nothing.
fn properties(version: u8) -> Vec<u8> {
    match version {
        5 => vec![3, 0x21, 0, 20],
        _ => Vec::new(),
    }
}

fn connect(version: u8, will: Option<&str>) -> Vec<u8> {
    let flags = if will.is_some() { 4 } else { 0 };
    let mut body = [&text("MQTT")[..], &[version, flags, 0, 60]].concat();
    body.extend([properties(version), text("mon-1")].concat());
    if let Some(topic) = will {
        body.extend([properties(version), text(topic), text("gone")].concat());
    }
    packet(0x10, &body)
}

fn publish(version: u8, quality: u8, topic: &str) -> Vec<u8> {
    let number: &[u8] = if quality > 0 { &[1, 2] } else { &[] };
    let body = [&text(topic)[..], number, &properties(version), &[7; 300]].concat();
    packet(0x30 | (quality << 1), &body)
}

fn subscribe(version: u8, filters: &[&str]) -> Vec<u8> {
    let mut body = [&[0, 9][..], &properties(version)].concat();
    for filter in filters {
        body.extend([&text(filter)[..], &[1]].concat());
    }
    packet(0x82, &body)
}

#[test]
fn topics_below_the_listed_ones_pass() {
    for version in [4, 5] {
        let stream = [
            connect(version, Some("ward-3/mon-1/gone")),
            publish(version, 0, "ward-3/mon-1/hr"),
            subscribe(version, &["ward-3/mon-1/set", "$share/all/ward-3/+/set"]),
            publish(version, 2, "ward-3"),
            vec![0x62, 2, 1, 2],
            vec![0xc0, 0],
            vec![0xe0, 0],
        ];
        passes(Protocol::Mqtt, ALLOW, &stream.concat());
    }
}

#[test]
fn other_topics_do_not_pass_wherever_they_are_named() {
    for version in [4, 5] {
        let will = connect(version, Some("ward-4/mon-1"));
        let why = "mqtt_publish: CONNECT";
        refuses(Protocol::Mqtt, ALLOW, [b"", &will], why);
        let connected = connect(version, None);
        let published = publish(version, 1, "ward-4/mon-1");
        let why = "mqtt_publish: PUBLISH";
        refuses(Protocol::Mqtt, ALLOW, [&connected, &published], why);
        let why = "mqtt_subscribe: SUBSCRIBE";
        for filter in ["#", "ward-3/#", "$share/all/ward-4/a/set"] {
            let subscribed = subscribe(version, &["ward-3/a/set", filter]);
            refuses(Protocol::Mqtt, ALLOW, [&connected, &subscribed], why);
        }
    }
}

/// It can only refer to a topic that was allowed on the same connection.
// Mutation: a topic alias may refer to a topic that was never sent.
#[test]
fn a_topic_alias_refers_to_an_allowed_topic() {
    let connected = connect(5, None);
    let numbered = publish(5, 0, "");
    let named = [&connected[..], &publish(5, 0, "ward-3/a")].concat();
    passes(Protocol::Mqtt, ALLOW, &[&named[..], &numbered].concat());
    refuses(Protocol::Mqtt, ALLOW, [&connected, &numbered], "malformed");
    let old = [connect(4, None), publish(4, 0, "ward-3/a")].concat();
    refuses(
        Protocol::Mqtt,
        ALLOW,
        [&old, &publish(4, 0, "")],
        "malformed",
    );
}

#[test]
fn packets_that_a_client_does_not_send_do_not_pass() {
    let connected = connect(4, None);
    for (before, odd) in [
        (&b""[..], publish(4, 0, "ward-3/a")),
        (
            b"",
            packet(0x10, &[&text("HTTP")[..], &[4, 0, 0, 60, 0, 0]].concat()),
        ),
        (&connected, connect(4, None)),
        (&connected, vec![0x20, 2, 0, 0]),
        (&connected, publish(4, 0, "ward-3/#")),
        (&connected, subscribe(4, &["ward-3/#/set"])),
        (&connected, subscribe(4, &[])),
        (&connected, vec![0x30, 0xff, 0xff, 0xff, 0xff]),
        (&connected, vec![0x30, 2, 0, 9]),
    ] {
        refuses(Protocol::Mqtt, ALLOW, [before, &odd], "malformed");
    }
}

/// A message that is not refused by itself comes again on each connection.
// Mutations: version 5 gets a refusal without its reason; it gets one before the broker's CONNACK.
#[test]
fn each_version_gets_its_own_refusal() {
    let rejection = |version, sent: Vec<u8>| {
        let mut enforcer = enforcer(Protocol::Mqtt, ALLOW);
        let connected = match sent[0] {
            0x10 => Vec::new(),
            _ => connect(version, None),
        };
        let is_connected = !connected.is_empty();
        show(&mut enforcer, &[connected, sent].concat(), 1000);
        assert!(enforcer.refused().is_some());
        if is_connected {
            // Before that the server says nothing else (MQTT-3.2.0-1).
            assert_eq!(enforcer.rejection_message(), None);
            enforcer.observe_response(&CONNACK);
        }
        enforcer.rejection_message()
    };
    let ended = [0xe0, 1, 0x87];
    for (quality, refused) in [
        (0, &[][..]),
        (1, &[0x40, 3, 1, 2, 0x87]),
        (2, &[0x50, 3, 1, 2, 0x87]),
    ] {
        let reply = rejection(5, publish(5, quality, "a")).unwrap();
        assert_eq!(reply, [refused, &ended].concat());
        assert_eq!(rejection(4, publish(4, quality, "a")), None);
    }
    assert_eq!(rejection(5, subscribe(5, &["#"])).unwrap(), ended);
    assert_eq!(
        rejection(5, connect(5, Some("a"))).unwrap(),
        [0x20, 3, 0, 0x87, 0]
    );
    assert_eq!(
        rejection(4, connect(4, Some("a"))).unwrap(),
        [0x20, 2, 0, 5]
    );
}

#[test]
fn a_refusal_is_not_sent_within_a_packet_of_the_server() {
    let mut enforcer = enforcer(Protocol::Mqtt, ALLOW);
    let sent = [connect(5, None), publish(5, 0, "a")].concat();
    show(&mut enforcer, &sent, 1000);
    enforcer.observe_response(&CONNACK);
    let to_client = publish(5, 0, "ward-3/a/set");
    enforcer.observe_response(&to_client[..200]);
    assert_eq!(enforcer.rejection_message(), None);
    enforcer.observe_response(&to_client[200..]);
    assert!(enforcer.rejection_message().is_some());
}
