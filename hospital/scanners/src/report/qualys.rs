//! The CSV files of Qualys: the results of one scan, and reports of what is known of each host.

use std::io::BufRead;

use collector_api::scan::{Scanner, cves_in, is_check_id, login, one_line, severity};
use collector_api::v1::{ReportedResult, ScanCheck, ScanCoverage};
use common::error::Error;
use common::time::DAY_MS;
use csv::{ErrorKind, ReaderBuilder, StringRecord};
use ipnet::Ipv4AddrRange;
use jiff::tz::TimeZone;

use super::Reports;
use super::draft::{
    Draft, NO_ANSWER, Omission, Port, SEVERAL_HOSTS, UNREADABLE_RESULT, add_macs, address, digest,
};
use super::input::{Input, Stop};
use super::qualys_columns::{Column, Columns};
use super::times::{Clock, NO_ZONE, Written};
use crate::limits::NAME_CHARS_MAX;

pub(super) fn read(
    input: Input<impl BufRead>,
    separator: u8,
    clock: &Clock,
    reports: &mut Reports,
) -> Result<(), Error> {
    let mut builder = ReaderBuilder::new();
    builder
        .delimiter(separator)
        .has_headers(false)
        .flexible(true);
    let mut rows = builder.from_reader(input);
    let mut row = StringRecord::new();
    let mut table = Table::new(clock);

    let ending = loop {
        rows.get_mut().begin_item();
        match rows.read_record(&mut row) {
            Ok(true) => {}
            Ok(false) => break Ok(()),
            Err(error) => break Err(stop_of(&error)),
        }

        // In joined files, the rows above a header belong to the table below them.
        if table.columns.is_some() && begins_report(&row) {
            let former = std::mem::replace(&mut table, Table::new(clock));
            reports.push(former.finish().finish(clock))?;
        }
        if let Err(stop) = table.add(&row) {
            break Err(stop);
        }
    };

    if table.columns.is_none() && reports.all.is_empty() && ending.is_ok() {
        return Err(Error::invalid(
            "each line of the file is one cell: download the report again, and do not edit it",
        ));
    }
    table.is_damaged |= ending.is_err();
    reports.push(table.finish().finish(clock))?;
    ending.or_else(|stop| reports.stop(rows.position().line(), stop))
}

fn stop_of(error: &csv::Error) -> Stop {
    if let ErrorKind::Io(error) = error.kind() {
        Stop::from(error)
    } else {
        Stop::Damaged
    }
}

fn begins_report(row: &StringRecord) -> bool {
    let first = row
        .get(0)
        .unwrap_or_default()
        .trim_matches(['\u{feff}', '"']);
    address(first).is_none() && (first == "Scan Results" || Columns::of(row.iter()).is_some())
}

struct Table {
    draft: Draft,
    columns: Option<Columns>,
    /// The row before, while the rows above the header are read.
    labels: StringRecord,
    scan: Scan,
    zone: TimeZone,
    lacks_zone: bool,
    /// A date that would be after this has the other order.
    latest_ms: u64,
    /// For each host of the draft.
    hosts: Vec<Host>,
    /// Whether all dates can begin with the month, and with the day.
    orders: [bool; 2],
    has_ambiguous_date: bool,
    /// Whether a host's results follow its informational rows, which then show no end of them.
    has_late_results: bool,
    /// Whether they precede them. A file without results shows neither.
    has_early_results: bool,
    /// The host of the last row, if that is one with a QID.
    last_host: Option<usize>,
    is_in_footer: bool,
    is_damaged: bool,
}

/// What the rows above the header say, if the file has the results of one scan.
#[derive(Default)]
struct Scan {
    launched: BothMs,
    profile: String,
    is_unfinished: bool,
    active_hosts: usize,
}

/// A time if its month is first, and if its day is. Only the whole file shows which it is.
type BothMs = [u64; 2];

#[derive(Default)]
struct Host {
    /// Its network and its NetBIOS name, which tell two hosts with one address apart.
    names: [String; 2],
    time: BothMs,
    /// Of each result.
    times: Vec<BothMs>,
    /// Then no filter has selected some QIDs.
    has_basic_information: bool,
    has_login_problem: bool,
}

impl Table {
    fn new(clock: &Clock) -> Self {
        Self {
            draft: Draft::new(Scanner::Qualys),
            columns: None,
            labels: StringRecord::new(),
            scan: Scan::default(),
            zone: clock.zone.clone(),
            lacks_zone: true,
            latest_ms: clock.now_ms + DAY_MS,
            hosts: Vec::new(),
            orders: [true; 2],
            has_ambiguous_date: false,
            has_late_results: false,
            has_early_results: false,
            last_host: None,
            is_in_footer: false,
            is_damaged: false,
        }
    }

