//! The VLAN that each device should be in, and whether its switch has it there.

use collector_api::v1::{RadiusHost, SwitchSession};
use common::error::Error;
use inventory::{Declared, Row};
use kms_client::Client;
use kms_client::model::ContainLevel;
use segments::vlan::{Assignments, Sessions, VlanDocuments, has_arrived, load_settings};

#[derive(Default)]
pub struct Vlans {
    pub assignments: Assignments,
    /// 0 for none.
    pub quarantine_vlan: u32,
}

/// Where a device is, compared with where it should be.
pub(super) enum Position<'a> {
    Right(&'a SwitchSession),
    /// With the VLAN that it should be in.
    Wrong(&'a SwitchSession, u32),
    /// It is in the quarantine VLAN, and not isolated.
    InQuarantine(&'a SwitchSession),
    /// It is to be in quarantine, and a later session is elsewhere.
    Escaped(&'a SwitchSession),
    /// It has no session whose VLAN is known.
    Unknown,
}

impl Vlans {
    /// Reads nothing but the settings until somebody has written them.
    pub async fn load(client: &Client, declared: &Declared) -> Result<Self, Error> {
        let settings = load_settings(client).await?;
        if settings.revision == 0 {
            return Ok(Self::default());
        }

        let documents = VlanDocuments::load(client, settings).await?;
        Ok(Self {
            assignments: Assignments::new(&documents, declared),
            quarantine_vlan: documents.settings.value.quarantine_vlan,
        })
    }

    pub(super) fn position<'a>(
        &self,
        row: &Row,
        sessions: &'a Sessions,
        hosts: &[RadiusHost],
    ) -> Position<'a> {
        let Some(assignment) = self.assignments.devices.get(&row.id) else {
            return Position::Unknown;
        };
        let Some(session) = assignment
            .mac
            .as_ref()
            .and_then(|it| sessions.with_vlan(it))
        else {
            return Position::Unknown;
        };

        let is_isolated = row
            .containment
            .iter()
            .any(|it| it.level >= ContainLevel::Isolate);
        if session.vlan == self.quarantine_vlan {
            return if is_isolated {
                Position::Right(session)
            } else {
                Position::InQuarantine(session)
            };
        }
        if is_isolated && has_escaped(session, hosts) {
            return Position::Escaped(session);
        }

        // Its address decides whether it works, also where a former entry stays.
        let expected = [
            assignment.due_vlan,
            assignment.planned_vlan,
            assignment.vlan,
        ];
        match expected.into_iter().find(|vlan| *vlan != 0) {
            Some(vlan) if vlan != session.vlan => Position::Wrong(session, vlan),
            Some(_) | None => Position::Right(session),
        }
    }
}

fn has_escaped(session: &SwitchSession, hosts: &[RadiusHost]) -> bool {
    let orders = hosts.iter().flat_map(|host| &host.orders);
    let mut own = orders.filter(|order| order.mac == session.mac && !order.is_release);

    own.any(|order| {
        let later = order.session.as_ref();
        order.is_answered && later.is_some_and(|it| !it.has_ended && !has_arrived(order, it))
    })
}
