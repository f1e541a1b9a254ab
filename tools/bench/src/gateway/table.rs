//! Medians over rounds as a table, with Ward's ratios to the best encrypted peer and their goals.

use super::counts::Counts;
use super::disk::Disk;
use super::figures::{Column, Figures};
use super::peers::Peer;
use crate::goal::Goal::{self, AtLeast, AtMost};
use crate::goal::{cell, heading, line};

use Reference::{BestPeer, PeerOrDisk};

type Figure = fn(&Figures) -> f64;

/// The goal is that of Ward without an archive.
type Row = (&'static str, Figure, Option<Goal>);

#[rustfmt::skip]
const ROWS: [Row; 33] = [
    ("bulk, one stream, Gbit/s", |f| f.bulk_gbit, Some(AtLeast(1.3))),
    ("CPU-seconds a GB", |f| f.cpu_seconds_per_gb, Some(AtMost(0.7))),
    ("bulk, four streams, Gbit/s", |f| f.four_streams_gbit, None),
    ("1 connection: p50, µs", |f| f.on(1).p50_us, Some(AtMost(1.0))),
    ("1 connection: p99, µs", |f| f.on(1).p99_us, Some(AtMost(1.0))),
    ("paced, during bulk: p50, µs", |f| f.during_bulk_p50_us, None),
    ("paced, during bulk: p99, µs", |f| f.during_bulk_p99_us, None),
    ("paced, after bulk: p99, µs", |f| f.after_bulk_p99_us, None),
    ("the longest request of both, µs", |f| f.mixed_longest_us, None),
    ("that bulk, Gbit/s", |f| f.mixed_gbit, None),
    ("64 connections: requests/s", |f| f.on(64).rate, Some(AtLeast(1.25))),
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
    ("storescu, Gbit/s", |f| f.dicom_gbit, None),
    ("its CPU-seconds a GB", |f| f.dicom_cpu_seconds_per_gb, None),
    ("64 connections: system calls a gateway and exchange", |f| f.calls_per_exchange, None),
    ("copies of a byte", |f| f.byte.map_or(f64::NAN, |it| it.copied), None),
    ("wipes of a byte", |f| f.byte.map_or(f64::NAN, |it| it.wiped), None),
    ("reads of a byte from a file", |f| f.byte.map_or(f64::NAN, |it| it.read_back), None),
    ("system calls an HL7 message", |f| calls(f.message), None),
    ("allocations an HL7 message", |f| allocations(f.message), None),
    ("system calls a MiB", |f| calls(f.mebibyte), None),
    ("allocations a MiB", |f| allocations(f.mebibyte), None),
];

/// What a goal of Ward as installed is a ratio to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reference {
    BestPeer,
    /// The peers store nothing, so [`DISK_SHARE`] of the disk's rate also meets the goal.
    PeerOrDisk,
}

const DISK_SHARE: f64 = 0.9;

/// The goals are for a processor with SHA instructions, unless a row says otherwise.
#[rustfmt::skip]
const INSTALLED: [(&str, Figure, Goal, Reference); 11] = [
    ("bulk, one stream, Gbit/s", |f| f.bulk_gbit, AtLeast(0.85), PeerOrDisk),
    ("the same, goal without SHA instructions", |f| f.bulk_gbit, AtLeast(0.7), PeerOrDisk),
    ("bulk, four streams, Gbit/s", |f| f.four_streams_gbit, AtLeast(0.75), PeerOrDisk),
    ("CPU-seconds a GB", |f| f.cpu_seconds_per_gb, AtMost(1.1), BestPeer),
    ("the same, goal without SHA instructions", |f| f.cpu_seconds_per_gb, AtMost(1.6), BestPeer),
    ("64 connections: requests/s", |f| f.on(64).rate, AtLeast(1.2), BestPeer),
    ("the same, goal without SHA instructions", |f| f.on(64).rate, AtLeast(1.0), BestPeer),
    ("paced, during bulk: p50, µs", |f| f.during_bulk_p50_us, AtMost(1.25), BestPeer),
    ("paced, during bulk: p99, µs", |f| f.during_bulk_p99_us, AtMost(2.0), BestPeer),
    // Latencies beside less bulk cannot be compared.
    ("that bulk, Gbit/s", |f| f.mixed_gbit, AtLeast(0.95), BestPeer),
    ("paced, after bulk: p99, µs", |f| f.after_bulk_p99_us, AtMost(1.5), BestPeer),
];

fn calls(counts: Option<Counts>) -> f64 {
    counts.map_or(f64::NAN, |counts| counts.calls)
}

fn allocations(counts: Option<Counts>) -> f64 {
    counts.map_or(f64::NAN, |counts| counts.allocations)
}

/// Two tables in Markdown, without the rows that were not measured: all figures with the goals of
/// Ward without an archive, and the goals of Ward as installed.
pub fn markdown(columns: &[Column], disk: Disk) -> String {
    format!("{}\n{}", figures(columns), installed_goals(columns, disk))
}

