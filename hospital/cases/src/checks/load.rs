//! Reads the facts of a case from the cluster and the collector.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::Duration;

use collector_api::event::EventKind;
use collector_api::finding::{ADVISORY, FindingState, QUESTION};
use collector_api::refusal::RefusalReason;
use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::time::{MINUTE_MS, date_and_minute};
use findings::Findings;
use findings::evaluation::passwords_of;
use firmware::{Approved, ImageView};
use inventory::containment::at_once;
use inventory::{Declared, Observed, Snapshot, collector_client};
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainmentDetail, Device, Secret};
use segments::{addresses_to_stop, load_plan};
use tokio::time::{Instant, timeout_at};

use super::facts::{
    Facts, Found, INDICATOR, Known, Orders, Sources, Traffic, known, subnet, unknown,
};
use crate::case::Case;
use crate::entry::Action;

impl Facts {
    /// Reads all sources, within a limited time. It never fails: see [`Facts::check`].
    pub async fn load(client: &Client, case: &Case) -> Self {
        Self(Box::pin(sources(client, case)).await)
    }

    /// The model and the criticality of each device of the case that could be read.
    pub(crate) fn models(&self, case: &Case) -> BTreeMap<String, [String; 2]> {
        let rows = self.0.iter().flat_map(|sources| &sources.snapshot.rows);
        rows.filter(|row| case.devices.contains_key(&row.id))
            .map(|row| (row.id.clone(), [row.what.clone(), row.criticality.clone()]))
            .collect()
    }
}

async fn sources(client: &Client, case: &Case) -> Known<Sources> {
    let halves = Box::pin(Snapshot::load_halves(client));
    let (declared, observed) = read("the devices", deadline(), halves).await?;
    let snapshot = Snapshot::join(&declared, &observed);
    let collector = connect(client, &declared, &observed);
    let end = deadline();
    let segments = load_plan(client, &declared);
    let (orders, traffic, segments, images, secrets, findings, feeds, alarms) = futures::join!(
        Box::pin(orders(client, case, &declared.devices, end)),
        Box::pin(traffic(&collector, case, &snapshot, end)),
        read("the segments", end, Box::pin(segments)),
        read("the firmware", end, Box::pin(images(client, case))),
        read("the secrets", end, Box::pin(client.list_secrets("device/"))),
        Box::pin(open_findings(&collector, case, end)),
        Box::pin(feeds(&collector, end)),
        Box::pin(alarms(&collector, case, end)),
    );
    let warning = findings.as_ref().ok().and_then(|found| found.1.first());
    let is_complete = warning.map_or(Ok(()), |warning| {
        let warning = warning.trim_end_matches('.');
        Err(unknown(format!("findings may be missing: {warning}")))
    });
    Ok(Sources {
        snapshot,
        orders,
        traffic,
        segments,
        images,
        passwords_ms: secrets.map(|secrets| oldest_passwords(case, &secrets)),
        findings: findings.map(|(found, _)| found),
        feeds: feeds.and(is_complete),
        alarms,
    })
}

fn deadline() -> Instant {
    Instant::from_std(sys::clock::monotonic() + READ_WAIT)
}

async fn read<T>(
    what: &str,
    end: Instant,
    call: impl Future<Output = Result<T, Error>>,
) -> Known<T> {
    match timeout_at(end, Box::pin(call)).await {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(error)) => Err(unknown(format!("{what} cannot be read: {error}"))),
        Err(_) => Err(unknown(format!("{what} cannot be read: no answer in time"))),
    }
}

fn connect(client: &Client, declared: &Declared, observed: &Observed) -> Known<CollectorClient> {
    let Some(endpoint) = &declared.collector else {
        let advice = inventory::NoCollector::of(client).advice();
        return Err(unknown(format!("no collector is known{advice}")));
    };
    if observed.now_ms.is_none() || !observed.notices.is_empty() {
        return Err(unknown(
            "the collector cannot be read; see `ward collector status`",
        ));
    }
    collector_client(client, endpoint).map_err(|error| unknown(error.message()))
}

