//! The entries that may mean a device which its inventory knows only by a number or a short name.
//!
//! That such a device resembles no entry of its vendor is no evidence of anything.

use super::compared::Compared;
use crate::device::Device;
use crate::entry::Entry;
use crate::model::Content;
use crate::name::{Name, Naming, order_number_forms};
use crate::version::Versions;

/// `content` is that of an advisory of the device's vendor.
pub(super) fn entries<'a>(
    content: &'a Content,
    device: &Device,
    compared: &[Compared<'_>],
) -> Vec<&'a Entry> {
    // A large vendor has hundreds of advisories for factories and power grids.
    if content.is_for_other_sectors && device.vendor.is_in_table() {
        return Vec::new();
    }

    let may_mean_it = |entry: &&Entry| {
        let subject = &entry.subject;
        let is_long_form = |name: &Name| device.model.abbreviates(&name.terms, &subject.name);
        let is_abbreviated = || subject.names.iter().any(is_long_form);
        match device.naming {
            Naming::Missing => false,
            Naming::OrderNumber => !has_comparable_number(entry, device, compared),
            Naming::Member => is_whole_line(entry) || is_abbreviated(),
            Naming::Name => is_abbreviated(),
        }
    };
    content.entries.iter().filter(may_mean_it).collect()
}

/// Whether the entry has order numbers like the device's, so that the comparison of names counts.
fn has_comparable_number(entry: &Entry, device: &Device, compared: &[Compared<'_>]) -> bool {
    let shares_code = compared
        .iter()
        .any(|other| std::ptr::eq(other.entry, entry) && other.fit.shares_code);
    let own: Vec<String> = order_number_forms(device.model.own_terms()).collect();
    let has_same_form = |name: &Name| order_number_forms(&name.terms).any(|it| own.contains(&it));
    shares_code || entry.subject.names.iter().any(has_same_form)
}

/// Whether it names all that has one word in its name, as "Sonar: all versions" does.
fn is_whole_line(entry: &Entry) -> bool {
    let is_line = |name: &Name| {
        let mut keys = name.terms.iter().filter(|term| term.is_key());
        keys.next().is_some_and(|key| key.is_proper(4)) && keys.next().is_none()
    };
    matches!(*entry.versions, Versions::All)
        && entry.subject.models.is_none()
        && entry.subject.names.iter().any(is_line)
}
