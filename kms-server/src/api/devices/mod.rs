//! Devices: their inventory, enrolment and containment.

pub(crate) mod allowances;
mod bypass;
pub(crate) mod changes;
pub(crate) mod containment;
pub(crate) mod lifecycle;
pub(crate) mod reads;
pub(crate) mod resource;

pub(crate) use reads::device_changed;
