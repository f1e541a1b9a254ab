//! Which devices of a case get an order, and which are left out.

use std::collections::{BTreeMap, BTreeSet};

use common::error::Error;
use inventory::containment::action;
use inventory::{MOST_CRITICAL, Notice, Row, Snapshot, State};
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder, Containment};
use segments::care::OrderGuard;
use serde::Serialize;

use crate::case::Case;
use crate::checks::is_replaced;

/// An order for a case that is not given yet. The maps have the reason for each device id.
#[derive(Debug, Clone, Serialize)]
pub struct Proposal {
    pub case_id: String,
    pub is_drill: bool,
    /// The level that is ordered, which is `observe` in a drill.
    pub level: &'static str,
    #[serde(skip)]
    pub order: ContainOrder,
    /// Those that get the order.
    pub devices: BTreeSet<String>,
    /// Those of life support or unknown criticality that the order can be given to.
    pub critical: Vec<String>,
    /// Those of them that are left out until somebody names them; a drill observes them anyway.
    pub unnamed: BTreeMap<String, String>,
    /// Those that cannot be included.
    pub left_out: BTreeMap<String, String>,
    /// What could not be read; sentences for people.
    pub notices: Vec<Notice>,
    /// How the orders concern critical devices that get none; sentences for people.
    pub warnings: Vec<String>,
    /// The orders in force, on which this was decided.
    #[serde(skip)]
    pub(super) seen: BTreeMap<String, Containment>,
    /// Those that the order was limited to.
    #[serde(skip)]
    named: BTreeSet<String>,
}

impl Proposal {
    /// For the devices in `named`, or else for all. It waits only briefly for the collector.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a closed case, and for a device that the case lacks.
    pub async fn load(
        client: &Client,
        case: &Case,
        order: &ContainOrder,
        named: &[String],
    ) -> Result<Self, Error> {
        let ids = selected(case, named)?;
        let snapshot = Box::pin(Snapshot::load_for_order(client, &ids)).await?;
        let mut proposal = Self::new(case, &snapshot, order, &ids);
        named.iter().for_each(|id| proposal.include(id));
        proposal.named.extend(named.iter().cloned());
        Ok(proposal)
    }

    /// Fills `warnings` without giving an order.
    pub async fn preview(&mut self, client: &Client) {
        let ids = Vec::from_iter(self.devices.iter().cloned());
        self.warnings = OrderGuard::new(client, &ids, self.order.level, &[])
            .preview()
            .await
            .0;
    }

    /// Differs between two proposals for which other devices get the order.
    #[must_use]
    pub fn digest(&self) -> String {
        let ids = Vec::from_iter(self.devices.iter().map(String::as_str)).join(" ");
        hex::encode(ring::digest::digest(&ring::digest::SHA256, ids.as_bytes()))
    }

    /// Includes a critical device that a person has named.
    pub fn include(&mut self, id: &str) {
        if self.unnamed.remove(id).is_some() {
            self.devices.insert(id.to_owned());
        }
    }

    /// Whether it was contained already, and a person has named it.
    pub(super) fn may_restart(&self, id: &str) -> bool {
        let former = self.seen.get(id).filter(|_| self.named.contains(id));
        former.is_some_and(|order| order.level >= ContainLevel::Restrict)
    }

    fn new(case: &Case, snapshot: &Snapshot, requested: &ContainOrder, ids: &[String]) -> Self {
        let mut order = requested.clone();
        if case.is_drill {
            order = ContainOrder::of(ContainLevel::Observe);
        }
        order.case_id = Some(case.id.clone());
        let mut proposal = Self {
            case_id: case.id.clone(),
            is_drill: case.is_drill,
            level: order.level.as_str(),
            order,
            devices: BTreeSet::new(),
            critical: Vec::new(),
            unnamed: BTreeMap::new(),
            left_out: BTreeMap::new(),
            notices: snapshot.notices.clone(),
            warnings: Vec::new(),
            seen: BTreeMap::new(),
            named: BTreeSet::new(),
        };
        for id in ids {
            let row = snapshot.row(id);
            let Some((row, in_force)) = row.and_then(|it| Some((it, it.containment.as_ref()?)))
            else {
                proposal
                    .left_out
                    .insert(id.clone(), "not enrolled".to_owned());
                continue;
            };
            if let Some(why) = obstacle(case, row, in_force, &proposal.order) {
                proposal.left_out.insert(id.clone(), why);
                continue;
            }
            proposal.seen.insert(id.clone(), in_force.clone());
            if row.needs_naming() && requested.level >= ContainLevel::Restrict {
                proposal.critical.push(id.clone());
                if !is_as_strict(in_force, requested) {
                    proposal.unnamed.insert(id.clone(), why_critical(row));
                }
            }
            if case.is_drill || !proposal.unnamed.contains_key(id) {
                proposal.devices.insert(id.clone());
            }
        }
        proposal
    }
}

/// The devices in `named`, or else all of the case; by id.
pub(super) fn selected(case: &Case, named: &[String]) -> Result<Vec<String>, Error> {
    let id = &case.id;
    if case.opened_ms == 0 {
        let message = format!("the first entry of case {id} is unreadable, so it may be a drill");
        return Err(Error::invalid(message));
    }
    if case.is_closed() {
        return Err(Error::invalid(format!(
            "case {id} is closed; see `ward case reopen`"
        )));
    }
    let other = named.iter().find(|it| !case.devices.contains_key(*it));
    if other.is_some() || case.devices.is_empty() {
        let device = other.map_or("ID", String::as_str);
        return Err(Error::invalid(format!(
            "case {id} lacks the device; `ward case edit {id} --device {device}` adds it"
        )));
    }
    let named: BTreeSet<_> = named.iter().collect();
    let ids = case.devices.keys();
    Ok(ids
        .filter(|id| named.is_empty() || named.contains(id))
        .cloned()
        .collect())
}

