//! What commands note about the health of gateways.

pub(crate) use inventory::health::{GATEWAYS_SHOWN, State, summary};
