//! VLANs and quarantines with Debian's FreeRADIUS, on the loopback of a network namespace.

use std::net::Ipv4Addr;
use std::path::Path;

use cluster_harness::network::namespaces::Network;
use cluster_harness::peers::radius::{
    self, DEFAULT_VLAN, REFUSED_MAC, RadiusHost, SECRET, Switch, UNLISTED_MAC,
};
use cluster_harness::process::tool::{Tool, path_text};
use cluster_harness::stack::{Plan, Stack};
use serde_json::{Value, json};
use testkit::wait::until;

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

const PUMP: &str = "02:00:00:00:00:01";
const VENT: &str = "02:00:00:00:00:02";
const PC: &str = "02:00:00:00:00:03";
const UNKNOWN: &str = "02:00:00:00:00:09";

#[test]
#[ignore = "ci: real processes"]
fn devices_get_their_vlan_and_keep_it_without_ward() {
    with_hospital(|ward, mut host| {
        // Neither a segment with a number nor its enforcement changes an answer.
        ward.json("segment enforce icu --anyway");
        ward.wait_until_loaded();
        assert_eq!(host.authenticate(PUMP), Some(DEFAULT_VLAN));
        assert!(ward.text("vlan list").contains("would get 120"));

        host.account(PUMP, "Gi1/0/1", Some(12));
        ward.wait_for_session(PUMP);
        ward.assert_refused("vlan assign icu", "pump in 12 at port Gi1/0/1");
        ward.wait_for_finding("pump", true);

        let assigned = ward.json("vlan assign icu --anyway");
        assert_eq!(assigned["left_out"][0]["device"], "vent");
        ward.wait_until_loaded();
        assert_eq!(host.authenticate(VENT), Some(DEFAULT_VLAN));
        assert_only_mac_authentication_gets_it(&host);

        host.account(PUMP, "Gi1/0/1", Some(120));
        ward.wait_for_finding("pump", false);
        assert_critical_devices_change_only_by_name(&ward, &host);

        assert_mistyped_accounting_folder_is_a_fault(&ward, &mut host);

        // Ward admits only if the hospital chooses that.
        assert_eq!(host.authenticate(UNLISTED_MAC), None);
        host.configure(true);
        host.start_follower();
        until("Ward admits it", || host.authenticate(UNLISTED_MAC));

        let macs = [PUMP, VENT, PC, UNKNOWN, UNLISTED_MAC];
        let before = macs.map(|mac| host.authenticate(mac));
        ward.stack.stop();
        host.power_off();
        host.start_server();
        host.start_follower();
        until("the follower misses the cluster", || {
            host.follower_log()
                .contains("cannot read the cluster")
                .then_some(())
        });
        assert_eq!(macs.map(|mac| host.authenticate(mac)), before);
        assert!(!host.follower_log().contains(SECRET));
    });
}

fn assert_mistyped_accounting_folder_is_a_fault(ward: &Ward<'_>, host: &mut RadiusHost) {
    let path = ward.parent.join("radius-1/ward.toml");
    let settings = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, settings.replace("radacct/ward", "radacct")).unwrap();

    host.start_follower();
    until("the host reports it", || {
        let list = ward.text("vlan list");
        list.contains("radacct/ward; set `accounting`")
            .then_some(())
    });

    // It cannot know who shares the port.
    ward.json("vlan quarantine 666");
    ward.json("device contain pc --level isolate");
    ward.wait_for_switch("pc", "not_applied", "cannot read its accounting");
    assert_eq!(host.authenticate(PC), Some(120));

    host.configure(false);
    host.start_follower();
    until("the quarantine begins", || {
        (host.authenticate(PC) == Some(666)).then_some(())
    });
}

