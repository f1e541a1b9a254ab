//! Requests data keys from the KMS, in batches, and remembers its answers.

use std::collections::HashMap;

use common::error::{Error, Result};
use common::reason::Reason;
use envelope::context::{EncryptionContext, reserved};
use envelope::id::DataKeyId;
use envelope::secret::SecretKey;
use envelope::segment::SideCarKey;

use super::keys::{BATCH_KEYS_MAX, DataKeySource, concerns_one_key, copy_of, unwrap_each};
use super::location::unless_damaged;
use super::object::ObjectInfo;
use super::side_cars::SideCars;

/// Data keys and refusals. Its user limits their number.
pub(super) struct KeyCache {
    pub(super) side_cars: SideCars,
    answers: HashMap<DataKeyId, Answer>,
}

/// An open data key, and the context that it was wrapped under.
#[derive(Clone, Copy)]
pub(super) struct DataKey<'a> {
    pub(super) secret: &'a SecretKey,
    pub(super) context: &'a EncryptionContext,
}

/// A wrapped key, and the segment in whose side-car it is.
pub(super) struct KeyRequest {
    sequence: u64,
    key: SideCarKey,
}

struct Answer {
    /// What was sent. Another side-car may have the same key damaged, intact or rewrapped.
    key: SideCarKey,
    secret: Result<SecretKey>,
}

impl KeyCache {
    pub(super) fn new(side_cars: SideCars) -> Self {
        Self {
            side_cars,
            answers: HashMap::new(),
        }
    }

    pub(super) fn count(&self) -> usize {
        self.answers.len()
    }

    /// Forgets the answers for which `retains`, given the id and whether the key is open, is false.
    pub(super) fn retain(&mut self, retains: impl Fn(&DataKeyId, bool) -> bool) {
        self.answers
            .retain(|id, answer| retains(id, answer.secret.is_ok()));
    }

    pub(super) fn remove(&mut self, id: &DataKeyId) {
        self.answers.remove(id);
    }

    pub(super) fn clear(&mut self) {
        self.answers.clear();
    }

    pub(super) fn is_open(&self, id: &DataKeyId) -> bool {
        self.answers.get(id).is_some_and(|it| it.secret.is_ok())
    }

