//! Updating, moving, retiring and listing devices.
