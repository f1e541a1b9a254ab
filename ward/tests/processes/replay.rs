//! `ward archive replay`, received by programs that were not written here.
