//! Routes under `ward up`: added while it runs, and there after a restart.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};

use crate::harness::{Stack, WAIT_MAX, free_address, succeeded, wait_for};
use crate::servers::Server;

fn connect(address: SocketAddr) -> TcpStream {
    let mut device = TcpStream::connect(address).unwrap();
    device.set_read_timeout(Some(WAIT_MAX)).unwrap();
    echo(&mut device);
    device
}

fn echo(device: &mut TcpStream) {
    let mut back = [0; 4];
    device.write_all(b"ping").unwrap();
    device.read_exact(&mut back).unwrap();
    assert_eq!(&back, b"ping");
}

fn arguments(command: &str) -> Vec<&str> {
    command.split(' ').chain(["--wait=60"]).collect()
}

fn run(stack: &Stack, command: &str) {
    succeeded(&arguments(command), stack.ward(&arguments(command)));
}

/// The command must say that a gateway cannot apply its change, and why.
fn not_applied(stack: &Stack, command: &str, why: &str) {
    let output = stack.ward(&arguments(command));
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(
        !output.status.success() && printed.contains(why),
        "{command}: {printed}"
    );
}

#[test]
#[ignore = "ci: real processes"]
fn routes_are_added_while_it_runs_and_a_start_without_any_goes_on_with_all() {
    let server = Server::echo();
    let given = free_address();
    let added = free_address();
    let upstream = server.address;
    let mut stack = Stack::up(&[
        "--nodes",
        "1",
        "--route",
        &format!("pump-1:tcp@{given}={upstream}"),
    ]);
    let mut earlier = connect(given);
    run(
        &stack,
        &format!("service add lab --protocol tcp --upstream {upstream}"),
    );
    run(
        &stack,
        &format!("route add mon-1 --protocol tcp --listen {added} --from any --service lab"),
    );
    // No second try: the command ends when the device can connect.
    drop(connect(added));
    echo(&mut earlier);
    drop(earlier);
    stack.stop();

    // Its data directory, with other arguments.
    let restart = |more: &[&str]| {
        let mut again = Stack::new(more);
        std::os::unix::fs::symlink(stack.dir(), again.dir()).unwrap();
        again.start();
        again
    };
    let mut again = restart(&[]);
    for listen in [given, added] {
        connect(listen);
        assert!(
            again.messages().contains(&listen.to_string()),
            "{}",
            again.messages()
        );
    }
    let messages = again.messages();
    let (of_options, of_cluster) = messages.split_once("In the cluster").unwrap();
    assert!(of_options.contains("pump-1") && of_cluster.contains("mon-1"));
    again.stop();
    let _again = restart(&["--forget-routes"]);
    connect(added);
    assert!(TcpStream::connect(given).is_err());
}

#[test]
#[ignore = "ci: real processes"]
fn a_change_that_cannot_be_applied_leaves_the_device_connected() {
    let server = Server::echo();
    let first = free_address();
    let second = free_address();
    let upstream = server.address;
    let stack = Stack::up(&["--nodes", "1"]);
    run(
        &stack,
        &format!("service add lab --protocol tcp --upstream {upstream}"),
    );
    run(
        &stack,
        &format!("route add mon-1 --protocol tcp --listen {first} --from any --service lab"),
    );

    let cluster = std::fs::read_to_string(stack.dir().join("cluster.toml")).unwrap();
    let peer = &cluster.parse::<toml::Table>().unwrap()["node"][0]["peer"];
    let edit = format!("service edit lab --upstream 127.0.0.1:{peer}");
    not_applied(&stack, &edit, "a port of Ward itself");
    let other = TcpListener::bind(second).unwrap();
    let edit = format!("route edit mon-1 --listen {second}");
    not_applied(&stack, &edit, "its former version stays");
    let mut device = connect(first);

    drop(other);
    wait_for("the free port to be taken", || {
        TcpStream::connect(first).err()
    });
    connect(second);
    echo(&mut device);
}
