//! Whether a product of an advisory is a device's own model, and not only similar to it. Nobody can
//! then answer that the product is not the hospital's.

use crate::device::Device;
use crate::entry::{Listing, Source, Subject};
use crate::model::{Content, ListedProduct};
use crate::name::{Fit, Level, compare};

/// Whether the prose has exactly the model's name.
pub(super) fn is_mentioned(content: &Content, device: &Device) -> bool {
    let mut mentions = content.mentions.near(&device.model);
    mentions.any(|mention| {
        let fit = compare(&mention.name, &device.model, &[]);
        mention.source != Source::Denial && fit.is_some_and(|it| it.level == Level::Exact)
    })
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
        let subject = Subject::read(&listing, &[]);
        let device = Device::read(vendor, model, "");

        // Under the name of a company of several trades, only the very model counts.
        let is_other_trade = subject.vendor.may_be_other_trade_than(&device.vendor);
        let is_near =
            |fit: Fit| fit.level <= Level::Shortened || (fit.is_possible() && fit.is_likely);
        let names = subject.names.iter();
        let mut fits = names.filter_map(|name| compare(name, &device.model, &[]));

        subject.vendor.is_related(&device.vendor)
            && fits.any(|fit| fit.level == Level::Exact || (is_near(fit) && !is_other_trade))
    }
}
