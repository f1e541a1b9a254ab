//! How the vendor and the model of a device compare with those of one entry.

use crate::device::Device;
use crate::entry::Entry;
use crate::model::Content;
use crate::name::{Difference, Fit, Level, Name, Term, compare};
use crate::text::{has_digit, is_among};

/// What the vendor of a device has to do with an advisory or an entry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Relation {
    /// The same company, or one of its brands.
    Same,
    /// The advisory's text names it.
    Mentioned,
    /// One of them names no vendor.
    Unknown,
    #[default]
    Other,
}

/// An entry whose name resembles the model of the device.
pub(super) struct Compared<'a> {
    pub(super) entry: &'a Entry,
    pub(super) fit: Fit,
    pub(super) relation: Relation,
    /// Its entry is a phrase, and the device has a vendor that is not known to be the entry's.
    pub(super) is_foreign_phrase: bool,
    /// The advisory lists or mentions the device's vendor.
    pub(super) is_maker_mentioned: bool,
    /// How well the model fits those that the entry leaves out.
    pub(super) exception: Option<Level>,
}

impl<'a> Compared<'a> {
    /// `None` if they do not resemble each other.
    pub(super) fn new(
        entry: &'a Entry,
        content: &Content,
        device: &Device,
        relation: Relation,
    ) -> Option<Self> {
        let subject = &entry.subject;
        let title = &content.title;
        let best = |names: &[Name]| {
            names
                .iter()
                .filter_map(|name| compare(name, &device.model, title))
                .min_by_key(Fit::rank)
        };
        let exception = best(&subject.exceptions).filter(Fit::is_possible);
        let mut fit = best(&subject.names).or(exception)?;
        fit.keys |= exception.map_or(0, |exception| exception.keys);
        // Any member of a line may have its network module.
        let may_have_it =
            fit.level == Level::Sibling(Difference::Member) && subject.accessory().is_some();
        if !fit.is_possible() && fit.is_specific && (subject.is_open_list() || may_have_it) {
            fit.level = Level::Possible;
        }
        // The name of the line alone is none of the models that the entry lists.
        if fit.level == Level::Shortened
            && !fit.is_complete
            && subject.models.as_deref().is_some_and(has_digit)
            && device.model.keys(Term::is_number) == 0
            && device
                .model
                .keys(|term| !is_among(&term.text, &subject.name))
                .count_ones()
                < 2
        {
            fit.level = Level::Possible;
        }
        let is_maker_mentioned = relation != Relation::Other;
        let relation = relation.given_names(content, entry, device, &fit);
        // Two large vendors use one word for unrelated products.
        let names_differ = fit.has_extra || !(fit.is_complete || has_digit(&subject.name));
        let is_coincidence = relation == Relation::Other
            && device.vendor.is_in_table()
            && subject.vendor.is_in_table()
            && fit.keys.count_ones() == 1
            && names_differ;
        (!is_coincidence).then(|| Self {
            entry,
            fit,
            relation,
            is_foreign_phrase: subject.is_phrase
                && relation != Relation::Same
                && !device.vendor.is_empty(),
            is_maker_mentioned,
            exception: exception.map(|fit| fit.level),
        })
    }
}

impl Relation {
    /// The relation of two vendors, corrected by the names of their products.
    fn given_names(self, content: &Content, entry: &Entry, device: &Device, fit: &Fit) -> Self {
        let subject = &entry.subject;
        let is_brand = || {
            device.vendor.is_named_in(&content.title)
                || subject
                    .names
                    .iter()
                    .any(|name| device.vendor.is_named_in(&name.terms))
                || subject.vendor.is_named_in(device.model.own_terms())
                || device.model.starts_with(&subject.vendor)
        };

        // An entry without a vendor is a stranger's, unless the maker or the model is named.
        let may_be_of_maker = self != Self::Other || fit.level <= Level::Shortened;

        if self == Self::Same || is_brand() {
            // A company of several trades counts only together with a matching model.
            let is_matching = fit.level == Level::Exact
                || (fit.is_specific && (fit.level <= Level::Shortened || fit.is_likely));
            if !is_matching && is_of_other_trade(content, entry, device) {
                return Self::Mentioned;
            }
            Self::Same
        } else if device.vendor.is_empty() || (subject.vendor.is_empty() && may_be_of_maker) {
            Self::Unknown
        } else {
            self
        }
    }
}

/// Whether nothing but the name of a company of several trades links an entry to the device.
pub(super) fn is_of_other_trade(content: &Content, entry: &Entry, device: &Device) -> bool {
    !content.mentions.has_health_care
        && entry.subject.vendor.may_be_other_trade_than(&device.vendor)
}

/// Whether an entry is one of the device's vendor, in the device's trade.
pub(super) fn is_of_vendor(content: &Content, entry: &Entry, device: &Device) -> bool {
    !is_of_other_trade(content, entry, device) && entry.subject.vendor.is_related(&device.vendor)
}

/// Whether all entries have one name.
pub(super) fn has_one_product(entries: &[Entry]) -> bool {
    entries
        .windows(2)
        .all(|pair| pair[0].subject.name == pair[1].subject.name)
}