    fn add(&mut self, row: &StringRecord) -> Result<(), Stop> {
        if row.iter().all(|cell| cell.trim().is_empty()) {
            return Ok(());
        }
        self.last_host = None;

        // The API marks where its rows end, and says there whether more are to be fetched.
        let first = row.get(0).unwrap_or_default();
        if first.starts_with("----") || self.is_in_footer {
            self.is_in_footer = self.columns.is_some();
            if first == TRUNCATED {
                self.draft
                    .warn("the API has sent only a part of the hosts: fetch the others too");
            }
            return Ok(());
        }

        let Some(columns) = self.columns.take() else {
            self.columns = Columns::of(row.iter());
            self.add_title_row(row);
            return Ok(());
        };

        let added = self.add_row(&columns, row);
        self.columns = Some(columns);
        added
    }

    /// Such rows come in pairs of labels and values. The first has the time of the download.
    fn add_title_row(&mut self, row: &StringRecord) {
        let labels = std::mem::replace(&mut self.labels, row.clone());
        let zoned = row.iter().filter(|cell| cell.contains("GMT"));
        for written in zoned.filter_map(Written::parse) {
            if let Some(offset) = written.offset {
                (self.zone, self.lacks_zone) = (TimeZone::fixed(offset), false);
            }
            self.note_order(written.both_ms(&self.zone));
        }

        if labels
            .get(0)
            .is_none_or(|first| first.trim() != "Launch Date")
        {
            return;
        }
        for (label, value) in labels.iter().zip(row.iter().map(str::trim)) {
            match label.trim() {
                "Launch Date" => self.scan.launched = self.time(value).unwrap_or_default(),
                "Option Profile" => value.clone_into(&mut self.scan.profile),
                "Status" => self.scan.is_unfinished = value != "Finished",
                "Active Hosts" => self.scan.active_hosts = value.parse().unwrap_or(0),
                _ => {}
            }
        }
    }

    fn add_row(&mut self, columns: &Columns, row: &StringRecord) -> Result<(), Stop> {
        let line = row.position().map_or(0, csv::Position::line);
        let get = |column| columns.get(row, column);
        if get(Column::Qid).is_empty()
            && let Some(omission) = host_without_results(row)
        {
            return self.add_hosts_without_results(get(Column::Address), line, omission);
        }

        // The rest of a row with a stray quotation mark may be a plugin's output, which is secret.
        let is_whole = row.len() >= columns.count
            && row.iter().skip(columns.count).all(str::is_empty)
            && is_qid(get(Column::Qid));
        if !is_whole {
            self.is_damaged = true;
            let name = Some(get(Column::Address)).filter(|name| address(name).is_some());
            let reason = Omission::Refused("the row is cut off or damaged, or has no QID");
            return self.draft.omit(line, name.unwrap_or_default(), reason);
        }

        // An agent lists all addresses of its host, the main one first.
        let addresses = [Column::Address, Column::Ipv6].map(get);
        let names = addresses
            .iter()
            .flat_map(|cell| cell.split([',', ';', ' ']));
        let name = names
            .chain([get(Column::Dns)])
            .find(|name| !["", "-", "'-"].contains(name));
        let name = name.unwrap_or_default();
        let Some(position) = self.host(name, line)? else {
            return Ok(());
        };
        self.last_host = Some(position);
        self.describe_host(position, &get);
        self.add_result(position, line, &get)
    }

    fn host(&mut self, name: &str, line: u64) -> Result<Option<usize>, Stop> {
        let position = self.draft.host(name, line)?;
        self.hosts
            .resize_with(self.draft.hosts().len(), Host::default);
        Ok(position)
    }

    /// The cell has addresses and ranges.
    fn add_hosts_without_results(
        &mut self,
        names: &str,
        line: u64,
        omission: Omission,
    ) -> Result<(), Stop> {
        for name in names.split([',', ';']).map(str::trim) {
            // That scan has reached them, which matters for a device that must not be scanned.
            let was_scanned = omission == NO_RESULTS && self.scan.launched != [0; 2];
            match addresses(name).filter(|_| was_scanned) {
                Some(addresses) => {
                    for address in addresses {
                        self.host(&address.to_string(), line)?;
                    }
                }
                None => self.draft.omit(line, name, omission)?,
            }
        }
        Ok(())
    }

