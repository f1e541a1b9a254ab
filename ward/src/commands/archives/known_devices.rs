//! Warns that an archive has no object of the named device: mostly a typing error.

use archive::reader::{Archive, Filter};
use common::text::nearest;

use crate::output::print_note;

/// Prints the warning, with the most similar id in the archive.
pub(super) fn check(archive: &Archive, device: &str) {
    // Much faster than the statistics, which read the open segment in full.
    let objects = archive.list(Filter {
        device: Some(device.to_owned()),
    });
    if objects.is_ok_and(|mut objects| objects.next().is_some()) {
        return;
    }
    let Ok(stats) = archive.stats() else {
        // `ward archive verify` explains a damaged archive.
        return;
    };
    let known: Vec<_> = stats.devices.keys().map(String::as_str).collect();
    if !known.contains(&device) {
        let meant = nearest(device, known.into_iter().filter(|it| !it.is_empty()));
        let meant = meant.map(|name| format!("; did you mean {name}?"));
        print_note(format_args!(
            "warning: there is no object of {device} in this archive{}",
            meant.unwrap_or_default()
        ));
    }
}
