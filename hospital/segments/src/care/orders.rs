//! Decides which addresses a new containment order spares at firewalls.
//!
//! The order itself waits for nothing: gateways know a device by its route. The decision is stored
//! right after it, and a router waits [`ORDER_DECISION_WAIT`] before it reads that.
//!
//! [`ORDER_DECISION_WAIT`]: crate::limits::ORDER_DECISION_WAIT

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use inventory::edit::put;
use kms_client::Client;
use kms_client::documents::OrderAddresses;
use kms_client::model::{ContainLevel, Containment, Device};
use tokio::sync::{Mutex, OnceCell};

use super::change::{Declarations, Documents};
use super::guard::{Warnings, unchecked, unobserved};
use super::losses::Comparison;
use super::read::Site;
use super::review::spared_warning;
use super::sightings::Sightings;
use crate::document::{load_named, load_segments};
use crate::limits::{GUARD_ATTEMPTS_MAX, GUARD_HISTORY_WAIT, GUARD_ORDER_WAIT};
use crate::plan::{OrderDocuments, Plan, document_of};
use crate::sources::single;

/// Accompanies the orders of one command.
pub struct OrderGuard<'a> {
    client: &'a Client,
    request: Request<'a>,
    decision: OnceCell<Result<Decision, Error>>,
    warnings: Mutex<Vec<String>>,
    /// The devices whose documents were written, each with whether it spares an address.
    rewritten: Mutex<BTreeMap<String, bool>>,
}

#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub(super) ids: &'a [String],
    pub(super) level: ContainLevel,
    /// The other devices that a person has named, so that they are not spared.
    pub(super) included: &'a [String],
}

#[derive(Clone, Default)]
pub(super) struct Decision {
    /// By contained device: the addresses that the routes alone would let its order filter.
    filtered: BTreeMap<String, BTreeSet<IpAddr>>,
    /// By contained device: the addresses to filter although routes of included devices name them.
    forced: BTreeMap<String, BTreeSet<IpAddr>>,
    /// Where devices of life support or unknown criticality are, other than included ones.
    protected: BTreeMap<IpAddr, Vec<String>>,
    documents: OrderDocuments,
    is_observed: bool,
    warnings: Vec<String>,
}

impl<'a> OrderGuard<'a> {
    #[must_use]
    pub fn new(
        client: &'a Client,
        ids: &'a [String],
        level: ContainLevel,
        included: &'a [String],
    ) -> Self {
        Self {
            client,
            request: Request {
                ids,
                level,
                included,
            },
            decision: OnceCell::new(),
            warnings: Mutex::default(),
            rewritten: Mutex::default(),
        }
    }

    /// Gives one order, and stores what it spares. `device` finds the device in the answer.
    pub async fn order<T>(
        &self,
        order: impl Future<Output = Result<T, Error>>,
        device: fn(&T) -> &Device,
    ) -> Result<T, Error> {
        let decision = async { Ok(Box::pin(self.decision()).await) };
        let (answer, decision) = futures::future::try_join(order, decision).await?;

        if let Ok(decision) = decision {
            let device = device(&answer).clone();
            let inherited = Box::pin(self.inherited(decision, &device)).await;
            let decision = inherited.as_ref().unwrap_or(decision);

            let stored = Box::pin(self.store(decision, &device)).await;
            let warnings = stored.unwrap_or_else(|error| vec![error.message().to_owned()]);
            self.warnings.lock().await.extend(warnings);
        }
        Ok(answer)
    }

    /// Stores what the order of `device` spares, after it has collided with somebody else's.
    /// It inherits the addresses of `interrupted`, an order that was overwritten by mistake.
    pub async fn store_after_conflict(
        client: &Client,
        device: &Device,
        interrupted: Option<&Containment>,
    ) -> Warnings {
        let ids = std::slice::from_ref(&device.id);
        let guard = OrderGuard::new(client, ids, device.containment.level, &[]);

        let mut attempts = 1;
        loop {
            let mut decision = match guard.read_in_time().await {
                Ok(decision) => decision,
                Err(error) => return unchecked(&error),
            };
            if decision.has_later_order(device) {
                return Warnings::default();
            }
            if let Some(interrupted) = interrupted {
                decision.inherit(device, interrupted);
            }

            let stored = Box::pin(guard.store(&decision, device)).await;
            let error = match stored {
                Ok(spared) => return Warnings::first_of([spared, decision.warnings].concat()),
                Err(error) => error,
            };

            // The other person's guard writes the same document at about this time.
            if error.reason() != Reason::Conflict || attempts >= GUARD_ATTEMPTS_MAX {
                return Warnings(vec![error.message().to_owned()]);
            }
            attempts += 1;
        }
    }

