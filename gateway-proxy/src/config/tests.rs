//! What a configuration may say, and every refusal.

use super::*;

const EDGE: &str = r#"
id = "edge"
role = "edge"
identity_dir = "/i"
state_dir = "/s"
[ops]
listen = "127.0.0.1:0"
[[route]]
device = "mon-1"
protocol = "hl7"
listen = "127.0.0.1:2575"
core = "127.0.0.1:7601"
core_id = "core"
service = "hl7@127.0.0.1:6661"
"#;

const CORE: &str = r#"
id = "core"
role = "core"
identity_dir = "/i"
state_dir = "/s"
[ops]
listen = "127.0.0.1:0"
[tunnel]
listen = "127.0.0.1:7601"
[[service]]
name = "hl7@127.0.0.1:6661"
protocol = "hl7"
upstream = "[::1]:6661"
devices = ["mon-1"]
[archive]
mode = "on"
dir = "/a"
"#;

fn load(text: &str) -> Result<Config, ConfigError> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("gateway.toml");
    std::fs::write(&path, text).unwrap();
    Config::load(&path)
}

#[track_caller]
fn refused(text: &str, expected: &str) {
    let message = load(text).unwrap_err().to_string();
    assert!(
        message.contains(expected),
        "{message:?} does not say {expected:?}"
    );
    assert!(!message.contains('\n'), "{message:?} is more than one line");
}

#[test]
fn a_server_on_loopback_is_named_if_other_hosts_reach_it() {
    let found = |text: &str| load(text).unwrap().exposed_servers();
    assert_eq!(found(CORE), []);

    let on_network = CORE.replace("127.0.0.1:7601", "192.0.2.1:7601");
    assert_eq!(found(&on_network)[0].0, "service hl7@127.0.0.1:6661");
    assert_eq!(found(&on_network.replace("[::1]", "192.0.2.1")), []);

    let edge = EDGE.replace("127.0.0.1:2575", "192.0.2.1:2575");
    assert_eq!(found(&edge), []);
    assert_eq!(found(&format!("{edge}plain = '127.0.0.1:6661'")).len(), 1);
}

