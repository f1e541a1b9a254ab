//! The progress of a rotation of the key ring, and waiting for its end.

use std::time::Duration;

use common::text::{counted, grouped};
use kms_client::Client;
use kms_client::model::{KeyRingStatus, RotationStage, Seals};

use crate::error::Failure;
use crate::node_names::NodeNames;
use crate::output::print_note;
use crate::progress;

/// Shows the progress until the rotation has ended, or waits only for members that do not answer:
/// in one line on a terminal, else as a line for each stage.
pub(super) async fn wait(client: &Client, names: &NodeNames) -> Result<KeyRingStatus, Failure> {
    let mut shown = None;
    let mut is_failing = false;
    // One missed answer of a busy member does not end the wait.
    let mut polls_blocked = 0;
    loop {
        match client.list_seals().await.map_err(Failure::from) {
            Ok(seals) => {
                polls_blocked = if is_blocked(&seals) {
                    polls_blocked + 1
                } else {
                    0
                };
                let ring = seals.key_ring;
                if ring.stage.is_none() || polls_blocked == POLLS_BLOCKED_MAX {
                    return Ok(ring);
                }
                progress::report(summary(&ring, names));
                if shown != ring.stage && !progress::is_shown() {
                    print_note(summary(&ring, names));
                }
                (shown, is_failing) = (ring.stage, false);
            }
            // The rotation continues without this command; the client finds a new leader soon.
            Err(failure) if failure.may_pass() => {
                if !std::mem::replace(&mut is_failing, true) {
                    print_note(&failure);
                }
            }
            Err(failure) => return Err(failure.and("the rotation continues")),
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Whether nothing is left but the erasure on members that do not answer.
fn is_blocked(seals: &Seals) -> bool {
    let pending = &seals.key_ring.erasure_pending;
    seals.key_ring.stage == Some(RotationStage::Erasing)
        && !pending.is_empty()
        && pending.iter().all(|node| seals.unreachable.contains(node))
}

/// The key ring and its rotation, in one line.
pub(super) fn summary(ring: &KeyRingStatus, names: &NodeNames) -> String {
    let keys = format!("root key version {}, term {}", ring.root_version, ring.term);
    let rewrapped = counted(ring.rewrapped, "record");
    let pending = names.list(&ring.erasure_pending);
    let progress = match ring.stage {
        None => "no rotation is running".to_owned(),
        Some(RotationStage::Distributing) => "the nodes fetch the new term's erase key".to_owned(),
        Some(RotationStage::Rewrapping) => {
            let done = grouped(ring.rewrapped);
            let all = counted(ring.records, "record");
            format!("{done} of {all} rewrapped")
        }
        Some(RotationStage::Erasing) if !pending.is_empty() => {
            format!("{rewrapped} rewrapped; the erasure of former terms is pending on {pending}")
        }
        Some(stage) => stage.as_str().to_owned(),
    };
    format!("{keys}; {progress}")
}

const POLL: Duration = Duration::from_millis(200);
const POLLS_BLOCKED_MAX: u32 = 3;
