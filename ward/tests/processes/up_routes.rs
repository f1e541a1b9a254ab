//! Routes under `ward up`: added while it runs, and there after a restart.
