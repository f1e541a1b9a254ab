//! Alarms from real clients through the gateways.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use serde_json::Value;

use crate::archive::send_messages;
use crate::harness::{Stack, WARD, free_address, skip, succeeded, wait_for};
use crate::replay::{DCMTK, Peer, is_installed};
use crate::routes::{connect, json_of, run, with_lab};
use crate::servers::{Server, mllp};
use crate::typing::{assert_prints, assert_refused};

#[test]
#[ignore = "ci: real processes"]
fn a_query_a_changed_identity_and_a_burst_are_findings_and_cut_nothing() {
    if !is_installed(&format!("{DCMTK}/findscu"), "--version") || !is_installed("python3", "-V") {
        return skip("alarms of real clients (install dcmtk and python3)");
    }
    let (mut stack, _lab) = with_lab();
    let echo = Server::echo();
    let pacs = free_address();
    let folder = tempfile::tempdir().unwrap();
    let settings = folder.path().join("pacs.cfg");
    let store = folder.path().display();
    let titles = format!("AETable BEGIN\nPACS {store} RW (9, 1mb) ANY\nAETable END\n");
    let hosts = "HostTable BEGIN\nHostTable END\nVendorTable BEGIN\nVendorTable END\n";
    std::fs::write(&settings, format!("MaxAssociations = 4\n{hosts}{titles}")).unwrap();
    let mut server = Command::new(format!("{DCMTK}/dcmqrscp"));
    server.arg("-c").arg(&settings).arg(pacs.port().to_string());
    let _pacs = Peer::start(&mut server, pacs);
    for (service, protocol, upstream) in [("pacs", "dicom", pacs), ("logs", "tcp", echo.address)] {
        let options = format!("--protocol {protocol} --upstream {upstream} --wait=60");
        json_of(&stack, &format!("service add {service} {options}"));
    }
    let routes = [("ct-1", "pacs"), ("ct-2", "pacs"), ("pump-1", "logs")];
    let [ct_1, ct_2, pump] = routes.map(|(device, service)| {
        let listen = free_address();
        let options = format!("--service {service} --listen {listen} --from 127.0.0.1 --wait=60");
        json_of(&stack, &format!("route add {device} {options}"));
        listen
    });
    let monitors = ["mon-1", "mon-2"].map(|device| connect(&stack, device));
    stack.wait_for_collector();
    for scanner in [ct_1, ct_2] {
        dcmtk("echoscu", scanner, &[]);
    }
    send_blocks(pump, 1);
    state_name(&stack, monitors, "VITALUX");

    stack.stop();
    let mut python = Command::new("python3");
    python.args(["-c", TEN_DAYS_OLDER]);
    python.arg(stack.dir().join("collector/collector.db"));
    succeeded(&["python3"], python.output().unwrap());
    stack.start();
    stack.wait_for_collector();

    dcmtk(
        "findscu",
        ct_2,
        &["-P", "-k", "0008,0052=PATIENT", "-k", "0010,0010"],
    );
    let query = "ct-2 asked pacs for patients (C-FIND); no other of its model does";
    assert_eq!(
        finding(&stack, "unexpected-message"),
        format!("high 1 {query}")
    );
    assert_prints(run(&stack, "device show ct-2"), &["ALARM", query]);
    dcmtk("echoscu", ct_2, &[]);

    json_of(&stack, "device absence mon-1 --for 1h --reason repair");
    state_name(&stack, monitors, "OTHER");
    // A gateway that stops logs its counters, which otherwise takes a minute.
    send_blocks(pump, 64);
    stack.stop();
    stack.start();
    stack.wait_for_collector();
    let burst = finding(&stack, "unusual-volume");
    assert!(burst.starts_with("low 1 pump-1 received "), "{burst}");
    let changed = "medium 1 the hl7.application of mon-2 has changed from VITALUX to OTHER";
    assert_eq!(finding(&stack, "changed-identity"), changed);
}

