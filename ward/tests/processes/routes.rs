//! `ward route` and `ward service`.
