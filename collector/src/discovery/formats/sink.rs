//! Where the readers of all formats put their rows.

use std::collections::HashMap;
use std::net::IpAddr;

use common::time::is_future;
use findings::host::{Sighting, Source, Watched};
use jiff::Timestamp;
use jiff::tz::Offset;
use strum::IntoStaticStr;

use crate::discovery::account::{Account, Omission};
use crate::limits::{HOSTS_MAX, IMPORT_AHEAD_MAX_MS};

/// The tool that has written a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Format {
    Nftables,
    Nmap,
    Zeek,
    Suricata,
}

/// The hosts of one row: one, or both ends of a connection.
pub(super) type Row = Result<Vec<Sighting>, Omission>;

/// Stores the hosts of the row in a line.
type Store<'a> = &'a mut dyn FnMut(u64, Vec<Sighting>) -> Result<(), Omission>;

pub(in crate::discovery) struct Sink<'a> {
    pub(super) now_ms: u64,
    pub(super) summary: Summary,
    /// Where the current record begins.
    pub(super) line: u64,
    /// How many wrappers surround the current record. Lines within a wrapper are not counted.
    pub(super) depth: usize,
    store: Store<'a>,
    is_stored: &'a dyn Fn(IpAddr) -> bool,
}

/// What a file has besides the rows that were stored.
#[derive(Debug, Default)]
pub(in crate::discovery) struct Summary {
    /// In the order of their first rows.
    pub(in crate::discovery) formats: Vec<Format>,
    pub(in crate::discovery) account: Account,
    /// When a tool saw a host, and had nothing to report.
    pub(in crate::discovery) watched: HashMap<IpAddr, Watched>,
}

impl<'a> Sink<'a> {
    /// `is_stored` selects the hosts of a log.
    pub(in crate::discovery) fn new(
        now_ms: u64,
        store: Store<'a>,
        is_stored: &'a dyn Fn(IpAddr) -> bool,
    ) -> Self {
        Self {
            now_ms,
            summary: Summary::default(),
            line: 0,
            depth: 0,
            store,
            is_stored,
        }
    }

    pub(super) fn recognise(&mut self, format: Format) {
        if !self.summary.formats.contains(&format) {
            self.summary.formats.push(format);
        }
    }

    /// Stores a row of the current line, or accounts for it.
    pub(super) fn push(&mut self, row: Row) {
        if let Err(omission) = row.and_then(|hosts| (self.store)(self.line, hosts)) {
            self.summary.account.omit(self.line, omission);
        }
    }

    pub(super) fn refuse(&mut self, reason: &'static str) {
        self.push(Err(Omission::Refused(reason)));
    }

    pub(super) fn assume(&mut self, assumption: &'static str) {
        self.summary.account.assume(assumption);
    }

    /// Counts the lines of a text that was read.
    pub(super) fn advance(&mut self, text: &str) {
        if self.depth == 0 {
            self.line = self.line.saturating_add(text.matches('\n').count() as u64);
        }
    }

    pub(super) fn mark_watched(&mut self, source: Source, address: IpAddr, time_ms: u64) {
        let watched = &mut self.summary.watched;
        let address = address.to_canonical();
        if (self.is_stored)(address)
            && (watched.len() < HOSTS_MAX || watched.contains_key(&address))
        {
            watched
                .entry(address)
                .or_default()
                .add(source, (time_ms, time_ms));
        }
    }

    /// Reads a time in ISO 8601, or since 1970.
    pub(super) fn time_ms(&mut self, text: &str) -> Result<u64, Omission> {
        let time_ms = match text.parse() {
            Ok(number) => self.unix_time_ms(number),
            Err(_) => self.iso_time_ms(text),
        };
        let time_ms = time_ms.ok_or(Omission::Refused(
            "it has no time in ISO 8601 or since 1970",
        ))?;
        if time_ms.saturating_sub(self.now_ms) > IMPORT_AHEAD_MAX_MS {
            return Err(Omission::Refused(
                "its time is more than a day in the future: check the clocks",
            ));
        }
        if is_future(time_ms, self.now_ms) {
            self.assume("times up to a day in the future mean now");
        }
        Ok(time_ms.min(self.now_ms))
    }

    /// The size of the number gives its unit, for all dates from 1974 to 5000.
    fn unix_time_ms(&mut self, number: f64) -> Option<u64> {
        let (per_ms, unit) = match number {
            1.0..1e11 => return Some((number * 1e3) as u64),
            1e11..1e14 => (1.0, "times are in milliseconds"),
            1e14..1e17 => (1e3, "times are in microseconds"),
            1e17..1e20 => (1e6, "times are in nanoseconds"),
            _ => return None,
        };
        self.assume(unit);
        Some((number / per_ms).round() as u64)
    }

    fn iso_time_ms(&mut self, text: &str) -> Option<u64> {
        let joined = || {
            text.replace(" +", "+")
                .replace(" -", "-")
                .replace(" UTC", "Z")
        };
        let time = text.parse::<Timestamp>().or_else(|_| joined().parse());
        let time = time.ok().or_else(|| {
            let time = Offset::UTC.to_timestamp(text.parse().ok()?).ok()?;
            self.assume("times without an offset are in UTC");
            Some(time)
        })?;
        common::time::to_ms(time)
    }
}
