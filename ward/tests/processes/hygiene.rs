//! Findings from real clients through the gateways, and from the files of other tools.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::{Value, json};

use crate::archive::{joined, listed};
use crate::harness::{Stack, files_below, free_address, skip, succeeded, wait_for};
use crate::replay::{DCMTK, Peer, is_installed};
use crate::routes::{json_of, run};
use crate::typing::{assert_prints, assert_refused};

const USER: &str = "quixotica";
const PASSWORD: &str = "Xaveria-4711-planted";

/// Answers each line with what `answer` returns for it, after a greeting.
fn serve_lines(greeting: &'static str, answer: fn(&str) -> &'static str) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            drop(stream.write_all(greeting.as_bytes()));
            for line in BufReader::new(&stream).lines().map_while(Result::ok) {
                drop((&stream).write_all(answer(&line).as_bytes()));
            }
        }
    });
    address
}

fn http_server() -> SocketAddr {
    serve_lines("", |line| match line {
        "" => "HTTP/1.1 204 No Content\r\n\r\n",
        _ => "",
    })
}

const FTP_GREETING: &str = "220 (vsFTPd 3.0.3)\r\n";

fn ftp_server() -> SocketAddr {
    serve_lines(FTP_GREETING, |line| {
        if line.starts_with("USER") {
            "331 Password\r\n"
        } else {
            "230 Done\r\n"
        }
    })
}

/// Runs a command line whose arguments have no blanks, and returns what it prints.
fn client(line: &str) -> Vec<u8> {
    let parts: Vec<_> = line.split(' ').collect();
    let output = Command::new(parts[0]).args(&parts[1..]).output();
    succeeded(&parts, output.unwrap())
}

fn curl(arguments: &str) -> Vec<u8> {
    client(&format!("curl -q -sSf --noproxy * {arguments}"))
}

/// Logs in to FTP and to DICOM; without a password anonymously, and with a user name alone.
const PYTHON_CLIENTS: &str = r#"
import ftplib, sys
from pynetdicom import AE
from pynetdicom.pdu_primitives import UserIdentityNegotiation
ftp_port, dicom_port, user, password = sys.argv[1:]
ftp = ftplib.FTP()
ftp.connect("127.0.0.1", int(ftp_port))
ftp.login(user if password else "anonymous", password)
ftp.close()
identity = UserIdentityNegotiation()
identity.user_identity_type = 2 if password else 1
identity.primary_field = user.encode()
if password:
    identity.secondary_field = password.encode()
ae = AE()
ae.add_requested_context("1.2.840.10008.1.1")
association = ae.associate("127.0.0.1", int(dicom_port), ext_neg=[identity])
assert association.send_c_echo().Status == 0
association.release()
"#;

/// Each protocol with its service.
const SERVICES: [(&str, &str); 4] = [
    ("http", "fhir"),
    ("mqtt", "broker"),
    ("tcp", "files"),
    ("dicom", "pacs"),
];

/// Connects a device to all services, and uses each.
fn use_services(stack: &Stack, device: &str, password: &str) {
    let [http, mqtt, ftp, dicom] = SERVICES.map(|(_, service)| {
        let listen = free_address();
        let route = format!("--service {service} --listen {listen} --from 127.0.0.1 --wait=60");
        json_of(stack, &format!("route add {device} {route}"));
        listen.port()
    });
    let url = format!("http://127.0.0.1:{http}/");
    let publish = "mosquitto_pub -h 127.0.0.1 -t t -m 1 -q 1";
    if password.is_empty() {
        curl(&format!("-H Content-Type:text/plain -d password=1 {url}"));
        client(&format!("{publish} -p {mqtt} -u {USER}"));
    } else {
        // In the second request of the connection.
        curl(&format!(
            "{url} --next --noproxy * -u {USER}:{password} {url}"
        ));
        client(&format!("{publish} -p {mqtt} -u {USER} -P {password}"));
    }
    let mut python = Command::new("python3");
    python.args([
        "-c",
        PYTHON_CLIENTS,
        &ftp.to_string(),
        &dicom.to_string(),
        USER,
        password,
    ]);
    succeeded(&["python3"], python.output().unwrap());
}

/// `ward up` does not wait for it.
fn wait_for_collector(stack: &Stack) {
    wait_for("the collector", || {
        let output = run(stack, "finding list");
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.success() && !printed.contains("out of date")).then_some(())
    });
}

