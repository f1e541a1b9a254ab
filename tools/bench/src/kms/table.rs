//! Medians over rounds as a table, each row beside its floor, and the goals beside the peer.

use crate::goal::{Goal, cell, heading, line};
use cluster_harness::statistics::median;

/// The figures of one load in one round.
#[derive(Clone, Copy, Debug)]
pub struct Figures {
    /// Calls a second.
    pub rate: f64,
    pub p50_us: f64,
    pub p99_us: f64,
    /// CPU for one call, microseconds: of all nodes, and of the agent where it is called. Of the
    /// echo, which shares its process with the load, it is not known.
    pub cpu_us: Option<f64>,
}

pub struct Row {
    pub name: String,
    pub clients: usize,
    /// The node that was called.
    pub node: &'static str,
    /// One for each round.
    pub rounds: Vec<Figures>,
}

/// The floor of every call.
pub const ECHO: &str = "gRPC echo";
/// Ward's call for a data key.
pub const DATA_KEY: &str = "GenerateDataKey";
/// The same as gateways make it.
pub const STREAM_DATA_KEY: &str = "GenerateDataKey, one stream";
/// Ward's call for a new key.
pub const CREATE_KEY: &str = "CreateKey";
/// The peer's call for a data key: Vault's, or else etcd's linearizable read.
pub const PEER_DATA_KEY: [&str; 2] = ["Vault data key", "etcd get"];
/// The peer's call for a new key: Vault's, or else etcd's durable write.
pub const PEER_CREATE_KEY: [&str; 2] = ["Vault new key", "etcd put"];
/// Vault's call that encrypts a small value.
pub const VAULT_ENCRYPT: &str = "Vault encrypt";
/// Vault's request for a data key, sent to `ward agent`.
pub const AGENT_DATA_KEY: &str = "Agent data key";
/// Vault's request to encrypt, sent to `ward agent`.
pub const AGENT_ENCRYPT: &str = "Agent encrypt";

/// Ward's rate with many clients, as a ratio to the peer's.
const RATE_GOALS: [(&str, &[&str], Goal); 5] = [
    (DATA_KEY, &PEER_DATA_KEY, Goal::AtLeast(4.0)),
    (STREAM_DATA_KEY, &PEER_DATA_KEY, Goal::AtLeast(4.0)),
    (CREATE_KEY, &PEER_CREATE_KEY, Goal::AtLeast(5.0)),
    (AGENT_DATA_KEY, &[PEER_DATA_KEY[0]], Goal::AtLeast(2.0)),
    (AGENT_ENCRYPT, &[VAULT_ENCRYPT], Goal::AtLeast(2.0)),
];

/// The median wait of one client for a data key, in ms.
const WAIT_GOAL: Goal = Goal::AtMost(1.0);

impl Row {
    fn median(&self, figure: impl Fn(&Figures) -> f64) -> f64 {
        median(self.rounds.iter().map(figure))
    }
}

/// Two tables in Markdown: all rows, and the goals.
pub fn markdown(rows: &[Row]) -> String {
    let mut text = heading(&[
        "",
        "clients",
        "node",
        "calls/s",
        "p50 µs",
        "p99 µs",
        "CPU µs/call",
        "× echo",
    ]);
    for row in rows {
        let echo = find(rows, ECHO, row.clients > 1).map_or(f64::NAN, rate);
        let figures = [
            rate(row),
            row.median(|it| it.p50_us),
            row.median(|it| it.p99_us),
            row.median(|it| it.cpu_us.unwrap_or(f64::NAN)),
            rate(row) / echo,
        ];
        let names = [row.name.clone(), row.clients.to_string(), row.node.into()];
        text += &line(names.into_iter().chain(figures.map(cell)));
    }
    text + "\n" + &goals(rows)
}

fn goals(rows: &[Row]) -> String {
    let mut text = heading(&["", "measured", "goal"]);
    let mut add = |name: String, value: f64, goal: Goal| {
        text += &line([
            name,
            cell(value),
            format!("{goal}: {}", goal.verdict(value)),
        ]);
    };
    for (name, peers, goal) in RATE_GOALS {
        let peer = peers.iter().find_map(|peer| find(rows, peer, true));
        if let (Some(own), Some(peer)) = (find(rows, name, true), peer) {
            add(
                format!("{name} ÷ {}", peer.name),
                rate(own) / rate(peer),
                goal,
            );
        }
    }
    for name in [DATA_KEY, STREAM_DATA_KEY] {
        if let Some(own) = find(rows, name, false) {
            let wait_ms = own.median(|it| it.p50_us) / 1e3;
            add(format!("{name}: one client's p50, ms"), wait_ms, WAIT_GOAL);
        }
    }
    text
}

/// The first row of this name, which is the leader's.
fn find<'a>(rows: &'a [Row], name: &str, has_many_clients: bool) -> Option<&'a Row> {
    let is_it = |row: &&Row| row.name == name && (row.clients > 1) == has_many_clients;
    rows.iter().find(is_it)
}

fn rate(row: &Row) -> f64 {
    row.median(|it| it.rate)
}