/// An equal order without a case is replaced, so that the case can end it.
fn obstacle(
    case: &Case,
    row: &Row,
    in_force: &Containment,
    order: &ContainOrder,
) -> Option<String> {
    if row.state == State::Retired {
        return Some("retired".to_owned());
    }
    if case
        .devices
        .get(&row.id)
        .is_some_and(|it| is_replaced(row, it))
    {
        return Some("enrolled anew since it came into the case".to_owned());
    }
    let is_wider = order
        .services
        .iter()
        .any(|it| !in_force.services.contains(it));
    let weakens = order.level < in_force.level || (order.level == in_force.level && is_wider);
    let is_adopted = in_force.case_id.is_empty() && !case.is_drill;
    let is_foreign = in_force.case_id != case.id && !is_adopted;
    (weakens || (is_foreign && is_as_strict(in_force, order))).then(|| match &*in_force.case_id {
        "" => format!("already {}", action(in_force)),
        other => format!("already {}, for case {other}", action(in_force)),
    })
}

/// Whether `order` cuts nothing that is not cut already.
fn is_as_strict(in_force: &Containment, order: &ContainOrder) -> bool {
    let is_within = in_force
        .services
        .iter()
        .all(|it| order.services.contains(it));
    in_force.level > order.level || (in_force.level == order.level && is_within)
}

fn why_critical(row: &Row) -> String {
    let is_most_critical = row.criticality == MOST_CRITICAL;
    let what = if is_most_critical {
        "life support"
    } else {
        "unknown criticality"
    };
    match &*row.contact {
        "" => what.to_owned(),
        contact => format!("{what}; call {contact}"),
    }
}

#[cfg(test)]
mod tests {
    use ContainLevel::{Isolate, Observe, Restrict};
    use inventory::Field;
    use inventory::testing::Site;

    use super::*;
    use crate::testing::case_of;

    type Order<'a> = (ContainLevel, &'a [&'a str]);

    fn propose(
        criticality: &str,
        former: Order<'_>,
        of: &str,
        new: Order<'_>,
        is_drill: bool,
    ) -> String {
        let owned = |names: &[&str]| names.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>();
        let mut site = Site::new();
        let mut case = case_of(&["pump"]);
        case.is_drill = is_drill;
        site.enroll("pump", &[(Field::Criticality, criticality)])
            .containment = Containment {
            level: former.0,
            services: owned(former.1),
            case_id: of.to_owned(),
            ..Containment::default()
        };
        let order = ContainOrder {
            services: owned(new.1),
            ..ContainOrder::of(new.0)
        };
        let proposal = Proposal::new(&case, &site.snapshot(), &order, &owned(&["pump"]));
        let ordered = proposal.devices.iter().map(|_| proposal.level.to_owned());
        let reasons = proposal.unnamed.values().chain(proposal.left_out.values());
        ordered
            .chain(reasons.cloned())
            .collect::<Vec<_>>()
            .join(", ")
    }

    const FREE: Order<'_> = (ContainLevel::None, &[]);
    const OBSERVED: Order<'_> = (Observe, &[]);
    const ISOLATED: Order<'_> = (Isolate, &[]);

    #[test]
    fn a_critical_device_is_not_cut_unless_it_is_named() {
        assert_eq!(propose("diagnostic", FREE, "", ISOLATED, false), "isolate");
        assert_eq!(
            propose("life-support", FREE, "", ISOLATED, false),
            "life support"
        );
        assert_eq!(
            propose("", FREE, "", ISOLATED, false),
            "unknown criticality"
        );
        assert_eq!(
            propose("life-support", FREE, "", OBSERVED, false),
            "observe"
        );
        assert_eq!(
            propose("life-support", ISOLATED, "2027-003", ISOLATED, false),
            "isolate"
        );
        assert_eq!(
            propose("life-support", FREE, "", ISOLATED, true),
            "observe, life support"
        );
    }

    #[test]
    fn no_order_is_weakened_and_none_of_another_case_is_replaced_by_an_equal_one() {
        let is_ordered = |former: Order<'_>, of: &str, new: Order<'_>, is_drill: bool| {
            !propose("diagnostic", former, of, new, is_drill).starts_with("already")
        };
        let lab: Order<'_> = (Restrict, &["lab"]);
        let both: Order<'_> = (Restrict, &["lab", "pacs"]);
        assert!(!is_ordered(ISOLATED, "2027-003", lab, false));
        assert!(!is_ordered(lab, "2027-003", both, false));
        assert!(is_ordered(both, "INC-1", lab, false));
        assert!(!is_ordered(lab, "INC-1", lab, false));
        assert!(is_ordered(lab, "INC-1", ISOLATED, false));
        assert!(is_ordered(ISOLATED, "", ISOLATED, false));
        assert!(!is_ordered(OBSERVED, "", ISOLATED, true));
        assert!(!is_ordered(lab, "INC-1", ISOLATED, true));
    }

    #[test]
    fn only_a_named_device_may_restart_its_check() {
        let mut site = Site::new();
        let ids = ["pump".to_owned()];
        site.enroll("pump", &[]).containment.level = Isolate;
        let order = ContainOrder::of(Isolate);
        let mut proposal = Proposal::new(&case_of(&["pump"]), &site.snapshot(), &order, &ids);
        proposal.include("pump");
        assert!(!proposal.may_restart("pump"));
        proposal.named.extend(ids);
        assert!(proposal.may_restart("pump"));
    }
}
