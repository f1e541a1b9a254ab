//! What leaves the hospital: a bundle that two operators approve, and classes and answers.

use std::process::Command;

use serde_json::{Value, json};

use crate::archive::send_messages;
use crate::findings::write_advisory;
use crate::harness::{Stack, skip, succeeded, wait_for};
use crate::medallion::{Medallion, PASSWORD, USER};
use crate::policies::entered_with;
use crate::routes::{connect, json_of, run, with_lab};
use crate::servers::mllp;
use crate::typing::{assert_prints, assert_refused};

const PLANTED: [&str; 3] = ["Quixotica", "pump-7", "10.3.0.88"];
const TEXT: &str = "Quixotica/pump-7/10.3.0.88";

/// `stix2_validator --strict`, then MISP's converter.
const READ: &str = "
import sys
from misp_stix_converter import ExternalSTIX2toMISPParser
from stix2 import parse
from stix2validator import ValidationOptions, validate_file
result = validate_file(sys.argv[1], ValidationOptions(strict=True))
assert result.is_valid, result.as_dict()
parser = ExternalSTIX2toMISPParser()
parser.load_stix_bundle(parse(open(sys.argv[1]).read(), allow_custom=True))
parser.parse_stix_bundle()
assert not parser.errors, parser.errors
print(parser.misp_event.to_json())
";

fn planted_in(text: &str) -> usize {
    let text = text.to_lowercase();
    PLANTED
        .iter()
        .filter(|it| text.contains(&it.to_lowercase()))
        .count()
}

fn path(stack: &Stack, name: &str) -> String {
    stack.dir().join(name).display().to_string()
}

fn finding(stack: &Stack, rule: &str) -> String {
    wait_for(rule, || {
        let all = json_of(stack, "finding list --all");
        let found = all.as_array()?.iter().find(|it| it["rule"] == rule)?;
        Some(found["id"].as_str()?.to_owned())
    })
}

/// Enrolls devices with planted texts, and returns the id of their case.
fn plant(stack: &Stack) -> String {
    for (id, model, version) in [
        ("pump-7", "Dosimax", "2.1"),
        ("pump-8", "Dosimax", "autumn"),
        ("pump-9", "Quixotica", "10.3.0.88"),
        ("pump-10", TEXT, "Quixotica"),
    ] {
        let fields = format!("--model {model} --software-version {version} --location {TEXT}");
        json_of(stack, &format!("device add {id} --vendor Norvane {fields}"));
    }
    for (id, application, name) in [
        ("mon-1", "VITALUX", "Vitalux"),
        ("mon-2", "OXI", "Quixotica"),
    ] {
        let message = format!("MSH|^~\\&|{application}|ICU|||20261124||ORU^R01|1|P|2.5\r");
        send_messages(connect(stack, id), &[mllp(&message)]);
        let edit = format!("class edit {id} --name {name} --vendor {TEXT}");
        wait_for("a fingerprint", || {
            run(stack, &edit).status.success().then_some(())
        });
    }
    write_advisory(
        &stack.dir().join("csaf"),
        "NV-1",
        "Dosimax",
        "CVE-2024-1001",
        9.8,
    );
    assert_prints(
        run(stack, &format!("advisory add {}", path(stack, "csaf"))),
        &[],
    );
    let devices = "--device pump-7 --device pump-9 --device pump-10 --device mon-2";
    let open = format!(
        "case open {TEXT} --finding {} {devices}",
        finding(stack, "advisory")
    );
    let case = json_of(stack, &open)["id"].as_str().unwrap().to_owned();
    assert_prints(run(stack, &format!("case note {case} {TEXT}")), &[]);
    for line in [
        format!("case show {case}"),
        "device show pump-10".to_owned(),
    ] {
        assert_eq!(
            planted_in(&assert_prints(run(stack, &line), &[])),
            3,
            "{line}"
        );
    }
    case
}

#[test]
#[ignore = "ci: real processes"]
fn only_approved_bytes_without_hospital_data_leave() {
    let (stack, _lab) = with_lab();
    stack.wait_for_collector();
    let case = plant(&stack);
    let eve = entered_with(&stack, &["--role", "operator", "--as", "security"], "eve");
    let digest = "ab".repeat(32);
    let share = format!(
        "--data-dir {} case share {case} --tlp amber+strict --address 203.0.113.9 \
         --sha256 {digest}",
        eve.display()
    );
    let inner = run(&stack, &format!("{share} --address 10.3.0.88"));
    assert_refused(&inner, "INVALID_ARGUMENT", "never shared");
    let named = run(&stack, &format!("{share} --name pump-7"));
    assert_refused(&named, "INVALID_ARGUMENT", "--name contains");
    let dry = run(&stack, &format!("{share} --dry-run"));
    assert_eq!(planted_in(&String::from_utf8_lossy(&dry.stderr)), 3);
    let bundle = assert_prints(dry, &["Dosimax, version 2.1", "CVE-2024-1001"]);
    assert_eq!(planted_in(&bundle), 0, "{bundle}");
    assert!(!bundle.contains(&format!("{case}\"")) && !bundle.contains("sighting"));

    let file = path(&stack, "bundle.json");
    let to_file = format!("{share} --out {file}");
    let id = request(&stack, &to_file, &bundle, "a file");
    assert!(!stack.dir().join("bundle.json").exists());
    json_of(&stack, &format!("approve {id} --yes"));
    json_of(&stack, "device edit pump-7 --software-version 2.2");
    assert_refused(&run(&stack, &to_file), "CONFLICT", "--as-requested");
    assert_prints(
        run(&stack, &format!("{to_file} --as-requested")),
        &["a file"],
    );
    assert_eq!(std::fs::read_to_string(&file).unwrap(), bundle);
    json_of(&stack, "device edit pump-7 --software-version 2.1");
    let shown = json_of(&stack, &format!("case show {case}")).to_string();
    assert!(shown.contains("\"shared\""), "{shown}");

    std::thread::scope(|scope| {
        scope.spawn(|| other_tools_read(&file, &digest));
        a_server_needs_its_own_approval(&stack, &share, &bundle);
        classes_and_answers_become_proposals(&stack);
    });
    assert_prints(
        run(&stack, &format!("advisory add {file}")),
        &["indicators"],
    );
}

