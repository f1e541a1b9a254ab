//! The devices by the values that only one of them should state.

use std::collections::{BTreeSet, HashMap};

use collector_api::fact;

use super::Device;

/// Has the current values of all devices, also of those that are not in service.
#[derive(Debug, Default)]
pub(crate) struct UniqueFacts {
    /// For each of [`NAMES`], the ids by value.
    holders: [HashMap<String, BTreeSet<String>>; NAMES.len()],
}

impl UniqueFacts {
    pub(crate) fn of<'a>(devices: impl IntoIterator<Item = (&'a String, &'a Device)>) -> Self {
        let mut facts = Self::default();
        for (id, device) in devices {
            facts.update(id, None, Some(device));
        }
        facts
    }

    /// The devices that state this value, by id.
    pub(crate) fn holders(&self, name: &str, value: &str) -> impl Iterator<Item = &str> + use<'_> {
        let index = NAMES.iter().position(|known| *known == name);
        let ids = index.and_then(|index| self.holders[index].get(value));
        ids.into_iter().flatten().map(String::as_str)
    }

    /// Follows a device that was added, changed or removed.
    pub(super) fn update(&mut self, id: &str, before: Option<&Device>, after: Option<&Device>) {
        for (name, holders) in NAMES.into_iter().zip(&mut self.holders) {
            let [before, after] = [before, after].map(|device| device?.fact(name));
            if before == after {
                continue;
            }
            if let Some(value) = before
                && let Some(ids) = holders.get_mut(value)
            {
                ids.remove(id);
                if ids.is_empty() {
                    holders.remove(value);
                }
            }
            if let Some(value) = after {
                let ids = holders.entry(value.to_owned()).or_default();
                ids.insert(id.to_owned());
            }
        }
    }
}

const NAMES: [&str; 2] = [fact::HL7_EUI64, fact::DICOM_AE_TITLE];