    /// Whether a device's order now spares an address; `None` if this has not changed its document.
    pub async fn now_spares(&self, id: &str) -> Option<bool> {
        self.rewritten.lock().await.get(id).copied()
    }

    /// What the orders would spare, and whom they would affect.
    pub async fn preview(self) -> Warnings {
        if let Ok(decision) = Box::pin(self.decision()).await {
            let mut warnings = self.warnings.lock().await;
            for (id, addresses) in &decision.filtered {
                for address in addresses {
                    let other = decision.protected.get(address).and_then(|ids| ids.first());
                    warnings.extend(other.map(|other| spared_warning(*address, id, other)));
                }
            }
        }
        self.finish()
    }

    pub fn finish(self) -> Warnings {
        let mut warnings = self.warnings.into_inner();

        match self.decision.into_inner() {
            Some(Ok(decision)) => warnings.extend(decision.warnings),
            Some(Err(error)) => return unchecked(&error),
            None => {}
        }
        Warnings::first_of(warnings)
    }

    async fn decision(&self) -> &Result<Decision, Error> {
        self.decision.get_or_init(|| self.read_in_time()).await
    }

    async fn read_in_time(&self) -> Result<Decision, Error> {
        let decision = tokio::time::timeout(GUARD_ORDER_WAIT, Box::pin(self.read())).await;
        decision.unwrap_or_else(|_| Err(Error::new(Reason::Deadline, "the cluster is slow")))
    }

    async fn read(&self) -> Result<Decision, Error> {
        if self.request.level < ContainLevel::Restrict {
            return Ok(Decision::default());
        }

        let client = self.client;
        let ids = BTreeSet::from_iter(self.request.ids.iter().map(String::as_str));
        let (site, orders, segments) = futures::join!(
            Box::pin(Site::load(client, Documents::default(), ids.clone())),
            Box::pin(load_named(client, DocumentKind::Order)),
            Box::pin(load_segments(client)),
        );

        let mut site = site?;
        let documents = &mut site.declarations.documents;
        documents.orders = orders?;
        // A router isolates also while a segment is not valid.
        let valid = segments.ok().filter(|all| Plan::of_segments(all).is_ok());
        documents.segments = valid.unwrap_or_default();

        // Only then does it matter whose routes name an address: the plan spares them by itself.
        let has_blocked = ids.iter().any(|id| {
            documents
                .orders
                .get(*id)
                .is_some_and(|stored| !stored.value.blocked.is_empty())
        });
        if has_blocked || !self.request.included.is_empty() {
            site.complete(client).await?;
        }

        let mut networks = site.declarations.networks_of(&ids);
        networks.retain(|network| single(*network).is_some_and(|it| !site.is_gateway(it)));
        if networks.is_empty() {
            // A quarantine at the switch needs no address, and reads who is included.
            return Ok(Decision {
                documents: site.declarations.documents.orders,
                ..Decision::default()
            });
        }
        Box::pin(site.observe(client, &networks)).await?;

        let mut decision = decide(&site.declarations, self.request, &site.sightings)?;
        decision
            .warnings
            .extend(site.collector_error.as_ref().map(unobserved));
        Ok(decision)
    }