fn assert_only_mac_authentication_gets_it(host: &RadiusHost) {
    let wired = "NAS-Port-Type = Ethernet";
    let eap = "NAS-Port-Type = Ethernet, EAP-Message = 0x0201000601aa";

    for (name, station, more, expected) in [
        ("020000000001", "02-00-00-00-00-01", wired, 120),
        (
            "0200.0000.0001",
            "020000-000001",
            "Service-Type = Call-Check",
            120,
        ),
        (
            "02-00-00-00-00-01",
            PUMP,
            "NAS-Port-Type = Wireless-802.11",
            120,
        ),
        (
            PUMP,
            PUMP,
            &format!("{eap}, Service-Type = Call-Check"),
            120,
        ),
        (PUMP, PUMP, eap, DEFAULT_VLAN),
        (PUMP, PUMP, "NAS-Port-Type = Virtual", DEFAULT_VLAN),
        (PUMP, "192.0.2.7", wired, DEFAULT_VLAN),
        (PUMP, UNKNOWN, wired, DEFAULT_VLAN),
        ("alice", PUMP, wired, DEFAULT_VLAN),
        (UNKNOWN, UNKNOWN, wired, DEFAULT_VLAN),
    ] {
        let request = format!("User-Name = \"{name}\", Calling-Station-Id = \"{station}\", {more}");
        assert_eq!(host.request(&request), Some(expected), "{request}");
    }

    for (more, expected) in [
        (wired, 120),
        ("NAS-Port-Type = Wireless-802.11", DEFAULT_VLAN),
    ] {
        let without_station = format!("User-Name = \"{PUMP}\", {more}");
        assert_eq!(host.request(&without_station), Some(expected), "{more}");
    }
}

fn assert_critical_devices_change_only_by_name(ward: &Ward<'_>, host: &RadiusHost) {
    ward.json("vlan assign icu --include vent");
    ward.json("device edit pump --criticality life-support");

    let warnings = ward.text("route edit vent --from 10.40.0.2 --wait=60");
    assert!(warnings.contains("vent stays in VLAN 120"), "{warnings}");
    ward.json("vlan unassign icu");
    ward.wait_until_loaded();
    let answers = [PUMP, VENT, PC].map(|mac| host.authenticate(mac).unwrap());
    assert_eq!(answers, [120, 120, DEFAULT_VLAN]);

    ward.json("vlan remove vent");
    ward.json("vlan assign icu");
    ward.wait_until_loaded();
    assert_eq!(host.authenticate(VENT), Some(DEFAULT_VLAN));
    assert!(
        ward.text("vlan export")
            .contains("02:00:00:00:00:01,icu,120,pump")
    );
}

#[test]
#[ignore = "ci: real processes"]
fn a_quarantine_is_reported_as_far_as_it_has_come() {
    with_hospital(|ward, host| {
        let switch = Switch::start(ward.parent);
        ward.assert_refused("vlan quarantine 120", "VLAN of icu");
        host.account(VENT, "2", Some(99));
        ward.wait_for_session(VENT);
        ward.assert_refused("vlan quarantine 99", "switches have vent in VLAN 99");
        ward.json("vlan quarantine 666");
        ward.json("vlan assign icu --anyway");

        ward.json("device contain pump --level restrict --service lab");
        ward.wait_until_loaded();
        assert_eq!(host.authenticate(PUMP), Some(120));

        let preview = ward.text("device contain pump --level isolate --dry-run");
        assert!(
            preview.contains("gets the quarantine VLAN 666"),
            "{preview}"
        );

        host.reload_settings();
        ward.json("device contain pump --level isolate");
        ward.wait_for_switch("pump", "requested", "no new one");
        assert_eq!(host.authenticate(PUMP), Some(666));
        host.account(PUMP, "1", None);
        ward.wait_for_switch("pump", "requested", "does not state the VLAN");
        host.account(PUMP, "1", Some(666));
        ward.wait_for_switch("pump", "quarantined", "VLAN 666 at port 1");

        ward.stack.ward(&["device", "release", "pump"]);
        ward.wait_for_switch("pump", "requested", "");
        host.account(PUMP, "1", host.authenticate(PUMP));
        ward.wait_for_switch("pump", "released", "VLAN 120");
        assert_eq!(switch.requests(PUMP), 2);

        ward.json("device contain stubborn unlisted --level isolate");
        ward.wait_for_switch("stubborn", "not_applied", "Error-Cause 501");
        ward.wait_for_switch("unlisted", "not_applied", "rejects its MAC address");
        assert_eq!(switch.requests(UNLISTED_MAC), 0);

        let case = ward.json("case open malware --device pump")["id"].clone();
        let case = case.as_str().unwrap();
        ward.json(&format!("case contain {case} --level isolate"));
        ward.wait_for_switch("pump", "requested", "no new one");

        drop(switch);
        let release = format!("case release {case} --anyway --reason needed");
        ward.assert_refused(&release, "may still be in the quarantine VLAN: pump");
        ward.assert_refused(
            "device contain pump --level restrict --service lab",
            "may still be",
        );
        ward.json("device revoke pc --yes");
        ward.wait_for_switch("pc", "unknown", "icu-1 does not answer");
    });
}

