//! The calls that come before each change of routes, devices, classes and segments.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use collector_api::v1::HostTraffic;
use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use inventory::edit::{self, Changes, Edited};
use inventory::import::{self, Outcome};
use inventory::{
    Class, Declared, Field, Revisions, Row, Snapshot, Stored, needs_naming, standard_criticality,
};
use kms_client::Client;
use kms_client::documents::Segment;
use serde::Serialize;

use super::change::{Change, Declarations, Documents};
use super::loss::{Loss, NAMES_SHOWN, refusal};
use super::read::Site;
use super::review::{Review, review};
use super::sightings::Sightings;
use super::vlans::{Edit, guard_vlans};
use crate::document::{load_named, store_segment};
use crate::limits::{GUARD_ATTEMPTS_MAX, GUARD_DEVICES_MAX};
use crate::plan::{OrderDocuments, Segments};

/// Sentences for whoever makes a change.
#[must_use = "show them"]
#[derive(Debug, Default, Serialize)]
pub struct Warnings(pub Vec<String>);

/// Checks that a planned change will not make firewalls or switches cut off a device of life
/// support or unknown criticality, and stores the exemptions and VLANs that this needs.
///
/// The change itself is not made here. After `Ok`, the caller makes it and shows the warnings. If
/// the change then fails, the stored exemptions have made no firewall rule stricter.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if the change would cut off such a device despite the exemptions, or would
/// end the filtering of a contained (quarantined) device's port. Also fails if storing fails, or if
/// reading fails for a reason that may pass, or while the stored segments are not valid.
pub async fn guard(client: &Client, change: Change<'_>) -> Result<Warnings, Error> {
    let warnings = guard_firewalls(client, change).await?;
    warnings.with_vlans(client, Edit::Change(change)).await
}

/// Stores the VLANs that new values of fields must not alter. A device may be one that is not
/// enrolled yet.
pub async fn guard_fields(
    client: &Client,
    changes: &BTreeMap<&str, Changes>,
) -> Result<Warnings, Error> {
    Warnings::default()
        .with_vlans(client, Edit::Fields(changes))
        .await
}

/// Stores the VLANs that the change of a segment must not alter. An empty one stands for a removal.
pub async fn guard_segment_vlans(
    client: &Client,
    name: &str,
    segment: &Segment,
) -> Result<Warnings, Error> {
    let change = Change::Segment { name, segment };
    Warnings::default()
        .with_vlans(client, Edit::Change(change))
        .await
}

async fn guard_firewalls(client: &Client, change: Change<'_>) -> Result<Warnings, Error> {
    let mut attempts = 1;
    loop {
        let review = match Box::pin(read_and_review(client, change)).await {
            Ok(Some(review)) => review,
            // Nothing is filtered, or the change concerns no device or service.
            Ok(None) => return Ok(Warnings::default()),
            Err(error) => {
                // Older nodes and an invalid stored segment give the same reason.
                let has_older_nodes = error.reason() == Reason::InvalidArgument
                    && Box::pin(predates_segments(client)).await;
                return without_review(change, error, has_older_nodes);
            }
        };

        // Any remaining loss of traffic refuses the change.
        refusal(&review.losses)?;

        // A box, the small gateway in front of a device, filters its port only for a single device.
        if let Some(id) = &review.opened_port {
            return Err(Error::invalid(format!(
                "nothing was changed: with a second device, the box of {id} would no longer apply \
                 that device's order to its port; move, release or retire {id} first"
            )));
        }

        match Box::pin(review.store(client)).await {
            // Somebody else has changed the rules since they were read, so review them again.
            Err(error) if error.reason() == Reason::Conflict && attempts < GUARD_ATTEMPTS_MAX => {
                attempts += 1;
            }
            stored => return stored,
        }
    }
}

/// Decides on a change whose review has failed with `error`.
fn without_review(
    change: Change<'_>,
    error: Error,
    has_older_nodes: bool,
) -> Result<Warnings, Error> {
    if has_older_nodes || LASTING.contains(&error.reason()) {
        return Ok(unchecked(&error));
    }
    if error.reason() != Reason::InvalidArgument {
        return Err(error);
    }

    // Declaring life support only ends filtering, so it must not wait for a repair.
    if only_makes_critical(change) {
        return Ok(unchecked(&error));
    }

    // Routers would apply the change to their last valid segments. `ward segment remove` does not
    // pass this guard, so an invalid segment can still be removed.
    Err(Error::invalid(format!(
        "nothing was changed, since the effect on life support cannot be checked until you \
         correct this: {}",
        error.message()
    )))
}

