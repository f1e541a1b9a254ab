//! Devices that state the same EUI-64 or AE title: a server takes one's data for the other's.

use std::collections::HashMap;

use collector_api::v1::Evidence;

use super::evidence::{detection, is_recent, observed};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let titled = || {
        observed(input)
            .filter(|(_, it)| !it.ae_title.is_empty() && is_recent(input, it.last_seen_ms))
    };
    let mut holders = HashMap::<&str, Vec<&str>>::new();
    for (row, it) in titled() {
        holders.entry(&it.ae_title).or_default().push(&row.id);
    }

    let titles = titled().filter_map(|(row, seen)| {
        let other = holders[&*seen.ae_title].iter().find(|id| **id != row.id)?;
        let why = format!("{other} has the AE title {} too", seen.ae_title);
        Some((row, *other, "ae-title", Severity::Low, why))
    });
    let hardware = observed(input).filter_map(|(row, seen)| {
        let other = seen.same_hardware_as.first()?;
        let why = format!("{other} states its hardware number too");
        Some((row, other.as_str(), "eui64", Severity::Medium, why))
    });

    let all = titles
        .chain(hardware)
        .map(|(row, other, subject, severity, why)| Detection {
            subject: subject.to_owned(),
            evidence: Some(Evidence::of_other_device(other)),
            ..detection(row, severity, (TITLE, REMEDY), why)
        });
    all.collect()
}

const TITLE: &str = "devices share a name";
const REMEDY: &str = "If one device is enrolled twice, retire one entry with `ward device retire`. \
    Otherwise the settings of one were copied to the other: give each a name of its own.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn devices_in_use_with_one_title_or_hardware_number_name_each_other() {
        let titled = |id, title: &str, last_day| {
            device(id, |seen| {
                (seen.ae_title, seen.last_seen_ms) = (title.into(), day(last_day))
            })
        };
        let rows = [
            titled("ct-1", "CT", TODAY),
            titled("ct-2", "CT", TODAY),
            titled("mr-1", "MR", TODAY),
            titled("mr-old", "MR", TODAY - 30),
            device("mon-1", |it| it.same_hardware_as = vec!["mon-2".into()]),
        ];
        let expected = [
            "ct-1 ae-title low: devices share a name: ct-2 has the AE title CT too",
            "ct-2 ae-title low: devices share a name: ct-1 has the AE title CT too",
            "mon-1 eui64 medium: devices share a name: mon-2 states its hardware number too",
        ];
        check(Rule::DuplicateName, rows, &expected);
    }
}
