//! The verbs of seals and of the key ring.

pub(crate) mod changes;
pub(crate) mod manual;
pub(crate) mod read;