    /// The data key of an object, or its refusal, once [`fetch`](Self::fetch) has requested it.
    pub(super) fn get(&self, info: &ObjectInfo) -> Result<DataKey<'_>> {
        let answer = self.answers.get(&info.data_key_id);
        let answer = answer.ok_or_else(|| keyless(info))?;
        Ok(DataKey {
            secret: answer.secret.as_ref().map_err(|it| refusal_for(info, it))?,
            context: &answer.key.context,
        })
    }

    /// The request for the data key of an object; `None` if the KMS has answered just that.
    pub(super) fn request_for(&mut self, info: &ObjectInfo) -> Result<Option<KeyRequest>> {
        let sequence = info.position.sequence;
        let key = self.side_cars.find(sequence, &info.data_key_id)?;
        let key = key.ok_or_else(|| keyless(info))?;
        Ok(unanswered(&self.answers, sequence, key))
    }

    /// A batch of requests: for the data key of an object, and for those that its segment uses
    /// next. With `device`, only for that one's.
    pub(super) fn requests_from(
        &mut self,
        info: &ObjectInfo,
        device: Option<&str>,
    ) -> Result<Vec<KeyRequest>> {
        let sequence = info.position.sequence;
        let keys = self.side_cars.keys_from(sequence, &info.data_key_id)?;

        let needed = keys.iter().filter(|key| {
            let is_of_device = device.is_none() || key.context.get(reserved::DEVICE) == device;
            is_of_device || key.data_key_id == info.data_key_id
        });
        let requests = needed.filter_map(|key| unanswered(&self.answers, sequence, key));
        Ok(requests.take(BATCH_KEYS_MAX).collect())
    }

    /// Requests at most [`BATCH_KEYS_MAX`] keys. Where the version that one is wrapped under may
    /// not be used any more, the gateway may have rewrapped it since its side-car was read: that is
    /// read again then.
    ///
    /// # Errors
    ///
    /// What concerns the KMS, the caller or a store. The answers before it are remembered.
    pub(super) async fn fetch(
        &mut self,
        source: &impl DataKeySource,
        requests: &[KeyRequest],
    ) -> Result<()> {
        self.send(source, requests).await?;
        let rewrapped = self.rewrapped(requests)?;
        self.send(source, &rewrapped).await
    }

    async fn send(&mut self, source: &impl DataKeySource, requests: &[KeyRequest]) -> Result<()> {
        let keys: Vec<SideCarKey> = requests.iter().map(|it| it.key.clone()).collect();
        // Boxed, so that the futures of callers, which mostly find their key here, stay small.
        let secrets = Box::pin(unwrap_batch(source, &keys)).await?;

        let mut failure = None;
        for (key, secret) in keys.into_iter().zip(secrets) {
            match secret {
                Err(error) if !concerns_one_key(&error) => {
                    failure.get_or_insert(error);
                }
                secret => {
                    self.answers.insert(key.data_key_id, Answer { key, secret });
                }
            }
        }
        failure.map_or(Ok(()), Err)
    }

    /// New requests for those that were refused for their version, and are wrapped otherwise now.
    fn rewrapped(&mut self, requests: &[KeyRequest]) -> Result<Vec<KeyRequest>> {
        let too_old: Vec<_> = requests.iter().filter(|it| self.is_too_old(it)).collect();
        if !too_old.is_empty() {
            self.side_cars.forget();
        }

        let mut rewrapped = Vec::new();
        for KeyRequest { sequence, key } in too_old {
            let found = self.side_cars.find(*sequence, &key.data_key_id);
            if let Some(present) = unless_damaged(found)?.flatten() {
                rewrapped.extend(unanswered(&self.answers, *sequence, present));
            }
        }
        Ok(rewrapped)
    }

    fn is_too_old(&self, request: &KeyRequest) -> bool {
        let answer = self.answers.get(&request.key.data_key_id);
        let refusal = answer.and_then(|it| it.secret.as_ref().err());
        matches!(
            refusal.map(Error::reason),
            Some(Reason::VersionDisabled | Reason::VersionTooOld)
        )
    }
}

/// The request for `key`, unless `answers` has its answer.
fn unanswered(
    answers: &HashMap<DataKeyId, Answer>,
    sequence: u64,
    key: &SideCarKey,
) -> Option<KeyRequest> {
    let answer = answers.get(&key.data_key_id);
    if answer.is_some_and(|it| it.key == *key) {
        return None;
    }

    let key = key.clone();
    Some(KeyRequest { sequence, key })
}

/// One result for each key.
async fn unwrap_batch(
    source: &impl DataKeySource,
    keys: &[SideCarKey],
) -> Result<Vec<Result<SecretKey>>> {
    if keys.len() > 1 {
        match source.unwrap_data_keys(keys).await {
            Ok(secrets) if secrets.len() == keys.len() => return Ok(secrets),
            Ok(_) => {
                let message = "the source of data keys must return one result for each key";
                return Err(Error::new(Reason::Internal, message));
            }
            // Only single requests show which keys are meant.
            Err(error) if concerns_one_key(&error) => {}
            Err(error) => return Err(error),
        }
    }
    unwrap_each(source, keys).await
}

/// Names the key in a refusal for its state. The KMS does not, and an archive has many keys.
fn refusal_for(info: &ObjectInfo, refusal: &Error) -> Error {
    let is_for_state = matches!(
        refusal.reason(),
        Reason::KeyDisabled | Reason::VersionDisabled | Reason::VersionTooOld
    );
    if !is_for_state {
        return copy_of(refusal);
    }
    refusal.reworded(format!("device/{}: {}", info.device, refusal.message()))
}

fn keyless(info: &ObjectInfo) -> Error {
    let message = format!(
        "the side-car of object {} has no data key for it: restore the .keys file",
        info.object_id
    );
    Error::new(Reason::Storage, message)
}
