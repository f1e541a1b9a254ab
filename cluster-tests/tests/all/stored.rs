//! An archive in a real S3 server with injected failures. The tool and the library read it there
//! while the gateway's own folder is missing.

use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;

use archive::reader::{Archive, Filter, S3Store, Store};
use cluster_harness::peers::sink::sink_server;
use cluster_harness::process::wait;
use cluster_harness::stack::{Plan, Stack};
use envelope::segment::segment_name;
use s3_test_server::{Answers, S3Server};

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");

/// Where in the server's bucket the archive is.
const PREFIX: &str = "core";

/// More than two parts of an upload.
const LARGE: usize = 11 * 1024 * 1024;

const SMALL: usize = 70_000;

#[test]
#[ignore = "ci: real processes"]
fn an_archive_is_read_from_a_store_that_failed_in_every_way() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let Some(server) = S3Server::start(&dir.path().join("s3")) else {
        return;
    };
    let (sink, _) = sink_server().expect("a free port");
    let mut plan = Plan::new(WARD, dir.path().join("data")).nodes(1);
    let device = plan.route("ct-1", "tcp", sink);
    let stack = plan.start();
    send(&stack, device, LARGE, LARGE);
    // Started again, the core begins another segment: this one is closed.
    let plan = stack.stop();
    use_store(&plan, &server);
    server.answers(Answers::Hold);
    let stack = plan.start();
    server.has_answered(Answers::Hold);
    // In the middle of the upload.
    stack.kill("core");
    server.answers(Answers::Well);
    let store = server.store(PREFIX);
    uploaded(&store, 1);
    for (count, fault) in [(1, Answers::Unavailable), (2, Answers::Cut)] {
        send(&stack, device, SMALL, LARGE + count * SMALL);
        server.answers(fault);
        stack.kill("core");
        server.has_answered(fault);
    }
    server.answers(Answers::Well);
    uploaded(&store, 3);
    check_of_settings(&stack);

    let reader = Reader::new(&stack, &server);
    let here = plan.dir.join("core/archive");
    let away = plan.dir.join("core/away");
    fs::rename(&here, &away).expect("the archive's folder");
    reader.read_all(LARGE + 2 * SMALL);
    reader.is_refused();
    reader.detects_damage(&store);
    read_by_library(&stack, store);
    fs::rename(&away, &here).expect("the archive's folder");
    stack.stop();
}

/// Sends so many bytes over a new flow, once the gateways accept it, and waits until `all` bytes
/// are archived.
fn send(stack: &Stack, device: SocketAddr, bytes: usize, all: usize) {
    wait::until("a flow that is carried", || {
        let mut stream = TcpStream::connect(device).ok()?;
        stream.write_all(&vec![7; bytes]).ok()?;
        stream.shutdown(Shutdown::Write).ok()?;
        stream.read(&mut [0]).ok().filter(|read| *read == 0)
    });
    wait::until("everything is archived", || {
        let objects = stack.objects();
        let archived = objects.iter().filter_map(|it| it["bytes"].as_u64());
        (archived.sum::<u64>() == all as u64).then_some(())
    });
}

/// Names the store in the core's settings.
fn use_store(plan: &Plan, server: &S3Server) {
    let path = plan.dir.join("core/gateway.toml");
    let settings = fs::read_to_string(&path).expect("the core's settings");
    let store_settings = toml::to_string(&server.settings(PREFIX)).expect("settings");
    let settings = format!("{settings}\n[archive.store]\n{store_settings}");
    fs::write(path, settings).expect("the core's settings");
}

/// Waits until so many segments are in the store.
fn uploaded(store: &S3Store, segments: usize) {
    wait::until("segments in the store", || {
        let names = store.names(".seg").ok()?;
        (names.len() >= segments).then_some(())
    });
}

fn check_of_settings(stack: &Stack) {
    let settings = stack.dir().join("core/gateway.toml");
    let settings = settings.display().to_string();
    let output = stack.ward(&["gateway", "--config", &settings, "--check"]);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(text.contains("s3://ward/core can be written"), "{text}");
}

