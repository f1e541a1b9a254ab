//! Bounds the flows at a time, of the process and of each device, so that one device cannot take
//! the permits of all others.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use common::ids::DeviceId;

use crate::limits::{FLOWS_MAX, FLOWS_PER_DEVICE_MAX};

/// The flows there are now, shared by every data thread.
#[derive(Clone, Debug, Default)]
pub struct FlowLimits(Arc<Mutex<Counts>>);

#[derive(Debug, Default)]
struct Counts {
    total: usize,
    /// Only devices that have flows: bounded by `total`.
    by_device: HashMap<DeviceId, usize>,
}

/// A flow's place; free again when dropped.
#[derive(Debug)]
pub struct FlowPermit {
    limits: FlowLimits,
    device: DeviceId,
}

impl FlowLimits {
    /// Takes a place for a flow of this device.
    pub fn permit(&self, device: &DeviceId) -> Option<FlowPermit> {
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let of_device = counts.by_device.get(device).copied().unwrap_or(0);
        if counts.total >= FLOWS_MAX || of_device >= FLOWS_PER_DEVICE_MAX {
            return None;
        }
        counts.total += 1;
        *counts.by_device.entry(device.clone()).or_default() += 1;
        Some(FlowPermit {
            limits: self.clone(),
            device: device.clone(),
        })
    }

    pub fn total(&self) -> usize {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).total
    }
}

impl Drop for FlowPermit {
    fn drop(&mut self) {
        let mut counts = self.limits.0.lock().unwrap_or_else(PoisonError::into_inner);
        counts.total -= 1;
        if let Some(count) = counts.by_device.get_mut(&self.device) {
            *count -= 1;
            if *count == 0 {
                counts.by_device.remove(&self.device);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_device_cannot_take_every_permit() {
        let limits = FlowLimits::default();
        let greedy: DeviceId = "greedy".parse().unwrap();
        let permits: Vec<_> = std::iter::from_fn(|| limits.permit(&greedy))
            .take(FLOWS_MAX)
            .collect();
        assert_eq!(permits.len(), FLOWS_PER_DEVICE_MAX);
        assert!(limits.permit(&"other".parse().unwrap()).is_some());
        drop(permits);
        assert!(limits.permit(&greedy).is_some());
        assert_eq!(limits.total(), 0, "every place was given back");
    }
}
