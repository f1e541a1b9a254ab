//! All that is known of one device.

use std::collections::HashSet;
use std::net::IpAddr;

use collector_api::refusal::RefusalReason;
use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::local_order::LocalOrder;
use common::reason::Reason;
use kms_client::Client;
use serde::Serialize;

use crate::declared::Declared;
use crate::declared_mac::{match_declared_macs, observed_macs};
use crate::diagnose::Diagnosis;
use crate::limits::{COLLECTOR_WAIT, EVENTS_MAX};
use crate::notice::Notice;
use crate::observed::{Observed, within};
use crate::row::{Compared, Row};
use crate::snapshot::{Snapshot, read_both};

/// A row with its facts, certificates, events and diagnosis.
#[derive(Debug, Clone, Serialize)]
pub struct Detail {
    pub now_ms: u64,
    /// Whether the collector has answered.
    pub is_observed: bool,
    pub row: Row,
    /// Declared and observed values side by side.
    pub comparison: Vec<Compared>,
    /// By name, the latest value first.
    pub facts: Vec<v1::ObservedFact>,
    /// The latest first.
    pub certificates: Vec<v1::ObservedCertificate>,
    /// Its latest events, the newest first.
    pub events: Vec<v1::Event>,
    /// Whether it gets through, and why not.
    pub diagnosis: Diagnosis,
    /// The orders on the hosts of gateways that concern it, each with the id of its gateway.
    #[serde(skip)]
    pub local_orders: Vec<(String, LocalOrder)>,
    /// What could not be read or was lost.
    pub notices: Vec<Notice>,
}

/// The collector's answers about one device.
#[derive(Default)]
struct Answers {
    observed: Observed,
    described: v1::DescribeObservedDeviceResponse,
    events: Vec<v1::Event>,
}

impl Detail {
    /// Reads one device from the cluster and the collector.
    ///
    /// # Errors
    ///
    /// As [`Declared::load_device`].
    pub async fn load(client: &Client, id: &str) -> Result<Self, Error> {
        let observe = |collector| async move { Answers::read(&collector, id).await };
        let (mut declared, answers) = Box::pin(read_both(client, Some(id), observe)).await?;
        let answers = answers.unwrap_or_else(|error| Answers {
            observed: Observed::failed(&error),
            ..Answers::default()
        });
        // Only then is it worth reading all routes. Without them, the diagnosis is a guess.
        if !answers.refused_sources(&declared, id).is_empty()
            && let Ok((all, ..)) = Box::pin(client.list_all_routes(None)).await
        {
            let others = all.routes.into_iter().filter(|it| it.0.device != id);
            declared.routes.extend(others);
        }
        Self::new(&declared, answers, id)
    }

    /// As [`Detail::load`] without reading the cluster. `id` may be that of an unknown host.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND` if there is no such row.
    pub async fn observe(
        declared: &Declared,
        collector: Option<&CollectorClient>,
        id: &str,
    ) -> Result<Self, Error> {
        let answers = match collector {
            Some(collector) => Box::pin(Answers::read(collector, id)).await,
            None => Answers::default(),
        };
        Self::new(declared, answers, id)
    }

    fn new(declared: &Declared, mut answers: Answers, id: &str) -> Result<Self, Error> {
        let macs = observed_macs(&answers.observed.devices);
        match_declared_macs(&mut answers.observed.hosts, declared, &macs);
        let is_its = |host: &v1::Host| host.device_id == id || id.get(1..) == Some(&host.address);
        answers.observed.hosts.retain(is_its);
        // Refusals of others may have displaced its own from the latest ones.
        answers.observed.refusals.extend_from_slice(&answers.events);
        // An address that its listener has refused may be another device's by now.
        let mut own = declared.only(id);
        let refused = answers.refused_sources(declared, id);
        let owners = declared.routes.iter().filter(|(route, _)| {
            let has_refused = || route.single_sources().iter().any(|it| refused.contains(it));
            !refused.is_empty() && route.device != id && has_refused()
        });
        own.routes.extend(owners.cloned());
        let snapshot = Snapshot::join(&own, &answers.observed);
        let is_known = |row: &&Row| row.is_enrolled() || !row.hosts.iter().any(is_certain);
        let Some(row) = snapshot.row(id).filter(is_known).cloned() else {
            let message = "no device or host has this id; see `ward device list`";
            return Err(Error::new(Reason::DeviceNotFound, message));
        };
        // What is older belongs to a former device with this id.
        let since_ms = row.history_start_ms;
        let described = &mut answers.described;
        described.facts.retain(|it| it.last_seen_ms >= since_ms);
        described
            .certificates
            .retain(|it| it.last_seen_ms >= since_ms);
        answers.events.retain(|it| it.time_ms >= since_ms);
        Ok(Self {
            diagnosis: snapshot.diagnose(&row),
            local_orders: snapshot.local_orders(&row),
            comparison: row.comparison(),
            row,
            facts: answers.described.facts,
            certificates: answers.described.certificates,
            events: answers.events,
            now_ms: snapshot.now_ms,
            is_observed: snapshot.is_observed,
            notices: snapshot.notices_with_loss(),
        })
    }
}

fn is_certain(host: &v1::Host) -> bool {
    host.confidence == "certain"
}

impl Answers {
    /// The addresses of no known device that were refused where this device connects.
    fn refused_sources(&self, declared: &Declared, id: &str) -> HashSet<IpAddr> {
        let routes = declared.routes.iter().filter(|it| it.0.device == id);
        let listeners: Vec<_> = routes.map(|it| it.0.listen.to_string()).collect();
        let events = self.observed.refusals.iter();
        events
            .filter(|event| event.device_id != id)
            .filter_map(|event| event.refused.as_ref())
            .filter(|it| it.is(RefusalReason::SourceNotPermitted) && listeners.contains(&it.listen))
            .filter_map(|refused| refused.source.parse().ok())
            .collect()
    }

    async fn read(collector: &CollectorClient, id: &str) -> Self {
        let mut answers = Self::default();
        let devices = async {
            if id.starts_with('?') {
                return Ok(Vec::new());
            }
            let device_id = id.to_owned();
            let request = v1::DescribeObservedDeviceRequest { device_id };
            (answers.described, answers.events) = futures::try_join!(
                within(
                    collector,
                    COLLECTOR_WAIT,
                    collector.describe_observed_device(request)
                ),
                events(collector, id)
            )?;
            Ok(answers.described.device.take().into_iter().collect())
        };
        answers.observed = Observed::read_with_refusals(collector, devices).await;
        Box::pin(answers.observed.read_port_audits(collector, Some(id))).await;
        answers
    }
}

async fn events(collector: &CollectorClient, device_id: &str) -> Result<Vec<v1::Event>, Error> {
    let request = v1::ListEventsRequest {
        device_id: device_id.to_owned(),
        limit: EVENTS_MAX,
        ..v1::ListEventsRequest::default()
    };
    Ok(Box::pin(collector.list_events(request)).await?.events)
}
