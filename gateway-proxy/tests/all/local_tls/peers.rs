//! Peers of other implementations: OpenSSL with TLS 1.0, DCMTK on both sides, curl, and sslscan,
//! which tries everything. What is not installed is skipped by name.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use gateway_proxy::config::{CertificateFiles, ServerTls, TrustAnchor};
use gateway_proxy::socket::tls::files::CertificateSource;
use gateway_proxy::socket::tls::pinned;

use super::pki::Hospital;
use crate::pair::{Pair, Setup, accept, until};

/// A process that ends with its test.
pub(crate) struct Running(pub(crate) Child);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().unwrap_or_default();
        self.0.wait().unwrap();
    }
}

/// Whether these programs are installed; says so when one is not.
pub(crate) fn are_installed(tools: &[&str]) -> bool {
    let is_missing = |tool: &&&str| {
        let started = Command::new(tool).arg("--version").output();
        started.is_err()
    };
    let missing = tools.iter().find(is_missing);
    if let Some(tool) = missing {
        testkit::skip(&format!("{tool} (not installed)"));
    }
    missing.is_none()
}

/// DCMTK's tool of this name. Python's DICOM clients have the same names, and may come first in
/// `PATH`.
pub(crate) fn dcmtk(tool: &str) -> Command {
    Command::new(Path::new("/usr/bin").join(tool))
}