fn figures(columns: &[Column]) -> String {
    let mut names = vec![""];
    names.extend(columns.iter().map(|column| column.name.as_str()));
    names.extend(["archive off ÷ best", "its goal"]);
    let mut text = heading(&names);
    for (label, figure, goal) in ROWS {
        let medians: Vec<f64> = columns.iter().map(|it| it.median(figure)).collect();
        if medians.iter().all(|median| median.is_nan()) {
            continue;
        }
        let mut cells = vec![label.to_owned()];
        cells.extend(medians.into_iter().map(cell));
        cells.extend(goal.map_or_else(Default::default, |goal| {
            let own = median_of(columns, Peer::Ward, figure);
            judged(own / best_peer(columns, figure, goal), goal)
        }));
        text += &line(cells);
    }
    text
}

fn installed_goals(columns: &[Column], disk: Disk) -> String {
    let mut text = heading(&["with the archive", "Ward", "reference", "ratio", "goal"]);
    let mut row = |label: &str, own: f64, reference: f64, goal: Goal| {
        if !own.is_nan() {
            let [ratio, verdict] = judged(own / reference, goal);
            text += &line([label.to_owned(), cell(own), cell(reference), ratio, verdict]);
        }
    };
    for (label, figure, goal, reference) in INSTALLED {
        let own = median_of(columns, Peer::WardObserve, figure);
        let best = best_peer(columns, figure, goal);
        // False where no peer was measured.
        let is_limited = matches!(goal, AtLeast(share) if DISK_SHARE * disk.gbit < share * best);
        if reference == PeerOrDisk && is_limited {
            row(label, own, disk.gbit, AtLeast(DISK_SHARE));
        } else {
            row(label, own, best, goal);
        }
    }
    let p50 = |peer| median_of(columns, peer, |f| f.on(1).p50_us);
    let durable = p50(Peer::WardDurable);
    let floor = p50(Peer::Ward) + disk.sync_us;
    row(
        "durable, 1 connection: p50, µs",
        durable,
        floor,
        AtMost(1.25),
    );
    let gbit = cell(disk.gbit);
    let sync_us = cell(disk.sync_us);
    format!(
        "{text}\nThe disk writes and syncs {gbit} Gbit/s, and one record in {sync_us} µs.\n\
         The reference is the best other TLS proxy; for bulk the disk, if that goal is lower; \
         for durable, Ward with the archive off and one sync."
    )
}

fn judged(ratio: f64, goal: Goal) -> [String; 2] {
    [cell(ratio), format!("{goal}: {}", goal.verdict(ratio))]
}

/// Of the build under test, which precedes those that it is compared with.
fn median_of(columns: &[Column], peer: Peer, figure: Figure) -> f64 {
    let column = columns.iter().find(|column| column.peer == peer);
    column.map_or(f64::NAN, |column| column.median(figure))
}

/// The best of the other products that use TLS.
fn best_peer(columns: &[Column], figure: Figure, goal: Goal) -> f64 {
    let peers = columns.iter().filter(|it| it.peer.is_other_tls_proxy());
    goal.best(peers.map(|column| column.median(figure)))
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
        let table = figures(&[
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
        let table = figures(&[column(Peer::Ward, 6.0, 1.5)]);
        assert!(table.contains("≥ 1.3: not measured"), "{table}");
    }

    #[test]
    fn a_slow_disk_lowers_the_goal_for_bulk_and_replaces_no_peer() {
        let columns = [
            column(Peer::WardObserve, 2.0, 4.0),
            column(Peer::Nginx, 4.0, 2.0),
        ];
        let check = |columns: &[Column], gbit, expected: &str| {
            let table = installed_goals(
                columns,
                Disk {
                    gbit,
                    sync_us: 200.0,
                },
            );
            assert!(table.contains(expected), "{table}");
        };
        check(&columns, 10.0, "| 2.00 | 4.00 | 0.50 | ≥ 0.85: missed |");
        check(&columns, 2.0, "| 2.00 | 2.00 | 1.00 | ≥ 0.9: met |");
        check(&columns, 2.0, "| 4.00 | 2.00 | 2.00 | ≤ 1.1: missed |");
        check(&columns[..1], 2.0, "≥ 0.85: not measured");
    }

    #[test]
    fn durable_is_compared_with_no_archive_and_one_sync() {
        let columns = [(Peer::Ward, 100.0), (Peer::WardDurable, 360.0)].map(|(peer, p50_us)| {
            let mut column = column(peer, 1.0, 1.0);
            column.rounds[0].requests[0].p50_us = p50_us;
            column
        });
        let table = installed_goals(
            &columns,
            Disk {
                gbit: 1.0,
                sync_us: 200.0,
            },
        );
        assert!(
            table.contains("| 360 | 300 | 1.20 | ≤ 1.25: met |"),
            "{table}"
        );
    }
}
