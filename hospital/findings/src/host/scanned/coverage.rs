//! Decides whether a scan could have found a result that it lacks. Only then has that ended.

use std::collections::HashSet;

use collector_api::scan::Scanner;
use collector_api::v1::{ImportScanReportRequest, ReportedHost, ScanCoverage};
use common::time::is_future;

use super::result::CheckResult;
use crate::host::port::Transport;
use crate::severity::Severity;

/// What one report has looked for.
pub struct Coverage<'a> {
    stated: Option<&'a ScanCoverage>,
    plugins: HashSet<u32>,
    /// The ids of the checks that have found something on any host.
    finding_checks: HashSet<&'a str>,
    now_ms: u64,
}

/// Why a scan does not show the end of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gap {
    Undated,
    Future,
    Identity,
    Report,
    NotReached,
    Interrupted,
    NoLogin,
    Filter,
    Check,
    Options,
    Port,
    OtherAddress,
}

impl<'a> Coverage<'a> {
    pub fn of(report: &'a ImportScanReportRequest, now_ms: u64) -> Self {
        let results = report.hosts.iter().flat_map(|host| &host.results);
        let positions = results
            .filter(|it| !it.is_fixed)
            .map(|it| it.check as usize);
        let checks = positions.filter_map(|position| report.checks.get(position));
        let stated = report.coverage.as_ref();

        Self {
            stated,
            plugins: stated.iter().flat_map(|it| &it.plugins).copied().collect(),
            finding_checks: checks.map(|check| &*check.id).collect(),
            now_ms,
        }
    }

    /// # Errors
    /// The first reason for which it could not.
    pub(super) fn could_find(&self, host: &ReportedHost, result: &CheckResult) -> Result<(), Gap> {
        let stated = self.stated.ok_or(Gap::Report)?;
        let needed = result.conditions;
        let (_, id) = Scanner::of_subject(&result.check).ok_or(Gap::Check)?;

        let mut hidden = stated.hidden_severities.iter();
        let is_hidden = hidden.any(|level| Severity::of_level(*level) == Some(result.severity))
            || (needed.quality != 0 && needed.quality < stated.quality_min)
            || !(stated.has_other_checks || self.finding_checks.contains(id));
        let has_failed = host.failed_checks.iter().any(|failed| failed == id);
        let has_other_login = host.logins != 0 && needed.logins & !host.logins != 0;
        let has_login = host.is_authenticated && !has_other_login;

        let gaps = [
            (host.time_ms == 0, Gap::Undated),
            (is_future(host.time_ms, self.now_ms), Gap::Future),
            (!host.is_reached, Gap::NotReached),
            (!host.is_complete || has_failed, Gap::Interrupted),
            (needed.needs_login && !has_login, Gap::NoLogin),
            (is_hidden, Gap::Filter),
            (!self.has_selected(stated, id, result), Gap::Check),
            (needed.options & !stated.options != 0, Gap::Options),
            (!has_tested_port(stated, host, result), Gap::Port),
        ];
        match gaps.into_iter().find(|(applies, _)| *applies) {
            Some((_, gap)) => Err(gap),
            None => Ok(()),
        }
    }

    fn has_selected(&self, stated: &ScanCoverage, id: &str, result: &CheckResult) -> bool {
        let is_selected = if self.plugins.is_empty() {
            stated.checks_digest == result.conditions.checks_digest
        } else {
            id.parse().is_ok_and(|id| self.plugins.contains(&id))
        };
        is_selected || self.finding_checks.contains(id)
    }
}

/// A port that was tested and has not answered is closed or blocked.
fn has_tested_port(stated: &ScanCoverage, host: &ReportedHost, result: &CheckResult) -> bool {
    let has_same_ports = stated.ports_digest == result.conditions.ports_digest;
    let Some((transport, number)) = result.port else {
        return true;
    };

    let number = u32::from(number);
    let mut ranges = stated.tcp_ports.iter();
    match transport {
        Transport::Tcp if host.tcp_ports.contains(&number) => true,
        Transport::Tcp => has_same_ports || ranges.any(|it| (it.first..=it.last).contains(&number)),
        Transport::Udp => has_same_ports || host.udp_ports.contains(&number),
    }
}

impl Gap {
    /// A clause for people.
    pub fn reason(self) -> &'static str {
        match self {
            Self::Undated => "the report has no time",
            Self::Future => "the report's time is in the future",
            Self::Identity => {
                "the host may be another one: it has no MAC address, and the device was last seen \
                 at its address over an hour before"
            }
            Self::Report => "the report does not show what the scan has looked for",
            Self::NotReached => "no port of the host has answered",
            Self::Interrupted => {
                "the host's scan or the check has not run to its end, or ports stopped answering"
            }
            Self::NoLogin => {
                "they were found after a login that this scan lacked, or that had a problem"
            }
            Self::Filter => "the report's filter may hide them",
            Self::Check => "this scan may not have run their checks",
            Self::Options => "they were found with options such as thorough tests",
            Self::Port => "this scan may not have tested their ports",
            Self::OtherAddress => "they were found at another address of the device",
        }
    }
}
