//! MariaDB with its plugin for Vault, which reads the key of its tables from the agent.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::thread;

use envelope::secret::SecretKey;
use serde_json::json;
use tempfile::TempDir;

use super::{Agent, Process, allowed_calls, granted_application, operate};
use crate::harness::{WARD, files_below, skip, wait_for};
use crate::languages::has;
use crate::nodes::Nodes;

#[test]
#[ignore = "ci: real processes"]
fn a_table_is_encrypted_rotated_and_closed_by_a_revocation() {
    if !has(SERVER, &["--no-defaults", "--version"]) {
        return skip("MariaDB (unpack it into target/mariadb, as .ci/run does)");
    }
    let mut nodes = Nodes::of(3);
    let agent = Agent::start(&granted_application(&nodes, "db"));
    add_key_version(&agent);
    let database = Database::configure(&agent);
    let mut server = database.start();
    database.query(&format!(
        "CREATE DATABASE lab;
         CREATE TABLE lab.results (name TEXT) ENCRYPTED=YES;
         CREATE TABLE lab.control (name TEXT) ENCRYPTED=NO;
         INSERT INTO lab.control (name) VALUES ('{CONTROL_NAME}');
         FLUSH TABLES lab.control FOR EXPORT;
         UNLOCK TABLES"
    ));
    database.write_rows(1);
    assert_eq!(database.files_with(CONTROL_NAME), ["lab/control.ibd"]);
    assert_eq!(database.files_with(PLANTED_NAME), [""; 0]);

    // From here on, each page that is written asks the agent for the newest version.
    database.set("cache_version_timeout", "0");
    check_rotation(&database, &agent);
    let mut rows = 1 + kill_leader_under_load(&database, &mut nodes);
    write_while_sealed(&database, &nodes);
    rows += 1;
    server.stop();

    let mut server = database.start();
    let count = format!("SELECT COUNT(*) FROM lab.results WHERE name = '{PLANTED_NAME}'");
    assert_eq!(database.query(&count), rows.to_string());
    operate(&nodes, "identity revoke app:db");
    server.stop();
    assert_eq!(database.files_with(PLANTED_NAME), [""; 0]);
    // The redo log is encrypted too, so without the key the server does not even start.
    let mut server = database.spawn();
    assert!(!server.ended().success());
    assert!(server.stderr().contains("permission denied"));
}

#[test]
#[ignore = "ci: real processes"]
fn the_server_starts_after_its_key_was_deleted_and_brought_back() {
    if !has(SERVER, &["--no-defaults", "--version"]) {
        return skip("MariaDB (unpack it into target/mariadb, as .ci/run does)");
    }
    let nodes = Nodes::of(1);
    let agent = Agent::start(&granted_application(&nodes, "db"));
    add_key_version(&agent);

    let database = Database::configure(&agent);
    let mut server = database.start();
    database.query("CREATE DATABASE lab; CREATE TABLE lab.results (name TEXT) ENCRYPTED=YES");
    database.write_rows(1);
    server.stop();

    let assert_does_not_start = || assert!(!database.spawn().ended().success());
    let assert_has_its_row = || {
        let mut server = database.start();
        assert_eq!(database.query("SELECT name FROM lab.results"), PLANTED_NAME);
        server.stop();
    };

    // The generated password is no key, and MariaDB must never get it.
    operate(&nodes, "secret rotate app/db/1");
    agent.delete("secret/data/1").assert_done();
    assert_does_not_start();
    agent
        .post("secret/undelete/1", &json!({"versions": [1]}))
        .assert_done();
    assert_has_its_row();

    agent.delete("secret/metadata/1").assert_done();
    assert_does_not_start();
    operate(&nodes, "secret undelete app/db/1");
    assert_has_its_row();

    // A key that somebody writes meanwhile has another number, and does not prevent the undoing.
    operate(&nodes, "secret remove app/db/1");
    add_key_version(&agent);
    assert_does_not_start();
    operate(&nodes, "secret undelete app/db/1");
    assert_has_its_row();
}

fn add_key_version(agent: &Agent) {
    let key = hex::encode(SecretKey::generate().expose());
    let body = json!({"data": {"data": key}});
    agent.post("secret/data/1", &body).data();
}

fn check_rotation(database: &Database, agent: &Agent) {
    let versions = || {
        database.query(
            "SELECT CONCAT('pages ', min_key_version, ', newest ', current_key_version)
             FROM information_schema.innodb_tablespaces_encryption WHERE name = 'lab/results'",
        )
    };
    assert_eq!(versions(), "pages 1, newest 1");
    add_key_version(agent);
    assert_eq!(versions(), "pages 1, newest 2");
    database.query("ALTER TABLE lab.results FORCE");
    assert_eq!(versions(), "pages 2, newest 2");
    // By itself, InnoDB encrypts pages again when they are two versions behind.
    add_key_version(agent);
    add_key_version(agent);
    wait_for("InnoDB to rotate the key", || {
        (versions() == "pages 4, newest 4").then_some(())
    });
}

