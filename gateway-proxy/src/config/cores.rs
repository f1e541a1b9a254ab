//! Checks what was written of the cores behind an edge, and puts them into the order in which each
//! device prefers them.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use common::ids::{DeviceId, GatewayId};

use super::{ConfigError, Core, address, file, meaningless, parse};
use crate::limits::CORES_MAX;

#[derive(Clone, Debug)]
pub(super) struct Cores(Vec<(u8, Core)>);

/// What a route says of its cores.
pub(super) struct CoreReference<'a> {
    pub(super) core: Option<&'a str>,
    pub(super) core_id: Option<&'a str>,
    pub(super) cores: &'a [String],
}

impl Cores {
    pub(super) fn check(written: &[file::Core]) -> Result<Self, ConfigError> {
        if written.len() > CORES_MAX {
            let message = format!("{} entries; {CORES_MAX} are the most", written.len());
            return meaningless("core".into(), message);
        }
        let mut cores = Vec::with_capacity(written.len());
        let mut ids = HashSet::new();
        let mut addresses = HashSet::new();
        for (index, written) in written.iter().enumerate() {
            let field = |name: &str| format!("core[{index}].{name}");
            let core = Core {
                id: parse(&field("id"), &written.id)?,
                address: address(&field("address"), &written.address)?,
            };
            for (name, is_new) in [
                ("id", ids.insert(core.id.clone())),
                ("address", addresses.insert(core.address.clone())),
            ] {
                if !is_new {
                    let message = "is another `[[core]]`'s too; correct it, or remove one of them";
                    return meaningless(field(name), message.into());
                }
            }
            cores.push((written.priority.unwrap_or(1), core));
        }
        Ok(Self(cores))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Core> {
        self.0.iter().map(|(_, core)| core)
    }

    /// The cores of a device's route, the one that it prefers first.
    pub(super) fn of(
        &self,
        device: &DeviceId,
        named: &CoreReference<'_>,
        field: impl Fn(&str) -> String,
    ) -> Result<Vec<Core>, ConfigError> {
        let refuse = |name: &str, message: &str| meaningless(field(name), message.into());
        match (named.core, named.core_id) {
            (Some(_), Some(_)) if !named.cores.is_empty() => {
                refuse("cores", "`core` names the only one: remove one of the two")
            }
            (Some(address), Some(id)) => Ok(vec![Core {
                id: parse(&field("core_id"), id)?,
                address: super::address(&field("core"), address)?,
            }]),
            (Some(_), None) => refuse("core_id", "`core` needs it: the id of that core gateway"),
            (None, Some(_)) => refuse("core", "`core_id` needs it: where that core gateway is"),
            (None, None) if self.0.is_empty() => refuse(
                "core",
                "its core gateway is not configured: write `core` and `core_id` here, or a \
                    `[[core]]` for all routes",
            ),
            (None, None) => self.chosen(device, named.cores, field),
        }
    }

    fn chosen(
        &self,
        device: &DeviceId,
        ids: &[String],
        field: impl Fn(&str) -> String,
    ) -> Result<Vec<Core>, ConfigError> {
        let mut chosen: Vec<_> = self.0.iter().collect();
        if !ids.is_empty() {
            let is_unknown =
                |id: &&String| !self.0.iter().any(|(_, core)| core.id.as_str() == **id);
            if let Some(id) = ids.iter().find(is_unknown) {
                return meaningless(field("cores"), format!("no `[[core]]` has the id `{id}`"));
            }
            chosen.retain(|(_, core)| ids.iter().any(|id| id == core.id.as_str()));
        }
        chosen.sort_by_key(|(priority, core)| (*priority, Reverse(weight(device, &core.id))));
        Ok(chosen.into_iter().map(|(_, core)| core.clone()).collect())
    }
}

/// How much a device likes a core (rendezvous hashing): each device has an order of its own, the
/// same at every start, and a core that comes or goes moves only those that like it most.
fn weight(device: &DeviceId, core: &GatewayId) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((device, core))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn cores(list: &[(&str, u8)]) -> Cores {
        let core = |&(id, priority): &(&str, u8)| file::Core {
            id: id.into(),
            address: format!("{id}.example:7200"),
            priority: Some(priority),
        };
        Cores::check(&list.iter().map(core).collect::<Vec<_>>()).unwrap()
    }

