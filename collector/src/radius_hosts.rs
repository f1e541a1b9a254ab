//! The last report of each RADIUS host, and the sessions of its accounting. None of it is stored:
//! after a restart, the hosts send it again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use collector_api::v1::{RadiusHost, ReportRadiusRequest, ReportRadiusResponse, SwitchSession};
use common::error::Error;
use prost::Message;
use segments::limits::{SESSION_BYTES_MAX, SESSIONS_MAX};
use segments::vlan::{Mac, Sessions};

use crate::limits::{
    FIREWALL_REPORT_AGE_MAX, FIREWALL_RETENTION, RADIUS_HOST_BYTES_MAX, RADIUS_HOSTS_MAX,
};

#[derive(Default)]
pub(crate) struct RadiusHosts(Mutex<Reports>);

#[derive(Default)]
struct Reports {
    hosts: BTreeMap<String, Noted>,
    /// Of all hosts, by the collector's clock.
    sessions: Sessions,
    /// The addresses that share a port, by `sessions` or by what any one host knows.
    on_shared_ports: BTreeSet<Mac>,
    /// It grows whenever a session or an order changes.
    version: u64,
}

struct Noted {
    at: Instant,
    report: RadiusHost,
    /// By the host's own clock. `None` until it has sent all.
    sessions: Option<Sessions>,
    /// How far the collector's clock is ahead of the host's.
    offset_ms: i64,
}

impl RadiusHosts {
    pub(crate) fn note(
        &self,
        id: String,
        request: ReportRadiusRequest,
        (now, now_ms): (Instant, u64),
    ) -> Result<ReportRadiusResponse, Error> {
        let mut reports = self.lock();
        reports.check(&id, &request)?;

        let former = reports.hosts.remove(&id);
        let report = request.host.unwrap_or_default();
        let has_changed = !request.sessions.is_empty()
            || former
                .as_ref()
                .is_none_or(|it| it.report.orders != report.orders);

        let mut sessions = former.and_then(|it| it.sessions);
        if request.has_all_sessions {
            sessions = Some(Sessions::default());
        }
        if let Some(known) = &mut sessions {
            let changed = request.sessions.into_iter();
            known
                .0
                .extend(changed.filter_map(|it| Some((Mac::parse(&it.mac)?, it))));
        }

        // A host that has forgotten sessions to stay within the limit sends the rest anew.
        let sessions = sessions.filter(|known| known.0.len() <= SESSIONS_MAX);
        let needs_all_sessions = sessions.is_none();
        let offset_ms = now_ms.wrapping_sub(request.now_ms).cast_signed();
        let noted = Noted {
            at: now,
            report,
            sessions,
            offset_ms,
        };
        reports.hosts.insert(id.clone(), noted);
        if has_changed || request.has_all_sessions {
            reports.merge();
        }

        Ok(ReportRadiusResponse {
            needs_all_sessions,
            shared_ports: reports.ports_lacked_by(&reports.hosts[&id]),
        })
    }

    pub(crate) fn list(&self, now: Instant, now_ms: u64) -> Vec<RadiusHost> {
        let mut reports = self.lock();
        let age_of = |noted: &Noted| now.saturating_duration_since(noted.at);

        let count = reports.hosts.len();
        reports
            .hosts
            .retain(|_, noted| age_of(noted) < FIREWALL_RETENTION);
        if reports.hosts.len() != count {
            reports.merge();
        }

        let hosts = reports.hosts.iter().map(|(id, noted)| {
            let mut host = RadiusHost {
                id: id.clone(),
                reported_ms: now_ms.saturating_sub(age_of(noted).as_millis() as u64),
                reporting: age_of(noted) <= FIREWALL_REPORT_AGE_MAX,
                ..noted.report.clone()
            };
            for session in host.orders.iter_mut().flat_map(|order| &mut order.session) {
                *session = shifted(session, noted.offset_ms);
            }
            host
        });
        hosts.collect()
    }

    /// The latest of each MAC address, and the hosts that have sent all theirs and have no fault.
    pub(crate) fn sessions(&self) -> (Sessions, Vec<String>) {
        let reports = self.lock();
        let hosts = reports.hosts.iter();
        let hosts = hosts.filter(|(_, it)| it.sessions.is_some() && it.report.error.is_empty());

        (
            reports.sessions.clone(),
            hosts.map(|(id, _)| id.clone()).collect(),
        )
    }

    /// It changes with what findings are made of.
    pub(crate) fn version(&self) -> u64 {
        self.lock().version
    }

