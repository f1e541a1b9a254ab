//! Which entries of the KEV catalog are about a family of operating systems.
//!
//! The catalog names no versions, and CVE records leave out the releases whose support has ended.
//! So the family is all that can be compared (ADR 0119).

use std::cmp::Reverse;
use std::collections::HashSet;

use crate::model::Exploited;
use crate::support::Release;
use crate::text::{is_among, tokens};

/// A family of operating systems, with its entries of the KEV catalog.
#[derive(Debug)]
pub struct ExploitedFamily<'a> {
    /// Such as `Windows`.
    pub name: String,
    /// Not empty. The most dangerous first, and of equals the oldest.
    pub entries: Vec<&'a Exploited>,
}

struct Family {
    name: &'static str,
    /// The first words of its products, as endoflife.date names them.
    systems: &'static str,
    /// Its vendor in the catalog.
    vendor: &'static str,
    /// Its products in the catalog have one of these words.
    products: &'static str,
}

impl<'a> ExploitedFamily<'a> {
    pub(crate) fn of(release: &Release, all: impl Iterator<Item = &'a Exploited>) -> Option<Self> {
        let system = release.product.as_str();
        let first = tokens(system).next()?;
        let family = FAMILIES.iter().find(|it| is_among(first, it.systems));

        let mut seen = HashSet::new();
        let mut entries: Vec<&Exploited> = all
            .filter(|entry| match family {
                Some(family) => family.has(entry),
                None => is_named(system, entry),
            })
            .filter(|entry| seen.insert(&entry.id))
            .collect();
        entries.sort_by_key(|entry| (Reverse(danger(entry)), &entry.id));

        let name = family.map_or_else(|| release.product_name(), |it| it.name.to_owned());
        (!entries.is_empty()).then_some(Self { name, entries })
    }
}

impl Family {
    fn has(&self, entry: &Exploited) -> bool {
        entry.vendor.eq_ignore_ascii_case(self.vendor)
            && tokens(&entry.product).any(|term| is_among(term, self.products))
    }
}

/// Whether an entry names a system such as `oracle-solaris` or `freebsd`.
fn is_named(system: &str, entry: &Exploited) -> bool {
    let terms = tokens(&entry.vendor).chain(tokens(&entry.product));
    tokens(system).all(|own| terms.clone().any(|term| term.eq_ignore_ascii_case(own)))
}

/// Whether it is used over the network, and whether by ransomware.
fn danger(entry: &Exploited) -> (bool, bool) {
    let is_remote = entry.title.to_ascii_lowercase().contains("remote code");
    (is_remote, entry.is_used_by_ransomware)
}

/// The families whose systems or parts have other names in the catalog.
const FAMILIES: [Family; 4] = [
    Family {
        name: "Windows",
        systems: "windows",
        vendor: "Microsoft",
        products: "windows win32k smbv1 smbv3 desktop netlogon http csrss afd gdi dxgkrnl dwm",
    },
    Family {
        name: "Linux",
        systems: "linux almalinux alpine centos debian fedora opensuse rhel rocky sles ubuntu yocto",
        vendor: "Linux",
        products: "kernel",
    },
    Family {
        name: "macOS",
        systems: "macos",
        vendor: "Apple",
        products: "macos x",
    },
    // Cisco has an IOS too.
    Family {
        name: "iOS",
        systems: "ios ipados",
        vendor: "Apple",
        products: "ios ipados",
    },
];
