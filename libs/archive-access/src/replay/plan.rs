//! Which objects a replay sends and which it leaves out, by their labels.

use std::collections::BTreeMap;

use archive::reader::{Archive, Direction, ObjectInfo, Query};
use common::text::{counted, grouped};
use common::time::parse_rfc3339;
use protocols::hl7::message::may_be_order;
use serde::Serialize;
use sys::terminal::visible_value;

use super::ReplayArguments;
use super::outcome::Omission;
use crate::commands::archives::associations::{Associations, is_image};
use crate::commands::archives::known_devices;
use crate::commands::archives::selection::{Selection, label, period, time_ms};
use crate::error::{Failure, Reason};
use crate::output::Output;
use crate::time::local;

/// What is to be sent, in the order of the archive; all of one protocol.
pub(super) struct Plan {
    pub(super) objects: Vec<ObjectInfo>,
    pub(super) associations: Associations,
    pub(super) view: PlanView,
}

impl Plan {
    pub(super) fn new(archive: &Archive, arguments: &ReplayArguments) -> Result<Self, Failure> {
        let device = arguments.device.as_str();
        let mut query = Query::default();
        query.device = Some(device.to_owned());
        query.period = Some(period(Some(&arguments.from), arguments.until.as_ref())?.range());
        query.direction = Some(Direction::ToService);
        query.protocol = arguments.protocol.map(|it| it.as_str().to_owned());
        query.messages.clone_from(&arguments.message);
        let selection = Selection::read(archive, &query)?;
        if let Some(damage) = selection.damage.into_iter().next() {
            return Err(damage.of("nothing was sent, since messages may be missing"));
        }
        if selection.objects.is_empty() {
            known_devices::check(archive, device);
        }
        let mut objects = remaining(selection.objects, arguments)?;
        let associations = Associations::find(archive, Some(device), &objects)?;
        let mut view = PlanView {
            device: device.to_owned(),
            destination: arguments.to.to_string(),
            plaintext: arguments.plaintext,
            gaps: selection.gaps.len() as u64,
            ..PlanView::default()
        };
        objects.retain(|object| {
            let omission = omission(object, &associations, arguments.include_orders);
            view.count(object, omission);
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
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        let time = |object: Option<&ObjectInfo>| object.map(|it| it.time.clone());
        view.first = time(objects.iter().min_by_key(|it| time_ms(it)));
        view.last = time(objects.iter().max_by_key(|it| time_ms(it)));
        Ok(Self {
            objects,
            associations,
            view,
        })
    }
}

/// What follows the object at which an earlier replay has stopped.
fn remaining(
    mut objects: Vec<ObjectInfo>,
    arguments: &ReplayArguments,
) -> Result<Vec<ObjectInfo>, Failure> {
    let Some(id) = arguments.after.or(arguments.start_at).or(arguments.only) else {
        return Ok(objects);
    };
    let Some(at) = objects.iter().position(|object| object.object_id == id) else {
        let sentence = format!(
            "nothing was sent, since object {id} is not among the selected ones: name the device, \
             the period with its date, and the kinds of the replay that has stopped"
        );
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    if arguments.only.is_some() {
        objects.truncate(at + 1);
    }
    Ok(objects.split_off(at + usize::from(arguments.after.is_some())))
}

fn omission(
    object: &ObjectInfo,
    associations: &Associations,
    include_orders: bool,
) -> Option<Omission> {
    let kind = label(object, "message");
    let is_answer = object.label.contains_key("status") || kind.starts_with("COMMIT-");
    match object.protocol.as_str() {
        "hl7" | "dicom" if !object.complete => Some(Omission::Incomplete),
        "hl7" if is_answer => Some(Omission::Answer),
        "hl7" => (may_be_order(kind) && !include_orders).then_some(Omission::Order),
        "dicom" if !is_image(object) => Some(Omission::NoImage),
        "dicom" => (!associations.has(object.flow)).then_some(Omission::NoAssociation),
        _ => Some(Omission::Protocol),
    }
}

#[derive(Default, Serialize)]
pub(super) struct PlanView {
    device: String,
    destination: String,
    plaintext: bool,
    messages: u64,
    /// How many of them may be orders.
    orders: u64,
    /// The times of the first and the last; null without messages.
    first: Option<String>,
    last: Option<String>,
    kinds: Counts,
    left_out: BTreeMap<Omission, Counts>,
    /// Gaps of the archive in the period.
    gaps: u64,
}

/// Messages by kind.
type Counts = BTreeMap<String, u64>;

impl PlanView {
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

impl Output for PlanView {
    fn text(&self) -> String {
        let kinds = |counts: &Counts| {
            let kind = |(kind, count): (&String, &u64)| format!("{} {kind}", grouped(*count));
            visible_value(&counts.iter().map(kind).collect::<Vec<_>>().join(", ")).into_owned()
        };
        let time = |time: &Option<String>| time.as_deref().and_then(parse_rfc3339).map(local);
        let mut text = format!(
            "{} of {} to {}, {}\n",
            counted(self.messages, "message"),
            self.device,
            self.destination,
            if self.plaintext {
                "in PLAINTEXT"
            } else {
                "over TLS"
            },
        );
        if let Some((first, last)) = time(&self.first).zip(time(&self.last)) {
            text += &format!(
                "  period    {first} to {last}\n  kinds     {}\n",
                kinds(&self.kinds)
            );
        }
        if self.orders > 0 {
            let orders = grouped(self.orders);
            text += &format!("  ORDERS    {orders} may order something a second time\n");
        }
        for (omission, counts) in &self.left_out {
            text += &format!("  left out  {}: {}\n", kinds(counts), omission.why());
        }
        if self
            .left_out
            .get(&Omission::Order)
            .is_some_and(|it| it.contains_key("unknown"))
        {
            text += "            the kind of a batch is unknown, so it counts as an order\n";
        }
        if self.gaps > 0 {
            let gaps = counted(self.gaps, "gap");
            text += &format!("  missing   what is in {gaps}: see `ward archive gaps`\n");
        }
        text
    }
}
