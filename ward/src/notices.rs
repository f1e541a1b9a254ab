//! Says what could not be read.

use inventory::Notice;

use crate::output::{Format, print_note};

/// Prints each notice to standard error. That no collector is registered is no news to a script.
pub(crate) fn print_notices(notices: &[Notice], format: Format) {
    let is_news = |notice: &&Notice| format == Format::Text || !notice.is_no_collector();
    for notice in notices.iter().filter(is_news) {
        print_plain(notice.to_string());
    }
}

/// Prints a line to standard error that may have text which a device or a file chose.
pub(crate) fn print_plain(line: impl AsRef<str>) {
    print_note(sys::terminal::visible_value(line.as_ref()));
}

/// Prints what the guard for care says of a change.
pub(crate) fn print_warnings(warnings: segments::care::Warnings) {
    for warning in warnings.0 {
        print_plain(format!("warning: {warning}"));
    }
}
