//! What gateways report, as the collector of `ward up` answers it.

pub mod captures;
pub mod observed;
pub mod outage;
pub mod programs;
mod tshark;
