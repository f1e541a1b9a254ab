//! Medians over rounds as a table, with Ward's ratio to the best encrypted peer and its goal.

use super::counts::Counts;
use super::figures::{Column, Figures};
use super::peers::Peer;
use crate::goal::Goal::{self, AtLeast, AtMost};
use crate::goal::{cell, heading, line};

type Row = (&'static str, fn(&Figures) -> f64, Option<Goal>);

#[rustfmt::skip]
const ROWS: [Row; 22] = [
    ("bulk, one stream, Gbit/s", |f| f.bulk_gbit, Some(AtLeast(1.3))),
    ("CPU-seconds a GB", |f| f.cpu_seconds_per_gb, Some(AtMost(0.7))),
    ("1 connection: p50, µs", |f| f.on(1).p50_us, Some(AtMost(1.0))),
    ("1 connection: p99, µs", |f| f.on(1).p99_us, Some(AtMost(1.0))),
    ("64 connections: requests/s", |f| f.on(64).rate, Some(AtLeast(1.1))),
    ("64 connections: CPU a request, µs", |f| f.on(64).cpu_us, Some(AtMost(0.9))),
    ("64 connections: p50, µs", |f| f.on(64).p50_us, None),
    ("64 connections: p99, µs", |f| f.on(64).p99_us, Some(AtMost(1.0))),
    ("512 connections: requests/s", |f| f.on(512).rate, None),
    ("512 connections: p50, µs", |f| f.on(512).p50_us, None),
    ("512 connections: p99, µs", |f| f.on(512).p99_us, Some(AtMost(1.0))),
    ("new connections/s", |f| f.flows_per_second, Some(AtLeast(4.0))),
    ("CPU a new connection, µs", |f| f.cpu_per_flow_us, None),
    ("memory an idle connection, KiB", |f| f.idle_flow_kib, Some(AtMost(0.35))),
    ("devices at once: served in a minute", |f| f.storm_served, None),
    ("devices at once: s until the last", |f| f.storm_seconds, None),
    ("python-hl7, messages/s", |f| f.hl7_per_second, None),
    ("storescu, images/s", |f| f.images_per_second, None),
    ("system calls an HL7 message", |f| calls(f.message), None),
    ("allocations an HL7 message", |f| allocations(f.message), None),
    ("system calls a MiB", |f| calls(f.mebibyte), None),
    ("allocations a MiB", |f| allocations(f.mebibyte), None),
];

fn calls(counts: Option<Counts>) -> f64 {
    counts.map_or(f64::NAN, |counts| counts.calls)
}

fn allocations(counts: Option<Counts>) -> f64 {
    counts.map_or(f64::NAN, |counts| counts.allocations)
}

/// A table in Markdown, without the rows that were not measured.
pub fn markdown(columns: &[Column]) -> String {
    let mut names = vec![""];
    names.extend(columns.iter().map(|column| column.name.as_str()));
    names.extend(["Ward ÷ best", "goal"]);
    let mut text = heading(&names);
    for (label, figure, goal) in ROWS {
        let medians: Vec<f64> = columns.iter().map(|it| it.median(figure)).collect();
        if medians.iter().all(|median| median.is_nan()) {
            continue;
        }
        let mut cells = vec![label.to_owned()];
        cells.extend(medians.into_iter().map(cell));
        cells.extend(goal.map_or_else(Default::default, |goal| {
            let ratio = ratio_to_best(columns, figure, goal);
            [cell(ratio), format!("{goal}: {}", goal.verdict(ratio))]
        }));
        text += &line(cells);
    }
    text
}

/// Of Ward without an archive, to the best of the other products that use TLS.
fn ratio_to_best(columns: &[Column], figure: fn(&Figures) -> f64, goal: Goal) -> f64 {
    let peers = columns.iter().filter(|it| it.peer.is_other_tls_proxy());
    let best = goal.best(peers.map(|column| column.median(figure)));
    let ward = columns.iter().find(|column| column.peer == Peer::Ward);
    ward.map_or(f64::NAN, |ward| ward.median(figure) / best)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(peer: Peer, bulk_gbit: f64, cpu_seconds_per_gb: f64) -> Column {
        let figures = Figures {
            bulk_gbit,
            cpu_seconds_per_gb,
            ..Figures::NONE
        };
        Column {
            name: peer.name().to_owned(),
            peer,
            rounds: vec![figures],
        }
    }

    #[test]
    fn goals_compare_ward_with_the_best_encrypted_peer() {
        let table = markdown(&[
            column(Peer::Splice, 9.0, 0.5),
            column(Peer::Haproxy, 4.0, 3.0),
            column(Peer::Nginx, 3.0, 2.0),
            column(Peer::Ward, 6.0, 1.5),
        ]);
        let rows: Vec<&str> = table.lines().skip(2).collect();
        assert_eq!(rows.len(), 2, "{table}");
        assert!(rows[0].ends_with("| 1.50 | ≥ 1.3: met |"), "{table}");
        assert!(rows[1].ends_with("| 0.75 | ≤ 0.7: missed |"), "{table}");
    }

    #[test]
    fn without_a_peer_no_goal_is_met() {
        let table = markdown(&[column(Peer::Ward, 6.0, 1.5)]);
        assert!(table.contains("≥ 1.3: not measured"), "{table}");
    }
}
