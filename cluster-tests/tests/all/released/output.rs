//! The JSON of the verbs: each field that the release showed is still there, with the same type.
//!
//! `output.txt` has command lines after `> `, and below each the fields that it showed. In them
//! `@FIELD` is the newest value that was shown under this name, `DIR` a folder of the test, and
//! what follows ` < ` goes to standard input. A line that begins with `until ` changes nothing, and
//! is repeated until it shows its fields.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use cluster_harness::peers::hl7::{AckServer, exchange, message};
use cluster_harness::process::wait;
use cluster_harness::stack::{Plan, Stack};
use common::reason::Reason;
use serde_json::Value;

use crate::released::WARD;

#[test]
fn verbs_show_every_field_that_they_showed() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    let server = AckServer::start();
    let mut plan = Plan::new(WARD, dir.path().join("data")).nodes(1);
    let monitor = plan.route("mon-1", "hl7", server.address);
    let other = plan.route("ct-1", "hl7", server.address);
    let stack = plan.start();
    for (device, id) in [(monitor, "1"), (monitor, "2"), (other, "3")] {
        exchange(device, &message(id, "4711")).expect("an acknowledgement");
    }
    let work = dir.path().join("work");
    fs::create_dir(&work).expect("a folder");
    fs::write(work.join("material"), [7; 32]).expect("a file");
    fs::write(work.join("lab.cedar"), POLICY).expect("a file");
    fs::write(work.join("cases.toml"), CASES).expect("a file");

    // The gateway reports what it archived once its data key is in a segment.
    wait::until("the census of an archived device", || {
        let census = run(stack.dir(), &work, "key census device/mon-1", &[]);
        shapes(&census)
            .contains(".keys[].versions[].gateways[] object")
            .then_some(())
    });

    assert_shown(&stack, &work, "output.txt", &mut Vec::new());
    stack.stop();
}

/// Runs the command lines of a released file; each shows what the file has below it.
pub(super) fn assert_shown(stack: &Stack, work: &Path, name: &str, shown: &mut Vec<Value>) {
    let mut missing = Vec::new();
    for block in blocks(name) {
        let repeated = block.line.strip_prefix("until ");
        let command = repeated.unwrap_or(&block.line);

        let mut now = Vec::new();
        let mut lost = Vec::new();
        wait::within(wait::DEADLINE, || {
            now = run(stack.dir(), work, command, shown);
            lost = block.missing_from(&now);
            (lost.is_empty() || repeated.is_none()).then_some(())
        });

        missing.extend(lost.iter().map(|field| format!("{command}: {field}")));
        shown.extend(now);
    }
    assert!(
        missing.is_empty(),
        "no longer shown:\n{}",
        missing.join("\n")
    );
}

/// The same for a file whose commands only read, with the identity in `home`. Each is repeated:
/// the collector starts after the stack is ready, and the gateways report after that.
pub(super) fn assert_stored(home: &Path, work: &Path, name: &str) {
    for block in blocks(name) {
        let command = &block.line;

        let mut lost = Vec::new();
        wait::within(wait::DEADLINE, || {
            lost = block.missing_from(&run(home, work, command, &[]));
            lost.retain(|field| !EVALUATED_OTHERWISE.contains(&[name, command, field]));
            lost.is_empty().then_some(())
        });
        assert!(lost.is_empty(), "{name}: `{command}` lost {lost:#?}");
    }
}

/// Both are of `old-scan`, which is now resolved on critical devices (ADR 0123).
const EVALUATED_OTHERWISE: [[&str; 3]; 2] = [
    [
        "66aa8d31/stored.txt",
        "finding list --all",
        "[].open_devices = 4",
    ],
    [
        "66aa8d31/stored.txt",
        "finding list --all",
        "[].open_life_support_devices = 2",
    ],
];

/// A command or request of a released file, and what the release showed for it.
pub(super) struct Block {
    pub(super) line: String,
    fields: String,
}

impl Block {
    pub(super) fn lines(&self) -> impl Iterator<Item = &str> {
        self.fields.lines()
    }

    /// The released fields that today's answer lacks.
    pub(super) fn missing_from(&self, answer: &[Value]) -> Vec<&str> {
        let shown = shapes(answer);
        self.lines()
            .filter(|field| !shown.contains(*field))
            .collect()
    }
}

