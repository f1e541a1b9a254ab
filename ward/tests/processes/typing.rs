//! Gives input to the tool: through pipes as a script does, or on a pseudo-terminal as a person.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdin, Command, Output, Stdio};
use std::sync::{Arc, Mutex};

use crate::harness::{WARD, skip, succeeded, wait_for};
use crate::nodes::Nodes;

/// Runs a verb as the operator, with these lines on its standard input.
pub(crate) fn with_lines(nodes: &Nodes, arguments: &[&str], lines: &[&str]) -> Output {
    let mut child = spawn(nodes, Command::new(WARD).args(arguments));
    let input: String = lines.iter().map(|line| format!("{line}\n")).collect();
    // A verb that refuses early closes its input; only its output is checked.
    drop(child.stdin.take().unwrap().write_all(input.as_bytes()));
    child.wait_with_output().unwrap()
}

/// Runs `ward seal VERB shares` for 2 of 3. `reply` gets the shares that were printed so far, and
/// returns what is typed back for the last of them.
pub(crate) fn ceremony(
    nodes: &Nodes,
    verb: &[&str],
    reply: impl Fn(&[String]) -> String,
) -> (Vec<String>, Output) {
    let mut command = Command::new(WARD);
    command.arg("seal").args(verb);
    let mut child = spawn(
        nodes,
        command.args(["shares", "--count=3", "--threshold=2"]),
    );
    let mut stdin = child.stdin.take().unwrap();
    let mut stdout = BufReader::new(child.stdout.take().unwrap());
    let mut shares = Vec::new();
    for line in stdout.by_ref().lines().take(3) {
        shares.push(line.unwrap());
        writeln!(stdin, "{}", reply(&shares)).unwrap();
    }
    let mut rest = Vec::new();
    stdout.read_to_end(&mut rest).unwrap();
    let mut output = child.wait_with_output().unwrap();
    output.stdout = rest;
    (shares, output)
}

/// Runs a ceremony without mistakes; returns the shares and the rest of the output.
pub(crate) fn new_shares(nodes: &Nodes, verb: &[&str]) -> ([String; 3], String) {
    let (shares, output) = ceremony(nodes, verb, |shown| shown.last().unwrap().clone());
    let text = String::from_utf8(succeeded(verb, output)).unwrap();
    (shares.try_into().unwrap(), text)
}

/// The share with one other character.
pub(crate) fn mistyped(share: &str) -> String {
    let at = share[..share.len() - 8].rfind(|it: char| it.is_ascii_alphanumeric());
    let at = at.unwrap();
    let other = if &share[at..=at] == "2" { "3" } else { "2" };
    format!("{}{other}{}", &share[..at], &share[at + 1..])
}

/// Asserts that a verb failed as the contract says, with this reason and this text.
#[track_caller]
pub(crate) fn assert_refused(output: &Output, reason: &str, text: &str) {
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(crate::harness::refused(output), reason, "{stderr}");
    assert!(stderr.contains(text), "{text:?} is not in {stderr}");
}

/// Asserts that a verb succeeded and printed these texts; returns its standard output.
#[track_caller]
pub(crate) fn assert_prints(output: Output, texts: &[&str]) -> String {
    let stdout = String::from_utf8(succeeded(texts, output)).unwrap();
    for text in texts {
        assert!(stdout.contains(text), "{text:?} is not in {stdout}");
    }
    stdout
}

fn spawn(nodes: &Nodes, command: &mut Command) -> Child {
    command.env("WARD_HOME", nodes.operator());
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command.stderr(Stdio::piped()).spawn().unwrap()
}

/// A verb on a pseudo-terminal of script(1). Its exit code and the terminal's settings are printed
/// after it.
pub(crate) struct PseudoTerminal {
    script: Child,
    keyboard: ChildStdin,
    screen: Arc<Mutex<Vec<u8>>>,
    /// How much of the screen's bytes `until` has returned.
    position: usize,
}

impl PseudoTerminal {
    /// None where script(1) is missing; the test is then skipped.
    pub(crate) fn run(nodes: &Nodes, arguments: &str) -> Option<Self> {
        if Command::new("script").arg("--version").output().is_err() {
            skip("a pseudo-terminal (install script of util-linux)");
            return None;
        }
        let line = format!("'{WARD}' {arguments}; echo \"exit $?\"; stty -a; echo finished");
        let mut command = Command::new("script");
        command.args([
            "--quiet",
            "--flush",
            "--echo",
            "always",
            "--command",
            &line,
            "/dev/null",
        ]);
        let mut script = spawn(nodes, command.env("SHELL", "/bin/sh"));
        let screen = Arc::new(Mutex::new(Vec::new()));
        let mut stdout = script.stdout.take().unwrap();
        let received = Arc::clone(&screen);
        std::thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = stdout.read(&mut buffer) {
                received.lock().unwrap().extend(&buffer[..count]);
            }
        });
        Some(Self {
            keyboard: script.stdin.take().unwrap(),
            script,
            screen,
            position: 0,
        })
    }

    /// Waits for `text`, and returns what was printed since the last call, up to its end.
    pub(crate) fn until(&mut self, text: &str) -> String {
        let printed = wait_for(text, || {
            let screen = self.screen.lock().unwrap();
            let new = String::from_utf8_lossy(&screen[self.position..]);
            Some(new[..new.find(text)? + text.len()].to_owned())
        });
        self.position += printed.len();
        printed
    }

    pub(crate) fn send(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).unwrap();
    }

    /// Waits for this exit code and a terminal as it was; returns the verb's remaining output.
    pub(crate) fn finish(mut self, code: u8) -> String {
        let rest = self.until("exit ");
        let settings = self.until("finished");
        assert!(settings.starts_with(&code.to_string()), "{rest}{settings}");
        for setting in [" echo ", "\nisig ", " eol = <undef>"] {
            assert!(
                settings.replace("\neol", " eol").contains(setting),
                "{setting}: {settings}"
            );
        }
        rest
    }
}

impl Drop for PseudoTerminal {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let screen = self.screen.lock().unwrap();
            eprintln!("the terminal got {:?}", String::from_utf8_lossy(&screen));
        }
        self.script.kill().unwrap();
        self.script.wait().unwrap();
    }
}
