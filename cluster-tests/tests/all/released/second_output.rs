//! The JSON of the verbs that the second release added, above all of those that change something.
//! The files of `741cdddd/output` are read as `output.txt` is, in their order and on one stack.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use cluster_tests::peers::hl7::{AckServer, Hl7Client, message};
use cluster_tests::process::ports::free_address;
use cluster_tests::process::wait;
use cluster_tests::stack::Plan;
use serde_json::json;

use super::output::assert_shown;
use super::site::copy;
use super::{WARD, file};

#[test]
fn verbs_of_the_second_release_show_every_field_that_they_showed() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let server = AckServer::start();
    let mut plan = Plan::new(WARD, dir.path().join("data")).nodes(1);
    let monitor = plan.route("mon-1", "hl7", server.address);
    let stack = plan.start();
    // It stays connected, so that the gateway has a flow to show.
    let mut device = Hl7Client::open(monitor).expect("a connection");
    let answer = device.exchange(&message("1", "4711"), wait::DEADLINE);
    answer.expect("an acknowledgement");
    let work = dir.path().join("work");
    write_inputs(&work, stack.dir());

    let (upstream, listen) = (server.address.to_string(), free_address().to_string());
    let mut shown = vec![json!({ "server_address": upstream, "free_address": listen })];
    for part in ["routes", "devices", "findings", "keys", "cluster"] {
        let name = format!("741cdddd/output/{part}.txt");
        assert_shown(&stack, &work, &name, &mut shown);
    }
    drop(device);
    stack.stop();
}

/// The files that the commands read: the released ones, and those that depend on this stack.
fn write_inputs(work: &Path, data: &Path) {
    fs::create_dir(work).expect("a folder");
    copy(&file("741cdddd/input"), &work.join("input"));
    let listen = free_address();
    let routes = format!(
        "device,protocol,edge,listen,from,service\nmon-3,hl7,edge,{listen},127.0.0.1,lab\n"
    );
    fs::write(work.join("routes.csv"), routes).expect("a file");
    let edge = fs::read_to_string(data.join("edge/gateway.toml")).expect("the edge's settings");
    fs::write(work.join("edge.toml"), format!("drain_seconds = 1\n{edge}")).expect("a file");
    let seal = data.join("seal/root.new");
    fs::write(&seal, (0..32).collect::<Vec<u8>>()).expect("a file");
    fs::set_permissions(&seal, Permissions::from_mode(0o600)).expect("our own file");
}
