//! Routes and services: operators change and list them, gateways follow them (ADR 0052).

pub(crate) mod change;
mod check;
pub(crate) mod cluster_status;
mod contained;
mod fields;
pub(crate) mod files;
pub(crate) mod follow;
pub(crate) mod list;
mod listener;
pub(crate) mod reverse_change;
mod reverse_check;
mod reverse_table;
pub(crate) mod service_check;
