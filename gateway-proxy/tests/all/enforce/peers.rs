//! Devices of other implementations: DCMTK, Mosquitto and curl. What is not installed is skipped by
//! name.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Command, Output, Stdio};

use super::with_rules;
use crate::local_tls::peers::{IMAGE, Running, are_installed, dcmtk};
use crate::pair::{Pair, Setup, accept, nobody, until};

/// A pair in front of a server, which gets its port as argument.
fn before(
    protocol: &'static str,
    allow: &'static str,
    server: impl FnOnce(&str) -> Command,
) -> (Running, Pair) {
    // None of them takes one of the system's choice.
    let upstream = nobody();
    let mut server = server(&upstream.port().to_string());
    let server = server.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    let server = Running(server.unwrap());
    until("the server listens", || TcpStream::connect(upstream).ok());
    let setup = Setup {
        upstream: Some(upstream),
        ..with_rules(protocol, allow)
    };
    (server, setup.start())
}

fn output_text(output: &Output) -> String {
    let output = [&output.stdout[..], &output.stderr].concat();
    String::from_utf8_lossy(&output).into_owned()
}

#[test]
#[ignore = "ci: needs another program"]
fn dcmtk_receives_which_title_is_refused_and_an_abort_for_a_class() {
    if !are_installed(&["/usr/bin/dump2dcm"]) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let text = folder.path().join("text");
    let file = folder.path().join("image.dcm");
    std::fs::write(&text, IMAGE).unwrap();
    let made = dcmtk("dump2dcm").args([&text, &file]).output();
    assert!(made.unwrap().status.success());
    let allow = r#"calling_ae = ["CT-1"]
        called_ae = ["PACS"]
        sop_classes = ["Verification"]"#;
    let (_server, pair) = before("dicom", allow, |port| {
        let mut server = dcmtk("storescp");
        server.arg("-od").arg(folder.path()).arg(port);
        server
    });
    let port = pair.edge.port().to_string();
    let call = |tool, calling, called| {
        let mut device = dcmtk(tool);
        device.args(["-aet", calling, "-aec", called, "127.0.0.1", &port]);
        device
    };
    let echo = call("echoscu", "CT-1", "PACS").output().unwrap();
    assert!(echo.status.success(), "{}", output_text(&echo));
    let calling = call("echoscu", "CT-2", "PACS").output().unwrap();
    assert!(
        output_text(&calling).contains("Calling AE Title Not Recognized"),
        "{}",
        output_text(&calling)
    );
    let called = call("echoscu", "CT-1", "RIS").output().unwrap();
    assert!(
        output_text(&called).contains("Called AE Title Not Recognized"),
        "{}",
        output_text(&called)
    );
    let store = call("storescu", "CT-1", "PACS")
        .arg(&file)
        .output()
        .unwrap();
    assert!(
        output_text(&store).contains("Peer aborted Association"),
        "{}",
        output_text(&store)
    );
}

#[test]
#[ignore = "ci: needs another program"]
fn mosquitto_receives_not_authorized() {
    if !are_installed(&["mosquitto", "mosquitto_pub"]) {
        return;
    }
    let allow = r#"mqtt_publish = ["ward-3/#"]"#;
    let (_broker, pair) = before("mqtt", allow, |port| {
        let mut broker = Command::new("mosquitto");
        broker.args(["-p", port]);
        broker
    });
    let publish = |version, topic| {
        let device = Command::new("mosquitto_pub")
            .args(["-V", version, "-q", "1", "-t", topic, "-m", "72"])
            .args(["-h", "127.0.0.1", "-p", &pair.edge.port().to_string()])
            .output();
        device.unwrap()
    };
    for version in ["311", "5"] {
        let allowed = publish(version, "ward-3/mon-1/hr");
        assert!(allowed.status.success(), "{}", output_text(&allowed));
    }
    let refused = publish("5", "ward-4/mon-1/hr");
    assert!(
        output_text(&refused).contains("Not authorized"),
        "{}",
        output_text(&refused)
    );
}

#[test]
#[ignore = "ci: needs another program"]
fn curl_gets_403() {
    if !are_installed(&["curl"]) {
        return;
    }
    let pair = with_rules("http", r#"http = ["GET /fhir/*"]"#).start();
    let url = |path| format!("http://{}{path}", pair.edge);
    // Both on one connection.
    let device = Command::new("curl")
        .args(["--silent", "--write-out", "%{http_code} %{num_connects}\n"])
        .args([url("/fhir/metadata"), url("/admin")])
        .stdout(Stdio::piped())
        .spawn();
    let mut device = Running(device.unwrap());
    let mut server = accept(&pair.server);
    let mut request_bytes = [0; 4096];
    let count = server.read(&mut request_bytes).unwrap();
    assert!(request_bytes[..count].starts_with(b"GET /fhir/metadata HTTP/1.1\r\n"));
    server
        .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        .unwrap();
    let mut printed = String::new();
    device
        .0
        .stdout
        .take()
        .unwrap()
        .read_to_string(&mut printed)
        .unwrap();
    assert_eq!(printed, "200 1\n403 0\n");
}
