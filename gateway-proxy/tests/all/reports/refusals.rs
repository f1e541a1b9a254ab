//! Refusals, with device and reason.

use std::net::{IpAddr, TcpStream};

use collector_api::{fact, refusal};
use kms_client::model::ContainLevel;

use super::{hl7, stop, until_reset};
use crate::house::{HOUR, House, start};
use crate::pair::nobody;

fn attempt(house: &House, message: &[u8]) {
    if let Ok(device) = TcpStream::connect(house.route) {
        until_reset(device, message);
    }
}

#[test]
fn a_source_that_is_not_permitted_is_reported_with_the_networks_and_counted() {
    let house = House::speaking("hl7");
    let collector = house.report("edge");
    house.edit(
        "edge",
        "service =",
        "from = [\"127.0.3.80/29\", \"127.0.0.9\"]\nservice =",
    );
    let _both = house.start_both();
    (0..100).for_each(|_| house.refused_from(IpAddr::from([127, 0, 3, 88])));
    let (device, refused) = collector.refusal(|it| it.reason == refusal::SOURCE_NOT_PERMITTED);
    assert_eq!(
        [&device, &refused.source, &refused.service],
        ["mon-1", "127.0.3.88", "lab"]
    );
    assert_eq!(refused.permitted, ["127.0.3.80/29", "127.0.0.9"]);
    assert_eq!(refused.listen, house.route.to_string());
    collector.until("all of them", |it| {
        let counts: Vec<_> = it.refusals().map(|(_, refused)| refused.count).collect();
        (counts.iter().sum::<u64>() == 100).then(|| assert!(counts.len() < 10))
    });
    // With two devices behind the listener it is neither's.
    let second = house.route_at(house.route, "from = [\"127.0.0.8\"]\n");
    let second = second
        .replace("mon-1", "mon-2")
        .replace("\"tcp\"", "\"hl7\"");
    house.enrol("mon-2");
    house.edit("edge", "[[route]]", &format!("{second}[[route]]"));
    house.reload("edge");
    house.refused_from(IpAddr::from([127, 0, 3, 89]));
    let (device, refused) = collector.refusal(|it| it.source == "127.0.3.89");
    assert_eq!((&*device, refused.permitted.len()), ("", 0));
}

/// Mutation: a flow counts as a conversation before its core has accepted it.
#[test]
fn each_cause_on_the_path_to_the_server_is_reported_and_is_no_conversation() {
    let house = House::speaking("hl7");
    let (edge, core) = (house.report("edge"), house.report("core"));
    let edge_process = house.start_edge();
    attempt(&house, b"");
    let (device, refused) = edge.refusal(|it| it.reason == refusal::CORE_UNREACHABLE);
    assert!(
        device == "mon-1" && refused.detail.starts_with("core: "),
        "{refused:?}"
    );
    let (server, down) = (
        house.server.local_addr().unwrap().to_string(),
        nobody().to_string(),
    );
    house.edit("core", &server, &down);
    let _core = start(&house.config("core"), &[]);
    house.until_it_answers("core");
    let changes = [
        (
            "[tunnel]",
            "[tunnel]",
            refusal::UPSTREAM_REFUSED,
            down.as_str(),
        ),
        (
            "devices =",
            "from = [\"10.0.0.0/8\"]\ndevices =",
            refusal::SERVICE_SOURCE_NOT_PERMITTED,
            "",
        ),
        (
            "\"mon-1\"",
            "\"mon-2\"",
            refusal::DENIED,
            "the service does not list the device",
        ),
        ("\"lab\"", "\"other\"", refusal::SERVICE_UNKNOWN, ""),
    ];
    for (what, with, reason, detail) in changes {
        house.edit("core", what, with);
        house.reload("core");
        attempt(&house, &hl7("MON"));
        let (device, refused) = core.refusal(|it| it.reason == reason);
        assert!(
            device == "mon-1" && refused.detail.starts_with(detail),
            "{refused:?}"
        );
        let is_source = reason == refusal::SERVICE_SOURCE_NOT_PERMITTED;
        assert_eq!(refused.permitted == ["10.0.0.0/8"], is_source);
        assert_eq!(
            edge.refusal(|it| it.reason == reason).1.detail,
            "refused by core"
        );
    }
    stop(edge_process);
    edge.until("its end", |it| {
        assert_eq!((it.conversations().count(), it.traffic()), (0, [0; 3]));
        assert_eq!(it.facts(fact::ADDRESS), ["127.0.0.1"]);
        it.activity.is_empty().then_some(())
    });
}

#[test]
fn containment_and_an_expired_lease_are_reported() {
    let house = House::speaking("hl7");
    let collector = house.report("edge");
    for (until, level, reason) in [
        (
            Some(sys::clock::boottime()),
            ContainLevel::Isolate,
            refusal::DEVICE_CONTAINED,
        ),
        (None, ContainLevel::None, refusal::NO_LEASE),
    ] {
        house.save_state("edge", until, level, HOUR);
        let _edge = house.start_edge();
        attempt(&house, b"");
        assert_eq!(collector.refusal(|it| it.reason == reason).0, "mon-1");
    }
}

#[test]
fn a_message_that_the_route_refuses_is_reported_by_its_kind() {
    let house = House::speaking("hl7");
    let collector = house.report("edge");
    house.edit(
        "edge",
        "service =",
        "allow = { hl7 = [\"ADT^*\"] }\nservice =",
    );
    let _both = house.start_both();
    attempt(&house, &hl7("MON"));
    let (device, refused) = collector.refusal(|it| it.reason == refusal::MESSAGE_REFUSED);
    assert_eq!([device, refused.detail], ["mon-1", "hl7: ORU^R01"]);
}

#[test]
fn a_missing_proxy_header_and_a_failed_tunnel_handshake_are_reported() {
    let house = House::speaking("hl7");
    let (edge, core) = (house.report("edge"), house.report("core"));
    house.edit(
        "edge",
        "service =",
        "from = [\"10.0.0.7\"]\naccept_proxy = [\"127.0.0.1\"]\nservice =",
    );
    let _both = house.start_both();
    attempt(&house, &hl7("MON"));
    let (device, refused) = edge.refusal(|it| it.reason == refusal::NO_PROXY_HEADER);
    assert_eq!(
        [device, refused.source, refused.detail],
        ["", "127.0.0.1", ""]
    );
    until_reset(TcpStream::connect(house.tunnel).unwrap(), &hl7("MON"));
    let (device, refused) = core.refusal(|it| it.reason == refusal::TUNNEL_TLS);
    assert!(
        device.is_empty() && !refused.detail.contains("DOE"),
        "{refused:?}"
    );
}
