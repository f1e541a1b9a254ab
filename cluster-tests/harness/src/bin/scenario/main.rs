//! Runs a scenario at any size and prints its report; for figures, build with `--release`. `just
//! scenario` calls it, and `planted/run`.

#![expect(clippy::print_stdout, reason = "printing is its job")]

mod archive_size;
mod authority;
mod cluster;
mod contain;
mod edge_failover;
mod fail_modes;
mod hospital;
mod idle_routes;
mod kms_outage;
mod members;
mod outages;
mod recovery;
mod reporting;
mod routes;
mod sequences;
mod siem;
mod soak;
mod stack;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Parser, Subcommand};
use cluster_harness::scenario::contain::Size;
use cluster_harness::scenario::{abuse, failover, histories};

use crate::cluster::FaultGroup;

#[derive(Parser)]
struct Args {
    /// The tool under test.
    #[arg(long, default_value = "target/release/ward")]
    ward: PathBuf,
    #[command(subcommand)]
    scenario: Scenario,
}

#[derive(Subcommand)]
enum Scenario {
    /// python-hl7 on both ends; archive against stream.
    Hl7 {
        /// Messages.
        #[arg(default_value_t = 1000)]
        messages: usize,
    },
    /// DCMTK on both ends, pydicom's files; archive against stream, with a reverse route.
    Dicom {
        /// The most files to send.
        #[arg(default_value_t = 1000)]
        files: usize,
    },
    /// mosquitto on both ends; archive against stream.
    Mqtt {
        /// Messages.
        #[arg(default_value_t = 200)]
        messages: usize,
    },
    /// curl and Python's server on both ends; archive against stream.
    Http {
        /// Bytes of a request's body.
        #[arg(default_value_t = 10_000_000)]
        body: usize,
    },
    /// DCMTK's other clients, pynetdicom, ASTM, iperf3 and ssh, each directly and through the pair.
    Clients,
    /// Planted names on the wire and on disk.
    Wire {
        /// Messages.
        #[arg(default_value_t = 200)]
        messages: usize,
    },
    /// Planted secrets in every input, with everything logged: whether one appears in an output.
    Canaries,
    /// Many keys: rate, memory, restarts, a rebuilt state, a lost disk.
    Keys {
        /// Keys.
        #[arg(default_value_t = 1_000_000)]
        keys: usize,
    },
    /// Scanners at every TLS port, and clients that every port must refuse.
    Tls,
    /// SIGKILL of leader, edge and core in turn, then of everything.
    Kills {
        /// Rounds of three kills.
        #[arg(default_value_t = 5)]
        rounds: usize,
    },
    /// SIGKILL of the core at random moments while devices send; what became of each message.
    Unaccounted {
        /// Messages.
        #[arg(default_value_t = 10_000)]
        messages: usize,
        /// Kills.
        #[arg(long, default_value_t = 50)]
        kills: usize,
        /// Decides when the kills come; random by default.
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Large transfers while the archive's disk fails to sync, is full, and loses power.
    BulkFaults {
        /// Write through the page cache.
        #[arg(long)]
        no_direct_io: bool,
    },
    /// Connections that must last for days: certificates expire, links fail, the core is replaced.
    Days {
        /// Hours.
        #[arg(default_value_t = 72)]
        hours: usize,
        /// Connections of each protocol.
        #[arg(long, default_value_t = 10)]
        connections: usize,
        /// Decides which connection is used when; random by default.
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Slow clients, floods, and no descriptors left, while a device sends messages.
    Abuse {
        /// Connections that are held at a time.
        #[arg(default_value_t = 10_000)]
        clients: usize,
        /// Seconds of each attack.
        #[arg(long, default_value_t = 20)]
        seconds: u64,
    },
    /// DisableKey on one node against Decrypt on the others.
    Disabled {
        /// Rounds with two attempts each.
        #[arg(default_value_t = 100)]
        rounds: usize,
    },
    /// Orders against devices whose flows stream, also with gateways cut off and paused.
    Contain {
        /// Orders without any fault.
        #[arg(default_value_t = 100)]
        rounds: usize,
        /// Flows over eight devices.
        #[arg(default_value_t = 200)]
        flows: usize,
    },
    /// What devices observe, and what is archived of them, during each outage with each fail mode.
    Failmodes,
    /// Clients on all nodes while faults are injected; all checkers over their calls.
    Histories {
        /// How many histories, with consecutive seeds.
        #[arg(default_value_t = 10)]
        histories: u64,
        /// Calls of each.
        #[arg(long, default_value_t = 10_000)]
        calls: usize,
        /// Nodes.
        #[arg(long, default_value_t = 3)]
        nodes: usize,
        /// The first seed; by default WARD_SEED, or a random one.
        #[arg(long)]
        seed: Option<u64>,
        /// Kinds of faults to inject.
        #[arg(
            long,
            alias = "harm",
            value_enum,
            value_delimiter = ',',
            default_value = "processes,members,network,disks,clocks"
        )]
        faults: Vec<FaultGroup>,
        /// Where the files of a history with a violation are saved.
        #[arg(long, alias = "keep", default_value = "target/histories")]
        save_to: PathBuf,
    },
    /// Writes while the leader is killed, paused, and cut off: for how long none is answered.
    Failover {
        /// Rounds of each.
        #[arg(default_value_t = 50)]
        rounds: usize,
        /// Keys that are created first.
        #[arg(long, default_value_t = 10)]
        keys: usize,
    },
    /// Every ending, direct and through the pair.
    Endings {
        /// Rounds of all cases.
        #[arg(default_value_t = 5)]
        rounds: usize,
    },
    /// A generated hospital reports its history to the collector: times, memory and disk.
    Hospital(hospital::Arguments),
    /// A large archive and a long audit log: time and memory of the commands that read them.
    ArchiveSize(archive_size::Arguments),
    /// SIGKILL of rsyslog while the collector sends to it: missing records, duplicates, rate.
    Siem(siem::Arguments),
    /// Hours of messages, KMS calls, queries and rotations: slopes of memory, disk and latency.
    Soak(soak::Arguments),
    /// Rotates the certificate authority under traffic, with released gateways among the others.
    Authority(authority::Arguments),
    /// Generated sequences of commands and outages: is traffic, a key, a record or access lost?
    Sequences(sequences::Arguments),
    /// Kills the KMS after half of many devices were quiet for hours: is everything archived?
    KmsOutage(kms_outage::Arguments),
    /// Many critical routes without traffic: the CPU time of their gateways.
    IdleRoutes(idle_routes::Arguments),
    /// Cuts a device off by one fault after the other: how soon is the cause named?
    Outages {
        /// Only these, such as answer-ar.
        faults: Vec<String>,
    },
    #[command(flatten)]
    Routes(routes::Scenario),
    #[command(flatten)]
    Recovery(recovery::Recovery),
    #[command(flatten)]
    Reporting(reporting::Reporting),
}

