//! Keys: the verbs that read them, and the operator verbs that change them.

pub(crate) mod aliases;
pub(crate) mod changes;
pub(crate) mod create;
pub(crate) mod import;
pub(crate) mod reads;
pub(crate) mod scheduled_rotation;

use common::reason::Reason;
use envelope::id::KeyId;
use ward_proto::v1 as proto;

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;

/// A key as it is now, after a write to it was applied.
fn current(call: &RequestContext, key_id: KeyId) -> Result<proto::Key, ApiError> {
    call.node.replica.read(|index| {
        let key = index.key(&key_id);
        let key = key
            .ok_or_else(|| ApiError::new(Reason::KeyNotFound, "the key does not exist any more"))?;
        Ok(convert::key(index, key))
    })
}