    /// The decision with the record of the replaced order, where epochs alone do not lead to it.
    ///
    /// A gap between the epochs is a release, which ends a record, or a change of the offline
    /// allowance, which does not. Only the device's history tells them apart.
    async fn inherited(&self, decision: &Decision, device: &Device) -> Option<Decision> {
        let has_gap = decision.documents.contains_key(&device.id)
            && document_of(&decision.documents, device).is_none();
        if !has_gap {
            return None;
        }

        let detail = self.client.containment_detail(&device.id);
        let detail = tokio::time::timeout(GUARD_HISTORY_WAIT, detail).await;
        decision.with_history(device, &detail.ok()?.ok()?.history)
    }

    /// Returns a warning for each spared address.
    async fn store(&self, decision: &Decision, device: &Device) -> Result<Vec<String>, Error> {
        let id = &device.id;
        let stored = decision.documents.get(id);
        let former = document_of(&decision.documents, device);

        let document = decision.document(device, self.request.included);
        let is_empty = document.blocked.is_empty()
            && document.spared.is_empty()
            && document.included.is_empty();
        let is_stored = former.map_or(is_empty, |former| *former == document);

        let revision = stored.map_or(0, |stored| stored.revision);
        if !is_stored
            && let Err(error) = put(self.client, DocumentKind::Order, id, &document, revision).await
        {
            let others = Vec::from_iter(document.spared.into_values());
            let warning = not_stored_warning(id, &others, &error);
            return Err(Error::new(error.reason(), warning));
        }

        if !is_stored {
            self.rewritten
                .lock()
                .await
                .insert(id.clone(), !document.spared.is_empty());
        }

        let spared = document.spared.iter();
        let spared = spared.filter_map(|(text, other)| Some((text.parse().ok()?, other)));
        let warnings = spared.map(|(address, other)| spared_warning(address, id, other));
        Ok(warnings.collect())
    }
}

/// No I/O and no clock. The declarations may have the new orders already, or not.
pub(super) fn decide(
    site: &Declarations<'_>,
    request: Request<'_>,
    sightings: &Sightings,
) -> Result<Decision, Error> {
    let before = with_orders(site, request.ids, ContainLevel::None).plan()?;
    let ordered = with_orders(site, request.ids, request.level);
    let after = ordered.plan()?;

    let named = [request.ids, request.included].concat();
    let mut others = ordered.protected(&after, sightings);
    let named_set = BTreeSet::from_iter(named.iter().map(String::as_str));
    others.retain(|device| !named_set.contains(device.id));

    let mut decision = Decision {
        documents: site.documents.orders.clone(),
        is_observed: sightings.is_observed,
        ..Decision::default()
    };
    for device in &others {
        for address in &device.addresses {
            decision
                .protected
                .entry(*address)
                .or_default()
                .push(device.id.to_owned());
        }
    }

    // The plan spares a shared address unless all its devices are under such an order.
    let with_included = with_orders(site, &named, request.level).plan()?;
    for id in request.ids {
        for address in after.addresses(id) {
            // The order of another device with this address may have waited for this one.
            let is_newly_ordered =
                before.ordered_for(address).is_none() && after.ordered_for(address).is_some();
            if after.is_ordered(address, id) || is_newly_ordered {
                decision
                    .filtered
                    .entry(id.clone())
                    .or_default()
                    .insert(address);
            }
            if !after.is_ordered(address, id) && with_included.is_ordered(address, id) {
                decision
                    .forced
                    .entry(id.clone())
                    .or_default()
                    .insert(address);
            }
        }
    }

    // An intruder could evade any order by talking to a ventilator, so its peers are not spared.
    let comparison = Comparison {
        before: &before,
        after: &after,
        sightings,
    };
    let losses = comparison.at_peers(&others, &ordered);
    decision.warnings = losses
        .iter()
        .map(|loss| format!("under this order, {loss}"))
        .collect();
    Ok(decision)
}

impl Decision {
    /// Whether the stored record belongs to an order that has replaced that of `device`.
    fn has_later_order(&self, device: &Device) -> bool {
        let order = &device.containment;

        self.documents.get(&device.id).is_some_and(|stored| {
            stored.value.epoch > order.epoch && stored.value.ordered_ms > order.ordered_ms
        })
    }

