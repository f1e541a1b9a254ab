//! Which objects a replay sends and which it leaves out, by their labels.

use std::collections::{BTreeMap, HashSet};
use std::hash::Hash;
use std::ops::Range;

use archive::reader::{Archive, Direction, ObjectInfo, Query};
use common::error::Error;
use protocols::framer::MESSAGE_BYTES_MAX;
use protocols::hl7::message::may_be_order;
use serde::Serialize;

use super::options::{Options, Part};
use super::outcome::Omission;
use crate::associations::{Associations, is_image};
use crate::selection::{Selection, label, time_ms};
use crate::several::Origins;

/// What is to be sent, in the order of the archive; all of one protocol.
pub struct Plan {
    pub objects: Vec<ObjectInfo>,
    pub origins: Origins,
    pub summary: Summary,
    pub(super) associations: Associations,
    pub(super) options: Options,
}

impl Plan {
    /// Selects what a device has sent in a period. Protocol and kinds may be added.
    pub fn query(device: &str, period_ms: Range<u64>) -> Query {
        let mut query = Query::default();
        query.device = Some(device.to_owned());
        query.period = Some(period_ms);
        query.direction = Some(Direction::ToService);
        query
    }

    /// Plans the replay of what a [`query`](Self::query) has selected.
    pub fn new(
        archives: &[Archive],
        selection: Selection,
        options: Options,
    ) -> Result<Self, Error> {
        if let Some(damage) = selection.damage.first() {
            let cause = sys::terminal::chain(damage);
            let sentence = format!("nothing was sent, since messages may be missing: {cause}");
            return Err(Error::new(damage.reason(), sentence));
        }
        let Some(device) = selection.device else {
            return Err(Error::invalid("a replay needs a device"));
        };
        let cuts = selection.objects.iter().filter(|it| !it.complete);
        let cuts = Cuts::among(cuts.map(|it| (it.flow, it.offset, it.bytes)));
        let mut objects = remaining(selection.objects, options.part)?;
        let mut origins = selection.origins;
        let associations =
            Associations::find_in_several(archives, Some(&device), &objects, &mut origins)?;
        let mut summary = Summary {
            gaps: selection.gaps.len() as u64,
            ..Summary::default()
        };
        objects.retain(|object| {
            let is_part = cuts.is_part(object.flow, object.offset);
            let omission = omission(object, is_part, &associations, options.include_orders);
            summary.count(object, omission);
            omission.is_none()
        });
        if objects
            .windows(2)
            .any(|it| it[0].protocol != it[1].protocol)
        {
            let sentence = format!(
                "{device} has sent HL7 and DICOM, and a receiver takes one: add --protocol hl7 or \
                 --protocol dicom"
            );
            return Err(Error::invalid(sentence));
        }
        let time = |object: Option<&ObjectInfo>| object.map(|it| it.time.clone());
        summary.first = time(objects.iter().min_by_key(|it| time_ms(it)));
        summary.last = time(objects.iter().max_by_key(|it| time_ms(it)));
        Ok(Self {
            objects,
            origins,
            summary,
            associations,
            options,
        })
    }
}

/// What follows the object at which an earlier replay has stopped.
fn remaining(mut objects: Vec<ObjectInfo>, part: Part) -> Result<Vec<ObjectInfo>, Error> {
    let (Part::After(id) | Part::StartAt(id) | Part::Only(id)) = part else {
        return Ok(objects);
    };
    let Some(at) = objects.iter().position(|object| object.object_id == id) else {
        let sentence = format!(
            "nothing was sent, since object {id} is not among the selected ones: name the device, \
             the period with its date, and the kinds of the replay that has stopped"
        );
        return Err(Error::invalid(sentence));
    };
    if matches!(part, Part::Only(_)) {
        objects.truncate(at + 1);
    }
    Ok(objects.split_off(at + usize::from(matches!(part, Part::After(_)))))
}

/// The flows and offsets at which the parts of too large messages begin. Earlier releases have
/// marked the last part as complete, so it is recognized by its place.
struct Cuts<F>(HashSet<(F, u64)>);

impl<F: Copy + Eq + Hash> Cuts<F> {
    /// Takes the flow, offset and length of each incomplete object.
    fn among(incomplete: impl Iterator<Item = (F, u64, u64)>) -> Self {
        let full = incomplete.filter(|(_, _, bytes)| *bytes >= MESSAGE_BYTES_MAX);
        let parts =
            full.flat_map(|(flow, at, bytes)| [(flow, at), (flow, at.saturating_add(bytes))]);
        Self(parts.collect())
    }

    fn is_part(&self, flow: F, offset: u64) -> bool {
        self.0.contains(&(flow, offset))
    }
}

fn omission(
    object: &ObjectInfo,
    is_part: bool,
    associations: &Associations,
    include_orders: bool,
) -> Option<Omission> {
    let kind = label(object, "message");
    let is_answer = object.label.contains_key("status") || kind.starts_with("COMMIT-");
    let omission = match object.protocol.as_str() {
        "hl7" | "dicom" if !object.complete && !is_part => Some(Omission::Incomplete),
        "hl7" if is_answer => Some(Omission::Answer),
        "hl7" => (may_be_order(kind) && !include_orders).then_some(Omission::Order),
        "dicom" if !is_image(object) => Some(Omission::NoImage),
        "dicom" => (!associations.has(object.flow)).then_some(Omission::NoAssociation),
        _ => Some(Omission::Protocol),
    };
    omission.or(is_part.then_some(Omission::TooLarge))
}

#[derive(Debug, Default, Serialize)]
pub struct Summary {
    pub messages: u64,
    /// How many of them may be orders.
    pub orders: u64,
    /// The times of the first and the last; null without messages.
    pub first: Option<String>,
    pub last: Option<String>,
    pub kinds: Counts,
    pub left_out: BTreeMap<Omission, Counts>,
    /// Gaps of the archive in the period.
    pub gaps: u64,
}

/// Messages by kind.
pub type Counts = BTreeMap<String, u64>;

impl Summary {
    fn count(&mut self, object: &ObjectInfo, omission: Option<Omission>) {
        let kind = object
            .label
            .get("message")
            .map_or("unknown", String::as_str);
        let counts = match omission {
            Some(omission) => self.left_out.entry(omission).or_default(),
            None => {
                self.messages += 1;
                self.orders += u64::from(object.protocol == "hl7" && may_be_order(kind));
                &mut self.kinds
            }
        };
        *counts.entry(kind.to_owned()).or_default() += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_a_too_large_message_are_recognized_by_their_place() {
        let cuts = Cuts::among([('a', 200, MESSAGE_BYTES_MAX), ('b', 200, 60)].into_iter());
        let rest = 200 + MESSAGE_BYTES_MAX;
        assert!(cuts.is_part('a', 200) && cuts.is_part('a', rest));
        for (flow, offset) in [
            ('a', 0),
            ('a', rest + 9),
            ('b', 200),
            ('b', 260),
            ('b', rest),
        ] {
            assert!(!cuts.is_part(flow, offset), "{flow} at {offset}");
        }
    }
}