    fn order(
        cores: &Cores,
        device: usize,
        named: &CoreReference<'_>,
    ) -> Result<Vec<String>, String> {
        let device = format!("mon-{device}").parse().unwrap();
        let of = cores.of(&device, named, |name| format!("route[0].{name}"));
        let ids = |of: Vec<Core>| of.iter().map(|core| core.id.to_string()).collect();
        of.map(ids).map_err(|error| error.to_string())
    }

    const ALL: CoreReference<'_> = CoreReference {
        core: None,
        core_id: None,
        cores: &[],
    };

    fn firsts(cores: &Cores) -> BTreeMap<usize, String> {
        let first = |device| (device, order(cores, device, &ALL).unwrap().remove(0));
        (0..3_000).map(first).collect()
    }

    // Mutation: a hash of the device alone, whose remainder moves nearly everybody.
    #[test]
    fn devices_spread_evenly_and_only_those_of_a_lost_core_move() {
        let before = firsts(&cores(&[("a", 1), ("b", 1), ("c", 1)]));
        let after = firsts(&cores(&[("a", 1), ("c", 1)]));
        for id in ["a", "b", "c"] {
            let share = before.values().filter(|first| *first == id).count();
            assert!((900..=1_100).contains(&share), "{id} has {share}");
        }
        let moved = before
            .iter()
            .filter(|(device, _)| before[device] != after[device]);
        assert!(moved.into_iter().all(|(_, first)| first == "b"));
    }

    #[test]
    fn the_lowest_priority_comes_first() {
        let cores = cores(&[("spare", 9), ("a", 1), ("b", 1)]);
        for device in 0..100 {
            let order = order(&cores, device, &ALL).unwrap();
            assert_eq!((order.len(), order[2].as_str()), (3, "spare"));
        }
    }

    #[test]
    fn the_cores_of_a_route_are_configured_in_one_way_only() {
        let some = cores(&[("a", 1), ("b", 1)]);
        let one = ["b".to_owned()];
        let odd = ["d".to_owned()];
        let named = |core, core_id, cores| CoreReference {
            core,
            core_id,
            cores,
        };
        let at = Some("10.20.0.5:7200");
        let id = Some("core-1");
        assert_eq!(order(&some, 1, &named(None, None, &one)).unwrap(), ["b"]);
        assert_eq!(order(&some, 1, &named(at, id, &[])).unwrap(), ["core-1"]);
        for (cores, named, expected) in [
            (&some, named(at, id, &one), "route[0].cores: `core` names"),
            (
                &some,
                named(None, None, &odd),
                "no `[[core]]` has the id `d`",
            ),
            (
                &some,
                named(at, None, &[]),
                "route[0].core_id: `core` needs it",
            ),
            (
                &some,
                named(None, id, &[]),
                "route[0].core: `core_id` needs it",
            ),
            (
                &cores(&[]),
                ALL,
                "write `core` and `core_id` here, or a `[[core]]`",
            ),
        ] {
            let refused = order(cores, 1, &named).unwrap_err();
            assert!(refused.contains(expected), "{refused}");
        }
    }

    #[test]
    fn a_core_that_is_listed_twice_is_refused() {
        let core = |id: &str, address: &str| file::Core {
            id: id.into(),
            address: address.into(),
            priority: None,
        };
        for (other, field) in [
            (core("a", "10.0.0.2:7200"), "core[1].id"),
            (core("b", "10.0.0.1:7200"), "core[1].address"),
        ] {
            let refused = Cores::check(&[core("a", "10.0.0.1:7200"), other]).err();
            assert!(refused.unwrap().to_string().starts_with(field));
        }
    }
}
