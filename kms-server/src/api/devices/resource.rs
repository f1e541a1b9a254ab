//! A device as this node knows it, and as policies see it, whether or not it is enrolled.

use common::reason::Reason;

use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::policy::{DeviceRef, Resource};
use crate::state::{DeviceRecord, Index};

/// A device that a request names. The decision about it and the response use the same read of the
/// state.
pub(crate) struct DeviceResource {
    id: String,
    record: Option<DeviceRecord>,
}

pub(crate) fn of(call: &RequestContext, device_id: &str) -> DeviceResource {
    let replica = &call.node.replica;
    replica.read(|index| within(index, device_id))
}

pub(super) fn within(index: &Index, device_id: &str) -> DeviceResource {
    DeviceResource {
        id: device_id.to_owned(),
        record: index.device(device_id).cloned(),
    }
}

impl DeviceResource {
    /// The device as policies see it.
    pub(crate) fn as_resource(&self) -> Resource<'_> {
        let gateway = self.record.as_ref().map(|device| device.gateway.as_str());
        Resource::Device(DeviceRef {
            id: &self.id,
            gateway: gateway.filter(|gateway| !gateway.is_empty()),
        })
    }

    /// Its record.
    ///
    /// # Errors
    /// DEVICE_NOT_FOUND.
    pub(crate) fn record(&self) -> Result<&DeviceRecord, ApiError> {
        self.record.as_ref().ok_or_else(|| {
            let message = "no such device; list the devices to see which exist";
            ApiError::new(Reason::DeviceNotFound, message)
        })
    }
}
