//! What the commands and the console's pages say of the monitor.

use std::path::Path;
use std::thread;

use serde_json::Value;

use crate::console::Console;
use crate::process::tool::Tool;

pub(super) struct Views {
    tool: Tool,
    console: Console,
}

impl Views {
    pub(super) fn open(tool: &Tool, dir: &Path) -> Self {
        let program = tool.program.clone();
        let operator = tool.operator.clone();
        Self {
            tool: Tool { program, operator },
            console: Console::open(tool, dir),
        }
    }

    /// The diagnosis, and whether each view calls the monitor well.
    pub(super) fn read(&self) -> (String, Vec<(&'static str, bool)>) {
        let lines = [
            "diagnose mon-1",
            "describe mon-1",
            "list --search mon-1",
            "list --search mon-1 --output json",
        ];
        // Together, because each may wait for a process that is frozen.
        let [diagnosis, described, listed, listed_json] = thread::scope(|scope| {
            let commands = lines.map(|line| scope.spawn(move || self.device_command(line)));
            commands.map(|command| command.join().expect("it does not panic"))
        });
        let listed_json: Value = serde_json::from_str(&listed_json).unwrap_or_default();
        let page = |path: &str| self.console.get(path);
        let device = page("device?id=mon-1");
        let overview = page("overview");
        let is_good = |state: &str| ["active", "new"].contains(&state);
        let is_flagged = overview["attention"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|item| {
                item["ids"][0] == "mon-1"
                    && !["new", "unnamed"].iter().any(|kind| item["kind"] == *kind)
            });
        let table = page(
            "devices?selection=%7B%22query%22:%7B%22search%22:%22mon-1%22%7D,%22limit%22:9%7D",
        );
        let opinions = vec![
            ("diagnose", diagnosis.contains("gets through")),
            ("describe", described.contains("gets through")),
            ("list", listed.split_whitespace().any(is_good)),
            (
                "list as JSON",
                listed_json[0]["observed"]["gets_through"] == true,
            ),
            ("device page", device["diagnosis"]["cause"] == "none"),
            (
                "table",
                table["rows"][0]["state"].as_str().is_some_and(is_good),
            ),
            (
                "overview",
                overview["totals"]["devices"] == 2 && !is_flagged,
            ),
        ];
        (diagnosis, opinions)
    }

    /// Its output, or its error.
    fn device_command(&self, line: &str) -> String {
        let output = self
            .tool
            .command()
            .arg("device")
            .args(line.split(' '))
            .output();
        let output = output.expect("the tool can be started");
        let text = if output.status.success() {
            output.stdout
        } else {
            output.stderr
        };
        String::from_utf8_lossy(&text).into_owned()
    }
}