fn main() {
    testkit::wait::prefer_precision();

    let Args { ward, scenario } = Args::parse();
    let remedy = "build it (`cargo build --release -p ward`), or give --ward FILE";
    assert!(ward.exists(), "{} is not there: {remedy}", ward.display());

    let dir = tempfile::tempdir().expect("a temporary folder");
    run(scenario, &ward, dir.path());
}

fn run(scenario: Scenario, ward: &Path, dir: &Path) {
    match scenario {
        Scenario::Hl7 { messages } => stack::hl7(ward, dir, messages),
        Scenario::Dicom { files } => stack::dicom(ward, dir, files),
        Scenario::Mqtt { messages } => stack::mqtt(ward, dir, messages),
        Scenario::Http { body } => stack::http(ward, dir, body),
        Scenario::Clients => stack::clients(ward, dir),
        Scenario::Wire { messages } => stack::wire(ward, dir, messages),
        Scenario::Canaries => stack::canaries(ward, dir),
        Scenario::Keys { keys } => cluster::keys(ward, dir, keys),
        Scenario::Tls => stack::tls(ward, dir),
        Scenario::Kills { rounds } => stack::kills(ward, dir, rounds),
        Scenario::Unaccounted {
            messages,
            kills,
            seed,
        } => stack::unaccounted(ward, dir, (messages, kills), or_random(seed)),
        Scenario::BulkFaults { no_direct_io } => stack::bulk_faults(ward, dir, !no_direct_io),
        Scenario::Days {
            hours,
            connections,
            seed,
        } => stack::days(ward, dir, (hours, connections), or_random(seed)),
        Scenario::Abuse { clients, seconds } => {
            let time = Duration::from_secs(seconds);
            stack::abuse(ward, dir, abuse::Size { clients, time });
        }
        Scenario::Disabled { rounds } => stack::disabled(ward, dir, rounds),
        Scenario::Contain { rounds, flows } => {
            contain::contain(ward, dir, Size { rounds, flows });
        }
        Scenario::Failmodes => fail_modes::print(ward, dir),
        Scenario::Histories {
            histories,
            calls,
            nodes,
            seed,
            faults,
            save_to,
        } => {
            let faults = faults.iter().flat_map(|group| group.faults());
            let size = histories::Size {
                seed: or_random(seed),
                nodes,
                calls,
                faults: faults.copied().collect(),
            };
            cluster::histories(ward, dir, &save_to, size, histories);
        }
        Scenario::Failover { rounds, keys } => {
            cluster::failover(ward, dir, failover::Size { rounds, keys });
        }
        Scenario::Endings { rounds } => stack::endings(ward, dir, rounds),
        Scenario::Hospital(arguments) => hospital::run(ward, dir, arguments),
        Scenario::ArchiveSize(arguments) => archive_size::run(ward, dir, &arguments),
        Scenario::KmsOutage(arguments) => kms_outage::run(ward, dir, &arguments),
        Scenario::IdleRoutes(arguments) => idle_routes::run(ward, dir, &arguments),
        Scenario::Outages { faults } => outages::run(ward, dir, &faults),
        Scenario::Authority(arguments) => authority::run(ward, dir, &arguments),
        Scenario::Sequences(arguments) => sequences::run(ward, dir, &arguments),
        Scenario::Siem(arguments) => siem::run(ward, dir, &arguments),
        Scenario::Soak(arguments) => soak::run(ward, dir, &arguments),
        Scenario::Routes(scenario) => routes::run(ward, dir, scenario),
        Scenario::Reporting(scenario) => reporting::run(ward, dir, scenario),
        Scenario::Recovery(scenario) => recovery::run(ward, dir, scenario),
    }
}

/// The given seed, or that of `WARD_SEED`, or a random one.
fn or_random(seed: Option<u64>) -> u64 {
    seed.unwrap_or_else(testkit::random::seed)
}
