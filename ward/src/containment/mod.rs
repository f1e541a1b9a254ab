//! What `ward device contain` and `ward case contain` share.

pub(crate) mod firewalls;
pub(crate) mod order;
pub(crate) mod route_checks;
pub(crate) mod switches;
