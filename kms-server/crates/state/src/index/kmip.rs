//! Reads of KMIP's scopes, clients and objects.

use std::ops::Bound::{Excluded, Included, Unbounded};

use common::kmip::ObjectId;

use super::links::LinkKind;
use crate::{
    Index, KmipCertificate, KmipClient, KmipKeyOwner, KmipObject, KmipScope, Record, RecordId,
    Refusal, Sealed, SpkiHash,
};

impl Index {
    pub fn kmip_scope(&self, name: &str) -> Result<&KmipScope, Refusal> {
        match self.get(&RecordId::KmipScope(name.to_owned())) {
            Some(Record::KmipScope(scope)) => Ok(scope),
            Some(_) | None => Err(Refusal::KmipScopeNotFound),
        }
    }

    pub fn kmip_scopes(&self) -> impl Iterator<Item = (&str, &KmipScope)> {
        let first = RecordId::KmipScope(String::new());
        self.range((Included(first), Unbounded)).map_while(|found| {
            let (RecordId::KmipScope(name), Record::KmipScope(scope)) = found else {
                return None;
            };
            Some((name.as_str(), scope))
        })
    }

    pub fn kmip_client(&self, name: &str) -> Option<&KmipClient> {
        match self.get(&RecordId::KmipClient(name.to_owned())) {
            Some(Record::KmipClient(client)) => Some(client),
            Some(_) | None => None,
        }
    }

    /// With the revoked ones.
    pub fn kmip_clients(&self) -> impl Iterator<Item = (&str, &KmipClient)> {
        let first = RecordId::KmipClient(String::new());
        self.range((Included(first), Unbounded)).map_while(|found| {
            let (RecordId::KmipClient(name), Record::KmipClient(client)) = found else {
                return None;
            };
            Some((name.as_str(), &**client))
        })
    }

    /// The client whose key this is, with its name, unless the key is revoked.
    pub fn kmip_client_of(&self, key: &SpkiHash) -> Result<(&str, &KmipClient), Refusal> {
        let name = self.linked(LinkKind::KmipClient, &hex::encode(key)).next();
        name.and_then(|name| Some((name, self.kmip_client(name)?)))
            .ok_or(Refusal::KmipClientRefused)
    }

    /// Also a destroyed one, and one that no backup has yet.
    pub fn kmip_object(&self, scope: &str, id: ObjectId) -> Option<&KmipObject> {
        match self.get(&RecordId::KmipObject(scope.to_owned(), id)) {
            Some(Record::KmipObject(object)) => Some(object),
            Some(_) | None => None,
        }
    }

    /// All objects of a scope whose ids follow `after`.
    pub fn kmip_objects<'a>(
        &'a self,
        scope: &str,
        after: Option<ObjectId>,
    ) -> impl Iterator<Item = (ObjectId, &'a KmipObject)> + use<'a> {
        let record_id = |id| RecordId::KmipObject(scope.to_owned(), id);
        let first = match after {
            Some(after) => Excluded(record_id(after)),
            None => Included(record_id(ObjectId([0; 16]))),
        };
        let last = Included(record_id(ObjectId([0xff; 16])));

        self.range((first, last)).filter_map(|found| {
            let (RecordId::KmipObject(_, id), Record::KmipObject(object)) = found else {
                return None;
            };
            Some((*id, &**object))
        })
    }

    /// The object that has this name and is not destroyed.
    pub fn kmip_object_named(&self, scope: &str, name: &str) -> Option<ObjectId> {
        let mut holders = self.linked(LinkKind::KmipName, &format!("{scope}/{name}"));
        holders.next()?.parse().ok()
    }

    pub fn destroyed_kmip_objects<'a>(
        &'a self,
        scope: &'a str,
    ) -> impl Iterator<Item = (ObjectId, &'a KmipObject)> {
        let ids = self.linked(LinkKind::KmipDestroyed, scope);
        ids.filter_map(|id| id.parse().ok())
            .filter_map(|id| Some((id, self.kmip_object(scope, id)?)))
    }

    pub fn kmip_value(&self, scope: &str, id: ObjectId) -> Option<&Sealed> {
        self.get(&RecordId::KmipValue(scope.to_owned(), id))?
            .sealed()
    }

    /// When a client last got the value; `None` if none has.
    pub fn kmip_last_use_ms(&self, scope: &str, id: ObjectId) -> Option<u64> {
        match self.get(&RecordId::KmipLastUse(scope.to_owned(), id)) {
            Some(Record::LastUse(used_ms)) => Some(*used_ms),
            Some(_) | None => None,
        }
    }

    /// The highest count of changes that any backup has had since the first scope was made, even if
    /// that backup is gone. Objects of later changes do not exist for clients yet.
    pub fn ever_saved_changes(&self) -> u64 {
        match self.get(&RecordId::EverSavedChanges) {
            Some(Record::Changes(count)) => *count,
            Some(_) | None => 0,
        }
    }

    pub fn kmip_certificate(&self) -> Option<&KmipCertificate> {
        match self.get(&RecordId::KmipCertificate) {
            Some(Record::KmipCertificate(certificate)) => Some(certificate),
            Some(_) | None => None,
        }
    }

    pub fn kmip_private_key(&self, owner: KmipKeyOwner) -> Option<&Sealed> {
        self.get(&RecordId::KmipPrivateKey(owner))?.sealed()
    }
}
