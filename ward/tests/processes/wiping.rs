//! What a gateway's memory still has of a key that was disabled, and of a flow that has ended.

use std::fs::File;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::os::unix::fs::FileExt;
use std::time::Duration;

use rustix::process::Pid;
use serde_json::Value;
use testkit::skip;

use crate::archive::{echo_whole, listed, message, send_messages};
use crate::harness::{Stack, free_address, wait_for};
use crate::routes::run;
use crate::servers::{Server, mllp};
use crate::typing::assert_prints;

#[test]
#[ignore = "ci: needs root"]
fn a_core_has_no_copy_of_a_data_key_once_its_key_is_disabled() {
    let hl7 = Server::hl7();
    let device = free_address();
    let route = format!("mon-1:hl7@{device}={}", hl7.address);
    let stack = Stack::up(&["--nodes", "1", "--route", &route]);
    send_messages(device, &[message(0)]);
    wait_for("the message", || listed(&stack).pop());

    let data_key = exported_data_key(&stack);
    let core = stack.pid("core").unwrap();
    let Ok(has_key) = has_in_memory(core, &data_key) else {
        return skip("reading the memory of a core (needs root)");
    };
    assert!(has_key, "the search must find a key that is in use");

    stack.json(&["key", "disable", "device/mon-1"]);
    wait_for("the data key to be wiped", || {
        (!has_in_memory(core, &data_key).unwrap()).then_some(())
    });
}

// Mutations: the threads' buffers, their pages, or the shared pool are never wiped.
#[test]
#[ignore = "ci: needs root"]
fn no_payload_is_left_in_a_gateway_after_its_flow() {
    let hl7 = Server::hl7();
    let echo = Server::echo();
    let [monitor, scanner, pump] = [(); 3].map(|()| free_address());
    let routes = [
        format!("mon-1:hl7@{monitor}={}", hl7.address),
        format!("ct-1:dicom@{scanner}={}", echo.address),
        format!("pump-1:tcp@{pump}={}", echo.address),
    ];
    let routes = routes.iter().flat_map(|route| ["--route", route]);
    let stack = Stack::up(&Vec::from_iter(["--nodes", "1"].into_iter().chain(routes)));
    let gateways = ["edge", "core"].map(|name| stack.pid(name).unwrap());
    let has_payload = |gateway| has_in_memory(gateway, PAYLOAD.as_bytes());
    if has_payload(gateways[0]).is_err() {
        return skip("reading the memory of a gateway (needs root)");
    }

    // The control: a transfer that nobody reads stays in both gateways.
    let stalled = stall(scanner);
    for gateway in gateways {
        wait_for("bytes in transit", || {
            has_payload(gateway).unwrap().then_some(())
        });
    }
    drop(stalled);

    let text = PAYLOAD.repeat(9);
    let result = format!("MSH|^~\\&|MON|ICU|||20261124||ORU^R01|1|P|2.5\rOBX|||{text}\r");
    send_messages(monitor, &vec![mllp(&result); 100]);
    send_datagram(&stack, text.as_bytes());
    for device in [scanner, pump] {
        echo_whole(device, PAYLOAD.repeat(200_000).as_bytes());
    }

    // On an idle machine that takes at most two seconds. Traffic must not prevent it.
    wait_for("the payloads to be wiped", || {
        echo_whole(pump, &vec![0; 600_000]);
        let is_left = gateways.into_iter().any(|it| has_payload(it).unwrap());
        (!is_left).then_some(())
    });
}

/// Sends to an echo without reading, until nothing more is taken.
fn stall(device: SocketAddr) -> TcpStream {
    let mut stream = TcpStream::connect(device).unwrap();
    stream
        .set_write_timeout(Some(Duration::from_millis(500)))
        .unwrap();

    let bytes = PAYLOAD.repeat(10_000);
    while stream.write_all(bytes.as_bytes()).is_ok() {}
    stream
}

fn send_datagram(stack: &Stack, bytes: &[u8]) {
    let server = UdpSocket::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let upstream = server.local_addr().unwrap();
    let listen = free_address();
    for line in [
        format!("service add logs --protocol udp --upstream {upstream} --wait=60"),
        format!("route add mon-2 --service logs --listen {listen} --from 127.0.0.1 --wait=60"),
    ] {
        assert_prints(run(stack, &line), &["in force"]);
    }

    let device = UdpSocket::bind("127.0.0.1:0").unwrap();
    wait_for("the datagram", || {
        device.send_to(bytes, listen).unwrap();
        server.recv(&mut [0; 1_000]).ok()
    });
}

/// Short, so that a part of a payload is found too.
const PAYLOAD: &str = "Quillfeather^Z7 ";

fn exported_data_key(stack: &Stack) -> Vec<u8> {
    let out = stack.dir().join("export");
    let file = stack.dir().join("data-keys.json");
    let line = format!(
        "archive export --device mon-1 --out {} --data-keys {}",
        out.display(),
        file.display()
    );
    stack.json(&Vec::from_iter(line.split(' ')));

    let exported: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    let mut keys = exported["data_keys"].as_object().unwrap().values();
    hex::decode(keys.next().unwrap().as_str().unwrap()).unwrap()
}

/// Searches all memory that the process can write.
fn has_in_memory(process: Pid, bytes: &[u8]) -> io::Result<bool> {
    let folder = format!("/proc/{}", process.as_raw_nonzero());
    let memory = File::open(format!("{folder}/mem"))?;
    let maps = std::fs::read_to_string(format!("{folder}/maps"))?;

    for line in maps.lines().filter(|line| line.contains(" rw")) {
        let mut addresses = line.split(['-', ' ']);
        let mut address = || u64::from_str_radix(addresses.next().unwrap(), 16).unwrap();
        let start = address();
        let mut region = vec![0; (address() - start) as usize];

        // It may have been unmapped meanwhile.
        let is_read = memory.read_exact_at(&mut region, start).is_ok();
        if is_read && memchr::memmem::find(&region, bytes).is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
