//! Says what could not be read.

use inventory::NO_COLLECTOR;

use crate::output::{Format, print_note};

/// Prints each notice to standard error. That no collector is registered is no news to a script.
pub(crate) fn print_notices(notices: &[String], format: Format) {
    let is_news = |notice: &&String| format == Format::Text || *notice != NO_COLLECTOR;
    notices.iter().filter(is_news).for_each(print_plain);
}

/// Prints a line to standard error that may have text which a device or a file chose.
pub(crate) fn print_plain(line: impl AsRef<str>) {
    print_note(sys::terminal::visible_value(line.as_ref()));
}
