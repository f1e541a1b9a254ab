//! `ward service check`, with a service in a core's settings file.

use std::io::{ErrorKind, Read};

use crate::contain::Site;
use crate::harness::wait_for;
use crate::typing::{assert_prints, assert_refused};

// Mutations: a core repeats the check while the nodes repeat its request; a failure exits with 0.
#[test]
#[ignore = "ci: real processes"]
fn a_service_is_tried_once_without_a_byte_and_that_is_audited() {
    let Site { stack, server, .. } = Site::up();
    let verdict = || stack.ward(&["cluster", "status", "--check", "--only", "delivery"]);
    wait_for("the reports", || verdict().status.success().then_some(()));

    let name = format!("tcp@{}", server.local_addr().unwrap());
    let check = |service| stack.ward(&["service", "check", service]);
    assert_prints(check(name.as_str()), &["core: connected to 127.0.0.1"]);

    let (mut connection, _) = server.accept().unwrap();
    connection.set_nonblocking(false).unwrap();
    assert_eq!(connection.read_to_end(&mut Vec::new()).unwrap(), 0);

    // Meanwhile the core gets the first request again.
    assert_refused(&check("nothing"), "INVALID_ARGUMENT", "no core gateway has");
    assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);

    drop(server);
    let refused = check(name.as_str());
    assert!(!refused.status.success());
    assert!(String::from_utf8_lossy(&refused.stdout).contains("UPSTREAM_REFUSED"));

    assert_prints(
        stack.ward(&["audit", "tail", "--action", "CheckService"]),
        &[&name],
    );
}