/// The open findings of these rules as `devices title: why`, sorted.
fn findings(stack: &Stack, rules: &[&str]) -> Vec<String> {
    let list = json_of(stack, "finding list");
    let all = list.as_array().unwrap().iter();
    let text = |it: &Value| it.as_str().unwrap().to_owned();
    let line = |finding: &Value| {
        format!(
            "{} {}: {}",
            finding["open_devices"],
            text(&finding["title"]),
            text(&finding["why"])
        )
    };
    let mut lines: Vec<_> = all
        .filter(|it| rules.contains(&&*text(&it["rule"])))
        .map(line)
        .collect();
    lines.sort();
    lines
}

/// The password and the user in the forms in which they could be stored.
fn planted() -> Vec<Vec<u8>> {
    let basic = STANDARD_NO_PAD.encode(format!("{USER}:{PASSWORD}"));
    let mut forms = Vec::new();
    for text in [PASSWORD, USER, &basic] {
        forms.extend([text.to_owned(), hex::encode(text), hex::encode_upper(text)]);
        // Base64 at each of its three alignments, without the letter that depends on what follows.
        forms.extend((0..3).map(|skipped| {
            let mut encoded = STANDARD_NO_PAD.encode(&text[skipped..]);
            encoded.pop();
            encoded
        }));
    }
    forms.into_iter().map(String::into_bytes).collect()
}

fn has_planted(bytes: &[u8]) -> bool {
    planted()
        .iter()
        .any(|it| memchr::memmem::find(bytes, it).is_some())
}

#[test]
#[ignore = "ci: real processes"]
fn passwords_of_four_protocols_are_found_and_only_the_sealed_archive_has_them() {
    let python = Command::new("python3")
        .args(["-c", "import pynetdicom"])
        .output();
    let programs = ["curl", &format!("{DCMTK}/storescp")].map(|it| is_installed(it, "--version"));
    let has_mqtt =
        [MOSQUITTO, "mosquitto_pub"].map(|it| Command::new(it).arg("--help").output().is_ok());
    if !python.is_ok_and(|it| it.status.success()) || [programs, has_mqtt].concat().contains(&false)
    {
        return skip(
            "passwords of real clients (install curl, dcmtk, mosquitto; pip install pynetdicom)",
        );
    }
    let mut stack = Stack::up(&["--nodes", "1"]);
    let broker = free_address();
    let pacs = free_address();
    let _broker = Peer::start(
        Command::new(MOSQUITTO).args(["-p", &broker.port().to_string()]),
        broker,
    );
    let mut storescp = Command::new(format!("{DCMTK}/storescp"));
    let _pacs = Peer::start(storescp.args(["--ignore", &pacs.port().to_string()]), pacs);
    let servers = [http_server(), broker, ftp_server(), pacs];
    for ((protocol, service), server) in SERVICES.into_iter().zip(servers) {
        let options = format!("--protocol {protocol} --upstream {server} --wait=60");
        json_of(&stack, &format!("service add {service} {options}"));
    }
    // First, so that all of it is reported when the other's passwords are.
    use_services(&stack, "without", "");
    use_services(&stack, "with", PASSWORD);
    wait_for_collector(&stack);

    let expected = [
        "DICOM passcode to pacs",
        "FTP login to files",
        "HTTP Basic to fhir",
        "MQTT password to broker",
    ]
    .map(|why| format!("1 a password crosses the wire: {why}"));
    let found = wait_for("four findings", || {
        Some(findings(&stack, &["clear-password"])).filter(|it| it.len() >= 4)
    });
    assert_eq!(found, expected);
    assert_prints(
        run(&stack, "finding list"),
        &["HTTP Basic to fhir", "its AE title is PYNETDICOM"],
    );

    let basic = STANDARD_NO_PAD.encode(format!("{USER}:{PASSWORD}"));
    wait_for("the archive to have each password", || {
        let has_protocol = |(protocol, _): &(&str, &str)| {
            listed(&stack)
                .iter()
                .any(|it| it["device"] == "with" && it["protocol"] == *protocol)
        };
        SERVICES.iter().all(has_protocol).then_some(())?;
        let sent = String::from_utf8_lossy(&joined(&stack, "with", "to-service")).into_owned();
        assert!(
            has_planted(sent.as_bytes()),
            "the search finds what is there"
        );
        (sent.matches(PASSWORD).count() == 3 && sent.contains(&basic)).then_some(())
    });
    assert_no_output_has_planted(&stack);
    assert_no_file_has_planted(&stack);
    stack.stop();
    assert_no_file_has_planted(&stack);
}

const MOSQUITTO: &str = "/usr/sbin/mosquitto";

