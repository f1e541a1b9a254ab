//! The tutorial, as a reader types it. Only its ports differ.

use std::process::Output;

use testkit::manual;

use crate::harness::{Stack, free_address, succeeded, wait_for};
use crate::test_message::Receiver;

/// A command of the page, without `$ ward`, and the lines that the page shows below it.
struct Step {
    command: String,
    shown: Vec<String>,
}

#[test]
#[ignore = "ci: real processes"]
fn each_command_succeeds_and_prints_what_the_page_shows() {
    let stack = Stack::up(&["--nodes", "1"]);
    let receiver = Receiver::start();
    let page = manual::read("start/tutorial.md")
        .replace("127.0.0.1:6661", &receiver.address.to_string())
        .replace("127.0.0.1:2575", &free_address().to_string());

    let steps = steps(&page);
    let [up, receive, typed @ ..] = &steps[..] else {
        panic!("the tutorial has too few commands");
    };
    assert_eq!(up.command, "up");
    assert_eq!(receive.command, "test-message receive 6661");
    assert!(typed.len() >= 9, "{} commands", typed.len());

    let mut object_id = String::new();
    for step in typed {
        let command = step.command.replace("OBJECT_ID", &object_id);
        let arguments: Vec<_> = command.split(' ').collect();

        match arguments[..] {
            // In a pipe it prints JSON.
            ["archive", "list"] => object_id = first_object(&stack),
            // The collector learns of the answer a moment later.
            ["device", "diagnose", _] => {
                let is_as_shown = || lacks(&stack.ward(&arguments), step).is_none();
                wait_for("the diagnosis", || is_as_shown().then_some(()));
            }
            _ => {
                let output = stack.ward(&arguments);
                assert_eq!(lacks(&output, step), None, "{command}: {output:?}");
                succeeded(&arguments, output);
            }
        }
    }
    assert_eq!(receiver.printed().matches("answered AA").count(), 1);
}

fn steps(page: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    for block in manual::blocks(page) {
        let mut lines = block.lines();
        if let Some(command) = lines.next().and_then(|it| it.strip_prefix("$ ward ")) {
            steps.push(Step {
                command: command.to_owned(),
                shown: lines.map(str::to_owned).collect(),
            });
        }
    }
    steps
}

fn first_object(stack: &Stack) -> String {
    wait_for("the message in the archive", || {
        let listed = stack.ward(&["archive", "list"]).stdout;
        let first = listed.split(|byte| *byte == b'\n').next()?;
        let object: serde_json::Value = serde_json::from_slice(first).ok()?;
        object["object_id"].as_str().map(str::to_owned)
    })
}

/// A line that the page shows and the output lacks. Lines with a time or an id are not compared.
fn lacks<'a>(output: &Output, step: &'a Step) -> Option<&'a str> {
    let printed = [&output.stdout[..], &output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);

    // A pipe gets the whole name of an identity.
    let printed = printed.replace("spiffe://ward.local/operator/", "operator:");

    let varies = |line: &str| {
        ["2027", "TEST-A", " ago"]
            .iter()
            .any(|it| line.contains(it))
    };
    let mut shown = step.shown.iter().map(String::as_str);
    shown.find(|line| !varies(line) && !printed.contains(line))
}
