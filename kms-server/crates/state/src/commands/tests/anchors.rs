//! AnchorArchive.

use envelope::id::ArchiveId;
use envelope::segment::{LEDGER_ENTRY_BYTES, LEDGER_PART_ENTRIES, LedgerChain};

use super::*;
use crate::ARCHIVES_MAX;
use crate::commands::{AnchorArchive, RevokeGateway};

fn with_cores() -> State {
    let mut state = State::begun();
    for (secret, core) in [(1, "core-a"), (2, "core-b")] {
        let invited = token(secret, Role::Gateway, core, u64::MAX);
        state.run(invited).unwrap();
        state.run(consume(secret, secret, Role::Gateway)).unwrap();
    }
    state
}

/// The chain of an archive with these entries.
fn chain(archive: u8, entries: &[u8]) -> LedgerChain {
    let mut chain = LedgerChain::begin(ArchiveId::from_bytes([archive; 16]));
    for fill in entries {
        chain.push(&[*fill; LEDGER_ENTRY_BYTES]);
    }
    chain
}

/// What `gateway` reports: entries that follow others.
fn anchor(gateway: &str, archive: u8, before: &[u8], entries: &[u8]) -> Command {
    let after = chain(archive, before);
    let entries = entries.iter().flat_map(|it| [*it; LEDGER_ENTRY_BYTES]);
    Command::AnchorArchive(AnchorArchive {
        gateway_id: gateway.to_owned(),
        archive_id: [archive; 16],
        after: after.entries,
        head: after.head,
        entries: entries.collect(),
    })
}

impl State {
    fn anchored(&self, gateway: &str) -> Vec<(u8, LedgerChain)> {
        let known = self.index.anchored_archives(gateway);
        let archives = known.into_iter().flat_map(|it| &it.archives);
        let reached = archives.map(|archive| {
            let entries = archive.entries;
            let head = archive.head;
            (archive.archive_id[0], LedgerChain { entries, head })
        });
        reached.collect()
    }
}

// Mutation: a head is compared only where the numbers are equal.
#[test]
fn a_ledger_is_followed_forwards_alone() {
    let mut state = with_cores();
    let anchored = Ok(Outcome::ArchiveAnchored);
    assert_eq!(state.run(anchor("core-a", 7, &[], &[1, 2])), anchored);
    assert_eq!(state.run(anchor("core-a", 7, &[1, 2], &[3])), anchored);
    let here = vec![(7, chain(7, &[1, 2, 3]))];
    assert_eq!(state.anchored("core-a"), here);
    for (before, entries) in [
        (&[][..], &[9][..]),
        (&[1, 2], &[3, 4]),
        (&[1, 2, 9], &[4]),
        (&[1, 2, 3, 4], &[5]),
        (&[1, 2], &[]),
    ] {
        let parted = anchor("core-a", 7, before, entries);
        state.refuse(parted, Refusal::LedgerParted);
    }
    assert_eq!(state.anchored("core-a"), here);
    // The same, said again, changes nothing.
    assert_eq!(state.run(anchor("core-a", 7, &[1, 2, 3], &[])), anchored);
    assert_eq!(state.anchored("core-a"), here);
}

#[test]
fn an_archive_is_one_gateways_and_a_gateway_has_few() {
    let mut state = with_cores();
    state.run(anchor("core-a", 7, &[], &[1])).unwrap();
    let foreign = anchor("core-b", 7, &[1], &[2]);
    state.refuse(foreign, Refusal::ArchiveForeign);
    let nobody = anchor("core-c", 8, &[], &[1]);
    state.refuse(nobody, Refusal::IdentityNotFound);
    let last = 7 + u8::try_from(ARCHIVES_MAX).unwrap();
    for archive in 8..last {
        state.run(anchor("core-a", archive, &[], &[1])).unwrap();
    }
    state.refuse(anchor("core-a", last, &[], &[1]), Refusal::ArchivesFull);
    state.run(anchor("core-a", 7, &[1], &[2])).unwrap();
    assert_eq!(state.anchored("core-a").len(), ARCHIVES_MAX);
    let many = vec![1; LEDGER_PART_ENTRIES + 1];
    state.refuse(anchor("core-b", 99, &[], &many), Refusal::TooLarge);
}

#[test]
fn the_anchors_of_a_revoked_gateway_remain_unchanged() {
    let mut state = with_cores();
    state.run(anchor("core-a", 7, &[], &[1])).unwrap();
    let revoke = RevokeGateway {
        gateway_id: "core-a".to_owned(),
    };
    state.run(Command::RevokeGateway(revoke)).unwrap();
    state.refuse(anchor("core-a", 7, &[1], &[2]), Refusal::IdentityRevoked);
    assert_eq!(state.anchored("core-a"), [(7, chain(7, &[1]))]);
}
