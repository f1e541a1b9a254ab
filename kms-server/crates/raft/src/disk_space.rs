//! Whether an ordinary write fits on a quorum of disks.
//!
//! A follower whose disk is full holds new entries in memory. It writes them before a containment
//! order that comes later, into the space that is reserved for such orders. So a leader appends
//! only urgent entries while its followers cannot store others. A follower's disk counts as full
//! later than a leader's, which also needs space for snapshots and the audit log.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use super::limits::DISK_SPACE_TIMEOUT;
use super::removal::answers;
use super::{ProposeError, Replica};

impl Replica {
    /// Checks whether a write that is not urgent may start. Waits briefly for voters that have not
    /// answered yet: a new leader has no answers at first.
    ///
    /// # Errors
    ///
    /// When the disk of this node is almost full, or those of so many voters are full that a quorum
    /// could not store the write.
    pub(super) async fn wait_for_space(&self) -> Result<(), ProposeError> {
        until_known(|| self.check_space()).await
    }

    fn check_space(&self) -> Result<(), ProposeError> {
        if !self.has_space() {
            return Err(ProposeError::StorageFull);
        }
        let full = self.inner.peers.full();
        if full.is_empty() {
            return Ok(());
        }
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let own = self.inner.node_id;
        if metrics.current_leader != Some(own) {
            // Raft refuses the write itself.
            return Ok(());
        }
        let voters = metrics.membership_config.membership().voter_ids();
        let others = voters.filter(|voter| *voter != own).map(|voter| {
            let answers = answers(&metrics, voter, self.timer_factor());
            match (answers, full.contains(&voter)) {
                (false, _) => Disk::Unknown,
                (true, true) => Disk::Full,
                (true, false) => Disk::HasSpace,
            }
        });
        check_quorum(&others.collect::<Vec<_>>())
    }
}

/// Repeats the check while the result depends on voters that do not answer.
async fn until_known(check: impl Fn() -> Result<(), ProposeError>) -> Result<(), ProposeError> {
    let deadline = sys::clock::monotonic() + DISK_SPACE_TIMEOUT;
    loop {
        match check() {
            Err(ProposeError::QuorumShort) if sys::clock::monotonic() < deadline => {
                tokio::time::sleep(POLL).await;
            }
            known => return known,
        }
    }
}

const POLL: Duration = Duration::from_millis(20);

/// What a leader knows of another voter's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disk {
    HasSpace,
    Full,
    /// The voter does not answer.
    Unknown,
}

/// Without a full disk, Raft finds out whether there is a quorum.
fn check_quorum(others: &[Disk]) -> Result<(), ProposeError> {
    let count = |disk| others.iter().filter(|other| **other == disk).count();
    let full = count(Disk::Full);
    let unknown = count(Disk::Unknown);
    let quorum = others.len().div_ceil(2) + 1;
    let with_space = count(Disk::HasSpace) + 1;
    if full == 0 || with_space >= quorum {
        Ok(())
    } else if with_space + unknown < quorum {
        Err(ProposeError::QuorumFull)
    } else {
        Err(ProposeError::QuorumShort)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::Disk::{Full, HasSpace, Unknown};
    use super::*;

    // Mutation: for a moment after each change of leader, one full disk refuses all writes.
    #[tokio::test]
    async fn a_write_waits_for_voters_that_have_not_yet_responded_to_a_new_leader() {
        let answers_after = async |unanswered: u32| {
            let checks = Cell::new(0);
            let check = || {
                checks.set(checks.get() + 1);
                let voter = if checks.get() > unanswered {
                    HasSpace
                } else {
                    Unknown
                };
                check_quorum(&[Full, voter])
            };
            until_known(check).await
        };
        assert_eq!(answers_after(3).await, Ok(()));
        assert_eq!(
            answers_after(u32::MAX).await,
            Err(ProposeError::QuorumShort)
        );
    }

    #[test]
    fn a_write_needs_space_on_a_quorum_of_disks() {
        let full = ProposeError::QuorumFull;
        let short = ProposeError::QuorumShort;
        for (others, expected) in [
            (&[][..], Ok(())),
            (&[Full], Err(full.clone())),
            (&[HasSpace, HasSpace], Ok(())),
            (&[Full, HasSpace], Ok(())),
            (&[Full, Full], Err(full.clone())),
            (&[Full, Unknown], Err(short.clone())),
            (&[Unknown, Unknown], Ok(())),
            (&[Full, Full, HasSpace], Err(full.clone())),
            (&[Full, Full, HasSpace, HasSpace], Ok(())),
            (&[Full, Unknown, Unknown, HasSpace], Err(short)),
            (&[Full, Full, Full, HasSpace], Err(full)),
        ] {
            assert_eq!(check_quorum(others), expected, "{others:?}");
        }
    }
}
