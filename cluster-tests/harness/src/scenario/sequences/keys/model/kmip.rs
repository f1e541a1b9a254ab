//! The keys that the storage array was promised.

use std::collections::BTreeMap;

use super::{Answer, Model};
use crate::process::tool::{elements, text_of};
use crate::scenario::sequences::key_action::Kmip;

/// By their ids.
#[derive(Clone, Debug, Default)]
pub(crate) struct KmipKeys(BTreeMap<String, KmipKey>);

#[derive(Clone, Debug)]
pub(crate) struct KmipKey {
    /// In hex; `None` if the array has not seen it.
    pub(crate) value: Option<String>,
    /// `None` if it has none, or the answers so far leave that open.
    pub(crate) name: Option<String>,
    destroyed_day: Option<u64>,
}

impl KmipKeys {
    pub(crate) fn live(&self) -> impl Iterator<Item = (&String, &KmipKey)> {
        self.0.iter().filter(|(_, key)| key.destroyed_day.is_none())
    }

    pub(crate) fn destroyed(&self) -> impl Iterator<Item = &String> {
        let destroyed = self.0.iter().filter(|(_, key)| key.destroyed_day.is_some());
        destroyed.map(|(id, _)| id)
    }

    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.0.values().any(|key| key.name.as_deref() == Some(name))
    }

    fn forget_name(&mut self, name: &str) {
        for key in self.0.values_mut() {
            key.name.take_if(|own| own == name);
        }
    }

    fn destroy(&mut self, today: u64, is_meant: impl Fn(&str) -> bool) {
        for (_, key) in self.0.iter_mut().filter(|(id, _)| is_meant(id)) {
            key.name = None;
            key.destroyed_day.get_or_insert(today);
        }
    }

    fn undelete(&mut self) {
        for key in self.0.values_mut() {
            key.destroyed_day = None;
        }
    }
}

impl Model {
    pub(super) fn kmip(&mut self, kmip: Kmip, name: &str, answer: &Answer) {
        let id = text_of(&answer.data["id"]);
        let keys = &mut self.kms.kmip;

        match kmip {
            // Ward owes it, so the check demands the keys also after a refusal.
            Kmip::UndeleteAll => keys.undelete(),
            // A closed connection leaves open whether the name has moved.
            Kmip::Rekey if !answer.is_done => {
                keys.forget_name(name);
                self.saved.kmip.forget_name(name);
            }
            Kmip::Create | Kmip::Register | Kmip::Rekey if answer.is_done => {
                let key = KmipKey {
                    value: answer.data["value"].as_str().map(str::to_owned),
                    name: Some(name.to_owned()),
                    destroyed_day: None,
                };
                keys.forget_name(name);
                keys.0.insert(id.to_owned(), key);

                // Whatever the share does, the answer promises that a backup has it.
                self.saved.kmip = keys.clone();
            }
            Kmip::AddArray => self.hosts.has_array = answer.is_done,
            Kmip::Destroy if answer.is_done => keys.destroy(self.today, |own| own == id),
            Kmip::DestroyAll if answer.is_done => keys.destroy(self.today, |_| true),
            Kmip::EraseAll if answer.is_done => self.erase_kmip(answer),
            Kmip::Create | Kmip::Register | Kmip::Rekey => {}
            Kmip::Destroy | Kmip::DestroyAll | Kmip::EraseAll => {}
        }
    }

    /// The answer lists what is left. Ward may wait longer than it must, as after a restore.
    fn erase_kmip(&mut self, answer: &Answer) {
        let is_left = |id: &str| elements(&answer.data).iter().any(|it| it["id"] == id);
        let is_due = |day: u64| self.confirmed_day >= day + ERASURE_DAYS;

        let keys = &mut self.kms.kmip.0;
        keys.retain(|id, key| is_left(id) || !key.destroyed_day.is_some_and(is_due));
    }
}

const ERASURE_DAYS: u64 = 30;
