//! Reasons for reading, and `ward audit readers`.