fn path(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Between a device in TLS and a server in TLS, which knows the core by a certificate.
fn between(hospital: &Hospital, protocol: &'static str, upstream: Option<SocketAddr>) -> Pair {
    let server_tls = ServerTls {
        certificate: Some(hospital.issue("ward.hospital")),
        alpn: (protocol == "http").then_some(&b"http/1.1"[..]),
        ..hospital.trust("pacs.hospital")
    };
    let setup = Setup {
        protocol,
        upstream,
        segment: Some(hospital.segment(&["edge.hospital"])),
        server_tls: Some(server_tls),
        ..Setup::default()
    };
    setup.start()
}

#[test]
#[ignore = "ci: needs another program"]
fn openssl_speaks_tls_1_0_through_the_tunnel() {
    if !are_installed(&["openssl"]) {
        return;
    }
    let hospital = Hospital::new();
    let own = hospital.issue("pacs.hospital");
    let old = ["-tls1", "-cipher", "DEFAULT@SECLEVEL=0"];
    let server = Command::new("openssl")
        .args(["s_server", "-accept", "127.0.0.1:0", "-rev"])
        .args(["-cert", path(&own.chain), "-key", path(&own.key)])
        .args(old)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn();
    let mut server = Running(server.unwrap());
    let lines = BufReader::new(server.0.stdout.take().unwrap()).lines();
    let mut lines = lines.map(Result::unwrap);
    let upstream = lines.find_map(|line| line.strip_prefix("ACCEPT ")?.parse().ok());
    let pair = between(&hospital, "tcp", Some(upstream.unwrap()));
    let device = Command::new("openssl")
        .args(["s_client", "-quiet", "-connect", &pair.edge.to_string()])
        .args(["-CAfile", path(&hospital.ca()), "-verify_return_error"])
        .args(old)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn();
    let mut device = Running(device.unwrap());
    let mut question = device.0.stdin.take().unwrap();
    question.write_all(b"desserts\n").unwrap();
    let mut answer = String::new();
    let mut output = BufReader::new(device.0.stdout.take().unwrap());
    output.read_line(&mut answer).unwrap();
    assert_eq!(answer, "stressed\n");
}

#[test]
#[ignore = "ci: needs another program"]
fn dcmtk_stores_a_file_with_tls_at_both_ends() {
    if !are_installed(&["/usr/bin/dump2dcm"]) {
        return;
    }
    let hospital = Hospital::new();
    let ca = hospital.ca();
    let own = hospital.issue("pacs.hospital");
    let text = hospital.path().join("image.txt");
    let file = hospital.path().join("image.dcm");
    std::fs::write(&text, IMAGE).unwrap();
    let made = dcmtk("dump2dcm").args([&text, &file]).output();
    assert!(made.unwrap().status.success());
    let stored = hospital.path().join("stored");
    std::fs::create_dir(&stored).unwrap();
    // It takes no port of the system's choice.
    let upstream = crate::pair::nobody();
    let server = dcmtk("storescp")
        .args(["+tls", path(&own.key), path(&own.chain)])
        .args(["+cf", path(&ca), "-od", path(&stored)])
        .arg(upstream.port().to_string())
        .stderr(Stdio::null())
        .spawn();
    let _server = Running(server.unwrap());
    until("storescp listens", || {
        std::net::TcpStream::connect(upstream).ok()
    });
    let pair = between(&hospital, "dicom", Some(upstream));
    let device = dcmtk("storescu")
        .args(["+tla", "+cf", path(&ca)])
        .args(["127.0.0.1", &pair.edge.port().to_string(), path(&file)])
        .output();
    let device = device.unwrap();
    assert!(device.status.success(), "{device:?}");
    assert_eq!(std::fs::read_dir(&stored).unwrap().count(), 1);
}

#[test]
#[ignore = "ci: needs another program"]
fn curl_speaks_https_to_the_edge_and_the_core_to_the_server() {
    if !are_installed(&["curl"]) {
        return;
    }
    let hospital = Hospital::new();
    let own = hospital.issue("pacs.hospital");
    let pair = between(&hospital, "http", None);
    let to = format!("edge.hospital:443:{}", pair.edge);
    for version in ["1.2", "1.3"] {
        let device = Command::new("curl")
            .args(["--silent", "--fail", "--cacert", path(&hospital.ca())])
            .args(["--tls-max", version, "--connect-to", &to])
            .arg("https://edge.hospital/fhir/metadata")
            .stdout(Stdio::piped())
            .spawn();
        let mut device = Running(device.unwrap());
        let tcp = accept(&pair.server);
        let mut server = hospital.server(tcp, &own, &super::pki::VERSIONS, true);
        let mut request_bytes = [0; 4096];
        let count = server.read(&mut request_bytes).unwrap();
        assert!(request_bytes[..count].starts_with(b"GET /fhir/metadata HTTP/1.1\r\n"));
        server.write_all(ANSWER).unwrap();
        server.conn.send_close_notify();
        server.flush().unwrap();
        let mut answer = String::new();
        let mut output = device.0.stdout.take().unwrap();
        output.read_to_string(&mut answer).unwrap();
        assert_eq!(answer, "{}");
        assert!(device.0.wait().unwrap().success());
    }
}

/// Weak TLS would be forwarded, but there is no server: whatever is found here, the edge has ended.
///
/// Mutation: a provider with the suites of TLS 1.2 that have no forward secrecy.
#[test]
#[ignore = "ci: needs another program"]
fn sslscan_finds_nothing_weak_at_the_edge() {
    if !are_installed(&["sslscan"]) {
        return;
    }
    let hospital = Hospital::new();
    let pair = between(&hospital, "tcp", Some(crate::pair::nobody()));
    // sslscan ends in its check for Heartbleed if the connection is reset before its second write.
    let scan = Command::new("sslscan")
        .args(["--no-colour", "--no-heartbleed", "--sni-name=edge.hospital"])
        .arg(pair.edge.to_string())
        .output();
    let report = String::from_utf8(scan.unwrap().stdout).unwrap();
    let rows = report.lines().map(|line| line.split_whitespace().collect());
    let rows: Vec<Vec<&str>> = rows.collect();
    for old in ["SSLv2", "SSLv3", "TLSv1.0", "TLSv1.1"] {
        assert!(rows.contains(&vec![old, "disabled"]), "{old}: {report}");
    }
    let is_suite = |line: &&Vec<&str>| matches!(line[..], ["Preferred" | "Accepted", ..]);
    let suites = rows.iter().filter(is_suite).map(|line| (line[1], line[4]));
    let mut suites: Vec<_> = suites.collect();
    suites.sort_unstable();
    assert_eq!(suites, SUITES, "{report}");
}

/// Those of BCP 195, for a certificate with an ECDSA key.
const SUITES: [(&str, &str); 6] = [
    ("TLSv1.2", "ECDHE-ECDSA-AES128-GCM-SHA256"),
    ("TLSv1.2", "ECDHE-ECDSA-AES256-GCM-SHA384"),
    ("TLSv1.2", "ECDHE-ECDSA-CHACHA20-POLY1305"),
    ("TLSv1.3", "TLS_AES_128_GCM_SHA256"),
    ("TLSv1.3", "TLS_AES_256_GCM_SHA384"),
    ("TLSv1.3", "TLS_CHACHA20_POLY1305_SHA256"),
];

const ANSWER: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}";