#[test]
#[ignore = "ci: real processes"]
fn a_simulation_needs_no_cluster_and_names_bad_rows() {
    let folder = tempfile::tempdir().unwrap();
    let mut table = "time,device,service,flows,bytes_sent,bytes_received\n".to_owned();
    for day in 1..=8 {
        let flows = if day == 8 { 99 } else { 20 };
        table += &format!("2027-03-0{day}T10:00:00Z,ct-2,pacs,{flows},0,0\n");
    }
    let simulate = |table: &str| {
        std::fs::write(folder.path().join("traffic.csv"), table).unwrap();
        let mut ward = Command::new(WARD);
        ward.args(["finding", "simulate", "traffic.csv", "--output", "json"]);
        ward.current_dir(folder.path())
            .env("WARD_HOME", folder.path());
        ward.output().unwrap()
    };
    let alarms = succeeded(&["simulate"], simulate(&table));
    let alarms: Value = serde_json::from_slice(&alarms).unwrap();
    assert_eq!(alarms[0]["time"], "2027-03-08T10:00:00Z");
    assert_eq!(alarms[0]["limit"], 40);
    let refused = simulate(&format!("{table}2027-03-09T10:00:00Z,ct-2,pacs,many,0,0\n"));
    assert_refused(&refused, "INVALID_ARGUMENT", "1 row did not count");
    assert!(String::from_utf8_lossy(&refused.stderr).contains("line 10: `flows`"));
}

fn dcmtk(program: &str, address: SocketAddr, arguments: &[&str]) {
    let mut command = Command::new(format!("{DCMTK}/{program}"));
    command.args(["-aet", "CT", "-aec", "PACS"]).args(arguments);
    command.args([address.ip().to_string(), address.port().to_string()]);
    succeeded(&[program], command.output().unwrap());
}

/// Sends blocks of 64 KiB to a server that returns them.
fn send_blocks(address: SocketAddr, count: usize) {
    let mut device = TcpStream::connect(address).unwrap();
    let mut block = vec![0; 64 << 10];
    for _ in 0..count {
        device.write_all(&block).unwrap();
        device.read_exact(&mut block).unwrap();
    }
}

/// Lets `mon-1` and `mon-2` state a name, and waits until the collector has it.
fn state_name(stack: &Stack, monitors: [SocketAddr; 2], name: &str) {
    let message = format!("MSH|^~\\&|{name}|ICU|||20261124||ORU^R01|1|P|2.5\r");
    for monitor in monitors {
        send_messages(monitor, &[mllp(&message)]);
    }
    for device in ["mon-1", "mon-2"] {
        wait_for("the collector to have the name", || {
            let shown = json_of(stack, &format!("device show {device}"));
            let facts = shown["observed"]["facts"].to_string();
            facts.contains(name).then_some(())
        });
    }
}

/// Waits for a finding of a rule, and returns it as `severity devices why`.
fn finding(stack: &Stack, rule: &str) -> String {
    wait_for(rule, || {
        let list = json_of(stack, "finding list");
        let found = list.as_array()?.iter().find(|it| it["rule"] == rule)?;
        let worst = found["worst"].as_str()?;
        let why = found["why"].as_str()?;
        Some(format!("{worst} {} {why}", found["open_devices"]))
    })
}

/// Gives the devices of a store ten days of little traffic.
const TEN_DAYS_OLDER: &str = r#"
import sqlite3, sys
with sqlite3.connect(sys.argv[1]) as store:
    for table in ("devices", "conversations", "facts"):
        store.execute(f"UPDATE {table} SET first_seen_ms = first_seen_ms - 10 * 86400000")
    for age in range(1, 11):
        store.execute("""INSERT OR IGNORE INTO days
            (day, conversation, flows, bytes_sent, bytes_received)
            SELECT last_seen_ms / 86400000 - ?, number, 1, 100, 100 FROM conversations""", [age])
"#;