#[test]
#[ignore = "ci: real processes"]
fn two_hosts_spare_the_port_of_life_support_and_both_must_confirm() {
    with_hospital(|ward, mut first| {
        let switch = Switch::start(ward.parent);
        let mut second = ward.add_host("radius-2", 2);
        ward.json("vlan quarantine 666");

        // Only the first host gets accounting.
        ward.wait_until_loaded();
        ward.json("vlan assign icu");
        first.account(PC, "7", Some(120));
        ward.wait_for_session(PC);
        ward.json("device contain pc --level isolate");
        ward.wait_for_switch("pc", "requested", "");
        until("both hosts have sent their request", || {
            (switch.requests(PC) == 2).then_some(())
        });

        // Life support joins the port, and the quarantine ends at both.
        for mac in [VENT, UNKNOWN] {
            first.account(mac, "7", Some(666));
        }
        ward.wait_for_switch("pc", "not_applied", "shares a switch port with vent");
        until("both hosts have ended it", || {
            (switch.requests(PC) == 4).then_some(())
        });
        ward.wait_for_session(UNKNOWN);
        assert_eq!(ward.json("vlan sessions --unknown")[0]["mac"], UNKNOWN);
        ward.wait_until_loaded();
        assert_eq!(
            [&first, &second].map(|host| host.authenticate(PC)),
            [Some(120); 2]
        );

        // A new order there reaches no switch.
        first.account(PUMP, "7", Some(120));
        ward.wait_for_session(PUMP);
        assert_eq!(
            ward.json("device contain pump --level isolate")["complete"],
            true
        );
        ward.wait_for_switch("pump", "not_applied", "shares a switch port with vent");
        assert_eq!(switch.requests(PUMP), 0);
        assert_second_host_remembers_the_port(&ward, &mut first, &second);
        assert_eq!(switch.requests(PUMP), 0);

        // A host that was killed may have repeated a request.
        let earlier = switch.requests(PC);
        let included = ward.text("device contain pc --level isolate --include vent");
        assert!(included.contains("switch port or box: vent"), "{included}");
        ward.wait_for_switch("pc", "requested", "");
        until("both hosts have sent their request", || {
            (switch.requests(PC) >= earlier + 2).then_some(())
        });
        first.account(PC, "7", second.authenticate(PC));
        ward.wait_for_switch("pc", "quarantined", "");

        second.power_off();
        ward.wait_for_switch("pc", "unknown", "radius-2 does not report");
        ward.assert_refused("cluster status --check --only firewalls", "radius-2");
        ward.assert_refused("device release pc", "may still be in the quarantine VLAN");

        // It has missed the release, and catches up.
        second.start_server();
        second.start_follower();
        ward.wait_until_loaded();
        assert_eq!(second.authenticate(PC), Some(120));
    });
}

/// Also when the collector has forgotten it, and the first host is away.
fn assert_second_host_remembers_the_port(
    ward: &Ward<'_>,
    first: &mut RadiusHost,
    second: &RadiusHost,
) {
    first.power_off();
    ward.stack.kill("collector");
    until(
        "only the second host has reported to a new collector",
        || {
            let hosts = &ward.json("vlan list")["hosts"];
            let is_new = hosts["radius-1"]
                .to_string()
                .contains("since the collector's start");
            (is_new && hosts["radius-2"]["state"] == "good").then_some(())
        },
    );

    ward.wait_for_switch("pump", "not_applied", "shares a switch port with vent");
    assert_eq!(second.authenticate(PUMP), Some(120));
    assert!(!ward.text("vlan list").contains("(quarantine)"));
    assert!(!ward.text("vlan export").contains("Quarantine"));

    first.start_server();
    first.start_follower();
    ward.wait_until_loaded();
}