fn assert_no_output_has_planted(stack: &Stack) {
    for line in [
        "finding list --output json",
        "finding history --output json",
        "collector events --output json",
        "device describe with --output json",
        "device export",
        "device export --format cyclonedx",
        "archive list",
    ] {
        let printed = succeeded(&[line], run(stack, line));
        assert!(!printed.is_empty() && !has_planted(&printed), "{line}");
    }
    // It is searched with the other files.
    let export = format!("audit export --out {}/audit.jsonl", stack.dir().display());
    succeeded(&[&export], run(stack, &export));
    let messages = stack.messages();
    let pages = messages
        .split_whitespace()
        .filter(|it| it.ends_with("/metrics"));
    let settings = std::fs::read_to_string(stack.dir().join("collector/collector.toml")).unwrap();
    let collector = &settings.parse::<toml::Table>().unwrap()["ops"]["listen"];
    let collector = format!("http://{}/metrics", collector.as_str().unwrap());
    let pages: Vec<_> = pages.chain([&*collector]).map(curl).collect();
    assert!(pages.len() >= 4, "node, core, edge, collector: {messages}");
    assert!(!pages.iter().any(|page| has_planted(page)));
}

/// Logs, event logs, the collector's store and the archive's segments.
fn assert_no_file_has_planted(stack: &Stack) {
    assert!(!has_planted(stack.messages().as_bytes()));
    let mut with_mechanism = 0;
    for file in files_below(&stack.dir()) {
        let content = std::fs::read(&file).unwrap_or_default();
        assert!(!has_planted(&content), "{}", file.display());
        with_mechanism += usize::from(memchr::memmem::find(&content, b"http-basic").is_some());
    }
    assert!(
        with_mechanism >= 2,
        "the event log and the store are among the files"
    );
}

/// A script in the form of nmap's own, which says that every port is vulnerable.
const NSE_SCRIPT: &str = r#"
local vulns = require "vulns"
description = "Reports a vulnerability."
categories = {"safe"}
portrule = function(host, port) return port.state == "open" end
action = function(host, port)
  return vulns.Report:new(SCRIPT_NAME, host, port):make_output({
    title = "A test", state = vulns.STATE.VULN, IDS = {CVE = "CVE-2017-0143"},
    risk_factor = "HIGH", extra_info = {PLANTED},
  })
end
"#;

#[test]
#[ignore = "ci: real processes"]
fn a_server_sends_a_password_without_an_archive_and_other_tools_add_findings() {
    if !is_installed("nmap", "-V") || !is_installed("curl", "--version") {
        return skip("findings of a scan (install nmap and curl)");
    }
    let listen = free_address();
    let device = http_server();
    let reverse = format!("ct-1:http@{listen}={device}");
    let mut stack = Stack::up(&[
        "--nodes",
        "1",
        "--archive",
        "off",
        "--reverse-route",
        &reverse,
    ]);
    curl(&format!("-u {USER}:{PASSWORD} http://{listen}/"));
    wait_for_collector(&stack);
    let found = wait_for("the password", || {
        findings(&stack, &["clear-password"]).pop()
    });
    assert!(
        found.starts_with("1 a password crosses the wire: HTTP Basic from "),
        "{found}"
    );

    // No gateway has seen it: only its route has its address.
    json_of(
        &stack,
        &format!("service add lab --protocol tcp --upstream {device} --wait=60"),
    );
    let route = format!(
        "--service lab --listen {} --from 10.7.0.9 --wait=60",
        free_address()
    );
    json_of(&stack, &format!("route add pump-1 {route}"));
    import_logs(&stack);
    import_scans(&stack);

    let rules = [
        "clear-password",
        "suricata-alert",
        "zeek-notice",
        "risky-port",
    ];
    let before = findings(&stack, &rules);
    assert_eq!(before.len(), 3, "{before:?}");
    stack.stop();
    assert_no_file_has_planted(&stack);
    stack.start();
    wait_for_collector(&stack);
    assert_eq!(findings(&stack, &rules), before);
}

fn import(stack: &Stack, content: &[u8]) -> String {
    assert_prints(stack.ward_with(&["finding", "import", "-"], content), &[])
}