/// Whether the nodes do not know segments as a kind of document.
async fn predates_segments(client: &Client) -> bool {
    let listed = client.list_documents(DocumentKind::Segment).await;
    listed.is_err_and(|error| error.reason() == Reason::InvalidArgument)
}

fn only_makes_critical(change: Change<'_>) -> bool {
    let Change::Criticality(values) = change else {
        return matches!(change, Change::CriticalClass { .. });
    };

    // With an empty value, the device's class decides.
    values
        .values()
        .all(|value| !value.is_empty() && needs_naming(standard_criticality(value)))
}

/// An application that may only change routes can do so, as can anybody with older nodes.
const LASTING: [Reason; 2] = [Reason::Denied, Reason::VersionNewer];

/// Works out which traffic devices of life support or unknown criticality would lose through
/// `change`, and which exemptions from filtering prevent that. Nothing is stored.
///
/// A hospital has thousands of devices, so all of them are read only if the result depends on them.
/// `None` means that no review is needed: the change concerns no device or service, or nothing is
/// filtered, because no rules are enforced and no device is contained (quarantined).
async fn read_and_review(client: &Client, change: Change<'_>) -> Result<Option<Review>, Error> {
    let changed_devices = change.devices();
    if changed_devices.is_empty() && !change.has_services() {
        return Ok(None);
    }

    let read = futures::future::try_join(Documents::load(client), client.list_contained_devices());
    let (documents, mut contained) = read.await?;
    contained.retain(|device| !device.is_retired());
    if contained.is_empty() && !documents.is_any_enforced() {
        return Ok(None);
    }

    // Declaring a class of devices critical only ends filtering. Its devices would be needed for
    // warnings alone, so those of a large class are not read.
    let makes_class_critical = matches!(change, Change::CriticalClass { .. });
    if makes_class_critical && changed_devices.len() > GUARD_DEVICES_MAX {
        let site = Site::load(client, documents, BTreeSet::new()).await?;
        return review(&site.declarations, change, &site.sightings).map(Some);
    }

    // Read the changed devices, the contained ones, and those that depend on the change.
    contained.retain(|device| !changed_devices.contains(device.id.as_str()));
    let mut site = Site::load(client, documents, changed_devices).await?;
    site.add_contained(client, contained).await?;
    if change.has_services() {
        site.add_services(client).await?;
    }
    Box::pin(site.add_dependents(client, change)).await?;

    // The collector knows which devices were seen at the affected addresses. Without its answer,
    // any device with a range of addresses may be there, so `complete` reads all devices.
    let networks = site.declarations.networks_at_stake(change)?;
    Box::pin(site.observe(client, &networks)).await?;
    if site.collector_error.is_some() {
        site.sightings.lacks_collector = true;
        site.complete(client).await?;
    }

    let mut reviewed = review(&site.declarations, change, &site.sightings)?;
    let needs_unread_devices = reviewed.depends_on_others && !site.is_complete;
    if needs_unread_devices {
        site.complete(client).await?;
        reviewed = review(&site.declarations, change, &site.sightings)?;
    }

    let collector_warning = site.collector_error.as_ref().map(unobserved);
    reviewed.warnings.extend(collector_warning);
    Ok(Some(reviewed))
}

/// What firewalls drop of one critical device now, although nobody has chosen that.
pub(super) async fn lacking(client: &Client, id: &str) -> Result<Vec<Loss>, Error> {
    let review = Box::pin(read_and_review(client, Change::None(id))).await?;
    Ok(review.unwrap_or_default().lacking)
}

/// Comes after the retirement of a revoked device, which the cluster goes on listing as revoked.
/// Frees the addresses that were kept for it.
pub async fn forget_revoked(client: &Client, id: &str) -> Result<Warnings, Error> {
    let former = Documents::load(client).await?;
    let mut documents = former.clone();

    if let Some(stored) = documents.orders.get_mut(id) {
        stored.value.blocked.clear();
    }
    for stored in documents.segments.values_mut() {
        stored
            .value
            .left_out_addresses
            .retain(|_, device| device != id);
        stored.value.postponed.retain(|_, device| device != id);
    }

    Box::pin(
        Review {
            former,
            documents,
            ..Review::default()
        }
        .store(client),
    )
    .await
}

/// As [`edit::edit_device`], with the guard.
pub async fn edit_device(
    client: &Client,
    id: &str,
    changes: &Changes,
    expected: Option<Revisions>,
) -> Result<(Edited, Warnings), Error> {
    edit::check(changes)?;

    let criticality = changes.get(&Field::Criticality);
    let values = BTreeMap::from_iter(criticality.map(|value| (id, value.as_str())));
    let warnings = guard_firewalls(client, Change::Criticality(&values)).await?;

    let fields = BTreeMap::from([(id, changes.clone())]);
    let warnings = warnings.with_vlans(client, Edit::Fields(&fields)).await?;

    Ok((
        edit::edit_device(client, id, changes, expected).await?,
        warnings,
    ))
}