pub(super) fn blocks(name: &str) -> Vec<Block> {
    let text = format!("\n{}", crate::released::text(name));

    let mut blocks = Vec::new();
    for block in text.split("\n> ").skip(1) {
        let (line, fields) = block.split_once('\n').unwrap_or((block, ""));
        blocks.push(Block {
            line: line.to_owned(),
            fields: fields.to_owned(),
        });
    }

    assert!(!blocks.is_empty(), "{name} has no command");
    blocks
}

const POLICY: &str =
    "@id(\"lab\")\npermit(principal, action == Ward::Action::\"Decrypt\", resource);\n";
const CASES: &str = "[[case]]\nas = \"app:portal\"\naction = \"Encrypt\"\nallowed = false\n";

/// Runs a command, and repeats it while its reason is temporary. One that needs an approval prints
/// nothing.
pub(super) fn run(home: &Path, work: &Path, command: &str, shown: &[Value]) -> Vec<Value> {
    let (arguments, input) = command.split_once(" < ").unwrap_or((command, ""));
    let work = work.to_str().expect("a plain name");
    let argument = |argument: &str| match argument.strip_prefix('@') {
        Some(field) => newest(shown, field).unwrap_or_else(|| panic!("{command}: no {field}")),
        None => argument.replace("DIR", work),
    };
    let arguments: Vec<String> = arguments.split_whitespace().map(argument).collect();
    let output = wait::until(command, || {
        let mut ward = Command::new(WARD);
        ward.args(["--output", "json"]).args(&arguments);
        ward.env("WARD_HOME", home).stdin(Stdio::piped());
        ward.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut ward = ward.spawn().expect("the tool can be started");
        let mut stdin = ward.stdin.take().expect("asked for a pipe");
        // One that reads nothing may have ended.
        drop(stdin.write_all(input.as_bytes()));
        drop(stdin);
        let output = ward.wait_with_output().expect("our own child");
        let passes = cluster_harness::process::tool::reason(&output).is_some_and(Reason::may_pass);
        (output.status.success() || !passes).then_some(output)
    });
    let errors = String::from_utf8_lossy(&output.stderr);
    let waits = cluster_harness::process::tool::reason(&output) == Some(Reason::ApprovalRequired);
    assert!(output.status.success() || waits, "{command}: {errors}");
    values(&String::from_utf8_lossy(&output.stdout))
}

/// The JSON values in a text; none where it has something else.
pub(super) fn values(text: &str) -> Vec<Value> {
    let values = serde_json::Deserializer::from_str(text).into_iter();
    values.map_while(Result::ok).collect()
}

fn newest(shown: &[Value], field: &str) -> Option<String> {
    let found = shown.iter().rev().find_map(|value| find(value, field))?;
    Some(
        found
            .as_str()
            .map_or_else(|| found.to_string(), str::to_owned),
    )
}

fn find<'a>(value: &'a Value, field: &str) -> Option<&'a Value> {
    match value {
        Value::Object(fields) => {
            let own = fields.get(field).filter(|value| !value.is_null());
            own.or_else(|| fields.values().find_map(|value| find(value, field)))
        }
        Value::Array(all) => all.iter().find_map(|value| find(value, field)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => None,
    }
}

/// Every field with its type, and as `FIELD = VALUE`, over all elements of a list. A field that is
/// null may get a value.
fn shapes(values: &[Value]) -> BTreeSet<String> {
    let mut shapes = BTreeSet::new();
    values
        .iter()
        .for_each(|value| shape(value, "", &mut shapes));
    shapes
}

fn shape(value: &Value, path: &str, shapes: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => return,
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(all) => {
            all.iter()
                .for_each(|value| shape(value, &format!("{path}[]"), shapes));
            "list"
        }
        Value::Object(fields) => {
            for (name, value) in fields {
                shape(value, &format!("{path}.{name}"), shapes);
            }
            "object"
        }
    };
    if !value.is_array() && !value.is_object() {
        shapes.insert(format!("{path} = {value}"));
    }
    shapes.insert(format!("{path} {kind}").trim_start().to_owned());
}
