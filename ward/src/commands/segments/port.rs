//! `ward segment check`, `enforce` and `audit` with `--box`: the filter on the port of one box.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use collector_api::v1::{GetPortAuditRequest, PortAudit, PortFlow, Reporter};
use common::document::DocumentKind;
use common::networks::parse_network;
use common::text::{counted_ungrouped, first_of};
use common::time::{DAY_MS, age};
use inventory::Row;
use kms_client::Client;
use kms_client::documents::{Port, PortRules};
use kms_client::model::Device;
use segments::limits::{SEGMENT_OBSERVED_DAYS_MIN, SENSOR_PAUSE_MAX_MS};
use segments::port::{Boxes, PortFilter};
use segments::{Plan, Rules};
use serde::Serialize;

use super::site::{Site, invalid, rules, sentences};
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, json, print, print_note};
use crate::text::Table;

/// What a box has observed, compared with a segment.
#[derive(Default, Serialize)]
pub(super) struct PortCheck {
    #[serde(rename = "box")]
    edge: String,
    #[serde(flatten)]
    port: Port,
    /// What each box has in its kernel, by its id; empty if that is not known.
    modes: BTreeMap<String, String>,
    observed_days: u64,
    /// What enforcing drops.
    blocked: Vec<PortFlow>,
    /// The device and those of its blocked peers that must be named.
    pub(super) critical: BTreeSet<String>,
    /// Why the audit is no evidence.
    pub(super) errors: Vec<String>,
    pub(super) warnings: Vec<String>,
    now_ms: u64,
}

pub(super) async fn check(
    client: &Client,
    format: Format,
    name: &str,
    edge: &str,
) -> Result<(), Failure> {
    let site = Site::load(client, format).await?;
    let check = PortCheck::read(client, &site, name, edge).await?;
    print(format, &check)?;
    if check.errors.is_empty() {
        return Ok(());
    }
    let sentence = "what this box would block is not known";
    Err(Failure::new(Reason::UNAVAILABLE, sentence))
}

impl PortCheck {
    pub(super) async fn read(
        client: &Client,
        site: &Site,
        name: &str,
        edge: &str,
    ) -> Result<Self, Failure> {
        let plan = site.plan()?;
        let rules = rules(&plan, name)?;
        let (device, row) = device_at(site, rules, edge)?;
        let boxes = Boxes::of(reporters(site), &row.id);
        let endpoint = site.declared.collector.as_ref();
        let Some(endpoint) = endpoint.filter(|_| !boxes.0.is_empty()) else {
            let sentence = "no box reports this device to the collector; start its box, or a new \
                            one if it was revoked. If it runs, check [inline] and [collector] in \
                            its gateway.toml";
            return Err(Failure::new(Reason::UNAVAILABLE, sentence));
        };
        let mut check = Self {
            edge: edge.to_owned(),
            port: Port {
                segment: name.to_owned(),
                device: row.id.clone(),
                enrolled_ms: device.enrolled_ms,
                criticality: device.inventory.clone().unwrap_or_default().criticality,
                is_included: row.needs_naming(),
                is_left_out: false,
            },
            errors: Vec::from_iter(boxes.problem().map(|it| format!("{it}."))),
            now_ms: site.snapshot.now_ms,
            ..Self::default()
        };
        let collector = inventory::collector_client(client, endpoint)?;
        let mut audits = Vec::new();
        for (reporter, port) in &boxes.0 {
            let gateway = reporter.gateway.clone();
            check.modes.insert(gateway.clone(), port.mode.clone());
            let answer = Box::pin(collector.get_port_audit(GetPortAuditRequest { gateway }));
            audits.extend(answer.await?.audit.filter(|it| it.devices == [&*row.id]));
        }
        check.compare(rules, audits);
        let is_routed = |flow: &PortFlow| row.routes.iter().any(|route| route.takes(flow));
        check.blocked.retain(|flow| !is_routed(flow));
        check.find_critical(site, &plan);
        Ok(check)
    }

