//! The tools of releases read an upgraded cluster's archive until its format is switched. After
//! that they fail, and do not show the older part as if it were the whole.

use std::path::Path;
use std::process::Command;

use testkit::builds;

use crate::archive::{joined, listed, message, send_messages};
use crate::harness::{Stack, WARD, free_address, wait_for};
use crate::servers::Server;

#[test]
#[ignore = "release-check: other versions"]
fn released_tools_read_an_archive_until_its_format_is_switched() {
    for release in [builds::FIRST, builds::SECOND, builds::THIRD] {
        let Some(released) = builds::find(release) else {
            continue;
        };
        let mut commands = vec![
            "list",
            "list --device mon-1",
            "stats",
            "gaps",
            "verify",
            "verify --no-kms",
            "export --out export",
        ];
        if release != builds::FIRST {
            commands.push("list --from 2020-01-01");
        }
        upgrade_and_switch(&released, &commands);
    }
}

fn upgrade_and_switch(released: &Path, commands: &[&str]) {
    let server = Server::hl7();
    let monitor = free_address();
    let route = format!("mon-1:hl7@{monitor}={}", server.address);
    let send = |stack: &Stack, number: usize| {
        send_messages(monitor, &[message(number)]);
        wait_for("the message and its answer", || {
            (listed(stack).len() == 2 * number).then_some(())
        });
    };

    let mut stack = Stack::new(&["--nodes", "1", "--route", &route]);
    stack.run_by(released);
    stack.start();
    send(&stack, 1);
    stack.stop();

    stack.run_by(Path::new(WARD));
    stack.start();
    send(&stack, 2);
    assert_exit_codes(&stack, released, commands, 0);

    switch_format(&stack);
    send(&stack, 3);
    assert_exit_codes(&stack, released, commands, 1);

    let sent: Vec<u8> = (1..=3).flat_map(message).collect();
    assert_eq!(joined(&stack, "mon-1", "to-service"), sent);
    assert_exit_codes(&stack, Path::new(WARD), commands, 0);
}

fn switch_format(stack: &Stack) {
    wait_for("the state format that allows the switch", || {
        let switched = stack.ward(&["cluster", "archive-format", "2"]);
        switched.status.success().then_some(())
    });

    let marker = stack.dir().join("core/identity/archive-format");
    wait_for("the core to switch", || marker.exists().then_some(()));
}

/// Runs these commands of `ward archive`, in an empty folder.
fn assert_exit_codes(stack: &Stack, program: &Path, commands: &[&str], expected: i32) {
    let dir = tempfile::tempdir().unwrap();
    for command in commands {
        let mut tool = Command::new(program.canonicalize().unwrap());
        tool.current_dir(&dir).arg("--data-dir").arg(stack.dir());
        tool.arg("archive").args(command.split(' '));

        let output = tool.output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(expected), "{tool:?}: {errors}");
    }
}
