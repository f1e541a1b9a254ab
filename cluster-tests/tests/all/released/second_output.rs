//! The JSON of the verbs that the second release added, above all of those that change something.
//! The files of `741cdddd/output` are read as `output.txt` is, in their order and on one stack.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use cluster_harness::process::ports::free_address;

use super::release::SECOND;

#[test]
fn verbs_of_the_second_release_show_every_field_that_they_showed() {
    let parts = ["routes", "devices", "findings", "keys", "cluster"];
    SECOND.check_output(&parts, write_inputs);
}

/// The files that the commands read, and that depend on this stack.
fn write_inputs(work: &Path, data: &Path) {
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
