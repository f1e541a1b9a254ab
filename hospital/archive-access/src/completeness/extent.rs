//! Finds the parts of a selection that lie outside of all archives that are read: other devices,
//! earlier times, and what an export did not select. Needs no key.

use std::collections::BTreeSet;

use archive::reader::{Archive, Query};
use common::text::counted;
use common::time::{parse_rfc3339, rfc3339_or_unknown};
use sys::terminal::visible_value;

use super::devices::unknown_device;
use super::{Cause, UnreadArchives};
use crate::manifest::Manifest;

impl UnreadArchives {
    /// `archives` are all of a command, and `devices` is empty for any device.
    pub fn add_outside(&mut self, archives: &[Archive], query: &Query, devices: &BTreeSet<String>) {
        for device in devices {
            if let Some(sentence) = unknown_device(archives, device) {
                self.add(Cause::UnknownDevice, sentence);
            }
        }

        self.add_wrong_times(archives, query);

        // A statement counts a manifest that cannot be read as damage.
        let exports = archives.iter().filter_map(|archive| {
            let manifest = Manifest::read(archive.dir()?).ok()??;
            Some((archive, manifest))
        });
        let exports: Vec<_> = exports.collect();

        // An export says itself where its source began.
        if exports.is_empty() {
            self.add_earlier_time(archives, query);
        }
        for (archive, manifest) in &exports {
            let others = exports.iter().map(|(_, other)| other);
            let limits = unselected(manifest, query, devices);
            for limit in limits.into_iter().chain(unread_parts(manifest, others)) {
                let sentence = format!("the export {} {limit}", archive.location());
                self.add(Cause::Export, visible_value(&sentence).into_owned());
            }
        }
    }

    fn add_earlier_time(&mut self, archives: &[Archive], query: &Query) {
        let Some(start_ms) = query
            .period
            .as_ref()
            .map(|it| it.start)
            .filter(|it| *it > 0)
        else {
            return;
        };

        // Much faster than the statistics, which read the open segment in full.
        let mut earlier = Query::default();
        earlier.period = Some(0..start_ms.saturating_add(1));
        let has_earlier = |archive: &Archive| {
            let objects = archive.query(earlier.clone());
            objects.is_ok_and(|mut objects| objects.next().is_some_and(|it| it.is_ok()))
        };
        if archives.iter().any(has_earlier) {
            return;
        }

        // Damage is reported by the list of objects or gaps.
        let stats = archives.iter().filter_map(|it| it.stats().ok());
        let beginnings = stats.flat_map(|it| [it.held.from_ms, it.deleted.from_ms]);
        let sentence = match beginnings.flatten().min() {
            Some(begun_ms) if begun_ms <= start_ms => return,
            Some(begun_ms) => format!(
                "nothing is archived before {}",
                rfc3339_or_unknown(earliest_ms(archives, begun_ms))
            ),
            None => "nothing is archived yet".to_owned(),
        };
        self.add(Cause::BeforeArchive, sentence);
    }
}

/// The time of the earliest object, if that is before `begun_ms`, when the first segment was begun.
/// An object has the time of its first byte, and its segment may be begun only to write it.
fn earliest_ms(archives: &[Archive], begun_ms: u64) -> u64 {
    let mut earlier = Query::default();
    earlier.period = Some(0..begun_ms);

    let lists = archives
        .iter()
        .filter_map(|it| it.query(earlier.clone()).ok());
    let objects = lists.flat_map(|objects| objects.map_while(Result::ok));
    let times = objects.filter_map(|object| parse_rfc3339(&object.time));
    times.fold(begun_ms, u64::min)
}

/// A phrase if an export has selected less than the reader does. A period without an end reaches
/// to the making of the export.
fn unselected(manifest: &Manifest, query: &Query, devices: &BTreeSet<String>) -> Option<String> {
    let selected = &manifest.selection;
    let mut limits = Vec::new();

    if selected.is_of_one_patient {
        limits.push("one patient".to_owned());
    }
    let device = selected.device.as_ref();
    let device = device.filter(|own| devices.is_empty() || devices.iter().any(|it| it != *own));
    limits.extend(device.map(|device| format!("the device {device}")));

    let period = query.period.clone().unwrap_or(0..u64::MAX);
    let from = selected.from.as_ref();
    let from = from.filter(|from| parse_rfc3339(from).is_none_or(|it| period.start < it));
    limits.extend(from.map(|from| format!("the time from {from}")));

    let latest_ms = match period.end {
        u64::MAX => period.start,
        end_ms => end_ms,
    };
    let is_before = |time: &str, end_ms| parse_rfc3339(time).is_none_or(|it| it < end_ms);
    let to = selected.to.as_ref().filter(|to| is_before(to, period.end));
    let created = is_before(&manifest.created, latest_ms).then_some(&manifest.created);
    limits.extend(to.or(created).map(|to| format!("the time until {to}")));

    let direction = query.direction.map(|it| it.to_string());
    for (name, own, requested) in [
        ("protocol", &selected.protocol, &query.protocol),
        ("direction", &selected.direction, &direction),
    ] {
        let own = own.as_ref().filter(|_| own != requested);
        limits.extend(own.map(|own| format!("the {name} {own}")));
    }

    let mut kinds = Query::default();
    kinds.messages.clone_from(&selected.messages);
    let has_kinds =
        !query.messages.is_empty() && query.messages.iter().all(|it| kinds.selects_kind(it));
    if !selected.messages.is_empty() && !has_kinds {
        limits.push(format!("the messages {}", selected.messages.join(" ")));
    }

    (!limits.is_empty()).then(|| format!("has only {}", limits.join(", ")))
}

/// A phrase if other folders of the same export are not among those that are `read`.
fn unread_parts<'a>(
    manifest: &Manifest,
    read: impl Iterator<Item = &'a Manifest>,
) -> Option<String> {
    let same = read.filter(|it| it.parts == manifest.parts && it.selection == manifest.selection);
    let parts: BTreeSet<_> = same.map(|it| it.part).collect();

    let unread = manifest.parts.saturating_sub(parts.len()) as u64;
    (unread > 0).then(|| {
        format!(
            "is folder {} of {}: add the {} with --archive-dir",
            manifest.part,
            manifest.parts,
            counted(unread, "other folder")
        )
    })
}
