//! Cases from the plan to the closing, also with several people at once.

use std::process::{Output, Stdio};

use crate::harness::Stack;
use crate::policies::entered_with;

const TITLE: &str = "<b>pumps</b>\u{1b}[2J\nforged";
const SKIPPED: &str = "order no-traffic firmware passwords exploited watch inform-ward \
                       hold-archive function-test count-patients";

/// `~` stands for a blank within an argument.
fn arguments(command: &str) -> Vec<String> {
    command.split(' ').map(|it| it.replace('~', " ")).collect()
}

#[track_caller]
fn expect(stack: &Stack, code: i32, command: &str, part: &str) -> String {
    let output = stack.verb(&[]).args(arguments(command)).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let is_expected = output.status.code() == Some(code) && printed.contains(part);
    assert!(is_expected, "{command}: not {code} and {part:?}: {printed}");
    printed
}

fn at_once(stack: &Stack, commands: &[String]) -> Vec<Output> {
    let mut children = Vec::new();
    for command in commands {
        let mut verb = stack.verb(&["--output", "json", "case"]);
        verb.args(arguments(command));
        verb.stdout(Stdio::piped()).stderr(Stdio::piped());
        children.push(verb.spawn().unwrap());
    }
    let ended = children.into_iter().map(|it| it.wait_with_output());
    ended.map(Result::unwrap).collect()
}

#[test]
#[ignore = "ci: real processes"]
fn a_case_runs_from_the_plan_to_its_closing() {
    let stack = &Stack::up(&["--nodes", "1"]);
    expect(stack, 0, "device add pump-7", "");
    expect(stack, 0, "device add pump-8", "");
    expect(
        stack,
        1,
        "case open x --device pump7",
        "did you mean pump-7?",
    );
    expect(stack, 1, "case open x --aware 2999-01-01", "future");
    let drill = open_two_without_a_plan(stack);
    store_the_plan(stack);
    let open = format!("case open {TITLE} --device pump-7");
    let opened = expect(stack, 0, &open, "1 device. Call: lead 4100; clinical 4711");
    let id = opened.split([' ', ':']).nth(1).unwrap();
    work_on(stack, id);
    read_as_viewer(stack, id);
    close_twice_at_once(stack, id);
    close_the_drill(stack, &drill);
}

fn open_two_without_a_plan(stack: &Stack) -> String {
    let open = "open practice --drill --device pump-7,pump-8".to_owned();
    let mut ids = Vec::new();
    for output in at_once(stack, &[open.clone(), open]) {
        assert!(output.status.success(), "{output:?}");
        let case: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        ids.push(case["id"].as_str().unwrap().to_owned());
    }
    assert_ne!(ids[0], ids[1]);
    let shown = expect(stack, 0, &format!("case show {}", ids[0]), "No plan");
    assert!(
        shown.contains("DRILL") && !shown.contains("4711"),
        "{shown}"
    );
    ids.remove(0)
}

fn store_the_plan(stack: &Stack) {
    expect(stack, 1, "case plan", "--example");
    let store = |toml: &[u8]| stack.ward_with(&["case", "plan", "-"], toml).status;
    assert!(store(&stack.ward(&["case", "plan", "--example"]).stdout).success());
    assert!(store(&stack.ward(&["case", "plan"]).stdout).success());
    assert!(!store(b"watch = '1h'").success());
    let example = stack.json(&["case", "plan", "--example"]);
    assert_eq!(stack.json(&["case", "plan"]), example);
}

fn work_on(stack: &Stack, id: &str) {
    let case = |code, verb: &str, rest: &str, part: &str| {
        let command = format!("case {verb} {id} {rest}");
        expect(stack, code, command.trim_end(), part)
    };
    case(0, "take", "lead --for Night~shift", "lead is Night shift");
    let notes: Vec<_> = (0..10).map(|n| format!("note {id} note~{n}")).collect();
    for output in at_once(stack, &notes) {
        assert!(output.status.success(), "{output:?}");
    }
    let shown = stack.json(&["case", "show", id]);
    assert_eq!(shown["title"], TITLE);
    let entries = shown["entries"].as_array().unwrap();
    for text in (0..10).map(|n| format!("note {n}")) {
        assert_eq!(entries.iter().filter(|it| it["text"] == text).count(), 1);
    }
    let shown = case(0, "show", "", "NIS2 early warning is due in 23 h");
    for text in [shown, expect(stack, 0, "case list", id)] {
        assert!(text.contains("<b>pumps</b>"), "{text}");
        assert!(!text.contains('\u{1b}') && !text.contains("\nforged"));
    }
    let contain = format!("device contain pump-7 --level observe --yes --case {id}");
    expect(stack, 0, &contain, "");
    case(1, "edit", "--without-device pump-7 --reason x", "in force");
    case(0, "show", "--step firmware", "pump-7");
    case(1, "done", "firmware yes", "ward case skip");
    case(1, "close", "", "root-cause (open)");
    case(0, "skip", &format!("{SKIPPED} --reason test"), "is skipped");
    case(0, "done", "root-cause --reason a~laptop", "is done");
    case(0, "follow-up", "scan --owner IT --due 30d", "follow-up-1");
}

fn read_as_viewer(stack: &Stack, id: &str) {
    let viewer = entered_with(stack, &["--role", "operator", "--as", "viewer"], "eve");
    for verb in ["list".to_owned(), format!("show {id}")] {
        let command = format!("--data-dir {} case {verb}", viewer.display());
        let shown = expect(stack, 0, &command, "nis2-warning");
        assert!(!shown.contains("pumps"), "{shown}");
    }
    let command = format!("--data-dir {} case timeline {id}", viewer.display());
    expect(stack, 1, &command, "clinical-engineer and auditor");

    // The status is denied too, but a viewer must be able to follow a rotation of the authority.
    let certificate = || std::fs::read(viewer.join("cert.pem")).unwrap();
    let before = certificate();
    let command = format!("--data-dir {} ca status", viewer.display());

    expect(stack, 1, &command, "your own certificate was renewed");
    assert_ne!(certificate(), before);
}

fn close_twice_at_once(stack: &Stack, id: &str) {
    let outputs = at_once(stack, &[format!("close {id}"), format!("close {id}")]);
    let winners: Vec<_> = outputs.iter().filter(|it| it.status.success()).collect();
    assert_eq!(winners.len(), 1, "{outputs:?}");
    let closed: serde_json::Value = serde_json::from_slice(&winners[0].stdout).unwrap();
    assert_eq!(closed["orders"]["remaining"]["pump-7"], "observe");
    expect(stack, 1, &format!("case take {id} lead"), "is closed");
    expect(stack, 0, &format!("case done {id} follow-up-1 yes"), "done");
    expect(stack, 0, "case list", id);
    expect(stack, 0, &format!("case reopen {id} --reason x"), "again");
}

/// The order of pump-7 belongs to the real case, and so stays.
fn close_the_drill(stack: &Stack, id: &str) {
    let contain = format!("device contain pump-8 --level observe --yes --case {id}");
    expect(stack, 0, &contain, "");
    let skip = format!("case skip {id} {SKIPPED} root-cause follow-ups --reason drill");
    expect(stack, 0, &skip, "DRILL");
    let closed = expect(stack, 0, &format!("case close {id}"), "observes 1 device.");
    assert!(!closed.contains("Still open"), "{closed}");
    assert!(!expect(stack, 0, "case list", "--all").contains(id));
    expect(stack, 0, "case list --all", id);
}
