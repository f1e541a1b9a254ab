//! The response of `ListObservedDevices`, in place of the generated one.
//!
//! On the wire a message and its encoded bytes are the same. Decoded, a device takes several times
//! the memory, in dozens of allocations, so the collector encodes each as soon as it has made it.

use prost::bytes::Bytes;
use prost::{DecodeError, Message};

use crate::v1::ObservedDevice;

/// `ward.collector.v1.ListObservedDevicesResponse`, whose devices stay encoded.
#[derive(Clone, Message)]
pub struct DeviceTable {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    devices: Vec<Bytes>,
    /// The collector's clock.
    #[prost(uint64, tag = "2")]
    now_ms: u64,
}

impl DeviceTable {
    /// Encodes and frees one device after the other.
    pub fn new(devices: impl Iterator<Item = ObservedDevice>, now_ms: u64) -> Self {
        let devices = devices.map(|it| it.encode_to_vec().into()).collect();
        Self { devices, now_ms }
    }

    /// Decodes all devices, or none.
    pub(crate) fn devices(&self) -> Result<Vec<ObservedDevice>, DecodeError> {
        let mut devices = Vec::with_capacity(self.devices.len());
        for encoded in &self.devices {
            let mut device = ObservedDevice::decode(&encoded[..])?;
            // The decoder makes room for four, and most devices have one.
            device.conversations.shrink_to_fit();
            devices.push(device);
        }
        Ok(devices)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::v1::Conversation;

    /// As other programs generate it from the contract.
    #[derive(Message)]
    struct Generated {
        #[prost(message, repeated, tag = "1")]
        devices: Vec<ObservedDevice>,
        #[prost(uint64, tag = "2")]
        now_ms: u64,
    }

    fn devices() -> Vec<ObservedDevice> {
        let pump = ObservedDevice {
            device_id: "pump-1".to_owned(),
            conversations: vec![Conversation::default(); 100],
            ..ObservedDevice::default()
        };
        vec![pump, ObservedDevice::default()]
    }

    #[test]
    fn it_has_the_bytes_of_the_generated_response() {
        let devices = devices();
        let now_ms = 7;
        let table = DeviceTable::new(devices.iter().cloned(), now_ms);
        let generated = Generated { devices, now_ms };
        assert_eq!(table.encode_to_vec(), generated.encode_to_vec());
        let read = DeviceTable::decode(&generated.encode_to_vec()[..]).unwrap();
        assert_eq!(read.devices().unwrap(), generated.devices);
    }

    #[test]
    fn a_malformed_device_is_not_left_out() {
        let mut table = DeviceTable::new(devices().into_iter(), 7);
        table.devices[0].truncate(3);
        table.devices().unwrap_err();
    }
}