/// Makes a request, which one operator cannot complete. Returns the id of its approval.
fn request(stack: &Stack, line: &str, bundle: &str, destination: &str) -> String {
    for _ in 0..2 {
        let output = run(stack, line);
        assert_refused(&output, "APPROVAL_REQUIRED", "not invited");
        assert!(output.stdout.is_empty());
    }
    let waiting = json_of(stack, "approval list");
    assert_eq!(waiting.as_array().unwrap().len(), 1, "{waiting}");
    let id = waiting[0]["id"].as_str().unwrap();
    let shown = assert_prints(run(stack, &format!("approval show {id}")), &[destination]);
    let letters = |text: &str| text.replace([' ', '\n', '|'], "");
    assert!(letters(&shown).contains(&letters(bundle)), "{shown}");
    id.to_owned()
}

fn other_tools_read(file: &str, digest: &str) {
    let output = Command::new("python3").args(["-c", READ, file]).output();
    let is_missing = |talk: &[u8]| String::from_utf8_lossy(talk).contains("ModuleNotFoundError");
    let Some(output) = output.ok().filter(|it| !is_missing(&it.stderr)) else {
        return skip("bundles in other tools (pip install stix2-validator misp-stix)");
    };
    assert_prints(
        output,
        &["203.0.113.9", digest, "CVE-2024-1001", "tlp:amber+strict"],
    );
}

fn a_server_needs_its_own_approval(stack: &Stack, share: &str, bundle: &str) {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = Medallion::start(dir.path()) else {
        return;
    };
    let url = server.collection_url();
    let password = path(stack, "password");
    let send = format!("{share} --taxii {url} --user {USER} --password-file {password}");
    sys::file::write_atomic(password.as_ref(), b"wrong", 0o600).unwrap();
    let id = request(stack, &send, bundle, "/collections/");
    json_of(stack, &format!("approve {id} --yes"));
    let refused = run(stack, &send);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("without a new approval"));
    assert!(server.objects().is_empty());
    std::fs::write(&password, PASSWORD).unwrap();
    succeeded(&[send.as_str()], run(stack, &send));
    let stored = server.objects();
    let bundle = serde_json::from_str::<Value>(bundle).unwrap();
    for object in bundle["objects"].as_array().unwrap() {
        assert!(stored.iter().any(|it| it["id"] == object["id"]), "{object}");
    }

    // The server already has the marking of this bundle.
    let other = "--address 203.0.113.10";
    let second = assert_prints(run(stack, &format!("{share} {other} --dry-run")), &[]);
    let send = format!("{send} {other}");
    let id = request(stack, &send, &second, "/collections/");
    json_of(stack, &format!("approve {id} --yes"));
    assert_prints(run(stack, &send), &["went to"]);
    let stored = server.objects();
    assert!(stored.iter().any(|it| it["name"] == "203.0.113.10"));
}

fn classes_and_answers_become_proposals(stack: &Stack) {
    let question = finding(stack, "advisory-question");
    let file = path(stack, "classes.json");
    json_of(
        stack,
        &format!("finding answer {question} not-affected --reason {TEXT}"),
    );
    let export = format!("class export --out {file} --allow Vitalux --allow autumn --allow {TEXT}");
    assert_prints(run(stack, &export), &[]);
    let text = std::fs::read_to_string(&file).unwrap();
    assert_eq!(planted_in(&text), 0, "{text}");
    let import = |options: &str| run(stack, &format!("class import {file} {options}"));
    assert_refused(&import("--accept 2"), "INVALID_ARGUMENT", "has decided");

    json_of(stack, "class remove mon-1");
    json_of(stack, &format!("finding reopen {question} --reason test"));
    assert_prints(
        import(""),
        &["does not affect", "is Vitalux", "Accepted: 0."],
    );
    let all = json_of(stack, &format!("class import {file} --accept-all"));
    assert_eq!(all["accepted"], json!([2]), "{all}");
    assert_prints(
        import("--accept 1"),
        &["yours stays: Vitalux", "Accepted: 1."],
    );
    assert_prints(import(""), &["yours stays: not affected"]);
    let decisions = json_of(stack, "finding decisions").to_string();
    assert!(
        decisions.contains("imported from the file with the SHA-256"),
        "{decisions}"
    );
}
