//! Vault as the reference, its command as a client, and the programs of the manual.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};
use testkit::manual;

use super::{Agent, Process, granted_application};
use crate::harness::{free_address, skip};
use crate::languages::has;
use crate::nodes::Nodes;
use crate::typing::assert_prints;

#[test]
#[ignore = "ci: real processes"]
fn the_answers_are_those_of_vault_except_where_a_difference_is_declared() {
    if !has("vault", &["version"]) || !has("python3", &["--version"]) {
        return skip("the comparison with Vault (install vault and python3)");
    }
    let dir = tempfile::tempdir().unwrap();
    let settings = dir.path().join("vault.hcl");
    let token_file = dir.path().join("token");
    // It would also listen on the next port, which may be reserved for another test.
    fs::write(&settings, "disable_clustering = true\n").unwrap();
    fs::write(&token_file, "root").unwrap();
    let address = free_address();
    let mut server = Command::new("vault");
    server.args(["server", "-dev", "-dev-no-store-token", "-config"]);
    server.arg(settings).arg("-dev-root-token-id=root");
    server.arg(format!("-dev-listen-address={address}"));
    let mut reference = Process::spawn(server.env("HOME", dir.path()));

    let nodes = Nodes::of(1);
    let agent = Agent::start(&granted_application(&nodes, "portal"));
    reference.until("Vault to be ready", |process| {
        process.stdout().contains("Root Token").then_some(())
    });
    let mut compare = Command::new("python3");
    compare.arg(COMPARISON);
    compare.arg(format!("http://{address}")).arg(token_file);
    compare.arg(&agent.address).arg(&agent.token_file);
    let output = compare.output().unwrap();
    // Shown after a failure, and with `--nocapture`.
    eprintln!("{}", String::from_utf8_lossy(&output.stdout));
    assert_prints(output, &[" 0 failed"]);
}

#[test]
#[ignore = "ci: real processes"]
fn the_programs_of_the_manual_and_the_vault_command_work() {
    let nodes = Nodes::of(1);
    let home = granted_application(&nodes, "portal");
    let agent = Agent::start(&home);
    agent.create_key().data();
    check_hvac_status(&agent);
    check_manual(&agent);
    if !has("vault", &["version"]) {
        return skip("the vault command (install vault)");
    }
    check_status_and_transit(&agent);
    check_kv(&agent);

    let socket = home.join("agent.sock");
    let listen = format!("unix:{}", socket.display());
    let on_socket = Agent::run(&home, &mut Agent::command(&home, &listen));
    assert_eq!(on_socket.address, format!("unix://{}", socket.display()));
    let password = vault(&on_socket, "kv get -field=password secret/lab/db");
    assert_eq!(password, "second");
}

/// What programs call before they use a key.
fn check_hvac_status(agent: &Agent) {
    if !has("python3", &["-c", "import hvac"]) {
        return skip("the status by hvac (install python3 and hvac)");
    }
    let program = "import hvac; client = hvac.Client(); \
        print(client.sys.is_initialized(), client.sys.is_sealed(), client.is_authenticated(), \
        client.sys.read_health_status().status_code, \
        client.sys.read_health_status(method='GET')['initialized'])";

    let token = fs::read_to_string(&agent.token_file).unwrap();
    let mut python = client(agent, "python3");
    python
        .args(["-c", program])
        .env("VAULT_TOKEN", token.trim());
    assert_prints(python.output().unwrap(), &["True False True 200 True"]);
}

fn check_manual(agent: &Agent) {
    let folder = tempfile::tempdir().unwrap();
    let node_vault = "require.resolve('node-vault')";
    let compiler = ["--describe-module", "jdk.compiler"];
    let languages = [
        (
            "python3",
            "notes.py",
            has("python3", &["-c", "import hvac"]),
        ),
        ("node", "agent.js", has("node", &["-e", node_vault])),
        ("java", "Agent.java", has("java", &compiler)),
        ("sh", "agent.sh", has("curl", &["--version"])),
    ];
    for (runner, name, is_installed) in languages {
        let program = match name {
            "notes.py" => manual::block("guides/applications.md", "import hvac"),
            example => manual::read(&format!("examples/{example}")),
        };
        fs::write(folder.path().join(name), program).unwrap();
        if !is_installed {
            skip(&format!(
                "{name} (install {runner} and its client of Vault or HTTP)"
            ));
            continue;
        }
        let mut command = client(agent, runner);
        command.arg(name).current_dir(folder.path());
        command.env("VAULT_TOKEN_FILE", &agent.token_file);
        let printed = assert_prints(command.output().unwrap(), &[]);
        assert_eq!(printed.trim_end(), "a note", "{name}");
    }
}

fn check_status_and_transit(agent: &Agent) {
    assert_eq!(vault_json(agent, "status")["sealed"], false);
    let token = vault_json(agent, "token lookup");
    assert_eq!(token["data"]["display_name"], "app:portal");
    let encrypt = "write -field=ciphertext transit/encrypt/notes plaintext=aGk=";
    let ciphertext = vault(agent, encrypt);
    vault(agent, "write -f transit/keys/notes/rotate");
    let version = vault(agent, "read -field=latest_version transit/keys/notes");
    assert_eq!(version, "2");
    let decrypt = format!("write -field=plaintext transit/decrypt/notes ciphertext={ciphertext}");
    assert_eq!(vault(agent, &decrypt), "aGk=");
}

fn check_kv(agent: &Agent) {
    vault(agent, "kv put secret/lab/db user=lab password=first");
    vault(agent, "kv patch secret/lab/db password=second");
    let read = vault_json(agent, "kv get secret/lab/db");
    let expected = json!({"user": "lab", "password": "second"});
    assert_eq!(read["data"]["data"], expected);
    assert_eq!(vault_json(agent, "kv list secret"), json!(["lab/"]));

    vault(
        agent,
        "kv metadata put -max-versions=5 -custom-metadata=owner=lab secret/lab/db",
    );
    vault(agent, "kv delete secret/lab/db");
    let deleted = vault_json(agent, "kv get secret/lab/db")["data"].take();
    assert_eq!(deleted["data"], Value::Null);
    assert_eq!(deleted["metadata"]["custom_metadata"]["owner"], "lab");
    vault(agent, "kv undelete -versions=2 secret/lab/db");
}

/// Runs a command of Vault that must succeed, and whose arguments have no blanks.
fn vault(agent: &Agent, line: &str) -> String {
    output_of(agent, line, "table").trim_end().to_owned()
}

fn vault_json(agent: &Agent, line: &str) -> Value {
    serde_json::from_str(&output_of(agent, line, "json")).unwrap()
}

fn output_of(agent: &Agent, line: &str, format: &str) -> String {
    let mut command = client(agent, "vault");
    command.args(line.split(' ')).env("VAULT_FORMAT", format);
    // It reads its settings from there.
    command.env("HOME", agent.token_file.parent().unwrap());
    let output = command.env("VAULT_TOKEN", &agent.token).output().unwrap();
    assert!(output.status.success(), "vault {line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// A program that calls this agent, whichever Vault or proxy the developer's environment names.
fn client(agent: &Agent, program: &str) -> Command {
    let mut command = Command::new(program);
    command.env("VAULT_ADDR", &agent.address);
    for name in ["VAULT_AGENT_ADDR", "VAULT_NAMESPACE", "VAULT_TOKEN"] {
        command.env_remove(name);
    }
    command.env("no_proxy", "127.0.0.1");
    command
}

const COMPARISON: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/processes/agent/compare_with_vault.py"
);