/// Only the leader knows an order's progress, and it answers for one device at a time.
async fn orders(
    client: &Client,
    case: &Case,
    devices: &[Device],
    end: Instant,
) -> HashMap<String, Known<Orders>> {
    let mut calls = Vec::new();
    for device in devices {
        let id = &device.id;
        let order = &device.containment;
        let has_order = order.level != ContainLevel::None || order.ordered_ms != 0;
        if has_order && case.devices.contains_key(id) {
            calls.push(async move {
                let detail = read("its orders", end, Box::pin(client.containment_detail(id)));
                (id.clone(), detail.await.map(orders_of))
            });
        }
    }
    at_once(calls).await.into_iter().collect()
}

fn orders_of(detail: ContainmentDetail) -> Orders {
    let mut history = detail.history;
    if history.is_empty() {
        history.push(detail.report.device.containment);
    }
    let pending = detail.report.pending.into_iter();
    Orders {
        history,
        stated_by: detail.stated_by,
        pending: pending.map(|gateway| gateway.gateway_id).collect(),
        bypassed: detail
            .bypassed_routes
            .first()
            .map(|it| it.gateway_id.clone()),
    }
}

async fn traffic(
    collector: &Known<CollectorClient>,
    case: &Case,
    snapshot: &Snapshot,
    end: Instant,
) -> Known<Traffic> {
    let collector = known(collector)?;
    if snapshot.lacks_routes {
        return Err(unknown(
            "the routes, which name its addresses, cannot be read",
        ));
    }
    let mut addresses = addresses_to_stop(snapshot);
    addresses.retain(|id, _| case.devices.contains_key(id));
    let subnets: BTreeSet<_> = addresses.values().flatten().copied().map(subnet).collect();
    let networks = subnets.iter().map(ToString::to_string).collect();
    let listed = collector.list_host_traffic(v1::ListHostTrafficRequest { networks });
    let listed = read("the traffic past Ward", end, listed).await?;
    let mut traffic = Traffic {
        addresses,
        ..Traffic::default()
    };
    for host in listed.hosts {
        if let Ok(address) = host.address.parse::<IpAddr>() {
            let latest_ms = traffic.observed_ms.entry(subnet(address)).or_default();
            *latest_ms = host.observed_until_ms.max(*latest_ms);
            traffic.hosts.insert(address, host);
        }
    }
    Ok(traffic)
}

/// One that was checked for the case, and that a feed lists by now, counts as not approved.
async fn images(client: &Client, case: &Case) -> Result<Vec<ImageView>, Error> {
    let mut digests = Vec::new();
    for entry in case.entries_of(Action::FirmwareChecked) {
        digests.push(entry.body.subject.clone());
    }
    let listed = Box::pin(Findings::listed_digests(client, &digests)).await?;

    let mut images = Approved::load(client).await?.images();
    for image in &mut images {
        image.is_approved &= listed.iter().all(|it| it.value != image.id);
    }
    Ok(images)
}

fn oldest_passwords(case: &Case, secrets: &[Secret]) -> HashMap<String, u64> {
    let in_use_ms = |secret: &Secret| {
        let mut versions = secret.versions.iter();
        let in_use = versions.find(|it| Some(it.version) == secret.version_in_use);
        in_use.map_or(0, |version| version.written_ms)
    };
    let oldest = |id: &String| Some((id.clone(), passwords_of(secrets, id).map(in_use_ms).min()?));
    case.devices.keys().filter_map(oldest).collect()
}