    fn compare(&mut self, rules: &Rules, audits: Vec<PortAudit>) {
        let most = |value: fn(&PortAudit) -> u64| audits.iter().map(value).max().unwrap_or(0);
        let id = &self.port.device;
        let now_ms = self.now_ms;
        self.observed_days = most(|it| it.observed_ms) / DAY_MS;
        if now_ms.abs_diff(most(|it| it.sent_ms)) > SENSOR_PAUSE_MAX_MS {
            self.errors.push(format!(
                "The box has seen no traffic of {id} in the last 2 days."
            ));
        }
        if self.observed_days < SEGMENT_OBSERVED_DAYS_MIN {
            self.warnings.push(format!(
                "The port was observed for {} of {SEGMENT_OBSERVED_DAYS_MIN}.",
                counted_ungrouped(self.observed_days as usize, "day")
            ));
        }
        if now_ms.abs_diff(most(|it| it.overflow_ms)) < SEGMENT_OBSERVED_DAYS_MIN * DAY_MS {
            let sentence = "The box has seen too many peers to store, so this list lacks some.";
            self.warnings.push(sentence.to_owned());
        }
        let filter = PortFilter::new(&PortRules {
            devices: vec![id.clone()],
            segment: Some(rules.document.value.clone()),
            ..PortRules::default()
        });
        let flows = audits.into_iter().flat_map(|audit| audit.flows);
        let blocked = flows.filter(|flow| flow.packets > 0 && !filter.permits(flow, now_ms));
        self.blocked = blocked.collect();
        self.blocked
            .sort_by_key(|flow| (flow.direction != "out", u64::MAX - flow.packets));
    }

    fn find_critical(&mut self, site: &Site, plan: &Plan) {
        let peers = self
            .blocked
            .iter()
            .filter_map(|flow| flow.peer.parse().ok());
        let peers: BTreeSet<IpAddr> = peers.collect();
        let is_peer = |row: &Row| {
            let mut addresses = plan.addresses(&row.id).chain(row.address.parse().ok());
            row.needs_naming() && addresses.any(|it| peers.contains(&it))
        };
        for row in site.snapshot.rows.iter().filter(|it| it.is_in_service()) {
            if is_peer(row) || (row.id == self.port.device && row.needs_naming()) {
                self.critical.insert(row.id.clone());
            }
        }
    }

    /// Switches the filter on.
    pub(super) async fn enforce(&self, client: &Client, format: Format) -> Result<(), Failure> {
        let edge = &*self.edge;
        let name = &self.port.segment;
        let former = client.document(DocumentKind::Port, edge).await?;
        let body = json(&self.port)?;
        let revision = former.map_or(0, |it| it.revision);
        client
            .put_document(DocumentKind::Port, edge, body.as_bytes(), revision)
            .await?;
        let message = format!(
            "{edge} is to enforce {name} and containment orders on its port; `ward segment check \
             {name} --box {edge}` shows when it does.\n\
             `ward segment audit {name} --box {edge}` undoes it."
        );
        print(
            format,
            &Switch {
                edge,
                mode: "enforce",
                message,
            },
        )
    }
}

impl Output for PortCheck {
    fn text(&self) -> String {
        let Port {
            segment, device, ..
        } = &self.port;
        let days = counted_ungrouped(self.observed_days as usize, "day");
        let modes = self.modes.iter().map(|(id, mode)| match mode.as_str() {
            "audit" => format!("{id} is in audit mode."),
            "enforce" => format!("{id} enforces its segment."),
            "isolate" => format!("{id} isolates {device}."),
            "left_out" => format!("{id} enforces only orders, until `enforce` is repeated."),
            _ => format!("What {id} enforces is not known."),
        });
        let mut text = sentences(modes);
        if self.blocked.is_empty() {
            text += &sentences([format!(
                "In {days}, nothing was seen of {device} that {segment} forbids."
            )]);
        } else {
            text += &sentences([format!("Seen of {device} in {days}; {segment} forbids:")]);
            let mut table = Table::new(&["", "", "PEER", "PORT", "PACKETS", "LAST"]);
            for flow in &self.blocked {
                let port = Some(flow.port).filter(|port| *port != 0);
                table.row([
                    flow.direction.clone(),
                    flow.transport.clone(),
                    flow.peer.clone(),
                    port.map(|it| it.to_string()).unwrap_or_default(),
                    flow.packets.to_string(),
                    age(flow.last_seen_ms, self.now_ms),
                ]);
            }
            text += &table.text();
        }
        text + &sentences(self.errors.iter().chain(&self.warnings))
    }
}

/// It needs neither the collector nor the devices, so that it works when they do not.
pub(super) async fn audit(
    client: &Client,
    format: Format,
    name: &str,
    edge: &str,
) -> Result<(), Failure> {
    let Some(document) = client.document(DocumentKind::Port, edge).await? else {
        let others = enforcing(client, name).await?.remedy().unwrap_or_default();
        let sentence = format!("no box of this name filters its port. {others}");
        return Err(invalid(sentence.trim_end()));
    };
    client
        .delete_document(DocumentKind::Port, edge, document.revision)
        .await?;
    let message = format!(
        "{edge} returns to audit mode once it reaches the cluster. All traffic that is not Ward's \
         then passes it, also under a containment order."
    );
    print(
        format,
        &Switch {
            edge,
            mode: "audit",
            message,
        },
    )
}

