//! One KMIP scope while a command changes its objects. Every such command goes through this, and
//! the only thing that it can do to the value of a live object is to hide it (ADR 0124).
//!
//! ```text
//! add ──▶ live ── hide ──▶ destroyed ── erase ──▶ no record
//!          ▲                   │
//!          └───── undelete ────┘
//! ```

use common::kmip::{Content, ERASURE_WAIT, ObjectId};

use crate::context::ApplyContext;
use crate::{
    Index, KmipDestruction, KmipObject, KmipScope, Record, RecordId, Refusal, Sealed, Writes,
};

/// A command changes each object at most once.
pub(super) struct ScopeDraft<'a> {
    index: &'a Index,
    name: &'a str,
    scope: KmipScope,
    writes: Writes,
}

impl<'a> ScopeDraft<'a> {
    pub(super) fn stored(index: &'a Index, name: &'a str) -> Result<Self, Refusal> {
        Ok(Self {
            index,
            name,
            scope: index.kmip_scope(name)?.clone(),
            writes: Writes::default(),
        })
    }

    pub(super) fn live(&self, id: ObjectId) -> Result<&'a KmipObject, Refusal> {
        let object = self.index.kmip_object(self.name, id);
        object
            .filter(|object| !object.is_destroyed())
            .ok_or(Refusal::KmipObjectNotFound)
    }

    pub(super) fn destroyed(&self, id: ObjectId) -> Result<&'a KmipObject, Refusal> {
        match self.index.kmip_object(self.name, id) {
            Some(object) if object.is_destroyed() => Ok(object),
            Some(_) => Err(Refusal::KmipObjectNotDestroyed),
            None => Err(Refusal::KmipObjectNotFound),
        }
    }

    pub(super) fn add(
        &mut self,
        id: ObjectId,
        object: KmipObject,
        value: Sealed,
    ) -> Result<(), Refusal> {
        self.scope.objects += 1;
        self.scope.bytes += object.content.memory_bytes() + value_bytes(&value);
        if self.scope.objects > self.scope.quota || self.scope.bytes > self.scope.bytes_max() {
            return Err(Refusal::KmipScopeFull);
        }

        let value_id = RecordId::KmipValue(self.name.to_owned(), id);
        self.writes.put_new(value_id, Record::SecretValue(value));
        self.put(id, object);
        Ok(())
    }

    /// Objects may grow beyond the quota, so that those of a full scope can still be activated.
    pub(super) fn set_content(
        &mut self,
        id: ObjectId,
        former: &KmipObject,
        content: Content,
    ) -> Result<(), Refusal> {
        let grows = content.memory_bytes() > former.content.memory_bytes();
        self.replace(id, former, content, None);

        if grows && self.scope.bytes > 2 * self.scope.bytes_max() {
            return Err(Refusal::KmipScopeFull);
        }
        Ok(())
    }

    pub(super) fn hide(&mut self, id: ObjectId, live: &KmipObject, by: &str, now_ms: u64) {
        let destruction = KmipDestruction {
            by: by.to_owned(),
            destroyed_ms: now_ms,
            waits_since_ms: now_ms,
        };
        self.scope.destroyed += 1;
        self.replace(id, live, live.content.clone(), Some(destruction));
    }

    /// No quota prevents it, since the object has counted all the time.
    pub(super) fn undelete(&mut self, id: ObjectId, destroyed: &KmipObject, content: Content) {
        self.scope.destroyed = self.scope.destroyed.saturating_sub(1);
        self.replace(id, destroyed, content, None);
    }

    /// The leader has checked the wait by confirmed time. This check is for an object that was
    /// brought back and destroyed again since.
    pub(super) fn erase(&mut self, id: ObjectId, now_ms: u64) -> Result<(), Refusal> {
        let object = self.destroyed(id)?;
        let has_waited = object.destruction.as_ref().is_some_and(|destruction| {
            let waited_ms = now_ms.saturating_sub(destruction.waits_since_ms);
            u128::from(waited_ms) >= ERASURE_WAIT.as_millis()
        });
        if !has_waited {
            return Err(Refusal::Conflict);
        }

        let value = self.index.kmip_value(self.name, id);
        let freed = object.content.memory_bytes() + value.map_or(0, value_bytes);
        self.scope.bytes = self.scope.bytes.saturating_sub(freed);
        self.scope.objects = self.scope.objects.saturating_sub(1);
        self.scope.destroyed = self.scope.destroyed.saturating_sub(1);

        for record_id in [
            RecordId::KmipObject,
            RecordId::KmipValue,
            RecordId::KmipLastUse,
        ] {
            self.writes.remove_new(record_id(self.name.to_owned(), id));
        }
        Ok(())
    }

    pub(super) fn store(self, context: &mut ApplyContext<'_>) {
        let id = RecordId::KmipScope(self.name.to_owned());
        let has_client = || {
            let mut clients = self.index.kmip_clients();
            clients.any(|(_, client)| client.scope == self.name && !client.is_revoked())
        };

        if self.scope.objects > 0 || has_client() {
            context.writes.put(id, Record::KmipScope(self.scope));
        } else {
            context.writes.remove(id);
        }
        context.writes.append_new(self.writes);
    }

    fn replace(
        &mut self,
        id: ObjectId,
        former: &KmipObject,
        content: Content,
        destruction: Option<KmipDestruction>,
    ) {
        let others = self
            .scope
            .bytes
            .saturating_sub(former.content.memory_bytes());
        self.scope.bytes = others + content.memory_bytes();

        let object = KmipObject {
            revision: former.revision + 1,
            created_by: former.created_by.clone(),
            content,
            destruction,
            ..*former
        };
        self.put(id, object);
    }

    fn put(&mut self, id: ObjectId, object: KmipObject) {
        let id = RecordId::KmipObject(self.name.to_owned(), id);
        self.writes
            .put_new(id, Record::KmipObject(Box::new(object)));
    }
}

fn value_bytes(value: &Sealed) -> u64 {
    value.record.len() as u64 + RECORDS_BYTES
}

/// What the three records of an object take besides their contents.
const RECORDS_BYTES: u64 = 768;
