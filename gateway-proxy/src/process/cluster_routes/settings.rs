//! Tells the KMS what the settings file says about routes, so that the nodes know the paths of life
//! support (ADR 0109), and operators can list these routes.

use std::sync::Arc;
use std::time::Duration;

use archive::writer::{FailMode, RetentionRule};
use common::backoff::Backoff;
use common::ids::{DeviceId, ServiceName};
use kms_client::Client;
use kms_client::model::{FileRoute, GatewaySettings};
use routes::EntryName;
use tokio::sync::watch;
use tokio::time::timeout;

use super::report::Outcome;
use crate::config::{Config, CoreConfig, EdgeConfig, RoleConfig};
use crate::limits::KMS_RETRY_INTERVAL;
use crate::process::kms_fault;

/// `file` has nothing of the cluster. The same file always gives the same report.
pub(super) fn of(file: &Config, is_one_machine: bool) -> GatewaySettings {
    let mut settings = GatewaySettings::default();
    settings.is_one_machine = is_one_machine;

    match &file.role {
        RoleConfig::Edge(edge) => {
            settings.routes = file_routes(edge);
            settings.cores = file.cluster.cores().map(|it| it.id.to_string()).collect();
        }
        RoleConfig::Core(core) => {
            settings.served = served(core);
            settings.reverse_listeners = reverse_listeners(core);
            add_archive(&mut settings, core);
        }
    }
    settings
}

/// Reports the settings until they are accepted, and again when the cluster may have others.
pub(in crate::process) async fn settings_loop(
    client: Client,
    mut outcomes: watch::Receiver<Arc<Outcome>>,
) {
    let mut accepted = None;
    let mut backoff = Backoff::new(KMS_RETRY_INTERVAL, RETRY_PAUSE_MAX);

    loop {
        // A restore brings an older report back, and a clone's report replaces this host's.
        let settings = Arc::clone(&outcomes.borrow_and_update().settings);
        let current = (client.generation(), client.runs_revision(), settings);

        let mut pause = KMS_RETRY_INTERVAL;
        if accepted.as_ref() != Some(&current) {
            match client.report_settings(&current.2).await {
                Ok(()) => {
                    accepted = Some(current);
                    backoff.reset();
                }
                Err(error) => {
                    kms_fault("routes of the settings file not reported yet", &error);
                    pause = backoff.next_pause();
                }
            }
        }

        let has_ended = matches!(timeout(pause, outcomes.changed()).await, Ok(Err(_)));
        if has_ended {
            return;
        }
    }
}

fn file_routes(edge: &EdgeConfig) -> Vec<FileRoute> {
    let forward = edge.routes.iter().map(|route| FileRoute {
        device_id: route.device.to_string(),
        service: route.service.to_string(),
        protocol: route.protocol.as_str().to_owned(),
        cores: route.cores.iter().map(|core| core.id.to_string()).collect(),
        listen: Some(route.listen.to_string()),
        from: route.from.iter().map(ToString::to_string).collect(),
        target: None,
    });
    let reverse = edge.reverse.iter().map(|route| FileRoute {
        device_id: route.device.to_string(),
        service: route.service.to_string(),
        protocol: route.protocol.as_str().to_owned(),
        cores: vec![route.core.id.to_string()],
        target: Some(route.target.to_string()),
        ..FileRoute::default()
    });
    forward.chain(reverse).collect()
}

fn reverse_listeners(core: &CoreConfig) -> Vec<FileRoute> {
    let listeners = core.reverse.iter().map(|listener| FileRoute {
        device_id: listener.device.to_string(),
        service: listener.service.to_string(),
        protocol: listener.protocol.as_str().to_owned(),
        listen: Some(listener.listen.to_string()),
        from: listener.from.iter().map(ToString::to_string).collect(),
        ..FileRoute::default()
    });
    listeners.collect()
}

fn served(core: &CoreConfig) -> Vec<EntryName> {
    let name = |device: &DeviceId, service: &ServiceName| EntryName::Route {
        device: device.to_string(),
        service: service.to_string(),
    };

    let reverse = core.reverse.iter();
    let mut names: Vec<_> = reverse.map(|it| name(&it.device, &it.service)).collect();
    for service in &core.services {
        names.extend(service.devices.iter().map(|it| name(it, &service.name)));
    }
    names.sort();
    names
}

fn add_archive(settings: &mut GatewaySettings, core: &CoreConfig) {
    let Some(archive) = &core.archive else {
        return;
    };
    let blocks = |rule: &RetentionRule| rule.durable || rule.fail_mode != FailMode::Gap;
    let by_default = blocks(&archive.rules.others);

    let own_rules = archive.rules.devices.iter();
    let exceptions = own_rules.filter(|(_, rule)| blocks(rule) != by_default);
    settings.archive_blocks = by_default;
    settings.archive_exceptions = exceptions.map(|(id, _)| id.clone()).collect();
    settings.archive_exceptions.sort();
}

/// Nodes of an older version refuse the report until they are upgraded.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(10);
