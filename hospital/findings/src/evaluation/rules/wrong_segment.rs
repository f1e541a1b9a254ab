//! A device outside of the segments that name its model, or an unknown host inside a segment.

use inventory::Row;
use segments::{Plan, Rules, addresses_of};

use super::evidence::{detection, is_recent};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let Some(plan) = &input.controls.segments else {
        return Vec::new();
    };
    let devices = input.devices().filter_map(|row| {
        let (own, why) = misplaced(plan, row)?;
        Some(Detection {
            subject: own.name.clone(),
            ..detection(row, Severity::Medium, OUTSIDE, why)
        })
    });
    let hosts = input.snapshot.rows.iter();
    let hosts = hosts.filter(|row| !row.is_enrolled() && is_recent(input, row.last_seen_ms));
    let hosts = hosts.filter_map(|row| {
        let name = &segment_of_host(plan, &row.id)?.name;
        let why = format!("it has an address of {name}, and is not enrolled");
        Some(Detection {
            subject: format!("{name}/unknown"),
            ..detection(row, Severity::Medium, INSIDE, why)
        })
    });
    devices.chain(hosts).collect()
}

/// The segments that name a device's model.
pub(in crate::evaluation) fn meant_for<'a>(plan: &'a Plan, row: &Row) -> Vec<&'a Rules> {
    let names_it = |rules: &&Rules| {
        let mut models = rules.document.value.models.iter();
        models.any(|model| row.is_of_model_or_class(model))
    };
    plan.segments.iter().filter(names_it).collect()
}

/// A device of which no address is known may be anywhere.
fn misplaced<'a>(plan: &'a Plan, row: &Row) -> Option<(&'a Rules, String)> {
    let own = meant_for(plan, row);
    let first = *own.first()?;
    let addresses = addresses_of(plan, row);
    let current = row.address.parse().ok();
    let addresses = current.map_or(addresses, |address| [address].into());
    if addresses
        .iter()
        .any(|address| own.iter().any(|it| it.contains(*address)))
    {
        return None;
    }
    let address = addresses.first()?;
    Some((
        first,
        format!("its address {address} is outside of {}", first.name),
    ))
}

/// The segment of a host with an id such as `?10.7.0.9`, unless it is a gateway of that segment.
pub(in crate::evaluation) fn segment_of_host<'a>(plan: &'a Plan, id: &str) -> Option<&'a Rules> {
    let address = id.strip_prefix('?')?.parse().ok()?;
    let rules = plan.segment_of(address)?;
    (!rules.gateways.contains(&address)).then_some(rules)
}

const OUTSIDE: (&str, &str) = (
    "a device is outside of its segment",
    "Move the device into that VLAN, and change the --from of its routes. If it belongs where it \
     is, name its model there with `ward segment edit --model`.",
);
const INSIDE: (&str, &str) = (
    "an unknown host is in a segment",
    "Find out what it is; `ward discovery list` has its maker. Enrol it with `ward route add`, or \
     move it into another network. If it is the segment's router, accept the finding.",
);