    /// A copy in which the order of `device` continues the record of the order before it in
    /// `history`. `None` if firewalls did not apply that one.
    pub(super) fn with_history(&self, device: &Device, history: &[Containment]) -> Option<Self> {
        let epoch = device.containment.epoch.checked_sub(1)?;
        let replaced = history.iter().find(|order| order.epoch == epoch)?;
        if replaced.level < ContainLevel::Restrict {
            return None;
        }

        let mut decision = self.clone();
        decision.inherit(device, replaced);
        Some(decision)
    }

    /// Lets the order of `device` continue the record of `interrupted`, as if no other order had
    /// come between them.
    pub(super) fn inherit(&mut self, device: &Device, interrupted: &Containment) {
        let mut formerly = device.clone();
        formerly.containment = interrupted.clone();

        let has_record = document_of(&self.documents, &formerly).is_some();
        if has_record && let Some(stored) = self.documents.get_mut(&device.id) {
            stored.value.epoch = device.containment.epoch.saturating_sub(1);
        }
    }

    /// Builds the record that tells firewalls which addresses to spare, and which further ones to
    /// block, under the containment (quarantine) order of `device`. The record of an order that was
    /// replaced or repeated is continued.
    ///
    /// An address is spared if another device of life support or unknown criticality is there. For
    /// example, a ventilator may have taken over the address of an infected workstation. `included`
    /// lists the devices that a person has agreed to cut off too; no address is spared for those.
    pub(super) fn document(&self, device: &Device, included: &[String]) -> OrderAddresses {
        let former = document_of(&self.documents, device)
            .cloned()
            .unwrap_or_default();
        let included = BTreeSet::from_iter(included.iter().chain(&former.included));
        let device_to_spare_at = |address: &IpAddr| {
            let mut critical_devices = self.protected.get(address).into_iter().flatten();
            critical_devices.find(|id| !included.contains(id))
        };

        // Firewalls find the device's addresses in its routes. `blocked` has only the additions:
        // addresses shared with an included device, and those of the former record.
        let mut blocked = self.forced.get(&device.id).cloned().unwrap_or_default();
        for text in &former.blocked {
            blocked.extend(text.parse::<IpAddr>().ok());
        }

        // Sparing wins over blocking, for both kinds of address.
        let route_addresses = self.filtered.get(&device.id).into_iter().flatten();
        let mut spared = BTreeMap::new();
        for address in route_addresses.chain(&blocked) {
            if let Some(id) = device_to_spare_at(address) {
                spared.insert(address.to_string(), id.clone());
            }
        }
        blocked.retain(|address| device_to_spare_at(address).is_none());

        // Without observations of the network, nothing shows that a spared device has left its
        // address, so the address stays spared.
        if !self.is_observed {
            let formerly_spared = former.spared.into_iter();
            spared.extend(formerly_spared.filter(|(_, id)| !included.contains(id)));
        }

        OrderAddresses {
            ordered_ms: device.containment.ordered_ms,
            epoch: device.containment.epoch,
            blocked: blocked.iter().map(ToString::to_string).collect(),
            spared,
            included: included.into_iter().cloned().collect(),
        }
    }
}

/// The declarations with new orders for these devices, and without the documents of former ones.
fn with_orders(
    site: &Declarations<'_>,
    ids: &[String],
    level: ContainLevel,
) -> Declarations<'static> {
    let ids = BTreeSet::from_iter(ids);
    let mut declared = site.declared.as_ref().clone();
    let mut documents = site.documents.clone();

    let devices = declared.devices.iter_mut();
    for device in devices.filter(|device| ids.contains(&device.id) && !device.is_retired()) {
        device.containment = Containment {
            level,
            ..Containment::default()
        };
        documents.orders.remove(&device.id);
    }

    Declarations {
        declared: Cow::Owned(declared),
        documents,
    }
}

fn not_stored_warning(id: &str, spared: &[String], error: &Error) -> String {
    let effect = match spared {
        [] => "may filter other addresses than intended".to_owned(),
        others => format!(
            "also cut off {}, which may be life support",
            others.join(", ")
        ),
    };

    format!(
        "firewalls {effect}: the addresses of the order for {id} could not be stored ({}). \
         Somebody who may change segments must repeat the order now",
        error.message()
    )
}