    fn describe_host<'a>(&mut self, position: usize, get: &impl Fn(Column) -> &'a str) {
        let host = &mut self.hosts[position];
        let names = [get(Column::Network), get(Column::NetBios)];
        for (known, name) in host.names.iter_mut().zip(names) {
            if known.is_empty() {
                *known = name.chars().take(NAME_CHARS_MAX).collect();
            } else if !name.is_empty() && !name.starts_with(&**known) {
                self.draft.refuse_host(position, SEVERAL_HOSTS);
            }
        }

        let qid = get(Column::Qid);
        host.has_login_problem |= LOGIN_PROBLEMS.contains(&qid);

        let reported = &mut self.draft.hosts()[position];
        add_macs(&mut reported.macs, get(Column::Mac));
        if reported.hostname.is_empty() {
            reported.hostname = one_line(get(Column::Dns), NAME_CHARS_MAX);
        }
        reported.is_by_agent = get(Column::Tracking).to_uppercase().contains("AGENT");
        if let Some((_, login)) = LOGINS.iter().find(|(own, _)| *own == qid) {
            reported.logins |= login;
        }
        reported.is_authenticated |= reported.is_by_agent || reported.logins != 0;
        reported.is_reached |= reported.is_authenticated || qid == OPEN_TCP_SERVICES;
        reported.is_complete &= !INTERRUPTIONS.contains(&qid);
    }

    fn add_result<'a>(
        &mut self,
        position: usize,
        line: u64,
        get: &impl Fn(Column) -> &'a str,
    ) -> Result<(), Stop> {
        let is_fixed = get(Column::Status).eq_ignore_ascii_case("fixed");
        let time = match get(Column::Fixed) {
            fixed if is_fixed && !fixed.is_empty() => self.time(fixed),
            // Without the time of the fix, it is later than the last detection.
            _ if is_fixed => self.time(get(Column::Detected)).map(just_after),
            _ => self.time(get(Column::Detected)),
        };
        let Some(time) = time else {
            self.draft.refuse_host(position, UNREADABLE_TIME);
            return Ok(());
        };
        let host = &mut self.hosts[position];
        host.time = [0, 1].map(|order| host.time[order].max(time[order]));

        let port = Port::new(get(Column::Port), get(Column::Protocol));
        let reported = &mut self.draft.hosts()[position];
        if !is_fixed {
            port.add_to(reported);
        }

        let kind = get(Column::Type).to_lowercase();
        let is_information = kind == "ig" || kind.starts_with("info");
        host.has_basic_information |= is_information && BASICS.contains(&get(Column::Qid));
        reported.informational += u64::from(is_information || is_fixed);
        if is_information {
            return Ok(());
        }
        self.has_late_results |= host.has_basic_information;
        self.has_early_results |= !host.has_basic_information;
        let Some(severity) = severity_of(get(Column::Severity)) else {
            reported.is_complete = false;
            let name = get(Column::Address);
            return self.draft.omit(line, name, UNREADABLE_RESULT);
        };

        let is_potential = kind == "practice" || kind.starts_with("potential");
        let suffix = if is_potential { " (potential)" } else { "" };
        let check = self.draft.check(ScanCheck {
            id: get(Column::Qid).to_owned(),
            title: format!("{}{suffix}", get(Column::Title)),
            cves: cves_in(get(Column::Cves)),
            solution: get(Column::Solution).to_owned(),
        })?;
        let result = ReportedResult {
            check,
            severity,
            port: port.number,
            is_udp: port.is_udp,
            // Until all rows of the host have shown whether there was a login.
            needs_login: port.number == 0,
            is_fixed,
            ..ReportedResult::default()
        };
        if self.draft.add_result(position, result)? {
            self.hosts[position].times.push(time);
        }
        Ok(())
    }

    /// Zeros for an empty cell, and `None` for one that cannot be read.
    fn time(&mut self, text: &str) -> Option<BothMs> {
        if ["", "-", "'-", "N/A"].contains(&text) {
            return Some([0; 2]);
        }

        let written = Written::parse(text)?;
        if written.offset.is_none() && self.lacks_zone {
            self.draft.assume(NO_ZONE);
        }
        let both = written.both_ms(&self.zone);
        self.note_order(both);
        Some(both)
    }

    fn note_order(&mut self, both: BothMs) {
        self.has_ambiguous_date |= both[0] != both[1];
        for (is_possible, time_ms) in self.orders.iter_mut().zip(both) {
            *is_possible &= time_ms != 0 && time_ms <= self.latest_ms;
        }
    }

    /// The position in [`BothMs`].
    fn order(&mut self) -> usize {
        match self.orders {
            [true, true] if self.has_ambiguous_date => {
                self.draft.assume("dates begin with the month");
                0
            }
            [false, true] => {
                self.draft.assume("dates begin with the day");
                1
            }
            [true, _] | [false, false] => 0,
        }
    }

    fn finish(mut self) -> Draft {
        let order = self.order();
        let has_status = self
            .columns
            .as_ref()
            .is_some_and(|it| it.has(Column::Status));
        let mut unreadable = Vec::new();

        for (position, (reported, host)) in
            self.draft.hosts().iter_mut().zip(&self.hosts).enumerate()
        {
            let time = if host.time == [0; 2] {
                self.scan.launched
            } else {
                host.time
            };
            reported.time_ms = time[order];
            if time != [0; 2] && self.orders == [false; 2] {
                unreadable.push(position);
            }

            for (result, time) in reported.results.iter_mut().zip(&host.times) {
                result.time_ms = time[order];
                result.needs_login &= reported.is_authenticated;
            }
            reported.is_authenticated &= !host.has_login_problem;
            reported.is_complete &= host.has_basic_information;
            // Qualys retains the status until it has tested the same thing again.
            if has_status {
                (reported.is_reached, reported.is_authenticated) = (true, true);
                reported.logins = 0;
            }
        }
        for position in unreadable {
            self.draft.refuse_host(position, CONFLICTING_TIMES);
        }

        // The format has no mark of its end.
        let could_results_follow = self.has_late_results || !self.has_early_results;
        if let Some(position) = self.last_host.filter(|_| could_results_follow) {
            self.draft.hosts()[position].is_complete = false;
            self.draft.warn(NO_END);
        }

        match self.coverage(has_status) {
            Ok(coverage) => self.draft.report.request.coverage = Some(coverage),
            Err(_) if self.hosts.is_empty() => {}
            Err(why) => self.draft.warn(format!(
                "only its rows with the status Fixed resolve findings, since {why}"
            )),
        }
        self.draft
    }

    /// # Errors
    /// Why a result may be missing although its host still has it.
    fn coverage(&self, has_status: bool) -> Result<ScanCoverage, &'static str> {
        if self.is_damaged {
            return Err("the file is cut off or damaged");
        }
        if self.scan.is_unfinished {
            return Err("the scan has not run to its end");
        }
        if self.hosts.len() < self.scan.active_hosts {
            return Err("the file has fewer hosts than the scan has found");
        }
        if !self.hosts.iter().any(|host| host.has_basic_information) {
            return Err("it lacks the usual rows of Information Gathered, and may be filtered");
        }

        let profile = if has_status { "" } else { &self.scan.profile };
        Ok(ScanCoverage {
            has_other_checks: true,
            checks_digest: digest(profile),
            ports_digest: digest(profile),
            ..ScanCoverage::default()
        })
    }
}

