//! The account of what a restore undid, as `ward init --restore` prints and saves it.

use common::text::counted;
use kms_server::node::{ReadLog, Undone, UndoneChange};

use crate::text::identity;

/// The changes in at most `lines_max` lines, and how far they are known.
pub(super) fn text(undone: &Undone, lines_max: usize) -> String {
    let has_logs = undone.logs.iter().any(|log| log.through.is_some());
    let mut text = match undone.changes.len() {
        0 if has_logs => "The restore may have undone changes: the audit logs below have none \
                          after the backup, and what followed their ends is unknown.\n"
            .to_owned(),
        0 => "No audit log was found, so it is unknown what the restore undid.\n".to_owned(),
        count => format!(
            "The restore undid {}, by audit logs that it has not verified. Check each and repeat \
             it, revocations first:\n",
            counted(count as u64, "change")
        ),
    };
    let mut lines = undone.changes.iter().flat_map(change_lines);
    text.extend(lines.by_ref().take(lines_max));
    if lines.next().is_some() {
        text += MORE;
    }
    let is_step = |change: &UndoneChange| AUTHORITY_STEPS.contains(&change.resource.as_str());
    if undone.changes.iter().any(is_step) {
        text += "The restore undid steps of a rotation of the authority; a retired one is trusted \
                 again. If `ward ca status` shows the new authority, repeat the steps with \
                 --force. If not, enrol again whatever is refused with CERTIFICATE_FOREIGN, and \
                 rotate again.\n";
    }
    if undone.changes.iter().any(UndoneChange::is_kmip_creation) {
        text += "KMIP objects are lost, and cannot be made again. A client has got one only if a \
                 later backup had it. If there is such a backup, restore that instead.\n";
    }
    text.extend(undone.logs.iter().map(log_line));
    text + "What no log has is unknown: ask the operators for releases, routes and revoked people. \
            Once a gateway has reached the new node, `ward gateway status` there lists what the \
            restore changed for its devices.\n"
}

fn change_lines(change: &UndoneChange) -> impl Iterator<Item = String> {
    let UndoneChange {
        time,
        action,
        resource,
        order,
        ..
    } = change;
    let what = format!("{action} {resource} {order}");
    let first = format!(
        "  {time}  {}, by {}\n",
        what.trim_end(),
        identity(&change.principal)
    );
    std::iter::once(first).chain(change.text.lines().map(|line| format!("      {line}\n")))
}

fn log_line(log: &ReadLog) -> String {
    let folder = log.folder.display();
    match (&log.through, &log.problem) {
        (Some(through), None) => format!("The log in {folder} ends at {through}.\n"),
        (None, None) => format!("warning: {folder} has no audit record.\n"),
        (_, Some(problem)) => {
            format!("warning: the log in {folder} may lack changes: {problem}.\n")
        }
    }
}

/// Ends a list that is cut short.
pub(super) const MORE: &str = "  … and more, which --output json and the saved account have\n";

/// The resources of their audit records.
const AUTHORITY_STEPS: [&str; 4] = [
    "authority/prepare",
    "authority/activate",
    "authority/retire",
    "authority/cancel",
];