fn import_logs(stack: &Stack) {
    let alert = |to: &str| {
        let event = json!({"timestamp": "2024-03-03T10:00:00.000000+0100", "event_type": "alert",
            "src_ip": "192.0.2.7", "dest_ip": to, "payload_printable": PASSWORD,
            "http": {"url": format!("/?user={USER}")},
            "alert": {"signature_id": 7, "signature": "RDP exploit attempt", "severity": 1}});
        format!("{event}\n")
    };
    let events = alert("10.7.0.9").repeat(2) + &alert("10.7.0.77") + &alert("10.7.0.9")[..90];
    let summary = "1 finding on 1 device; entries that match no device: 1 of 3; 1 unreadable";
    let first = import(stack, events.as_bytes());
    assert!(
        first.contains(&format!("suricata: 2 hosts, 2 new; {summary}")),
        "{first}"
    );
    let history = || json_of(stack, "finding history");
    let before = history();
    assert_eq!(
        import(stack, events.as_bytes()),
        first.replace("2 new", "0 new")
    );
    assert_eq!(history(), before);

    let notice = format!(
        "#fields\tts\tid.orig_h\tnote\tmsg\tsrc\n\
         1709456400.0\t-\tFTP::Bruteforcing\t{USER}\t10.7.0.9\n"
    );
    assert_eq!(
        import(stack, notice.as_bytes()),
        "zeek: 1 host, 0 new; 1 finding on 1 device\n\
         Assumed: character set UTF-8.\n1 row read: 1 taken, 0 skipped, 0 refused\n"
    );
    let expected = [
        "1 FTP::Bruteforcing: Zeek saw it",
        "1 RDP exploit attempt: Suricata saw it in traffic from 192.0.2.7",
    ];
    assert_eq!(
        findings(stack, &["suricata-alert", "zeek-notice"]),
        expected
    );
    let foreign = stack.ward_with(&["discovery", "import", "-"], b"%PDF-1.7");
    assert_refused(&foreign, "INVALID_ARGUMENT", "eve.json");
    import_several(stack, &notice);
}

/// A file of which nothing is taken fails, and does not stop the next. An empty set does not fail.
fn import_several(stack: &Stack, notice: &str) {
    let dns = stack.dir().with_file_name("dns.log");
    std::fs::write(&dns, "#fields\tts\tquery\n1\ta\n2\tb\n").unwrap();
    let both = ["discovery", "import", dns.to_str().unwrap(), "-"];
    let output = stack.ward_with(&both, notice.as_bytes());
    assert_refused(&output, "INVALID_ARGUMENT", "Zeek's dns.log");
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("Refused lines 2-3 (2 rows): "), "{text}");
    assert!(
        text.ends_with("In all, 3 rows read: 1 taken, 0 skipped, 2 refused\n"),
        "{text}"
    );
    let empty = import(stack, br#"{"nftables": [{"set": {"name": "routed4"}}]}"#);
    assert!(empty.contains("0 rows read"), "{empty}");
}

/// Scans one port of this test, while it listens there and afterwards.
fn import_scans(stack: &Stack) {
    json_of(stack, "device edit ct-1 --scanning allowed");
    let address = free_address();
    let script = stack.dir().with_file_name("test-vuln.nse");
    std::fs::write(
        &script,
        NSE_SCRIPT.replace("PLANTED", &format!("{PASSWORD:?}")),
    )
    .unwrap();
    let scan = |options: &str| {
        client(&format!(
            "nmap -n -Pn -sT {options}-p {} -oX - {}",
            address.port(),
            address.ip()
        ))
    };
    let listener = TcpListener::bind(address).unwrap();
    let open = std::thread::scope(|scope| {
        scope.spawn(|| {
            for mut stream in listener.incoming().map_while(Result::ok) {
                drop(stream.write_all(FTP_GREETING.as_bytes()));
                let mut lines = BufReader::new(stream).lines();
                if lines
                    .next()
                    .is_some_and(|it| it.is_ok_and(|line| line == "STOP"))
                {
                    return;
                }
            }
        });
        let open =
            std::panic::catch_unwind(|| scan(&format!("-sV --script {} ", script.display())));
        TcpStream::connect(address)
            .unwrap()
            .write_all(b"STOP\n")
            .unwrap();
        open.unwrap()
    });
    drop(listener);
    assert!(has_planted(&open), "the file has what is not to be stored");
    assert_eq!(
        import(stack, &open),
        "nmap: 1 host, 1 new; 2 findings on 1 device\n\
         Assumed: character set UTF-8.\n1 row read: 1 taken, 0 skipped, 0 refused\n"
    );
    let port = address.port();
    let rules = ["risky-port", "scan-vulnerability"];
    let expected = [
        format!("1 CVE-2017-0143 (test-vuln): nmap reports tcp/{port} as vulnerable"),
        format!("1 FTP is open: nmap found tcp/{port} open"),
    ];
    assert_eq!(findings(stack, &rules), expected);
    // The times of scans are whole seconds.
    wait_for("a later scan", || {
        import(stack, &scan(""))
            .contains("0 findings")
            .then_some(())
    });
    import(stack, &open);
    assert_eq!(findings(stack, &rules), [""; 0]);
}
