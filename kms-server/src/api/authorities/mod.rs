//! The rotation of the certificate authority, and its certificate from the hospital's CA.

pub(crate) mod change;
mod obstacles;
pub(crate) mod read;
