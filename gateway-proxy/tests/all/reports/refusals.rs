//! Refusals, with device and reason.

use std::net::{IpAddr, TcpStream};

use collector_api::fact;
use collector_api::refusal::RefusalReason;
use kms_client::model::ContainLevel;

use super::{hl7, stop, until_reset};
use crate::pair::nobody;
use crate::site::{HOUR, Site, start};

fn attempt(site: &Site, message: &[u8]) {
    if let Ok(device) = TcpStream::connect(site.route) {
        until_reset(device, message);
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_source_that_is_not_permitted_is_reported_with_the_networks_and_counted() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    site.edit(
        "edge",
        "service =",
        "from = [\"127.0.3.80/29\", \"127.0.0.9\"]\nservice =",
    );
    let _both = site.start_both();
    (0..100).for_each(|_| site.refused_from(IpAddr::from([127, 0, 3, 88])));
    let (device, refused) = collector.refusal(|it| it.is(RefusalReason::SourceNotPermitted));
    assert_eq!(
        [&device, &refused.source, &refused.service],
        ["mon-1", "127.0.3.88", "lab"]
    );
    assert_eq!(refused.permitted, ["127.0.3.80/29", "127.0.0.9"]);
    assert_eq!(refused.listen, site.route.to_string());
    collector.until("all of them", |reported| {
        let counts: Vec<_> = reported
            .refusals()
            .map(|(_, refused)| refused.count)
            .collect();
        (counts.iter().sum::<u64>() == 100).then(|| assert!(counts.len() < 10))
    });
    // With two devices behind the listener it is neither's.
    let second = site.route_at(site.route, "from = [\"127.0.0.8\"]\n");
    let second = second
        .replace("mon-1", "mon-2")
        .replace("\"tcp\"", "\"hl7\"");
    site.enrol("mon-2");
    site.edit("edge", "[[route]]", &format!("{second}[[route]]"));
    site.reload("edge");
    site.refused_from(IpAddr::from([127, 0, 3, 89]));
    let (device, refused) = collector.refusal(|it| it.source == "127.0.3.89");
    assert_eq!((&*device, refused.permitted.len()), ("", 0));
}

/// Mutation: a flow counts as a conversation before its core has accepted it.
#[test]
#[ignore = "ci: real processes"]
fn each_cause_on_the_path_to_the_server_is_reported_and_is_no_conversation() {
    let site = Site::speaking("hl7");
    let edge = site.report("edge");
    let core = site.report("core");
    let edge_process = site.start_edge();
    attempt(&site, b"");
    let (device, refused) = edge.refusal(|it| it.is(RefusalReason::CoreUnreachable));
    assert!(
        device == "mon-1" && refused.detail.starts_with("core: "),
        "{refused:?}"
    );
    let server = site.server.local_addr().unwrap().to_string();
    let down = nobody().to_string();
    site.edit("core", &server, &down);
    let _core = start(&site.config("core"), &[]);
    site.until_it_answers("core");
    let changes = [
        (
            "[tunnel]",
            "[tunnel]",
            RefusalReason::UpstreamRefused,
            down.as_str(),
        ),
        (
            "devices =",
            "from = [\"10.0.0.0/8\"]\ndevices =",
            RefusalReason::ServiceSourceNotPermitted,
            "",
        ),
        (
            "\"mon-1\"",
            "\"mon-2\"",
            RefusalReason::Denied,
            "the service does not list the device",
        ),
        ("\"lab\"", "\"other\"", RefusalReason::ServiceUnknown, ""),
    ];
    for (what, with, reason, detail) in changes {
        site.edit("core", what, with);
        site.reload("core");
        attempt(&site, &hl7("MON"));
        let (device, refused) = core.refusal(|it| it.is(reason));
        assert!(
            device == "mon-1" && refused.detail.starts_with(detail),
            "{refused:?}"
        );
        let is_source = reason == RefusalReason::ServiceSourceNotPermitted;
        assert_eq!(refused.permitted == ["10.0.0.0/8"], is_source);
        assert_eq!(edge.refusal(|it| it.is(reason)).1.detail, "refused by core");
    }
    stop(edge_process);
    edge.until("its end", |reported| {
        assert_eq!(
            (reported.conversations().count(), reported.traffic()),
            (0, [0; 3])
        );
        assert_eq!(reported.facts(fact::ADDRESS), ["127.0.0.1"]);
        (reported.activity.is_empty() && reported.ignored_activity.is_empty()).then_some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn containment_and_an_expired_lease_are_reported() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    for (until, level, reason) in [
        (
            Some(sys::clock::boottime()),
            ContainLevel::Isolate,
            RefusalReason::DeviceContained,
        ),
        (None, ContainLevel::None, RefusalReason::NoLease),
    ] {
        site.save_state("edge", until, level, HOUR);
        let _edge = site.start_edge();
        attempt(&site, b"");
        assert_eq!(collector.refusal(|it| it.is(reason)).0, "mon-1");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_message_that_the_route_refuses_is_reported_by_its_kind() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    site.edit(
        "edge",
        "service =",
        "allow = { hl7 = [\"ADT^*\"] }\nservice =",
    );
    let _both = site.start_both();
    attempt(&site, &hl7("MON"));
    let (device, refused) = collector.refusal(|it| it.is(RefusalReason::MessageRefused));
    assert_eq!([device, refused.detail], ["mon-1", "hl7: ORU^R01"]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_missing_proxy_header_and_a_failed_tunnel_handshake_are_reported() {
    let site = Site::speaking("hl7");
    let edge = site.report("edge");
    let core = site.report("core");
    site.edit(
        "edge",
        "service =",
        "from = [\"10.0.0.7\"]\naccept_proxy = [\"127.0.0.1\"]\nservice =",
    );
    let _both = site.start_both();
    attempt(&site, &hl7("MON"));
    let (device, refused) = edge.refusal(|it| it.is(RefusalReason::NoProxyHeader));
    assert_eq!(
        [device, refused.source, refused.detail],
        ["", "127.0.0.1", ""]
    );
    until_reset(TcpStream::connect(site.tunnel).unwrap(), &hl7("MON"));
    let (device, refused) = core.refusal(|it| it.is(RefusalReason::TunnelTls));
    assert!(
        device.is_empty() && !refused.detail.contains("DOE"),
        "{refused:?}"
    );
}
