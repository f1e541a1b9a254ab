//! What a core with `keep_source` exchanges with the process that loads its firewall rules: it
//! saves the sources that it has used, and counts and reports the answers that its host has
//! dropped. `session_files` has the part of an edge.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use collector_api::refusal::RefusalReason;
use common::ids::{DeviceId, ServiceName};
use sys::log::{Line, REPEATED_LINE_PERIOD, Repeats};
use tokio::task::spawn_blocking;

use super::session_files;
use crate::config::{Config, RoleConfig, Service};
use crate::firewall::used_sources::{self, UsedSources};
use crate::firewall::{StrayAnswer, StrayAnswers, spares};
use crate::limits::REFUSAL_LINES_MAX;
use crate::reporting::{self, Refusal};
use crate::telemetry;

pub(super) struct AnswerFiles {
    state_dir: PathBuf,
    is_core: bool,
    /// Those with `keep_source`.
    services: ArcSwap<Vec<Service>>,
}

impl AnswerFiles {
    pub(super) fn new(config: &Config) -> Arc<Self> {
        let files = Self {
            state_dir: config.state_dir.clone(),
            is_core: matches!(config.role, RoleConfig::Core(_)),
            services: ArcSwap::default(),
        };
        if files.is_core {
            used_sources::load_former(&config.state_dir);
        }
        files.serve(config);
        Arc::new(files)
    }

    pub(super) fn serve(&self, config: &Config) {
        if let RoleConfig::Core(core) = &config.role {
            let services = core.services.iter().filter(|it| it.preserve_source);
            let services: Vec<_> = services.cloned().collect();
            spares::retain(&services);
            self.services.store(Arc::new(services));
        }
    }

    /// Never ends.
    pub(super) async fn follow(self: Arc<Self>) {
        if self.is_core {
            tokio::join!(self.save_sources(), self.report_drops());
        } else {
            session_files::follow(&self.state_dir).await;
        }
    }

    async fn save_sources(&self) {
        static FAILED: Repeats<()> = Repeats::new(1, REPEATED_LINE_PERIOD);
        loop {
            used_sources::changed().await;

            let state_dir = self.state_dir.clone();
            if let Ok(Err(error)) = spawn_blocking(move || used_sources::save(&state_dir)).await
                && let Some(Line { left_out }) = FAILED.next(())
            {
                tracing::error!(%error, left_out, "cannot save used-sources.json; check the disk");
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Begins with what was dropped shortly before this process started.
    async fn report_drops(&self) {
        let mut known = StrayAnswers::default();
        loop {
            tokio::time::sleep(INTERVAL).await;

            let dropped = StrayAnswers::load(&StrayAnswers::dropped_path(&self.state_dir));
            if let Some(dropped) = dropped.filter(|dropped| *dropped != known) {
                if dropped.is_recent() {
                    self.report_since(&known, &dropped);
                }
                known = dropped;
            }
        }
    }

    fn report_since(&self, known: &StrayAnswers, dropped: &StrayAnswers) {
        // The count begins again with a new table.
        let packets = dropped.packets.checked_sub(known.packets);
        telemetry::datagrams_dropped("no_session", packets.unwrap_or(dropped.packets));

        let services = self.services.load();
        let routes = routes_by_address(&services, &UsedSources::load(&self.state_dir));

        for answer in dropped.since(known) {
            let route = routes.get(&(answer.is_udp, answer.server, answer.device.ip()));
            report(answer, route.copied());
        }
    }
}

type RouteName<'a> = (&'a DeviceId, &'a ServiceName);

/// By whether they are for UDP, their server, and their device's address.
fn routes_by_address<'a>(
    services: &'a [Service],
    sources: &UsedSources,
) -> HashMap<(bool, SocketAddr, IpAddr), RouteName<'a>> {
    let mut routes = HashMap::new();
    for service in services {
        let key = |server: IpAddr, device: IpAddr| {
            let server = SocketAddr::new(server, service.upstream.port());
            (service.protocol.is_udp(), server, device)
        };

        for device in &service.devices {
            let name = (device, &service.name);
            if let Some(used) = sources.get(device, service) {
                let keys = used.servers.iter().map(|server| key(*server, used.address));
                routes.extend(keys.map(|key| (key, name)));
            } else if let Ok(server) = service.upstream.host().parse()
                && (service.devices.len() == 1 || service.from_by_device.contains_key(device))
            {
                for network in service.sources_of(device).iter() {
                    routes.entry(key(server, network.addr())).or_insert(name);
                }
            }
        }
    }
    routes
}

/// There is no `route` if that was removed or changed.
fn report(answer: &StrayAnswer, route: Option<RouteName<'_>>) {
    static LINES: Repeats<SocketAddr> = Repeats::new(REFUSAL_LINES_MAX, REPEATED_LINE_PERIOD);
    let StrayAnswer {
        server,
        device,
        packets,
        ..
    } = answer;
    if let Some(Line { left_out }) = LINES.next(*server) {
        tracing::warn!(%server, destination = %device, packets, left_out,
            "answers dropped: they belong to no connection or session");
    }

    reporting::refused(|| refusal(answer, route));
}

fn refusal(answer: &StrayAnswer, route: Option<RouteName<'_>>) -> Refusal {
    let device = answer.device;
    match route {
        Some((id, service)) => Refusal {
            detail: format!("to {device}"),
            ..Refusal::of(id, service, RefusalReason::AnswerDropped)
        },
        None => Refusal {
            source: Some(device.ip()),
            detail: format!("to {device}, which has no route now; run {PRUNE} on the core"),
            ..Refusal::new(RefusalReason::AnswerDropped)
        },
    }
}

const PRUNE: &str = "ward gateway firewall-rules --prune --free ADDRESS";
const INTERVAL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drop_for_a_former_address_names_it_and_the_remedy() {
        let answer = StrayAnswer {
            is_udp: true,
            server: ([10, 3, 0, 7], 4_100).into(),
            device: ([10, 1, 0, 2], 4_001).into(),
            packets: 1,
        };
        let detail = refusal(&answer, None).detail;
        assert!(detail.contains("10.1.0.2:4001") && detail.contains("--prune"));
    }
}