/// With the reasons why they may be incomplete or out of date.
async fn open_findings(
    collector: &Known<CollectorClient>,
    case: &Case,
    end: Instant,
) -> Known<(HashMap<String, Vec<Found>>, Vec<String>)> {
    let mut rules = Vec::from([ADVISORY, QUESTION, INDICATOR].map(str::to_owned));
    rules.extend(case.findings.iter().map(|finding| finding.rule.clone()));
    let listed = known(collector)?.list_findings(v1::ListFindingsRequest {
        rules,
        states: vec!["open".to_owned(), "accepted".to_owned()],
        with_occurrences: true,
        refresh: true,
        ..v1::ListFindingsRequest::default()
    });
    let listed = read("the findings", end, listed).await?;
    if listed.now_ms.saturating_sub(listed.evaluated_ms) > EVALUATION_AGE_MAX_MS {
        let time = date_and_minute(listed.evaluated_ms);
        return Err(unknown(format!(
            "the findings were not evaluated since {time}"
        )));
    }
    let mut all = HashMap::<_, Vec<_>>::new();
    for finding in &listed.findings {
        let mut own = case.findings.iter();
        let is_of_case = own.any(|it| it.rule == finding.rule && it.subject == finding.subject);
        let named = finding.vulnerabilities().iter();
        let exploited: Vec<_> = named.filter(|it| it.known_exploited).collect();
        for occurrence in &finding.occurrences {
            let ids = &occurrence.vulnerability_ids;
            let is_exploited = exploited
                .iter()
                .any(|it| ids.is_empty() || ids.contains(&it.id));
            if is_of_case || is_exploited || finding.rule == INDICATOR {
                all.entry(occurrence.device_id.clone())
                    .or_default()
                    .push(Found {
                        number: finding.number,
                        rule: finding.rule.clone(),
                        subject: finding.subject.clone(),
                        since_ms: occurrence.since_ms,
                        is_open: occurrence.is(FindingState::Open),
                        is_exploited,
                        is_of_case,
                    });
            }
        }
    }
    Ok((all, listed.warnings))
}

async fn feeds(collector: &Known<CollectorClient>, end: Instant) -> Known<()> {
    let listed = known(collector)?.list_feeds(v1::ListFeedsRequest::default());
    let listed = read("the advisories", end, listed).await?;
    let contents = || listed.feeds.iter().filter_map(|it| it.content.as_ref());
    if !contents().any(|content| content.advisories > 0) {
        return Err(unknown("no advisories are loaded; see `ward advisory add`"));
    }
    if !contents().any(|content| content.kev_ms.is_some()) {
        return Err(unknown("no KEV catalog is loaded; see `ward advisory add`"));
    }
    Ok(())
}

/// A message that is repeated raises no second alarm that day, so the messages count too.
async fn alarms(
    collector: &Known<CollectorClient>,
    case: &Case,
    end: Instant,
) -> Known<HashMap<String, Vec<v1::Event>>> {
    let collector = known(collector)?;
    let mut before_id = 0;
    let mut all = HashMap::<String, Vec<v1::Event>>::new();
    let kinds = [EventKind::Alarm, EventKind::Audited, EventKind::Refused];
    loop {
        let page = collector.list_events(v1::ListEventsRequest {
            kinds: kinds.iter().map(ToString::to_string).collect(),
            since_ms: case.opened_ms,
            before_id,
            limit: ALARMS_PAGE,
            ..v1::ListEventsRequest::default()
        });
        let page = read("the alarms", end, page).await?;
        for event in page.events {
            before_id = event.id;
            let refused = event.refused.as_ref();
            if refused.is_none_or(|it| it.is(RefusalReason::MessageRefused))
                && case.devices.contains_key(&event.device_id)
            {
                all.entry(event.device_id.clone()).or_default().push(event);
            }
        }
        if !page.more {
            return Ok(all);
        }
    }
}

/// For the devices, and again for all other sources together. It is longer than a snapshot waits
/// for the collector.
const READ_WAIT: Duration = Duration::from_secs(12);
const EVALUATION_AGE_MAX_MS: u64 = 2 * MINUTE_MS;
const ALARMS_PAGE: u32 = 10_000;
