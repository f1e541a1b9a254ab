//! Warns that no archive has an object of the named device: mostly a typing error.

use archive::reader::{Archive, Filter, Query};
use archive_access::selection::expired::Expired;
use common::text::nearest;

use crate::output::print_note;

/// Prints the warning, with the most similar id in the archives.
pub(super) fn check(archives: &[Archive], device: &str) {
    // Much faster than the statistics, which read the open segment in full.
    let has_object = |archive: &Archive| {
        let objects = archive.list(Filter {
            device: Some(device.to_owned()),
        });
        objects.is_ok_and(|mut objects| objects.next().is_some())
    };
    if archives.iter().any(has_object) {
        return;
    }

    let expired = Expired::read(archives, &Query::default());
    if expired.is_ok_and(|expired| expired.devices().any(|it| it == device)) {
        print_note(format_args!(
            "warning: all that was archived of {device} has expired"
        ));
        return;
    }

    let stats: Result<Vec<_>, _> = archives.iter().map(Archive::stats).collect();
    let Ok(stats) = stats else {
        // `ward archive verify` explains a damaged archive.
        return;
    };
    let known = stats.iter().flat_map(|stats| stats.devices.keys());
    let known: Vec<_> = known.map(String::as_str).collect();
    if !known.contains(&device) {
        let meant = nearest(device, known.into_iter().filter(|it| !it.is_empty()));
        let meant = meant.map(|name| format!("; did you mean {name}?"));
        let searched = match archives {
            [_] => "this archive",
            _ => "these archives",
        };
        print_note(format_args!(
            "warning: there is no object of {device} in {searched}{}",
            meant.unwrap_or_default()
        ));
    }
}
