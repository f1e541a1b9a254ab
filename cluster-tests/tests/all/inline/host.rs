//! A box that meets connections older than its routes, and other firewalls on its host.

use cluster_harness::process::wait;
use serde_json::{Value, json};

use super::lab::{FOLLOW, Lab, OPERATOR, SERVER, SERVER_V6, STATUS, send};

pub(super) fn a_new_route_resets_an_idle_connection_on_both_sides(lab: &mut Lab) {
    for (service, client, server, upstream, subnet) in [
        ("idle4", "client4", SERVER, SERVER, "10.1.0.0/24"),
        ("idle6", "client6", SERVER_V6, "[fd00:3::7]", "fd00:1::/64"),
    ] {
        let hold = |role| format!("python3 \"$CABLE\" hold {role} {server} 2577");
        lab.start(service, "server", &hold("listen"));
        lab.start(client, "device", &hold("connect"));
        let logs = format!("cat {service}.log {client}.log");

        lab.ward(&format!(
            "service add {service} --protocol tcp --upstream '{upstream}:2577'"
        ));
        lab.until("server", &logs, "open\nopen\n");

        lab.ward(&format!(
            "route add mon-1 --edge bed-17 --service {service} --from {subnet}"
        ));
        lab.until("server", &logs, "open\nreset\nopen\nreset\n");
    }
}

pub(super) fn the_rules_outlast_a_stop_of_nftables(lab: &mut Lab) {
    lab.kill("follow");
    let own_tables = lab.sh("box", "nft list tables");

    lab.sh(
        "box",
        "nft add table inet filter; nft add table ip6 forward_ward_1
         sed -n 's/^ExecStop=//p' root/etc/systemd/system/nftables.service.d/ward.conf | sh -e",
    );
    assert_eq!(lab.sh("box", "nft list tables"), own_tables);

    lab.start("follow", "box", FOLLOW);
}

pub(super) fn each_period_without_rules_is_counted(lab: &mut Lab) {
    let gaps = |lab: &Lab| {
        let log = lab.run("box", "cat \"$BOX/state/firewall-gaps.json\"").1;
        let log: Value = serde_json::from_str(&log).unwrap_or_default();
        log["latest"].as_array().cloned().unwrap_or_default()
    };
    let mut count = gaps(lab).len();
    let mut expect = |lab: &Lab, missing: &str, is_upper_bound: bool| {
        let gap = wait::until(missing, || gaps(lab).get(count).cloned());
        count += 1;
        assert_eq!(gap["missing"], json!([missing]), "{gap}");
        assert_eq!(gap["is_upper_bound"], is_upper_bound, "{gap}");
        assert_eq!(gap["failed_closed"], true, "{gap}");
    };

    // An atomic reload is no gap, and would be taken for the next one.
    let reload = "nft -f root/etc/ward-gateway-rules.port.nft; sh root/etc/ward-gateway-rules.sh";
    lab.sh("box", reload);
    for (damage, missing) in [
        ("ip -6 rule del fwmark 0x57", "routing"),
        ("tc qdisc del dev eth0 clsact", "backstop"),
        ("nft flush ruleset", "nftables"),
    ] {
        lab.sh("box", damage);
        expect(lab, missing, false);
    }

    lab.kill("follow");
    lab.sh("box", &format!("nft flush ruleset; {reload}"));
    lab.start("follow", "box", FOLLOW);
    expect(lab, "nftables", true);

    let metric = format!("ward_firewall_gaps_total {count}\n");
    lab.until(
        "box",
        "curl -s --noproxy '*' 127.0.0.1:7203/metrics",
        &metric,
    );
    lab.sh("box", "test -L \"$BOX/state/firewall.json\"");
}

pub(super) fn what_another_firewall_drops_is_reported(lab: &mut Lab) {
    let routes = format!("{OPERATOR} route list");
    let diagnosis = format!("{OPERATOR} device diagnose mon-1");
    let status = lab.sh("box", STATUS);
    assert!(!status.contains("another firewall"), "{status}");

    lab.sh("box", HOST_FIREWALL);
    let attempts = format!(
        "{} & {} & python3 \"$CABLE\" udp {SERVER} 2576 alarm 1 & wait; {STATUS}",
        send("tcp", SERVER, 1),
        send("udp", SERVER_V6, 1),
    );
    for fault in ["HOST_FIREWALL", "BRIDGE_BLOCKED"] {
        lab.until("device", &attempts, fault);
    }
    for report in [&routes, &diagnosis] {
        for remedy in ["mark 0x57", "bridge-nf-call-iptables"] {
            lab.until("server", report, remedy);
        }
    }
    let failed = lab.until("server", &format!("{routes} --state failed"), "vitals6");
    assert!(
        failed.contains("lab ") && !failed.contains("lab6"),
        "{failed}"
    );

    lab.sh(
        "box",
        "nft 'delete table inet host; delete table bridge host'",
    );
    lab.until(
        "device",
        &format!("{attempts} | grep -q HOST_FIREWALL || echo cleared"),
        "cleared",
    );
}

/// Drops the requests of one route, the answers of another, and datagrams without a route.
const HOST_FIREWALL: &str = "nft -f - <<END
add table inet host
add chain inet host input { type filter hook input priority filter; }
add rule inet host input ip protocol tcp fib daddr type != local drop
add chain inet host output { type filter hook output priority filter; }
add rule inet host output meta nfproto ipv6 udp sport 2575 drop
add table bridge host
add chain bridge host forward { type filter hook forward priority filter; }
add rule bridge host forward udp dport 2576 drop
END";
