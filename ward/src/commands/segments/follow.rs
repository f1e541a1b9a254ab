//! `ward segment follow` and `register`: a router's firewall follows segments and orders.
//!
//! Each reading of the cluster is an audit record, so orders are watched. Only the segments are
//! read often, since a return to audit mode may be urgent.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use collector_api::{CollectorClient, v1};
use common::error::Error;
use common::ids::is_id;
use common::networks::parse_network;
use inventory::Declared;
use ipnet::IpNet;
use kms_client::Client;
use kms_client::model::ContainLevel;
use net::identity::SpiffeId;
use segments::limits::ORDER_DECISION_WAIT;
use segments::{OrderDocuments, Plan, Segments, load_declared, load_orders, load_segments, nft};
use serde::Serialize;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::site::invalid;
use crate::error::Failure;
use crate::following::{Reporter, watch_devices};
use crate::host::firewall::SegmentTable;
use crate::output::{Format, Output, print};

#[derive(Args, Debug)]
pub(crate) struct FollowArguments {
    /// A network that this router may filter; may be repeated. The cluster cannot make it filter
    /// any other.
    #[arg(long, value_name = "NETWORK", required = true, value_parser = parse_network)]
    network: Vec<IpNet>,
    /// Save the rules in this file, and load them from it at the next start.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Fails only if it cannot use nftables at its start.
pub(super) async fn run(client: &Client, arguments: &FollowArguments) -> Result<(), Failure> {
    let _log = common::version::start_log("segments", sys::log::FILTER, &[]);
    let mut follower = Follower {
        client,
        bounds: &arguments.network,
        table: SegmentTable::open(arguments.out.clone())?,
        devices: None,
        orders: OrderDocuments::new(),
        segments: None,
        partial: Vec::new(),
        report: v1::Firewall {
            networks: arguments.network.iter().map(ToString::to_string).collect(),
            ..v1::Firewall::default()
        },
    };
    let orders = Notify::new();
    let (reports, latest) = watch::channel(None);
    let never = tokio::select! {
        never = Box::pin(follower.follow(&orders, &reports)) => never,
        never = Box::pin(watch_devices(client, &orders)) => never,
        never = Box::pin(send_reports(client, latest)) => never,
        never = Box::pin(client.renewal_loop()) => never,
    };
    match never {}
}

struct Follower<'a> {
    client: &'a Client,
    bounds: &'a [IpNet],
    table: SegmentTable,
    /// With their routes, and when they were read.
    devices: Option<(Declared, Instant)>,
    /// The last that were read.
    orders: OrderDocuments,
    /// The last that were valid.
    segments: Option<Segments>,
    /// The segments that are only in part within the bounds.
    partial: Vec<String>,
    report: v1::Firewall,
}

impl Follower<'_> {
    async fn follow(
        &mut self,
        orders: &Notify,
        reports: &watch::Sender<Option<v1::Firewall>>,
    ) -> Infallible {
        let mut has_new_order = true;
        loop {
            let updated = self.update(&mut has_new_order).await;
            // Also without the cluster: something else may have flushed the rules.
            let loaded = self.table.ensure();
            let error = loaded.as_ref().err().map(|it| it.sentence().to_owned());
            let error = error.or(updated.err().map(|it| it.message().to_owned()));
            let error = error.unwrap_or_default();
            if error != self.report.error && !error.is_empty() {
                tracing::error!("the firewall's rules may be out of date: {error}");
            }
            self.report.error = error;
            let mut report = self.report.clone();
            if loaded.is_err() {
                (report.orders, report.segments) = Default::default();
            }
            reports.send_replace(Some(report));
            sleep(PAUSE_MIN).await;
            has_new_order |= timeout(SEGMENTS_INTERVAL, orders.notified()).await.is_ok();
        }
    }

    async fn read_devices(&mut self) -> Result<(), Error> {
        let declared = load_declared(self.client).await?;

        // Whoever gives an order stores next which addresses it spares.
        let known = self
            .devices
            .as_ref()
            .map(|(former, _)| cutting_orders(former));
        if !cutting_orders(&declared).is_subset(&known.unwrap_or_default()) {
            sleep(ORDER_DECISION_WAIT).await;
        }

        self.devices = Some((declared, sys::clock::monotonic()));
        Ok(())
    }

    /// Without valid segments, containment is added to the former rules.
    async fn update(&mut self, has_new_order: &mut bool) -> Result<(), Error> {
        let is_current = |(_, at): &(_, Instant)| at.elapsed() < ROUTES_INTERVAL;
        let must_read = *has_new_order || !self.devices.as_ref().is_some_and(is_current);
        if must_read {
            self.read_devices().await?;
            *has_new_order = false;
        }
        let Some((declared, _)) = &self.devices else {
            return Ok(());
        };

        let (segments, orders) = futures::join!(
            Box::pin(load_segments(self.client)),
            Box::pin(load_orders(self.client, declared)),
        );

        // New routes with former documents could cut off what the documents now spare.
        let mut errors = segments
            .as_ref()
            .err()
            .into_iter()
            .chain(orders.as_ref().err());
        if let Some(error) = errors.find(|error| error.reason().may_pass()) {
            return Err(Error::new(error.reason(), error.message()));
        }

        // Nor may new documents meet former routes.
        let has_changed = segments
            .as_ref()
            .is_ok_and(|read| Some(read) != self.segments.as_ref())
            || orders.as_ref().is_ok_and(|read| *read != self.orders);
        if has_changed && !must_read {
            *has_new_order = true;
            return Box::pin(self.update(has_new_order)).await;
        }

        // The guard writes a document just before the change of a route.
        *has_new_order = has_changed;

        let read = segments.and_then(|segments| Plan::of_segments(&segments).map(|_| segments));
        let read = read.map(|segments| self.segments = Some(segments));
        let read = read.and(orders.map(|orders| self.orders = orders));

        let none = Segments::new();
        let plan = Plan::new(
            self.segments.as_ref().unwrap_or(&none),
            &self.orders,
            declared,
        )?;
        self.set_rules(plan);
        read
    }

    fn set_rules(&mut self, plan: Plan) {
        let is_near = |own: &IpNet| {
            self.bounds
                .iter()
                .any(|it| it.contains(own) || own.contains(it))
        };
        let near = plan
            .segments
            .iter()
            .filter(|it| it.networks.iter().any(is_near));
        let mut partial: Vec<_> = near.map(|it| it.name.clone()).collect();
        let plan = plan.within(self.bounds);
        partial.retain(|name| plan.segment(name).is_none());
        if partial != self.partial && !partial.is_empty() {
            tracing::warn!(
                segments = partial.join(", "),
                "segments are not loaded, since --network lacks a part of their networks"
            );
        }
        self.partial = partial;
        let script = || nft::script(&plan, sys::clock::wall_ms());
        self.table
            .set(self.segments.is_some().then(script), plan.isolated.clone());
        let revisions = plan
            .segments
            .iter()
            .map(|it| (it.name.clone(), it.document.revision));
        self.report.segments = revisions.collect();
        self.report.orders = plan.orders;
    }
}

