//! `ward discovery import --follow`, with the eve.json of a real Suricata.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::{Child, Command};

use rustix::process::{Pid, Signal, kill_process};

use crate::harness::{Stack, free_address, skip, succeeded, wait_for};
use crate::replay::is_installed;
use crate::routes::{json_of, run};
use crate::typing::assert_refused;

#[test]
#[ignore = "ci: real processes"]
fn alerts_of_suricata_become_findings_through_a_rotation_and_an_outage() {
    if !is_installed("suricata", "-V") {
        return skip("a followed eve.json (install suricata)");
    }
    let mut stack = Stack::up(&["--nodes", "1", "--archive", "off"]);
    let upstream = free_address();
    let listen = free_address();
    let service = format!("service add lab --protocol tcp --upstream {upstream} --wait=60");
    json_of(&stack, &service);
    let route = format!("--service lab --listen {listen} --from 10.7.0.9 --wait=60");
    json_of(&stack, &format!("route add pump-1 {route}"));
    stack.wait_for_collector();

    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let eve = dir.join("eve.json");
    let talk = dir.join("talk");
    let output = File::create(&talk).unwrap();
    let mut command = stack.verb(&["discovery", "import", "--follow", eve.to_str().unwrap()]);
    command.stdout(output.try_clone().unwrap()).stderr(output);
    let mut follower = Follower(command.spawn().unwrap());
    let wait_for_text = |text: &str| {
        wait_for(text, || {
            fs::read_to_string(&talk)
                .unwrap()
                .contains(text)
                .then_some(())
        });
    };
    wait_for_text("waiting for it");
    suricata(dir, 1);
    wait_for_alert(&stack, 1);

    stack.stop();
    let mut log = File::options().append(true).open(&eve).unwrap();
    fs::rename(&eve, dir.join("renamed.json")).unwrap();
    log.write_all(b"damaged\n").unwrap();
    suricata(dir, 2);
    wait_for_text("(trying again)");
    stack.start();
    wait_for_alert(&stack, 2);

    wait_for_text("1 refused: ");
    kill_process(Pid::from_child(&follower.0), Signal::TERM).unwrap();
    let status = wait_for("the end", || follower.0.try_wait().unwrap());
    assert!(status.success(), "{}", fs::read_to_string(&talk).unwrap());

    let follow = |file: &str| stack.ward(&["finding", "import", "--follow", file]);
    assert_refused(&follow("-"), "INVALID_ARGUMENT", "standard input");
    let rules = dir.join("test.rules");
    assert_refused(
        &follow(rules.to_str().unwrap()),
        "INVALID_ARGUMENT",
        "the format is unknown",
    );
}

/// Ends with the test, also one that fails.
struct Follower(Child);

impl Drop for Follower {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn wait_for_alert(stack: &Stack, number: u32) {
    let title = format!("Probe number {number}");
    wait_for(&title, || {
        let list = String::from_utf8(run(stack, "--output json finding list").stdout).unwrap();
        list.contains(&title).then_some(())
    });
}

/// Lets Suricata append an alert with this number to eve.json.
fn suricata(dir: &Path, number: u32) {
    let rule = format!(
        "alert udp any any -> any 9 (msg:\"Probe number {number}\"; content:\"probe\"; \
         sid:{number}; priority:1;)\n"
    );
    fs::write(dir.join("test.rules"), rule).unwrap();
    fs::write(dir.join("test.yaml"), SETTINGS).unwrap();
    fs::write(dir.join("test.pcap"), capture()).unwrap();
    let arguments = "-c test.yaml -S test.rules -r test.pcap -l . -k none --runmode single";
    let mut command = Command::new("suricata");
    command.args(arguments.split(' ')).current_dir(dir);
    succeeded(&["suricata"], command.output().unwrap());
}

/// A pcap file of raw IP with one datagram from 192.0.2.7 to 10.7.0.9, port 9.
fn capture() -> Vec<u8> {
    let file: [u32; 6] = [0xa1b2_c3d4, 0x4_0002, 0, 0, 65_535, 101];
    let record: [u32; 4] = [1_709_456_400, 0, 33, 33];
    let headers = file.into_iter().chain(record).flat_map(u32::to_le_bytes);
    let ip: [u8; 12] = [0x45, 0, 0, 33, 0, 0, 0, 0, 64, 17, 0, 0];
    let addresses: [u8; 8] = [192, 0, 2, 7, 10, 7, 0, 9];
    let udp: [u8; 8] = [0x9c, 0x40, 0, 9, 0, 13, 0, 0];
    let packet = ip.into_iter().chain(addresses).chain(udp).chain(*b"probe");
    headers.chain(packet).collect()
}

const SETTINGS: &str = "%YAML 1.1
---
outputs:
  - eve-log:
      enabled: yes
      filename: eve.json
      types: [alert, flow]
";
