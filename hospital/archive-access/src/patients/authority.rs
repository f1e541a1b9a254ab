//! Who has assigned a patient's number, and whether two messages mean the same one.

use std::collections::{BTreeMap, BTreeSet};

/// What a message does not name is empty.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Authority {
    /// A local name, which another hospital may use too.
    pub(super) namespace: String,
    /// Mostly an OID.
    pub(super) universal_id: String,
}

impl Authority {
    pub(super) fn is_empty(&self) -> bool {
        self.name().is_empty()
    }

    /// The namespace, or else the universal id.
    pub(super) fn name(&self) -> &str {
        if self.namespace.is_empty() {
            &self.universal_id
        } else {
            &self.namespace
        }
    }

    /// Universal ids decide, and otherwise namespaces. `None` if the two cannot be compared.
    pub(super) fn is_same(&self, other: &Self) -> Option<bool> {
        let compare = |a: &str, b: &str| (!a.is_empty() && !b.is_empty()).then(|| a == b);

        // Some senders write the universal id as the namespace.
        let is_swapped = compare(&self.namespace, &other.universal_id) == Some(true)
            || compare(&self.universal_id, &other.namespace) == Some(true);
        compare(&self.universal_id, &other.universal_id)
            .or(is_swapped.then_some(true))
            .or(compare(&self.namespace, &other.namespace))
    }
}

/// The universal ids that messages have named together with a namespace.
#[derive(Default)]
pub(super) struct UniversalIds<'a> {
    by_namespace: BTreeMap<&'a str, BTreeSet<&'a str>>,
    by_namespace_and_number: BTreeMap<(&'a str, &'a str), BTreeSet<&'a str>>,
}

impl<'a> UniversalIds<'a> {
    pub(super) fn add(&mut self, authority: &'a Authority, number: &'a str) {
        let namespace = authority.namespace.as_str();
        let id = authority.universal_id.as_str();
        if namespace.is_empty() || id.is_empty() {
            return;
        }

        self.by_namespace.entry(namespace).or_default().insert(id);
        let of_number = self.by_namespace_and_number.entry((namespace, number));
        of_number.or_default().insert(id);
    }

    /// One text for all forms of the authority of a number; empty if it may be one of several.
    pub(super) fn resolve(&self, authority: &'a Authority, number: &'a str) -> &'a str {
        if !authority.universal_id.is_empty() {
            return &authority.universal_id;
        }

        let namespace = authority.namespace.as_str();
        let only = |ids: &BTreeSet<&'a str>| ids.first().copied().filter(|_| ids.len() == 1);
        match self.by_namespace_and_number.get(&(namespace, number)) {
            Some(ids) => only(ids).unwrap_or_default(),
            None => self
                .by_namespace
                .get(namespace)
                .and_then(only)
                .unwrap_or(namespace),
        }
    }

    /// The name of an authority, with its universal id if another one has the same name.
    pub(super) fn distinct_name(&self, authority: &Authority) -> String {
        let ids = self.by_namespace.get(authority.namespace.as_str());
        if ids.is_some_and(|it| it.len() > 1) && !authority.universal_id.is_empty() {
            return format!("{}&{}", authority.namespace, authority.universal_id);
        }
        authority.name().to_owned()
    }
}
