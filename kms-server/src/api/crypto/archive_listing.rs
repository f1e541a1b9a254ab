//! AuthorizeArchiveListing: decides as for a data key of a device's archive, and opens none.

use common::archive_read::Purpose;
use envelope::context::{EncryptionContext, reserved};
use ward_proto::v1::{self, AuthorizeArchiveListingRequest, AuthorizeArchiveListingResponse};

use super::{PendingResponse, archive_read, one_item_attributes, use_key};
use crate::api::convert::{self, check_id};
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::crypto::{CryptoError, DataKeyKind};
use crate::policy::Action;

/// The record has an action of its own and no `read`, so that it counts as no reading.
pub(crate) async fn authorize(
    call: &RequestContext,
    request: AuthorizeArchiveListingRequest,
) -> Result<PendingResponse<AuthorizeArchiveListingResponse>, ApiError> {
    let device = &request.device_id;
    check_id(device)?;
    let read = archive_read::parse(v1::ArchiveRead {
        id: "listing".to_owned(),
        purpose: Purpose::Get.as_str().to_owned(),
        reason: request.reason,
        ..Default::default()
    })?;
    let mut context = EncryptionContext::new();
    let kind = DataKeyKind::Object.name();
    for (name, value) in [(reserved::DEVICE, device.as_str()), (reserved::KIND, kind)] {
        let inserted = context.insert_reserved(name, value);
        inserted.map_err(CryptoError::from)?;
    }
    let key = v1::KeyRef {
        by: Some(v1::key_ref::By::Name(format!("device/{device}"))),
    };
    let mut record = call.record("AuthorizeArchiveListing", "");
    record.order = (!read.reason.is_empty()).then(|| format!("reason={}", read.reason));
    let permitted = call.audited(record, |barrier, record| {
        let action = Action::UnwrapDataKey;
        let attributes = one_item_attributes(&context);
        let used = use_key(call, barrier, action, Some(&key), attributes, record)?;
        archive_read::authorize(call, &used, Some(&read))?;
        // Only the state of the whole key counts: objects may be under any of its versions.
        call.node.replica.read(|index| used.key.recheck(index))?;
        Ok(used)
    });
    let (used, _durable) = permitted.await?;
    let applied = convert::applied(call.node.replica.applied_index());
    let response = AuthorizeArchiveListingResponse { applied };
    Ok(PendingResponse::new(response, [used]))
}
