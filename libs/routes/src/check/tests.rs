//! Each thing that is refused, beside the nearest one that is not.

use super::*;

fn lab() -> Service {
    Service::new("lab", "hl7", "10.8.0.5:2575")
}

/// `expected` is the beginning of the error, or empty for none.
#[track_caller]
fn assert_outcome(checked: Result<(), Error>, expected: &str) {
    match checked {
        Ok(()) => assert_eq!("", expected),
        Err(error) => {
            let fits = !expected.is_empty() && error.message().starts_with(expected);
            assert!(fits, "{error}");
        }
    }
}

#[track_caller]
fn check_route(change: impl FnOnce(&mut Route), expected: &str) {
    let listen = ([10, 20, 0, 4], 2575).into();
    let mut changed = Route::new("mon-1", &lab(), "edge-1", listen, vec!["10.20.0.64".into()]);
    change(&mut changed);
    assert_outcome(route(&changed), expected);
}

#[track_caller]
fn check_service(change: impl FnOnce(&mut Service), expected: &str) {
    let mut changed = lab();
    change(&mut changed);
    assert_outcome(service(&changed), expected);
}

#[test]
fn numbers_have_the_ranges_of_the_gateways() {
    let wrong = "replay_kib is 0, or 64 to 16384";
    for (kib, expected) in [
        (0, ""),
        (63, wrong),
        (64, ""),
        (16_384, ""),
        (16_385, wrong),
    ] {
        check_route(|it| it.replay_kib = Some(kib), expected);
    }
    let wrong = "tcp_user_timeout_seconds is 10 to 604800";
    for (seconds, expected) in [(9, wrong), (10, ""), (604_800, ""), (604_801, wrong)] {
        check_route(|it| it.tcp_user_timeout_seconds = Some(seconds), expected);
        check_service(|it| it.tcp_user_timeout_seconds = Some(seconds), expected);
    }
}

#[test]
fn rules_are_read_as_an_edge_reads_them() {
    for (protocol, rule, values, expected) in [
        ("hl7", "hl7", &["ORU^R01"][..], ""),
        ("hl7", "hl7", &["ORU R01"], "allow_hl7: write the first two"),
        ("hl7", "hl7", &[], "allow_hl7: nothing could pass"),
        (
            "hl7",
            "http",
            &["GET /"],
            "allow_http: it is a rule for another",
        ),
        ("hl7", "fhir", &["x"], "`allow` has the rules hl7, "),
        ("mqtt", "mqtt_subscribe", &[], ""),
        ("astm", "hl7", &["ORU"], "allow: ASTM has no rules"),
        ("tcp", "hl7", &["ORU"], "allow: it needs a known protocol"),
    ] {
        let change = |route: &mut Route| {
            route.protocol = protocol.into();
            route.allow = [(
                rule.into(),
                values.iter().map(ToString::to_string).collect(),
            )]
            .into();
        };
        check_route(change, expected);
    }
}

#[test]
fn no_known_rule_is_ignored() {
    for rule in crate::ALLOW_RULES {
        let allow = [(rule.to_owned(), vec![String::new()])].into();
        let error = rules(&allow, Protocol::Hl7).unwrap_err().to_string();
        assert!(error.starts_with(&format!("allow_{rule}: ")), "{error}");
    }
}

#[test]
fn names_are_ids_that_a_gateway_takes() {
    check_route(|it| it.device = "_a.b".into(), "");
    check_route(|it| it.device = "Mon".into(), "`device` has 1 to 64");
    check_route(|it| it.device = ".".into(), "`device` cannot be");
    check_route(|it| it.service = "..".into(), "`service` cannot be");
    check_route(|it| it.protocol = "hl8".into(), "`protocol` is one of");
    check_service(|it| it.name = "..".into(), "`name` cannot be");
    check_service(|it| it.cores = vec![String::new()], "`core` has 1 to 64");
}

#[test]
fn addresses_can_have_a_connection() {
    for (listen, expected) in [
        ("0.0.0.0:1", "`listen` is one address"),
        ("10.20.0.4:0", "`listen` is one address"),
        (
            "[::ffff:10.20.0.4]:1",
            "[::ffff:10.20.0.4]:1 is an address of IPv4",
        ),
    ] {
        check_route(|it| it.listen = listen.parse().unwrap(), expected);
    }
    for (from, expected) in [
        ("any", ""),
        ("10.0.0.1 fd00::1", ""),
        ("", "`from` says whose"),
        ("any 10.0.0.1", "`from` says whose"),
        ("10.0.0.0/8 10.0.0.1", "`from`: 10.0.0.1/32 is a part of"),
        ("10.0.0.1 224.0.0.1", "`from`: 224.0.0.1 never matches"),
        ("fd00::1", "`from`: fd00::1 never matches"),
    ] {
        let from = from.split_whitespace().map(str::to_owned).collect();
        check_route(|it| it.from = from, expected);
    }
    check_service(|it| it.upstream = "lis:0".into(), "`upstream` is the");
}