/// Comes before [`import::apply`], with the same `enroll`.
pub async fn guard_import(
    client: &Client,
    plan: &import::Plan,
    enroll: bool,
) -> Result<Warnings, Error> {
    let mut values = BTreeMap::new();

    for row in plan.with(Outcome::Differs) {
        for change in row
            .changes
            .iter()
            .filter(|change| change.field == Field::Criticality)
        {
            values.insert(row.device.as_str(), change.after.as_str());
        }
    }
    let warnings = guard_firewalls(client, Change::Criticality(&values)).await?;

    let new = plan.with(Outcome::New).filter(|_| enroll);
    let fields = plan.with(Outcome::Differs).chain(new).map(|row| {
        let changes = row.changes.iter().map(|it| (it.field, it.after.clone()));
        (row.device.as_str(), changes.collect())
    });
    let fields = BTreeMap::from_iter(fields);
    warnings.with_vlans(client, Edit::Fields(&fields)).await
}

/// As [`edit::set_class`], with the guard.
pub async fn set_class(
    client: &Client,
    snapshot: &Snapshot,
    fingerprint: &str,
    class: &Class,
    revision: u64,
) -> Result<(u64, Warnings), Error> {
    let warnings = guard_class(client, snapshot, fingerprint, &class.criticality).await?;

    Ok((
        edit::set_class(client, fingerprint, class, revision).await?,
        warnings,
    ))
}

/// As [`edit::delete_class`], with the guard.
pub async fn delete_class(
    client: &Client,
    snapshot: &Snapshot,
    fingerprint: &str,
    revision: u64,
) -> Result<Warnings, Error> {
    let warnings = guard_class(client, snapshot, fingerprint, "").await?;

    edit::delete_class(client, fingerprint, revision).await?;
    Ok(warnings)
}

/// A class that becomes less critical changes no rule until a segment is enforced again.
async fn guard_class(
    client: &Client,
    snapshot: &Snapshot,
    fingerprint: &str,
    criticality: &str,
) -> Result<Warnings, Error> {
    let criticality = standard_criticality(criticality);
    if !needs_naming(criticality) {
        return Ok(Warnings::default());
    }

    if !snapshot.is_observed && !is_less_critical(client, fingerprint).await? {
        return Ok(Warnings::default());
    }

    // Without the collector, each device may have this class.
    let may_be_member = |row: &&Row| !snapshot.is_observed || row.may_have_class(fingerprint);
    let rows = snapshot.rows.iter().filter(|row| row.is_in_service());
    let devices = Vec::from_iter(rows.filter(may_be_member).map(|row| row.id.as_str()));

    let change = Change::CriticalClass {
        devices: &devices,
        criticality,
    };
    let mut warnings = guard(client, change).await?;
    if !snapshot.is_observed {
        let sentence = "without the collector, this class's devices are not known, so segments and \
                        boxes filter no device by its class until you enforce them again";
        warnings.0.push(sentence.to_owned());
    }
    Ok(warnings)
}

async fn is_less_critical(client: &Client, fingerprint: &str) -> Result<bool, Error> {
    let document = client.document(DocumentKind::Class, fingerprint).await?;
    let class = document.and_then(|document| document.json::<Class>().ok());

    Ok(class.is_some_and(|class| !needs_naming(standard_criticality(&class.criticality))))
}

/// Reviews a change of a segment with what the caller has read. `traffic` is that of its hosts.
/// [`Review::store`] then stores the segment.
pub async fn review_segment(
    client: &Client,
    (segments, orders, declared): (&Segments, &OrderDocuments, &Declared),
    (snapshot, traffic): (&Snapshot, Vec<HostTraffic>),
    name: &str,
    segment: &Segment,
) -> Result<Review, Error> {
    let before = Declarations {
        declared: Cow::Borrowed(declared),
        documents: Documents {
            segments: segments.clone(),
            orders: orders.clone(),
            ports: load_named(client, DocumentKind::Port).await?,
        },
    };

    let sightings = Sightings {
        lacks_collector: declared.collector.is_some() && !snapshot.is_observed,
        ..Sightings::of(snapshot, traffic)
    };

    let mut decided = review(&before, Change::Segment { name, segment }, &sightings)?;
    if sightings.lacks_collector && segment.enforced_ms != 0 {
        let sentence = "without the collector, life support at an address that its routes do not \
                        name is filtered unnoticed";
        decided.warnings.push(sentence.to_owned());
    }
    Ok(decided)
}