/// A user who can read the store and use the keys.
struct Reader {
    data_dir: PathBuf,
    url: String,
    endpoint: String,
    credentials: PathBuf,
}

impl Reader {
    fn new(stack: &Stack, server: &S3Server) -> Self {
        let store_settings = server.settings(PREFIX);
        Self {
            data_dir: stack.dir().to_owned(),
            url: store_settings.url,
            endpoint: store_settings.endpoint.expect("the server's own"),
            credentials: store_settings.credentials.expect("the server's user"),
        }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(WARD);
        command.arg("--data-dir").arg(&self.data_dir);
        command.args(["--archive-dir", &self.url]).args(arguments);
        command.env("AWS_ENDPOINT_URL", &self.endpoint);
        command.env("AWS_SHARED_CREDENTIALS_FILE", &self.credentials);
        command
    }

    fn ward(&self, arguments: &[&str]) -> Output {
        let output = self.command(arguments).output();
        output.expect("the tool can be started")
    }

    /// Runs a verb that must not fail.
    fn done(&self, arguments: &[&str]) -> Vec<u8> {
        let output = self.ward(arguments);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{arguments:?}: {errors}");
        output.stdout
    }

    fn read_all(&self, sent: usize) {
        let listed = String::from_utf8(self.done(&["archive", "list"])).expect("JSON lines");
        let mut read = 0;
        for line in listed.lines() {
            let object: serde_json::Value = serde_json::from_str(line).expect("a JSON line");
            let id = object["object_id"].as_str().expect("a string");
            let bytes = self.done(&["archive", "get", id]);
            assert!(bytes.iter().all(|byte| *byte == 7));
            read += bytes.len();
        }
        assert_eq!(read, sent);
        let json = |arguments: &[&str]| -> serde_json::Value {
            let arguments = [arguments, &["--output", "json"]].concat();
            serde_json::from_slice(&self.done(&arguments)).expect("JSON")
        };
        let objects = listed.lines().count() as u64;
        assert_eq!(json(&["archive", "stats"])["objects"], objects);
        let out = self.data_dir.with_extension("exported");
        let out = out.display().to_string();
        let exported = json(&["archive", "export", "--out", &out]);
        assert_eq!(exported["objects"], objects);
        assert_eq!(json(&["archive", "verify"])["sound"], true);
    }

    fn is_refused(&self) {
        let id = "AKIA0000000000000000";
        let secret = "s3cr3t";
        let mut command = self.command(&["archive", "list"]);
        command.env("AWS_ACCESS_KEY_ID", id);
        command.env("AWS_SECRET_ACCESS_KEY", secret);
        let output = command.output().expect("the tool can be started");
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(errors.contains("check the access key"), "{errors}");
        assert!(!errors.contains(id) && !errors.contains(secret), "{errors}");
    }

    /// Alters a byte of a segment, and restores it.
    fn detects_damage(&self, store: &S3Store) {
        let name = segment_name(1);
        let mut bytes = store.read(&name, 0..1 << 40).expect("the segment").bytes;
        for intact in [false, true] {
            bytes[LARGE / 2] ^= 1;
            store.put(&name, bytes.clone()).expect("a store that works");
            let verified = self.ward(&["archive", "verify"]);
            assert_eq!(verified.status.success(), intact);
        }
    }
}

/// Reads ten bytes from the middle of each object, from within a runtime.
fn read_by_library(stack: &Stack, store: S3Store) {
    let dir: &Path = stack.dir();
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let client = kms_client::Client::open(dir).expect("the operator's identity");
        let archive = Archive::in_store(Arc::new(store)).expect("the archive");
        for object in archive.list(Filter::default()).expect("the archive") {
            let object = object.expect("a sound archive");
            let middle = object.bytes / 2;
            let mut bytes = Vec::new();
            let range = middle..middle + 10;
            let got = archive.get_range(object.object_id, range, &client, &mut bytes);
            got.await.expect("the object opens");
            assert_eq!(bytes, [7; 10]);
        }
    });
}
