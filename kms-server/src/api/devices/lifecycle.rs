//! UpdateDevice and RetireDevice.

use ward_proto::admin::v1 as admin;

use crate::api::error::ApiError;
use crate::api::request::RequestContext;

pub(crate) async fn update(
    _: &RequestContext,
    _: admin::UpdateDeviceRequest,
) -> Result<admin::UpdateDeviceResponse, ApiError> {
    Err(ApiError::invalid("this node cannot update devices"))
}

pub(crate) async fn retire(
    _: &RequestContext,
    _: admin::RetireDeviceRequest,
) -> Result<admin::RetireDeviceResponse, ApiError> {
    Err(ApiError::invalid("this node cannot retire devices"))
}