/// The last rows name such hosts, with a sentence instead of a QID.
fn host_without_results(row: &StringRecord) -> Option<Omission> {
    row.iter().map(str::to_lowercase).find_map(|status| {
        if status.contains("not scanned") || status.contains("not alive") {
            return Some(NO_ANSWER);
        }
        let phrases = ["no vuln", "no results"];
        phrases
            .iter()
            .any(|it| status.contains(it))
            .then_some(NO_RESULTS)
    })
}

/// Reads an address, or a range such as `10.7.0.1-10.7.0.9`.
fn addresses(name: &str) -> Option<Ipv4AddrRange> {
    let (first, last) = name.split_once('-').unwrap_or((name, name));
    Some(Ipv4AddrRange::new(first.parse().ok()?, last.parse().ok()?))
}

fn is_qid(text: &str) -> bool {
    is_check_id(text) && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn just_after(both: BothMs) -> BothMs {
    both.map(|time_ms| time_ms + u64::from(time_ms != 0))
}

/// Qualys has five levels; its reports for PCI have names.
fn severity_of(text: &str) -> Option<u32> {
    match &*text.to_lowercase() {
        "1" | "2" | "low" => Some(severity::LOW),
        "3" | "medium" | "med" => Some(severity::MEDIUM),
        "4" | "high" => Some(severity::HIGH),
        "5" | "critical" | "urgent" => Some(severity::CRITICAL),
        _ => None,
    }
}

const OPEN_TCP_SERVICES: &str = "82023";

/// What Qualys gathers of nearly every host: its ports, names and system, and the scan's duration.
const BASICS: [&str; 5] = [OPEN_TCP_SERVICES, "6", "45039", "45017", "45038"];

/// The code of the API's warning about its limit of hosts.
const TRUNCATED: &str = "1980";

/// The QIDs that say that a login to Windows or Unix has worked, and that one has failed.
const LOGINS: [(&str, u32); 2] = [("70053", login::SMB), ("38307", login::SSH)];
const LOGIN_PROBLEMS: [&str; 2] = ["105015", "105053"];

/// Those that say that something has interfered with the scan, or that a server stopped answering.
const INTERRUPTIONS: [&str; 2] = ["42432", "86476"];

const NO_RESULTS: Omission = Omission::Skipped("the report has no results for it");
const NO_END: &str = "nothing shows that the file is not cut within its last host, so missing rows \
    resolve nothing of that one: import a report with the column Vuln Status and its fixed rows";
const UNREADABLE_TIME: &str = "a time of it cannot be read: download the report again";
const CONFLICTING_TIMES: &str =
    "the file's dates are in the future, or begin now with the month and now with the day";