pub(crate) const IMAGE: &str = "\
(0008,0016) UI =SecondaryCaptureImageStorage
(0008,0018) UI [1.2.3.4.5]
(0010,0010) PN [Nobody]
(0010,0020) LO [1]
(0020,000d) UI [1.2.3.4]
(0020,000e) UI [1.2.3.4.1]
";

/// A certificate of version 1, as `openssl x509 -req` makes them, with an RSA key of so many bits.
fn version_1(hospital: &Hospital, bits: &str) -> CertificateFiles {
    let file = |kind: &str| hospital.path().join(format!("v1-{bits}.{kind}"));
    let [key, request, chain] = ["key", "csr", "pem"].map(file);
    let run = |arguments: &[&str]| {
        let done = Command::new("openssl").args(arguments).output().unwrap();
        assert!(done.status.success(), "{done:?}");
    };
    let new = format!("rsa:{bits}");
    let subject = "/CN=lis";
    run(&[
        "req",
        "-newkey",
        &new,
        "-nodes",
        "-subj",
        subject,
        "-keyout",
        path(&key),
        "-out",
        path(&request),
    ]);
    run(&[
        "x509",
        "-req",
        "-in",
        path(&request),
        "-signkey",
        path(&key),
        "-days",
        "1",
        "-out",
        path(&chain),
    ]);
    CertificateFiles { chain, key }
}

/// Mutation: a pinned certificate that is read as if it had to prove something itself.
#[test]
#[ignore = "ci: needs another program"]
fn a_pinned_certificate_of_version_1_is_accepted() {
    if !are_installed(&["openssl"]) {
        return;
    }
    let hospital = Hospital::new();
    let own = version_1(&hospital, "2048");
    assert_eq!(pinned::check(&own.chain).unwrap(), 1);
    for version in ["-tls1_2", "-tls1_3"] {
        let server = Command::new("openssl")
            .args(["s_server", "-accept", "127.0.0.1:0", "-rev", version])
            .args(["-cert", path(&own.chain), "-key", path(&own.key)])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn();
        let mut server = Running(server.unwrap());
        let lines = BufReader::new(server.0.stdout.take().unwrap()).lines();
        let mut lines = lines.map(Result::unwrap);
        let upstream = lines.find_map(|line| line.strip_prefix("ACCEPT ")?.parse().ok());
        let setup = Setup {
            upstream: Some(upstream.unwrap()),
            server_tls: Some(ServerTls {
                trust: TrustAnchor::Certificate(own.chain.clone()),
                ..hospital.trust("pacs.hospital")
            }),
            ..Setup::default()
        };
        let pair = setup.start();
        let mut device = pair.device();
        device.write_all(b"desserts\n").unwrap();
        let mut answer = [0; 9];
        device.read_exact(&mut answer).unwrap();
        assert_eq!(&answer, b"stressed\n", "{version}");
    }
}

/// Mutation: a check that finds certificates good which no server can be known by.
#[test]
#[ignore = "ci: needs another program"]
fn a_weak_pinned_key_is_refused_before_a_connection_is_made() {
    if !are_installed(&["openssl"]) {
        return;
    }
    let hospital = Hospital::new();
    let own = version_1(&hospital, "1024");
    let refused = pinned::check(&own.chain).unwrap_err().to_string();
    assert!(refused.contains("1024 bits"), "{refused}");
    let tls = ServerTls {
        trust: TrustAnchor::Certificate(own.chain),
        ..hospital.trust("pacs.hospital")
    };
    assert!(tls.make().is_err());
}
