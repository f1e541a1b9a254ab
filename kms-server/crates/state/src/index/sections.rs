//! Copies of whole kinds of records, which guards read without the lock of the state.

use std::mem::discriminant;

use crate::{Index, RecordId, Role};

impl Index {
    /// A copy of each of these records, and of all that follow it and are of its kind and role.
    #[must_use]
    pub fn sections(&self, firsts: &[RecordId]) -> Self {
        let mut records = Vec::new();
        for first in firsts {
            let own = self.get(first).map(|record| (first, record));
            let following = self.range_after(Some(first)).take_while(|(id, _)| {
                discriminant(*id) == discriminant(first) && role_of(id) == role_of(first)
            });

            let section = own.into_iter().chain(following);
            records.extend(section.map(|(id, record)| (id.clone(), record.clone())));
        }
        Self::of_ordered(records)
    }
}

/// For the kinds of record that devices have too.
fn role_of(id: &RecordId) -> Option<Role> {
    if let RecordId::Identity(role, _)
    | RecordId::Renewals(role, _)
    | RecordId::StoredCertificates(role, _) = id
    {
        Some(*role)
    } else {
        None
    }
}