/// Returns how many rows it has written.
fn kill_leader_under_load(database: &Database, nodes: &mut Nodes) -> usize {
    // The plugin's cache must not hide a request that fails.
    database.set("use_cache_on_timeout", "OFF");
    database.set("timeout", "15");
    let reads_before = allowed_calls(nodes, "db", "ReadSecret").len();
    let leader = wait_for("a leader", || nodes.status()?["leader"].as_u64());
    let mut rows = database.write_rows(10);
    thread::scope(|scope| {
        let election = scope.spawn(|| {
            nodes.kill(leader);
            wait_for("another leader", || {
                let elected = nodes.status()?["leader"].as_u64();
                elected.filter(|node| *node != leader)
            });
        });
        while !election.is_finished() {
            rows += database.write_rows(10);
        }
    });
    rows += database.write_rows(10);
    nodes.start(leader, Path::new(WARD));
    let reads = allowed_calls(nodes, "db", "ReadSecret").len() - reads_before;
    assert!(reads >= rows, "{reads} reads of the key for {rows} rows");
    rows
}

/// InnoDB aborts if the plugin gets an error status, and uses the cache after a timeout. So the
/// plugin's timeout must be shorter than the time for which the agent repeats a request.
fn write_while_sealed(database: &Database, nodes: &Nodes) {
    database.set("use_cache_on_timeout", "ON");
    database.set("timeout", "1");
    database.set("max_retries", "0");
    operate(nodes, "seal");
    database.write_rows(1);
    operate(nodes, "unseal");
}

/// The settings and files of a server that listens only on a Unix socket.
struct Database(TempDir);

impl Database {
    /// Takes the settings of the manual, with this agent's address and token.
    fn configure(agent: &Agent) -> Self {
        let database = Self(tempfile::tempdir().unwrap());
        fs::create_dir(database.path("data")).unwrap();
        let dir = database.0.path().display();
        let address = &agent.address;
        let token = &agent.token;
        let block = testkit::manual::block("reference/applications.md", "[mariadb]");
        let documented = block.strip_prefix("[mariadb]\n").unwrap();
        // Without accounts it needs no system tables. Only root is affected by `user`.
        let settings = format!(
            "[mariadbd]
             basedir = {ROOT}
             plugin-dir = {ROOT}/lib/mysql/plugin
             lc-messages-dir = {ROOT}/share/mysql
             datadir = {dir}/data
             tmpdir = {dir}
             socket = {dir}/socket
             user = root
             skip-networking
             skip-grant-tables
             innodb-log-file-size = 4M
             innodb-buffer-pool-size = 32M

             {documented}
             hashicorp_key_management_vault_url = {address}/v1/secret
             hashicorp_key_management_token = {token}\n"
        );
        sys::file::write_atomic(&database.path("my.cnf"), settings.as_bytes(), 0o600).unwrap();
        database
    }

    fn spawn(&self) -> Process {
        let mut command = Command::new(SERVER);
        command.arg(format!("--defaults-file={}", self.path("my.cnf").display()));
        Process::spawn(command.env("no_proxy", "127.0.0.1"))
    }

    fn start(&self) -> Process {
        let mut server = self.spawn();
        server.until("MariaDB to answer", |_| {
            self.run("SELECT 1").status.success().then_some(())
        });
        server
    }

    fn run(&self, statements: &str) -> Output {
        let mut client = Command::new(format!("{ROOT}/bin/mariadb"));
        client.args(["--no-defaults", "--batch", "--skip-column-names"]);
        client
            .args(["--protocol=socket", "--socket"])
            .arg(self.path("socket"));
        client.args(["--execute", statements]).output().unwrap()
    }

    /// The result of statements that must succeed.
    #[track_caller]
    fn query(&self, statements: &str) -> String {
        let output = self.run(statements);
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Changes a setting of the plugin until the server ends.
    fn set(&self, name: &str, value: &str) {
        self.query(&format!(
            "SET GLOBAL hashicorp_key_management_{name} = {value}"
        ));
    }

    /// Inserts rows and writes the page of each to the disk; returns their count.
    #[track_caller]
    fn write_rows(&self, count: usize) -> usize {
        // Even with a timeout of 0, the plugin uses a version again within the same millisecond.
        let statements = format!(
            "DO SLEEP(0.002);
             INSERT INTO lab.results (name) VALUES ('{PLANTED_NAME}');
             FLUSH TABLES lab.results FOR EXPORT;
             UNLOCK TABLES;"
        );
        self.query(&statements.repeat(count));
        count
    }

    /// The files of the server that contain this text.
    fn files_with(&self, text: &str) -> Vec<String> {
        let data = self.path("data");
        let mut names = Vec::new();
        for file in files_below(&data) {
            if memchr::memmem::find(&fs::read(&file).unwrap(), text.as_bytes()).is_some() {
                names.push(file.strip_prefix(&data).unwrap().display().to_string());
            }
        }
        names
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }
}

/// `.ci/run` unpacks Debian's packages, which would otherwise start a service.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/mariadb/usr");
const SERVER: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../target/mariadb/usr/sbin/mariadbd"
);
const PLANTED_NAME: &str = "Xaveria Canary";
const CONTROL_NAME: &str = "Quirin Control";
