//! `ward archive list`, `show` and `export` by device, period and kind of message.
