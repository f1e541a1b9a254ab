//! What people declared of devices, beside what was observed.