#[test]
fn a_floating_address_is_an_edges_and_can_move_between_hosts() {
    let with = |addresses: &str, rest: &str| format!("floating = [{addresses}]{rest}");
    let config = load(&with(r#""10.20.0.4", "fd00::4""#, EDGE)).unwrap();
    let is_floating = |ip: &str| config.is_floating(ip.parse().unwrap());
    assert!(is_floating("10.20.0.4") && is_floating("fd00::4") && !is_floating("10.20.0.5"));
    for ip in [
        "0.0.0.0",
        "::1",
        "224.0.0.18",
        "fe80::4",
        "::ffff:10.20.0.4",
    ] {
        refused(
            &with(&format!("\"{ip}\""), EDGE),
            "cannot move between hosts",
        );
    }
    refused(&with(r#""10.20.0.4", "10.20.0.4""#, EDGE), "twice");
    refused(&with(r#""10.20.0.4""#, CORE), "belongs to role `edge`");
}

#[test]
fn a_syntax_error_is_reported_with_its_line() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("gateway.toml");
    std::fs::write(&path, EDGE.replace("state_dir", "sate_dir")).unwrap();
    let refused = Config::load(&path).unwrap_err().to_string();
    assert!(
        refused.contains("line ") && refused.contains("sate_dir"),
        "{refused}"
    );
}

#[test]
fn both_roles_load() {
    let RoleConfig::Edge(edge) = load(EDGE).unwrap().role else {
        panic!("not an edge")
    };
    assert_eq!(edge.routes[0].device.as_str(), "mon-1");
    assert_eq!(
        edge.routes[0].cores[0].address.to_string(),
        "127.0.0.1:7601"
    );
    let RoleConfig::Core(core) = load(CORE).unwrap().role else {
        panic!("not a core")
    };
    assert_eq!(core.services[0].upstream.host(), "::1");
    assert_eq!(core.archive.unwrap().dir, Path::new("/a"));
}

#[test]
fn archive_off_has_no_folder() {
    let RoleConfig::Core(core) = load(&CORE.replace("\"on\"", "\"off\"")).unwrap().role else {
        panic!("not a core")
    };
    assert!(core.archive.is_none());
}

#[test]
fn refusals_name_the_field_and_the_remedy() {
    refused(
        &EDGE.replace("\"hl7\"", "\"hl8\""),
        "route[0].protocol: unknown protocol",
    );
    refused(&EDGE.replace("\"mon-1\"", "\"a/b\""), "route[0].device");
    refused(
        &EDGE.replace("127.0.0.1:7601", "nowhere"),
        "route[0].core: it has no port: write host:port",
    );
    refused(
        &EDGE.replace("127.0.0.1:7601", "h:0"),
        "the port cannot be 0",
    );
    refused(&EDGE.replace("\"edge\"", "\"middle\""), "unknown variant");
    refused(&EDGE.replace("state_dir", "sate_dir"), "unknown field");
    refused(
        &format!("{EDGE}{}", &EDGE[EDGE.find("[[route]]").unwrap()..]),
        "another route",
    );
    refused(
        &CORE.replace("[tunnel]\nlisten = \"127.0.0.1:7601\"", ""),
        "needs `[tunnel]`",
    );
    refused(
        &CORE.replace("\"core\"\nidentity", "\"edge\"\nidentity"),
        "belongs to role `core`",
    );
    refused(&format!("threads = 0\n{CORE}"), "cannot be 0");
    refused("id = ", "not a gateway configuration");
}

#[test]
fn a_missing_file_is_named() {
    let message = Config::load(Path::new("/no/such/file"))
        .unwrap_err()
        .to_string();
    assert!(message.contains("/no/such/file"), "{message}");
}

const PROXIED: &str = "accept_proxy = [\"10.20.0.9\"]";

/// The edge's settings with more in its only route.
fn route_with(more: &str) -> String {
    format!("{EDGE}{more}")
}

fn service_with(more: &str) -> String {
    CORE.replace(
        "devices = [\"mon-1\"]\n",
        &format!("devices = [\"mon-1\"]\n{more}"),
    )
}

#[test]
fn listening_on_every_address_must_be_explicit() {
    for any in ["0.0.0.0", "[::]"] {
        let everywhere = |text: &str, at: &str| {
            let (ip, _) = at.rsplit_once(':').unwrap();
            text.replace(at, &at.replace(ip, any))
        };
        let route = everywhere(EDGE, "127.0.0.1:2575");
        refused(&route, "route[0].listen: ");
        refused(&route, "write `any_address = true`");
        load(&format!("{route}any_address = true\n")).unwrap();
        let tunnel = everywhere(CORE, "127.0.0.1:7601");
        refused(&tunnel, "tunnel.listen: ");
        load(&tunnel.replace("[[service]]", "any_address = true\n[[service]]")).unwrap();
        refused(&everywhere(EDGE, "127.0.0.1:0"), "ops.listen: ");
        let listener = format!(
            "{CORE}[[reverse_listener]]\ndevice = \"ct-1\"\nprotocol = \"dicom\"\n\
             listen = \"{any}:104\"\nservice = \"images\"\n"
        );
        refused(&listener, "reverse_listener[0].listen: ");
    }
    refused(&route_with("any_address = true\n"), "remove `any_address`");
}

#[test]
fn networks_are_parsed_or_refused_with_what_to_write() {
    let both = route_with("from = [\"10.20.0.7\", \"2001:db8::/32\"]\n");
    let RoleConfig::Edge(edge) = load(&both).unwrap().role else {
        panic!("not an edge")
    };
    let from = &edge.routes[0].from;
    assert!(
        from.contains("10.20.0.7".parse().unwrap()) && !from.contains("10.20.0.8".parse().unwrap())
    );
    refused(
        &route_with("from = [\"mon-1\"]\n"),
        "route[0].from: write an address",
    );
    refused(
        &route_with("from = [\"10.20.0.7\", \"10.20.0.0/24\"]\n"),
        "route[0].from: 10.20.0.7/32 is a part of 10.20.0.0/24",
    );
    refused(
        &service_with("from = [\"10.20.0.7/24\"]\n"),
        "service[0].from: 10.20.0.7/24 begins at 10.20.0.0",
    );
}

#[test]
fn what_identifies_a_device_must_be_configured() {
    refused(
        &route_with("accept_proxy = [\"10.20.0.9\"]\n"),
        "route[0].from: `accept_proxy` needs it",
    );
    refused(
        &route_with("transparent = true\n"),
        "route[0].from: `transparent` needs it",
    );
    refused(
        &service_with("keep_source = true\n"),
        "service[0].from: `keep_source` needs it",
    );
    refused(
        &service_with("send_proxy = \"v1\"\n"),
        "service[0].from: `send_proxy` needs it",
    );
    let from = "from = [\"10.20.0.7\"]\n";
    refused(
        &route_with(&format!("{from}transparent = true\n{PROXIED}\n")),
        "remove one of the two",
    );
    let transparent = route_with(&format!("{from}transparent = true\n"));
    load(&transparent).unwrap();
    refused(
        &transparent.replace("127.0.0.1:2575", "127.0.0.1:0"),
        "the server's own address and port",
    );
    load(&route_with(&format!("{from}{PROXIED}\n"))).unwrap();
    refused(
        &route_with(&format!("{from}accept_proxy = [\"balancer\"]\n")),
        "route[0].accept_proxy: write an address",
    );
    let with_proxy = format!("{from}keep_source = true\nsend_proxy = \"v2\"\n");
    load(&service_with(&with_proxy)).unwrap();
    refused(&service_with("send_proxy = \"v3\"\n"), "unknown variant");
}

#[test]
fn routes_may_share_a_listener_if_their_addresses_differ() {
    let route = &EDGE[EDGE.find("[[route]]").unwrap()..];
    let two = |one: &str, other: &str| format!("{EDGE}{one}\n{route}{other}\n");
    let from = |ip: &str| format!("from = [\"{ip}\"]");
    let one = from("10.20.0.0/28");
    let other = from("10.20.0.16");
    let RoleConfig::Edge(edge) = load(&two(&one, &other)).unwrap().role else {
        panic!("not an edge")
    };
    assert!(edge.routes[0].shares_listener(&edge.routes[1]));
    refused(&two(&one, ""), "write `from` in each");
    refused(&two(&one, &from("10.20.0.15")), "have an address in common");
    let [one_proxied, proxied] = [&one, &other].map(|from| format!("{from}\n{PROXIED}"));
    load(&two(&one_proxied, &proxied)).unwrap();
    refused(
        &two(&one, &proxied),
        "route[1].accept_proxy: 127.0.0.1:2575",
    );
    let transparent = format!("{other}\ntransparent = true");
    refused(&two(&one, &transparent), "write the same in both");
}

const SEGMENT: &str = "[tls.imaging]\ncertificates = [{ chain = \"c\", key = \"k\" }]\n";

/// The edge's settings with a segment, and its only route in it.
fn route_in(segment: &str) -> String {
    route_with(&format!("tls = \"imaging\"\n{segment}"))
}

#[test]
fn tls_of_a_device_ends_at_the_edge_if_its_route_has_a_tls_profile() {
    let RoleConfig::Edge(edge) = load(&route_in(SEGMENT)).unwrap().role else {
        panic!("not an edge")
    };
    let segment = edge.routes[0].tls.as_ref().unwrap();
    assert_eq!(segment.certificates[0].key, Path::new("k"));
    assert!(!segment.refuses_weak());
    refused(&route_in(""), "route[0].tls: there is no `[tls.imaging]`");
    refused(
        &route_in("[tls.imaging]\ncertificates = []\n"),
        "tls.imaging.certificates: write",
    );
    let mutual_tls = format!("{SEGMENT}client_ca = \"ca\"\n");
    let RoleConfig::Edge(edge) = load(&route_in(&mutual_tls)).unwrap().role else {
        panic!("not an edge")
    };
    // Who could go around the question by speaking older TLS would.
    assert!(edge.routes[0].tls.as_ref().unwrap().refuses_weak());
    let also_plain = "also_plain = true\n";
    refused(
        &route_in(&format!("{mutual_tls}{also_plain}")),
        "remove one of the two",
    );
    let also_plain = route_in(&format!("{SEGMENT}{also_plain}"));
    load(&also_plain).unwrap();
    refused(
        &also_plain.replace("\"hl7\"", "\"astm\""),
        "the device must speak first",
    );
    refused(&route_in(SEGMENT).replace("\"hl7\"", "\"tls\""), "as it is");
    refused(&format!("{CORE}{SEGMENT}"), "belongs to role `edge`");
}

#[test]
fn a_server_in_tls_is_verified_one_way() {
    let in_tls = |tls: &str| service_with(&format!("[service.tls]\n{tls}\n"));
    let server = |tls: &str| match load(&in_tls(tls)).unwrap().role {
        RoleConfig::Core(core) => core.services[0].tls.clone().unwrap(),
        RoleConfig::Edge(_) => panic!("not a core"),
    };
    let by_address = server("ca = \"ca\"");
    assert_eq!(by_address.name, "::1".try_into().unwrap());
    assert_eq!(by_address.trust, TrustAnchor::Authorities("ca".into()));
    assert!(!by_address.only_tls13 && by_address.alpn.is_none());
    let named = server("pinned = \"own\"\nserver_name = \"lab.hospital\"\nminimum = \"1.3\"");
    assert_eq!(named.name, "lab.hospital".try_into().unwrap());
    assert_eq!(named.trust, TrustAnchor::Certificate("own".into()));
    assert!(named.only_tls13);
    // Mutation: a server without a configured authority is not verified.
    refused(&in_tls(""), "service[0].tls: write `ca`");
    refused(&in_tls("ca = \"ca\"\npinned = \"own\""), "and not both");
    refused(
        &in_tls("ca = \"ca\"\nserver_name = \"no name\""),
        "service[0].tls.server_name",
    );
    refused(&in_tls("ca = \"ca\"\nminimum = \"1.1\""), "unknown variant");
    let own = in_tls("ca = \"ca\"").replace("\"hl7\"", "\"tls\"");
    refused(&own, "the device's own");
}

#[test]
fn a_mistyped_allow_mode_is_refused() {
    let text = format!("{EDGE}allow_mode = 'audti'\nallow = {{ hl7 = ['ORU^R01'] }}\n");
    refused(&text, "write `audit` or `enforce`");
}