/// The orders that block traffic, each by its device and time.
fn cutting_orders(declared: &Declared) -> BTreeSet<(&str, u64)> {
    let devices = declared.devices.iter();
    let contained = devices.filter(|device| device.containment.level >= ContainLevel::Restrict);

    contained
        .map(|device| (device.id.as_str(), device.containment.ordered_ms))
        .collect()
}

/// Apart from loading, so that no order waits for the collector.
async fn send_reports(
    client: &Client,
    mut latest: watch::Receiver<Option<v1::Firewall>>,
) -> Infallible {
    let mut reporter = Reporter::new(client);

    while latest.changed().await.is_ok() {
        let request = v1::ReportFirewallRequest {
            firewall: latest.borrow_and_update().clone(),
        };

        let report = async |collector: &CollectorClient| collector.report_firewall(request).await;
        reporter.send("this firewall's rules", report).await;
    }
    std::future::pending().await
}

#[derive(Args, Debug)]
pub(crate) struct RegisterArguments {
    /// The application's id, as in `ward token add ID --role app`.
    id: String,
}

pub(super) async fn register(
    client: &Client,
    format: Format,
    RegisterArguments { id }: &RegisterArguments,
) -> Result<(), Failure> {
    if !is_id(id, SpiffeId::ID_BYTES_MAX - POLICY_PREFIX.len()) {
        return Err(invalid("write an id of at most 55 of a-z 0-9 - . _"));
    }
    let policy = format!("{POLICY_PREFIX}{id}");
    let text = format!(
        r#"// Written by `ward segment register`. A firewall changes nothing in the cluster.
@id("{policy}-reads-devices")
permit (
  principal == Ward::App::"{id}",
  action in [
    Ward::Action::"ListDevices",
    Ward::Action::"ReadRoutes",
    Ward::Action::"ImportObservations"
  ],
  resource
);

@id("{policy}-reads-segments")
permit (
  principal == Ward::App::"{id}",
  action == Ward::Action::"ReadDocuments",
  resource
) when {{ ["collector", "segment"].contains(context.kind) }};
"#
    );
    client.put_policy(&policy, &text).await?;
    print(format, &Registration { id, policy })
}

#[derive(Serialize)]
struct Registration<'a> {
    id: &'a str,
    policy: String,
}

impl Output for Registration<'_> {
    fn text(&self) -> String {
        let Self { id, policy } = self;
        format!(
            "The policy {policy} lets the application {id} read the segments, and report to the \
             collector.\n"
        )
    }
}

const POLICY_PREFIX: &str = "firewall-";
/// Orders that come together are read together.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const SEGMENTS_INTERVAL: Duration = Duration::from_secs(4);
const ROUTES_INTERVAL: Duration = Duration::from_secs(30);