struct Ward<'a> {
    stack: Stack,
    parent: &'a Path,
}

/// The segment `icu` with five devices, and one RADIUS host.
fn with_hospital(test: impl FnOnce(Ward<'_>, RadiusHost) + Send) {
    if !(Network::is_possible() && radius::is_installed()) {
        return testkit::skip("VLANs (network namespaces and FreeRADIUS)");
    }

    let dir = tempfile::tempdir().unwrap();
    Network::new(&[("center", "10.30.0.5")]).within("center", || {
        let ward = Ward {
            stack: Plan::new(WARD, dir.path().join("data")).nodes(1).start(),
            parent: dir.path(),
        };
        ward.declare();

        let host = ward.add_host("radius-1", 1);
        test(ward, host);
    });
}

impl Ward<'_> {
    fn declare(&self) {
        self.json("service add lab --protocol tcp --upstream 127.0.0.1:2575 --wait=60");
        self.json("segment add icu --network 10.20.0.0/24 --vlan 120 --gateway 10.20.0.4");

        let mut routes = "device,service,protocol,listen,from\n".to_owned();
        let mut devices = "Device,MAC,Criticality\n".to_owned();
        for (host, (id, mac, criticality)) in (11..).zip([
            ("pump", "0200.0000.0001", "diagnostic"),
            ("vent", "02-00-00-00-00-02", "life-support"),
            ("pc", "020000000003", "administrative"),
            ("stubborn", REFUSED_MAC, "diagnostic"),
            ("unlisted", UNLISTED_MAC, "diagnostic"),
        ]) {
            routes += &format!("{id},lab,tcp,10.30.0.5:2600,10.20.0.{host}\n");
            devices += &format!("{id},{mac},{criticality}\n");
        }

        let file = path_text(&self.parent.join("list.csv"));
        std::fs::write(&file, routes).unwrap();
        self.json(&format!("route import {file} --wait=60"));
        std::fs::write(&file, devices).unwrap();
        self.json(&format!("device import {file} --yes"));
    }

    fn add_host(&self, id: &str, number: u8) -> RadiusHost {
        let tool = Tool {
            program: WARD.into(),
            operator: self.stack.dir().to_owned(),
        };

        RadiusHost::install(&tool, self.parent, id, Ipv4Addr::new(127, 0, 0, number))
    }

    fn wait_until_loaded(&self) {
        until("all RADIUS hosts answer as the cluster demands", || {
            let list = self.json("vlan list");
            let mut hosts = list["hosts"].as_object().unwrap().values();
            hosts.all(|status| status["state"] == "good").then_some(())
        });
    }

    fn wait_for_session(&self, mac: &str) {
        until("the collector has the session", || {
            self.text("vlan sessions").contains(mac).then_some(())
        });
    }

    fn wait_for_switch(&self, id: &str, state: &str, part: &str) {
        let mut last = Value::Null;
        let reached = testkit::wait::within(testkit::wait::DEADLINE, || {
            last = self.json(&format!("device show {id}"))["switch"].clone();
            (last["state"] == state && last["message"].as_str()?.contains(part)).then_some(())
        });

        assert!(
            reached.is_some(),
            "{id} is not {state} with `{part}`: {last}"
        );
    }

    fn wait_for_finding(&self, id: &str, is_open: bool) {
        until("the finding follows the session", || {
            let found = self.json(&format!("finding list --device {id} --rule wrong-vlan"));
            (is_open != (found == json!([]))).then_some(())
        });
    }

    fn assert_refused(&self, line: &str, part: &str) {
        let output = self.stack.ward(&Vec::from_iter(line.split(' ')));
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

        assert!(
            !output.status.success() && text.contains(part),
            "{line}: {text}"
        );
    }

    /// The standard output and standard error of a command that succeeds.
    fn text(&self, line: &str) -> String {
        let output = self.stack.ward(&Vec::from_iter(line.split(' ')));
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

        assert!(output.status.success(), "{line}: {text}");
        text
    }

    fn json(&self, line: &str) -> Value {
        self.stack.json(&Vec::from_iter(line.split(' ')))
    }
}