    fn lock(&self) -> MutexGuard<'_, Reports> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reports {
    fn check(&self, id: &str, request: &ReportRadiusRequest) -> Result<(), Error> {
        let has_capacity = self.hosts.len() < RADIUS_HOSTS_MAX || self.hosts.contains_key(id);
        let report_bytes = request.host.as_ref().map_or(0, Message::encoded_len);
        let mut sessions = request.sessions.iter();

        if has_capacity
            && report_bytes <= RADIUS_HOST_BYTES_MAX
            && sessions.len() <= SESSIONS_MAX
            && sessions.all(|session| session.encoded_len() <= SESSION_BYTES_MAX)
        {
            return Ok(());
        }
        Err(Error::invalid(format!(
            "the collector notes {RADIUS_HOSTS_MAX} RADIUS hosts, each with {SESSIONS_MAX} \
             sessions and 2 MiB of orders"
        )))
    }

    fn merge(&mut self) {
        let all = self.hosts.values().flat_map(|noted| {
            let own = noted.sessions.iter().flat_map(|it| it.0.values());
            own.map(|session| shifted(session, noted.offset_ms))
        });
        self.sessions = all.collect();

        let views = self
            .hosts
            .values()
            .filter_map(|noted| noted.sessions.as_ref());
        let ports = views
            .chain([&self.sessions])
            .flat_map(Sessions::shared_ports);
        self.on_shared_ports = ports.flatten().cloned().collect();
        self.version += 1;
    }

    /// The sessions on shared ports that a host has not got, or has on another port.
    fn ports_lacked_by(&self, host: &Noted) -> Vec<SwitchSession> {
        let lacked = self.on_shared_ports.iter().filter_map(|mac| {
            let latest = self.sessions.0.get(mac)?;
            let own = host
                .sessions
                .as_ref()
                .and_then(|sessions| sessions.0.get(mac));

            let is_known =
                own.is_some_and(|it| it.switch == latest.switch && it.port == latest.port);
            (!is_known).then(|| shifted(latest, host.offset_ms.wrapping_neg()))
        });
        lacked.collect()
    }
}

fn shifted(session: &SwitchSession, offset_ms: i64) -> SwitchSession {
    SwitchSession {
        seen_ms: session.seen_ms.saturating_add_signed(offset_ms),
        ..session.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 9_000_000;

    /// A host whose clock shows `now_ms` reports a session that is `age_ms` old.
    fn report(
        hosts: &RadiusHosts,
        id: &str,
        now_ms: u64,
        (mac, port, age_ms): (u8, &str, u64),
    ) -> ReportRadiusResponse {
        let session = SwitchSession {
            mac: format!("02:00:00:00:00:0{mac}"),
            port: port.to_owned(),
            seen_ms: now_ms - age_ms,
            ..SwitchSession::default()
        };
        let request = ReportRadiusRequest {
            host: None,
            sessions: vec![session],
            has_all_sessions: id != "restarted",
            now_ms,
        };

        let now = (sys::clock::monotonic(), NOW_MS);
        hosts.note(id.to_owned(), request, now).unwrap()
    }

    #[test]
    fn the_latest_session_counts_whatever_the_clocks_of_the_hosts_show() {
        let hosts = RadiusHosts::default();
        report(&hosts, "slow", 1_000_000, (1, "new", 10));
        report(&hosts, "fast", 99_000_000, (1, "old", 5_000));

        let sessions = Vec::from_iter(hosts.sessions().0.0.into_values());
        assert_eq!(
            (&*sessions[0].port, sessions[0].seen_ms),
            ("new", NOW_MS - 10)
        );
    }

    #[test]
    fn a_host_learns_of_a_port_that_only_another_has_seen_shared() {
        let hosts = RadiusHosts::default();

        assert_eq!(report(&hosts, "a", NOW_MS, (1, "7", 0)).shared_ports, []);
        let lacked = report(&hosts, "b", NOW_MS, (2, "7", 0)).shared_ports;
        assert_eq!(
            Vec::from_iter(lacked.iter().map(|it| &it.mac)),
            ["02:00:00:00:00:01"]
        );
    }

    #[test]
    fn the_sessions_of_a_host_with_a_fault_do_not_count_as_all() {
        let hosts = RadiusHosts::default();
        report(&hosts, "a", NOW_MS, (1, "7", 0));
        assert_eq!(hosts.sessions().1, ["a"]);

        let request = ReportRadiusRequest {
            host: Some(RadiusHost {
                error: "it cannot read its accounting".to_owned(),
                ..RadiusHost::default()
            }),
            ..ReportRadiusRequest::default()
        };
        let now = (sys::clock::monotonic(), NOW_MS);
        hosts.note("a".to_owned(), request, now).unwrap();
        assert!(hosts.sessions().1.is_empty());
    }

    #[test]
    fn a_part_of_the_sessions_does_not_count_as_all() {
        let hosts = RadiusHosts::default();

        assert!(report(&hosts, "restarted", NOW_MS, (1, "7", 0)).needs_all_sessions);
        assert!(hosts.sessions().1.is_empty());
    }
}
