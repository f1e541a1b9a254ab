//! Shows the warnings of the cluster's review, for `ward harden` and `ward cluster status`.

use kms_client::model::SecurityWarning;

/// A line for each warning, and a remedy once after all that share it.
pub(crate) fn text(warnings: &[SecurityWarning]) -> String {
    let mut text = String::new();
    for group in warnings.chunk_by(|one, next| one.remedy == next.remedy) {
        text.extend(group.iter().map(|it| format!("warning: {}\n", it.text)));
        text += &format!("  → {}\n", group[0].remedy);
    }
    text
}