#[derive(Serialize)]
struct Switch<'a> {
    #[serde(rename = "box")]
    edge: &'a str,
    mode: &'static str,
    #[serde(skip)]
    message: String,
}

impl Output for Switch<'_> {
    fn text(&self) -> String {
        sentences(self.message.lines())
    }
}

/// The boxes that enforce one segment, by name.
pub(super) struct Enforcing(BTreeMap<String, Port>);

pub(super) async fn enforcing(client: &Client, name: &str) -> Result<Enforcing, Failure> {
    let mut ports = filtered_ports(client).await?;
    ports.retain(|_, port| port.segment == name);
    Ok(Enforcing(ports))
}

/// By the id or group of each box that is to enforce a segment.
pub(super) async fn filtered_ports(client: &Client) -> Result<BTreeMap<String, Port>, Failure> {
    let documents = match client.list_documents(DocumentKind::Port).await {
        // An older cluster does not know the kind.
        Err(error) if error.reason() == common::reason::Reason::InvalidArgument => Vec::new(),
        listed => listed?,
    };
    let ports = documents.iter();
    let ports = ports.filter_map(|it| Some((it.name.clone(), it.json::<Port>().ok()?)));
    Ok(ports.collect())
}

impl Enforcing {
    /// Names them, if there are any.
    pub(super) fn remedy(&self) -> Option<String> {
        let name = &self.0.values().next()?.segment;
        let edges = Vec::from_iter(self.0.keys());
        Some(format!(
            "{name} is enforced at {}; `ward segment audit {name} --box EDGE` ends that.",
            first_of(&edges, 10)
        ))
    }
}

/// The members of a segment that a box reports as its devices.
pub(super) fn boxed_members<'a>(site: &'a Site, rules: &Rules) -> BTreeSet<&'a str> {
    let ports = reporters(site).filter_map(|reporter| reporter.port.as_ref());
    let ids = ports.flat_map(|port| &port.devices).map(String::as_str);
    ids.filter(|id| {
        site.snapshot
            .row(id)
            .is_some_and(|row| is_member(rules, row))
    })
    .collect()
}

fn device_at<'a>(
    site: &'a Site,
    rules: &Rules,
    edge: &str,
) -> Result<(&'a Device, &'a Row), Failure> {
    let devices = site.declared.devices.iter();
    let own = devices.filter(|it| it.gateway.as_deref() == Some(edge) && !it.is_retired());
    let own: Vec<_> = own.collect();
    let [device] = own[..] else {
        let group = site.snapshot.groups.group_of(edge);
        if let Some(group) = group.filter(|group| *group != edge) {
            return Err(invalid(format!(
                "a member is named by its group: --box {group}"
            )));
        }
        return Err(invalid(format!(
            "--box needs an edge or group with exactly one device, and {} are assigned to this \
             one; `ward device move DEVICE --gateway {edge}` assigns one",
            own.len()
        )));
    };
    let row = site.snapshot.row(&device.id);
    let row = row.filter(|row| is_member(rules, row)).ok_or_else(|| {
        let id = &device.id;
        let name = &rules.name;
        invalid(format!(
            "no route of {id} has an address of {name} as --from"
        ))
    })?;
    Ok((device, row))
}

/// With DHCP, its routes name a whole network.
fn is_member(rules: &Rules, row: &Row) -> bool {
    let sources = row.routes.iter().flat_map(|route| &route.from);
    let mut sources = sources.filter_map(|it| parse_network(it).ok());
    sources.any(|from| (rules.networks.iter()).any(|it| it.contains(&from) || from.contains(it)))
}

/// Points to `--box` if boxes report devices of this segment.
pub(super) fn note_boxes(site: &Site, name: &str) -> Result<(), Failure> {
    let plan = site.plan()?;
    let rules = rules(&plan, name)?;
    let ports = reporters(site).filter_map(|it| it.port.as_ref());
    let ids: BTreeSet<_> = ports.flat_map(|port| &port.devices).collect();
    let is_inside = |id: &str| {
        site.snapshot
            .row(id)
            .is_some_and(|row| is_member(rules, row))
    };
    let devices = site.declared.devices.iter();
    let devices =
        devices.filter(|it| ids.contains(&it.id) && !it.is_retired() && is_inside(&it.id));
    let edges: BTreeSet<_> = devices.filter_map(|it| it.gateway.as_ref()).collect();
    if !edges.is_empty() {
        print_note(format_args!(
            "For what boxes see and filter on their ports, add --box with one of: {}",
            first_of(&Vec::from_iter(edges), 5)
        ));
    }
    Ok(())
}

fn reporters(site: &Site) -> impl Iterator<Item = &Reporter> {
    let gateways = site.snapshot.gateways.iter();
    gateways.filter_map(|gateway| gateway.reporter.as_ref())
}
