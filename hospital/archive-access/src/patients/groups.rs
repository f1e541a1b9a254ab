//! The objects that a search has found, grouped by how they describe the patient. The sentences
//! name what differs, and none of its values.

use std::collections::{BTreeMap, BTreeSet};

use common::local_time::local;
use common::text::{counted, first_of, series};
use envelope::id::ObjectId;
use sys::terminal::visible_value;

use super::authority::Authority;
use super::people::Person;

/// There are no more of them than entries of the register, which has a limit.
#[derive(Default)]
pub(super) struct Groups(BTreeMap<Description, Group>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Description {
    pub(super) authority: Authority,
    pub(super) person: Person,
    pub(super) device: String,
}

struct Group {
    objects: u64,
    first: ObjectId,
    from_ms: u64,
    to_ms: u64,
}

impl Groups {
    pub(super) fn add(&mut self, description: Description, object: ObjectId, time_ms: u64) {
        let group = self.0.entry(description).or_insert(Group {
            objects: 0,
            first: object,
            from_ms: time_ms,
            to_ms: time_ms,
        });
        group.objects += 1;
        group.from_ms = group.from_ms.min(time_ms);
        group.to_ms = group.to_ms.max(time_ms);
    }

    /// What differs, in which objects, and how to select one person.
    pub(super) fn explain(&self) -> String {
        let has_authorities = self.has_other_authorities();
        let has_universal_ids = self.differ(|it| &it.authority.universal_id);
        let properties = [
            ("authority", has_authorities || has_universal_ids),
            ("name", self.differ(|it| &it.person.name)),
            ("date of birth", self.differ(|it| &it.person.birth)),
            ("sex", self.differ(|it| &it.person.sex)),
            ("device", self.differ(|it| &it.device)),
        ];
        let mut differences = Vec::from_iter(properties.iter().filter(|it| it.1).map(|it| it.0));
        if differences.is_empty() {
            differences.push("the form of the authority, or in other identifiers");
        }

        let advice = if has_universal_ids {
            "add its authority as 'NUMBER^^^NAMESPACE&OID', or "
        } else if has_authorities {
            "add its authority as NUMBER^^^AUTHORITY, or "
        } else {
            ""
        };
        format!(
            "these differ in {}: {}; {advice}select one person with --device, --from and --to",
            series(&differences, "and"),
            first_of(&self.phrases(), GROUPS_NAMED_MAX)
        )
    }

    /// A value that is not stated differs from none.
    fn differ(&self, value: fn(&Description) -> &str) -> bool {
        let stated = self.0.keys().map(value).filter(|it| !it.is_empty());
        BTreeSet::from_iter(stated).len() > 1
    }

    fn has_other_authorities(&self) -> bool {
        let all = self.0.keys().map(|it| &it.authority);
        let mut named = all.filter(|it| !it.namespace.is_empty());
        named
            .next()
            .is_some_and(|first| named.any(|it| first.is_same(it) == Some(false)))
    }

    /// One for each group, by time: the order of the map would reveal that of the names.
    fn phrases(&self) -> Vec<String> {
        let mut groups = Vec::from_iter(&self.0);
        groups.sort_by_key(|(_, group)| group.from_ms);

        let phrases = groups.into_iter().map(|(description, group)| {
            let authority = if description.authority.is_empty() {
                "without"
            } else {
                "with"
            };
            format!(
                "{} of {} {authority} an authority ({} to {}, the first is {})",
                counted(group.objects, "object"),
                visible_value(&description.device),
                local(group.from_ms),
                local(group.to_ms),
                group.first
            )
        });
        phrases.collect()
    }
}

const GROUPS_NAMED_MAX: usize = 6;
