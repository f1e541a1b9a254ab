//! The programs of docs/examples, as a reader types them: clients of the gRPC contract
//! with the usual libraries of their languages, which know nothing of Ward.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use common::reason::Reason;
use tempfile::TempDir;
use testkit::manual;

use crate::harness::{Stack, skip, succeeded, wait_for};

const PROTOS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../proto/proto");

/// A folder with the programs, a cluster, and the folder of its application `portal`.
struct Reader {
    stack: Stack,
    folder: TempDir,
}

impl Reader {
    fn new(nodes: &str) -> Self {
        let stack = Stack::up(&["--nodes", nodes]);
        let folder = tempfile::tempdir().unwrap();
        for program in std::fs::read_dir(manual::path("examples")).unwrap() {
            let program = program.unwrap();
            std::fs::copy(program.path(), folder.path().join(program.file_name())).unwrap();
        }
        let reader = Self { stack, folder };
        let create = ["token", "create", "--role", "app", "--id", "portal"];
        let token = reader.stack.json(&create);
        let field = |name: &str| token[name].as_str().unwrap().to_owned();
        let enroll = [
            "enroll",
            "--role",
            "app",
            "--endpoint",
            &field("endpoint"),
            "--ca-sha256",
            &field("ca_sha256"),
            "--token",
            &field("token"),
            "--out",
            &text(&reader.portal()),
        ];
        succeeded(&enroll, reader.stack.ward(&enroll));
        reader
    }

    fn portal(&self) -> PathBuf {
        self.folder.path().join("portal")
    }

    /// The operator's folder, which knows of no node but this one.
    fn operator_knowing(&self, node: u64) -> PathBuf {
        let from = self.stack.dir().join("operator");
        let to = self.folder.path().join("operator");
        std::fs::create_dir_all(&to).unwrap();
        for name in ["key.pem", "cert.pem", "ca.pem"] {
            std::fs::copy(from.join(name), to.join(name)).unwrap();
        }
        let endpoints = std::fs::read_to_string(from.join("endpoints.toml")).unwrap();
        let mut tables = endpoints.split("[[endpoint]]");
        let line = format!("node_id = {node}\n");
        let table = tables.find(|table| table.contains(&line)).unwrap();
        std::fs::write(to.join("endpoints.toml"), format!("[[endpoint]]{table}")).unwrap();
        to
    }

    fn run(&self, program: &str, arguments: &[&str]) -> Output {
        Command::new(program)
            .args(arguments)
            .current_dir(self.folder.path())
            .output()
            .unwrap()
    }

    /// The output of a program that must succeed.
    fn output_of(&self, program: &str, arguments: &[&str]) -> String {
        let printed = succeeded(arguments, self.run(program, arguments));
        String::from_utf8(printed).unwrap().trim_end().to_owned()
    }
}

fn text(path: &Path) -> String {
    path.to_str().unwrap().to_owned()
}

/// Whether a program runs here and has what it needs.
pub(crate) fn has(program: &str, probe: &[&str]) -> bool {
    let found = Command::new(program).args(probe).output();
    found.is_ok_and(|output| output.status.success())
}

#[test]
#[ignore = "ci: real processes"]
fn a_python_program_uses_keys_finds_the_leader_and_checks_health() {
    if !has(
        "python3",
        &["-c", "import grpc_health.v1, grpc_tools, tomllib"],
    ) {
        skip("gRPC in Python (pip install grpcio grpcio-tools grpcio-health-checking)");
        return;
    }
    let reader = Reader::new("3");
    let mut protos = vec!["-m".to_owned(), "grpc_tools.protoc".to_owned()];
    protos.extend(["-I", PROTOS, "--python_out=.", "--grpc_python_out=."].map(str::to_owned));
    for package in ["ward/v1", "ward/admin/v1"] {
        for file in std::fs::read_dir(Path::new(PROTOS).join(package)).unwrap() {
            protos.push(text(&file.unwrap().path()));
        }
    }
    let protos: Vec<&str> = protos.iter().map(String::as_str).collect();
    reader.output_of("python3", &protos);

    let leader = wait_for("a leader", || {
        reader.stack.json(&["cluster", "status"])["leader"].as_u64()
    });
    let follower = (1..=3).find(|node| *node != leader).unwrap();
    let operator = text(&reader.operator_knowing(follower));
    let create = ["create_key.py", &operator, "app/portal/notes"];
    assert_eq!(reader.output_of("python3", &create), "app/portal/notes");

    let portal = text(&reader.portal());
    let note = ["portal.py", &portal, "app/portal/notes"];
    assert_eq!(reader.output_of("python3", &note), "a note");
    let foreign = reader.run("python3", &["portal.py", &portal, "device/none"]);
    let printed = String::from_utf8(foreign.stderr).unwrap();
    assert!(printed.starts_with("DENIED: "), "{printed}");

    let health = reader.output_of("python3", &["health.py", &portal]);
    let lines: Vec<&str> = health.lines().collect();
    assert_eq!(lines.len(), 3, "{health}");
    assert!(lines.iter().all(|it| it.ends_with(" SERVING")), "{health}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_node_js_program_uses_keys() {
    let probe = "require('@grpc/grpc-js'); require('@grpc/proto-loader')";
    if !has("node", &["-e", probe]) {
        skip("gRPC in Node.js (npm install @grpc/grpc-js @grpc/proto-loader; NODE_PATH)");
        return;
    }
    let reader = Reader::new("1");
    let create = ["key", "create", "app/portal/notes"];
    succeeded(&create, reader.stack.ward(&create));
    let portal = text(&reader.portal());
    let note = ["portal.js", PROTOS, &portal, "app/portal/notes"];
    assert_eq!(reader.output_of("node", &note), "a note");
    let foreign = reader.run("node", &["portal.js", PROTOS, &portal, "device/none"]);
    let printed = String::from_utf8(foreign.stderr).unwrap();
    // Node.js itself may print something first.
    assert!(printed.contains("DENIED: "), "{printed}");
}

#[test]
#[ignore = "ci: real processes"]
fn the_page_repeats_what_may_pass() {
    let reasons_in = |text: &str| -> BTreeSet<String> {
        let parts = text.split(|letter: char| !letter.is_ascii_uppercase() && letter != '_');
        let reasons = parts.filter(|part| part.parse::<Reason>().is_ok());
        reasons.map(str::to_owned).collect()
    };
    let may_pass = Reason::ALL.iter().filter(|reason| reason.may_pass());
    let may_pass: BTreeSet<String> = may_pass.map(ToString::to_string).collect();
    let page = manual::read("reference/applications.md");
    let row = page.lines().find(|line| line.starts_with("| `SEALED`"));
    let mut documented = reasons_in(row.unwrap());
    // It has a row of its own.
    documented.insert(Reason::NotLeader.to_string());
    assert_eq!(documented, may_pass);
    let program = manual::read("examples/cluster.py");
    let (_, set) = program.split_once("MAY_PASS = {").unwrap();
    let mut retried = reasons_in(set.split_once('}').unwrap().0);
    // Not transient by itself: the program reloads its certificate.
    assert!(retried.remove("CERTIFICATE_EXPIRED"));
    assert_eq!(retried, may_pass);
}
