//! The orders of a case with real gateways: containment, a drill, and the staged return.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::Value;

use crate::archive::send_messages;
use crate::contain::{Site, check_text, is_reset};
use crate::harness::{WAIT_MAX, wait_for};
use crate::routes::{column, connect};
use crate::servers::{Server, mllp};

fn run(site: &Site, line: &str) -> Value {
    site.stack.json(&line.split(' ').collect::<Vec<_>>())
}

fn open(site: &Site, options: &str) -> String {
    let line = format!("case open pumps --device pump-1 --device pump-2{options}");
    run(site, &line)["id"].as_str().unwrap().to_owned()
}

#[track_caller]
fn check_step(site: &Site, case: &str, step: &str, state: &str, part: &str) {
    let shown = run(site, &format!("case show {case}"));
    let mut steps = shown["steps"].as_array().unwrap().iter();
    let devices = &steps.find(|it| it["id"] == step).unwrap()["devices"];
    let mut devices = devices.as_array().unwrap().iter();
    let own = devices.find(|it| it["device"] == "pump-1").unwrap();
    assert_eq!(own["state"], state, "{own}");
    assert!(own["detail"].as_str().unwrap().contains(part), "{own}");
}

fn check_flow((device, server): &mut (TcpStream, TcpStream)) {
    device.write_all(b"x").unwrap();
    server.read_exact(&mut [0; 1]).unwrap();
}

#[test]
#[ignore = "ci: real processes"]
fn a_case_contains_its_devices_a_drill_cuts_nothing_and_they_return_in_stages() {
    let site = Site::up();
    site.stack.wait_for_collector();
    run(&site, "device edit pump-1 --criticality diagnostic");
    run(
        &site,
        "device edit pump-2 --criticality life-support --contact ICU",
    );
    let cut = site.flow();
    let mut neighbour = site.flow_of(site.other);
    let case = open(&site, "");
    let contain = format!("case contain {case} --level isolate");
    let release = format!("case release {case}");

    check_text(
        &site,
        "case contain 1999-001 --level isolate",
        false,
        &["ward device contain"],
    );
    check_text(
        &site,
        &format!("{contain} --dry-run"),
        true,
        &["1 device would"],
    );
    check_step(&site, &case, "order", "open", "not contained");
    let left_out = "Left out: pump-2 (life support; call ICU)";
    check_text(&site, &contain, true, &["1 of 1 complete", left_out]);
    assert!(is_reset(&cut.0, WAIT_MAX));
    check_flow(&mut neighbour);
    check_step(&site, &case, "order", "passed", "isolated");

    let drill = open(&site, " --drill");
    let parts = [
        "1 of 1 complete",
        "pump-1 (already isolated",
        "would leave out: pump-2",
    ];
    check_text(
        &site,
        &format!("case contain {drill} --level revoke"),
        true,
        &parts,
    );
    let end_drill = format!("case release {drill} --anyway --reason over");
    let other = format!("Case {case} is open and also has pump-2");
    check_text(&site, &end_drill, true, &["observation: pump-2", &other]);
    assert_eq!(run(&site, &end_drill)["ended"][0], "pump-2");
    check_flow(&mut neighbour);

    check_text(&site, &release, false, &["pump-1 stays", "firmware open"]);
    site.refused();
    run(
        &site,
        &format!("case skip {case} no-traffic firmware passwords exploited --reason none"),
    );
    assert_eq!(run(&site, &release)["observed"][0], "pump-1");
    check_flow(&mut site.flow());
    check_step(&site, &case, "order", "passed", "it was isolated");
    check_text(&site, &release, false, &["watch open"]);
    run(&site, &format!("case skip {case} watch --reason none"));
    run(&site, &format!("case undo {case} firmware"));
    check_text(&site, &release, false, &["firmware open"]);
    let forced = format!("{release} --anyway --reason needed");
    assert_eq!(run(&site, &forced)["ended"][0], "pump-1");
    check_text(&site, &release, false, &["pump-1 (no order)"]);
    lapses_outlast_a_new_order(&site, &case);
    an_audited_message_after_the_return_fails_the_watch(&site);
}

/// The message has raised its alarm before the case, so only its own event can fail the watch.
fn an_audited_message_after_the_return_fails_the_watch(site: &Site) {
    let lab = Server::hl7();
    let upstream = lab.address;
    run(
        site,
        &format!("service add lab --protocol hl7 --upstream {upstream} --wait=60"),
    );
    let monitor = connect(&site.stack, "mon-1");
    run(
        site,
        "route edit mon-1 --allow hl7=ORU^* --allow-mode audit --wait=60",
    );
    let messages = [mllp("MSH|^~\\&|MON|ICU|||20261124||MDM^T02|1|P|2.5\r")];
    send_messages(monitor, &messages);
    wait_for("the alarm", || {
        let rules = column(&site.stack, "finding list", "rule");
        rules.into_iter().find(|it| it == "unexpected-message")
    });
    let drill = run(site, "case open monitor --device mon-1 --drill");
    let id = drill["id"].as_str().unwrap();
    run(site, &format!("case contain {id} --level observe"));
    run(site, &format!("case release {id} --anyway --reason test"));
    let watch = || run(site, &format!("case show {id} --step watch"));
    assert_ne!(watch()["state"], "failed");
    send_messages(monitor, &messages);
    let failed = wait_for("the failure", || {
        Some(watch()).filter(|it| it["state"] == "failed")
    });
    let detail = failed["detail"].as_str().unwrap();
    assert!(detail.contains("would have refused"), "{detail}");
}

fn lapses_outlast_a_new_order(site: &Site, case: &str) {
    let contain = format!("case contain {case} --level isolate");
    run(site, &contain);
    check_step(site, case, "passwords", "unknown", "earlier containment");
    run(site, "device release pump-1");
    run(site, &contain);
    let lapses = ["despite firmware open: needed", "without the staged return"];
    check_text(site, &format!("case show {case}"), true, &lapses);
    let timeline = format!("case timeline {case} --device pump-1");
    check_text(site, &timeline, true, &lapses);
    let shown = run(site, &format!("case show {case}"));
    let mut all = shown["lapses"].as_array().unwrap().iter();
    assert!(all.all(|lapse| lapse["is_stored"] == true), "{shown}");
    let file = site.stack.dir().join("report.html");
    run(
        site,
        &format!("case report {case} --out {}", file.display()),
    );
    let html = std::fs::read_to_string(file).unwrap();
    for part in
        lapses
            .into_iter()
            .chain(["It had ", "life-support", "pump-2: no image was checked"])
    {
        assert!(html.contains(part), "{part}: {html}");
    }
}
