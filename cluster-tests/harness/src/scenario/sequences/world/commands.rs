//! Runs a step as a real command, and reads what Ward reports.

use std::process::Output;

use common::reason::Reason;
use serde_json::Value;

use super::World;
use crate::process::tool::{reason, refusal};
use crate::process::wait;
use crate::scenario::sequences::inline;
use crate::scenario::sequences::layout::{Flow, Traffic};
use crate::scenario::sequences::report::Inconclusive;
use crate::scenario::sequences::step::{Kind, NEWEST_CASE, Step};

/// How a command has ended.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) is_done: bool,
    /// Its standard output, followed by its standard error.
    pub(crate) text: String,
}

impl Outcome {
    /// Of a step that prints nothing, and that nobody can refuse.
    pub(crate) const DONE: Self = Self {
        is_done: true,
        text: String::new(),
    };

    pub(crate) fn of(output: &Output) -> Self {
        let text = [&output.stdout[..], &output.stderr].concat();

        Self {
            is_done: output.status.success(),
            text: String::from_utf8_lossy(&text).into_owned(),
        }
    }
}

impl World {
    /// Runs a command. When this returns, the gateways and the router have applied its change.
    pub(crate) fn execute(&mut self, step: &Step) -> Result<Outcome, Inconclusive> {
        let line = self.command_line(step);
        let needs_rules = matches!(step.kind, Kind::RouteAdd | Kind::DeviceRelease)
            && step.has_argument(inline::DEVICE);
        let output = if needs_rules {
            self.run_until_applied(&line)
        } else {
            self.run_once(&line)
        };
        let Outcome { is_done, text } = Outcome::of(&output);

        if may_be_stored(&output) {
            return Err(Inconclusive(format!(
                "it was neither done nor refused: {text}"
            )));
        }

        if is_done && step.kind == Kind::CaseOpen {
            let case: Value = serde_json::from_slice(&output.stdout).expect("JSON");
            self.newest_case = Some(case["id"].as_str().expect("an id").to_owned());
        }

        self.load_firewall();
        Ok(Outcome { is_done, text })
    }

    /// Whether the inventory shows a flow's device at its present address, and for HL7 its class.
    pub(crate) fn has_observed(&self, flow: &Flow) -> bool {
        let devices = self.read_json(&format!("device list --search {}", flow.device.id));

        let observed = &devices[0]["observed"];
        let lacks_class = flow.traffic == Traffic::Lab && observed["fingerprint"] == "";

        observed["address"] == flow.address.to_string() && !lacks_class
    }

    pub(crate) fn is_called_protected(&self, id: &str) -> bool {
        let devices = self.read_json(&format!("device list --search {id}"));
        let protection = &devices[0]["observed"]["protection"];

        protection == "all_but_last_metre" || protection == "all_the_way"
    }

    /// Whether `ward cluster status` has only good news of nodes, gateways and routes.
    pub(crate) fn is_status_good(&self) -> bool {
        let status = self.read_json("cluster status");

        status["healthy"] == true
            && status["gateway_status"]["state"] == "good"
            && status["route_status"].is_null()
    }

    fn command_line(&self, step: &Step) -> String {
        let mut line = format!("{} {}", step.kind, step.arguments.join(" "));
        if let Some(case) = &self.newest_case {
            line = line.replace(NEWEST_CASE, case);
        }

        if let Some(path) = self.write_input(step) {
            line += &format!(" {path}");
        }
        if WAITING_KINDS.contains(&step.kind) && !line.contains("--wait") {
            line += " --wait=60";
        }
        if step.kind == Kind::CaseOpen {
            line += " --output json";
        }
        line
    }

    /// Writes the file that a step imports, and returns its path.
    fn write_input(&self, step: &Step) -> Option<String> {
        if step.kind == Kind::DiscoveryImport {
            let observed = self
                .network
                .shell("router", "nft -j list table inet ward_discovery");
            return Some(self.write("observed.json", observed));
        }

        (!step.file.is_empty()).then(|| self.write("list.csv", step.file.join("\n") + "\n"))
    }

    /// `ward segment follow` loads the same rules, but up to 40 s after a route's change. Each step
    /// would have to wait that long, or a loss would be blamed on a later step.
    fn load_firewall(&self) {
        let rules = self.run_as_operator("segment export --format nft");
        let file = self.write("segments.nft", rules);

        self.network.shell("router", &format!("nft -f {file}"));
    }

    /// Null if the command prints no JSON, as without the node.
    pub(super) fn read_json(&self, line: &str) -> Value {
        let output = self.run_once(&format!("{line} --output json"));

        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    /// A command ends with an error if a host takes more than a few seconds to load new rules, as
    /// a busy machine does. `line` must be harmless to repeat.
    pub(super) fn run_until_applied(&self, line: &str) -> Output {
        let decided = wait::within(wait::DEADLINE, || {
            Some(self.run_once(line)).filter(|output| !may_be_stored(output))
        });

        decided.unwrap_or_else(|| self.run_once(line))
    }

    pub(super) fn run_once(&self, line: &str) -> Output {
        let run = || self.tool.command().args(line.split_whitespace()).output();

        self.network
            .within("center", run)
            .expect("the tool can be started")
    }
}

/// Whether a command has failed although its change may take effect. No model can follow that.
pub(crate) fn may_be_stored(output: &Output) -> bool {
    let has_crashed = !matches!(output.status.code(), Some(0..=2));
    let is_temporary = reason(output).is_some_and(Reason::may_pass);
    let is_unfinished = refusal(output).is_some_and(|name| name == "NOT_APPLIED");

    has_crashed || is_temporary || is_unfinished
}

/// The commands that take `--wait`.
const WAITING_KINDS: [Kind; 12] = [
    Kind::RouteAdd,
    Kind::RouteEdit,
    Kind::RouteRemove,
    Kind::RouteImport,
    Kind::ServiceAdd,
    Kind::ServiceEdit,
    Kind::ServiceRemove,
    Kind::DeviceMove,
    Kind::DeviceContain,
    Kind::DeviceRevoke,
    Kind::DeviceRetire,
    Kind::CaseContain,
];
