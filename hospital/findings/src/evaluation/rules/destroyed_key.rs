//! A KMIP client or an operator has destroyed objects, which can still be brought back.

use common::status::Status;
use common::text::counted;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::evaluation::kmip::Group;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let groups = input.controls.kmip.iter().flat_map(|kmip| &kmip.groups);
    groups.map(of_group).collect()
}

/// Only the cluster's whole list shows that none of a finding's objects is destroyed any more.
pub(in crate::evaluation) fn has_ended(input: &Input<'_>) -> Status {
    match &input.controls.kmip {
        Some(kmip) if kmip.is_complete => {
            Status::observed_now("Its objects were brought back, or erased.")
        }
        Some(_) => Status::unknown("the cluster lists only later destructions"),
        None => Status::unknown("the collector cannot read the KMIP objects"),
    }
}

fn of_group(group: &Group) -> Detection<'_> {
    let Group {
        scope, by, hour, ..
    } = group;
    let title = format!(
        "{}: {by} has destroyed keys in the hour from {hour}",
        group.row.id
    );
    let why = format!(
        "{} can be brought back",
        counted(group.count.into(), "object")
    );
    let remedy = format!(
        "Ask whether that was meant: data under these keys cannot be read. `ward kmip list --scope \
         {scope} --destroyed` shows them, and `ward kmip undelete` brings them back. If it was \
         meant, accept this finding, and run `ward kmip erase` after 30 days."
    );

    Detection {
        subject: format!("{scope}/{by}/{}", group.hour_ms),
        since_ms: group.hour_ms,
        ..detection(&group.row, Severity::High, (&title, &remedy), why)
    }
}