impl Review {
    /// Stores the documents that have changed, whatever [`Review::losses`] has.
    ///
    /// # Errors
    ///
    /// `CONFLICT` if somebody has changed one since it was read.
    pub async fn store(mut self, client: &Client) -> Result<Warnings, Error> {
        let Documents {
            segments,
            orders,
            ports,
        } = &mut self.documents;

        for name in changed(&self.former.orders, orders) {
            let stored = &orders[&name];
            match put(client, DocumentKind::Order, &name, stored).await {
                // Older nodes do not know the kind. Only life support is worth a refusal then.
                Err(error)
                    if error.reason() == Reason::InvalidArgument
                        && stored.value.spared.is_empty() =>
                {
                    self.warnings = vec![format!(
                        "this frees an address from the order for {name}, since nodes before 0.4.0 \
                         cannot keep it"
                    )];
                }
                written => drop(written?),
            }
        }
        for name in changed(&self.former.ports, ports) {
            put(client, DocumentKind::Port, &name, &ports[&name]).await?;
        }
        // A router reads the routes at once when a segment is written, and else every 30 seconds.
        let required = changed(&self.former.segments, segments);
        for name in &required | &self.opened_segments {
            match store_segment(client, segments, &name, sys::clock::wall_ms()).await {
                Err(error) if required.contains(&name) => return Err(error),
                Err(error) if error.reason() != Reason::Conflict => {
                    self.warnings.push(format!(
                        "that can take 40 s for {name}: {}",
                        error.message()
                    ));
                }
                Ok(()) | Err(_) => {}
            }
        }

        Ok(Warnings::first_of(self.warnings))
    }
}

impl Warnings {
    /// Passes the guard for VLANs, and adds its warnings.
    async fn with_vlans(mut self, client: &Client, edit: Edit<'_>) -> Result<Self, Error> {
        let of_vlans = Self::first_of(Box::pin(guard_vlans(client, edit)).await?);

        self.0.extend(of_vlans.0);
        Ok(self)
    }

    /// Leaves out what nobody would read.
    pub fn first_of(mut sentences: Vec<String>) -> Self {
        if sentences.len() > NAMES_SHOWN + 1 {
            let more = sentences.split_off(NAMES_SHOWN).len();
            sentences.push(format!(
                "{more} more such warnings; see `ward segment check` and `ward device show`"
            ));
        }
        Self(sentences)
    }
}

fn changed<T: PartialEq>(
    former: &BTreeMap<String, T>,
    present: &BTreeMap<String, T>,
) -> BTreeSet<String> {
    let documents = present
        .iter()
        .filter(|(name, document)| former.get(*name) != Some(document));
    documents.map(|(name, _)| name.clone()).collect()
}

async fn put<T: Serialize + Sync>(
    client: &Client,
    kind: DocumentKind,
    name: &str,
    stored: &Stored<T>,
) -> Result<u64, Error> {
    let written = edit::put(client, kind, name, &stored.value, stored.revision).await;

    written.map_err(|error| {
        let message = format!(
            "nothing was changed, since the firewalls' rules for {name} could not be kept: {}",
            error.message()
        );
        Error::new(error.reason(), message)
    })
}

pub(super) fn unchecked(error: &Error) -> Warnings {
    Warnings(vec![format!(
        "what this does at firewalls to life support and to orders is not known: {}",
        error.message()
    )])
}

pub(super) fn unobserved(error: &Error) -> String {
    format!(
        "whether life support has taken over an address that this concerns is not known: {}",
        error.message()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_segment_refuses_changes_that_could_cut_off_life_support() {
        let mut site = Declarations::default();
        site.documents
            .segments
            .insert("icu".to_owned(), Stored::default());

        for (criticality, has_older_nodes, is_allowed) in [
            ("diagnostic", false, false),
            ("", false, false),
            ("life-support", false, true),
            ("diagnostic", true, true),
        ] {
            let values = BTreeMap::from([("vent", criticality)]);
            let change = Change::Criticality(&values);
            let error = review(&site, change, &Sightings::default()).unwrap_err();

            let decided = without_review(change, error, has_older_nodes);
            assert_eq!(decided.is_ok(), is_allowed, "{criticality}: {decided:?}");
        }
    }

    #[test]
    fn whoever_may_not_read_the_rules_is_warned() {
        let change = Change::Move {
            device: "vent",
            edge: "bed-2",
        };
        let denied = Error::new(Reason::Denied, "no policy permits it");

        assert_eq!(without_review(change, denied, false).unwrap().0.len(), 1);
    }
}
