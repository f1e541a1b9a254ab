//! What is measured of one pair in one round. What was not measured is not a number.

use super::byte_counts::ByteCounts;
use super::counts::Counts;
use super::peers::Peer;
use cluster_harness::statistics::median;

/// The numbers of persistent connections that send requests.
pub const CONNECTIONS: [usize; 4] = [1, 8, 64, 512];

/// One product, in all rounds.
pub struct Column {
    pub name: String,
    pub peer: Peer,
    /// One for each round.
    pub rounds: Vec<Figures>,
}

/// The figures of one pair in one round.
#[derive(Clone, Copy)]
pub struct Figures {
    /// One stream, Gbit/s.
    pub bulk_gbit: f64,
    /// CPU seconds of both halves for a GB of it.
    pub cpu_seconds_per_gb: f64,
    /// Four streams of one device together, Gbit/s.
    pub four_streams_gbit: f64,
    /// One for each of [`CONNECTIONS`].
    pub requests: [RequestFigures; CONNECTIONS.len()],
    /// A monitor's paced requests while a scanner sends bulk.
    pub during_bulk_p50_us: f64,
    pub during_bulk_p99_us: f64,
    /// The same right after that bulk.
    pub after_bulk_p99_us: f64,
    /// The longest request of both.
    pub mixed_longest_us: f64,
    /// The rate of that bulk.
    pub mixed_gbit: f64,
    /// Connect, request, answer, close.
    pub flows_per_second: f64,
    /// CPU of both halves for each of those, microseconds.
    pub cpu_per_flow_us: f64,
    /// Memory of both halves for each idle flow, KiB.
    pub idle_flow_kib: f64,
    /// Many devices connect at once: how many are served within a minute.
    pub storm_served: f64,
    /// Seconds until the last of them is.
    pub storm_seconds: f64,
    /// Messages and answers a second of python-hl7, on one connection.
    pub hl7_per_second: f64,
    /// Images by DCMTK's storescu, in one association, Gbit/s.
    pub dicom_gbit: f64,
    /// CPU seconds of both halves for a GB of them.
    pub dicom_cpu_seconds_per_gb: f64,
    /// The system calls of one half for a request and its answer, on 64 connections.
    pub calls_per_exchange: f64,
    /// What both halves do with a byte of bulk.
    pub byte: Option<ByteCounts>,
    /// What both halves do for an HL7 message and its answer.
    pub message: Option<Counts>,
    /// What both halves do for a MiB.
    pub mebibyte: Option<Counts>,
}

/// One request after the other on each of some connections.
#[derive(Clone, Copy)]
pub struct RequestFigures {
    /// Requests a second, of all connections.
    pub rate: f64,
    pub p50_us: f64,
    pub p99_us: f64,
    /// CPU of both halves for a request and its answer, microseconds.
    pub cpu_us: f64,
}

impl Column {
    /// The median of a figure over the rounds.
    pub fn median(&self, figure: impl Fn(&Figures) -> f64) -> f64 {
        median(self.rounds.iter().map(figure))
    }
}

impl Figures {
    pub const NONE: Self = Self {
        bulk_gbit: f64::NAN,
        cpu_seconds_per_gb: f64::NAN,
        four_streams_gbit: f64::NAN,
        requests: [RequestFigures::NONE; CONNECTIONS.len()],
        during_bulk_p50_us: f64::NAN,
        during_bulk_p99_us: f64::NAN,
        after_bulk_p99_us: f64::NAN,
        mixed_longest_us: f64::NAN,
        mixed_gbit: f64::NAN,
        flows_per_second: f64::NAN,
        cpu_per_flow_us: f64::NAN,
        idle_flow_kib: f64::NAN,
        storm_served: f64::NAN,
        storm_seconds: f64::NAN,
        hl7_per_second: f64::NAN,
        dicom_gbit: f64::NAN,
        dicom_cpu_seconds_per_gb: f64::NAN,
        calls_per_exchange: f64::NAN,
        byte: None,
        message: None,
        mebibyte: None,
    };

    /// The requests on so many connections.
    pub fn on(&self, connections: usize) -> RequestFigures {
        let at = CONNECTIONS.iter().position(|it| *it == connections);
        at.map_or(RequestFigures::NONE, |at| self.requests[at])
    }
}

impl RequestFigures {
    const NONE: Self = Self {
        rate: f64::NAN,
        p50_us: f64::NAN,
        p99_us: f64::NAN,
        cpu_us: f64::NAN,
    };
}
