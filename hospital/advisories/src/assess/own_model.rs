//! Whether a product of an advisory is a device's own model, and not only similar to it. Nobody can
//! then answer that the product is not the hospital's.

use crate::device::Device;
use crate::entry::{Listing, Source, Subject};
use crate::model::{Content, ListedProduct};
use crate::name::{Level, Name, compare};

/// Whether an entry at one of these positions has the model, or the prose has exactly its name.
pub(super) fn is_in(
    content: &Content,
    mut positions: impl Iterator<Item = usize>,
    device: &Device,
) -> bool {
    let mentions = content.mentions.near(&device.model);
    let mut mentions = mentions.filter(|mention| mention.source != Source::Denial);

    positions.any(|at| covers(&content.entries[at].subject, device))
        || mentions.any(|mention| fits(&mention.name, device, Level::Exact))
}

impl ListedProduct {
    /// Whether it is this model, or a line that has it.
    #[must_use]
    pub fn has_model(&self, vendor: &str, model: &str) -> bool {
        let listing = Listing {
            text: self.name.clone(),
            name: self.name.clone(),
            vendor: self.vendor.clone(),
            ..Listing::default()
        };
        covers(
            &Subject::read(&listing, &[]),
            &Device::read(vendor, model, ""),
        )
    }
}

/// Under the name of a company of several trades, only the very model counts.
fn covers(subject: &Subject, device: &Device) -> bool {
    let worst = if subject.vendor.may_be_other_trade_than(&device.vendor) {
        Level::Exact
    } else {
        Level::Covered
    };
    subject.vendor.is_related(&device.vendor)
        && subject.names.iter().any(|name| fits(name, device, worst))
}

fn fits(name: &Name, device: &Device, worst: Level) -> bool {
    compare(name, &device.model, &[]).is_some_and(|fit| fit.level <= worst)
}
