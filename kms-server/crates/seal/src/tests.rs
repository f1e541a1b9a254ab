//! Seals, shares, erase keys and rotations, without a node.

use std::sync::Arc;
use std::time::Duration;

use envelope::id::ClusterId;
use kms_server_state::commands::testing::genesis;
use kms_server_state::commands::{AdvanceRotation, Command, Genesis, Rewrapped};
use kms_server_state::{
    Index, Proposal, RecordId, RecordPath, Refusal, RootWrap, SealKind, SealRecord, apply,
};

use super::*;

const CLUSTER: ClusterId = ClusterId::from_bytes([1; 16]);

fn copy(share: &Share) -> Share {
    Share::parse(&share.text()).unwrap()
}

fn combine(shares: &[Share], numbers: &[usize]) -> Result<String, ShareError> {
    let mut set = ShareSet::default();
    for number in numbers {
        set.add(copy(&shares[*number]))?;
    }
    set.combine().map(|secret| secret.name())
}

#[test]
fn any_three_of_five_shares_in_any_order_yield_the_secret_and_no_two() {
    let (secret, shares) = Share::split(CLUSTER, 3, 5).unwrap();
    for code in 0..125 {
        let [a, b, c] = [code % 5, code / 5 % 5, code / 25];
        let result = combine(&shares, &[a, b, c]);
        if a != b && b != c && a != c {
            assert_eq!(result, Ok(secret.name()))
        } else {
            assert!(matches!(result, Err(ShareError::Doubled { .. })))
        }
        assert!(combine(&shares, &[a, b]).is_err());
    }
    assert_eq!(combine(&shares, &[4, 3, 2, 1, 0]), Ok(secret.name()));
    for (threshold, count) in [(1, 5), (0, 0), (6, 5), (2, 17)] {
        assert_eq!(
            Share::split(CLUSTER, threshold, count).err(),
            Some(ShareError::Counts)
        );
    }
}

#[test]
fn a_share_is_read_as_people_type_it_and_every_typing_error_is_found() {
    let (_, shares) = Share::split(CLUSTER, 2, 2).unwrap();
    let text = shares[1].text();
    let typed = text
        .to_lowercase()
        .replace('-', " ")
        .replace('0', "o")
        .replace('1', "l");
    assert_eq!(
        *Share::parse(&format!("\u{feff} {typed}\r\n"))
            .unwrap()
            .text(),
        *text
    );
    for at in (0..text.len()).filter(|at| &text[*at..=*at] != "-") {
        let other = if &text[at..=at] == "X" { "Y" } else { "X" };
        for replacement in [other, "", "U", "77"] {
            let changed = format!("{}{replacement}{}", &text[..at], &text[at + 1..]);
            assert!(Share::parse(&changed).is_err(), "{replacement:?} at {at}");
        }
    }
}

#[test]
fn shares_of_another_set_or_cluster_and_altered_ones_are_refused() {
    let (secret, mut shares) = Share::split(CLUSTER, 2, 3).unwrap();
    shares.extend(Share::split(CLUSTER, 2, 2).unwrap().1.pop());
    shares.extend(
        Share::split(ClusterId::from_bytes([2; 16]), 2, 2)
            .unwrap()
            .1
            .pop(),
    );
    shares.push(copy(&shares[2]).altered());
    assert_eq!(combine(&shares, &[0, 3]), Err(ShareError::MixedSets));
    assert_eq!(combine(&shares, &[0, 4]), Err(ShareError::OtherCluster));
    assert_eq!(combine(&shares, &[0, 5]), Err(ShareError::WrongSecret));
    assert_eq!(combine(&shares, &[0, 1, 5]), Err(ShareError::WrongSecret));
    let belongs = |at: usize| shares[at].check_belongs(CLUSTER, [secret.name().as_str()]);
    assert_eq!(belongs(0), Ok(()));
    assert!(matches!(belongs(3), Err(ShareError::UnknownSet { .. })));
    assert_eq!(belongs(4), Err(ShareError::OtherCluster));
}

#[test]
fn collected_shares_are_wiped_after_ten_minutes_and_wrong_ones_are_limited() {
    let (_, shares) = Share::split(CLUSTER, 2, 3).unwrap();
    let mut collector = ShareCollector::default();
    let mut add = |at: usize, seconds| {
        let added = collector.add(Ok(copy(&shares[at])), Duration::from_secs(seconds));
        added.map(|it| (it.received, it.secret.is_some()))
    };
    assert_eq!(add(0, 1_000), Ok((1, false)));
    assert_eq!(add(1, 1_600), Ok((1, false)));
    for _ in 0..5 {
        assert!(matches!(add(1, 1_700), Err(CollectError::Share(_))));
    }
    assert_eq!(
        add(2, 1_701),
        Err(CollectError::Locked(Duration::from_secs(599)))
    );
    assert_eq!(add(2, 2_300), Ok((1, false)));
    assert_eq!(add(0, 2_301), Ok((2, true)));
    assert_eq!(collector.progress(), None);
}

/// A state, and what its leader has outside it.
struct Leader {
    dir: tempfile::TempDir,
    index: Index,
    file: SealSecret,
    ring: Arc<KeyRing>,
}

impl Leader {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let file = FileSeal::create(&dir.path().join("root"))
            .unwrap()
            .secret()
            .unwrap();
        let new = NewKeyRing::create(&file, CLUSTER, 1).unwrap();
        EraseKeys::new(dir.path()).store(2, &new.erase_key).unwrap();
        let genesis = Genesis {
            seal_wraps: vec![new.wrap],
            key_ring: new.record,
            ca_key: new.ring.seal(&RecordPath::ca_key(), 1, 1, b"ca").unwrap(),
            ..genesis()
        };
        let index = Index::default();
        let ring = Arc::new(new.ring);
        let mut leader = Self {
            dir,
            index,
            file,
            ring,
        };
        leader.write(Command::Genesis(Box::new(genesis))).unwrap();
        leader
    }

    fn write(&mut self, command: Command) -> Result<(), Refusal> {
        let effect = apply(&self.index, 1, &Proposal::internal(1, command));
        self.index.put_all(effect.writes.into_vec());
        effect.answer.map(drop)
    }

    fn change(&self, secrets: &[SealSecret]) -> KeyRingChange {
        let revision = self.index.cluster().unwrap().key_ring.revision;
        KeyRingChange::new(
            self.ring.clone(),
            self.index.key_ring().unwrap(),
            revision,
            secrets,
        )
        .unwrap()
    }

    fn commit(&mut self, change: KeyRingChange) {
        self.write(Command::ChangeKeyRing(Box::new(change.command)))
            .unwrap();
        if let Some((term, record)) = change.erase_key {
            EraseKeys::new(self.dir.path())
                .store(term, &record)
                .unwrap();
        }
    }

    fn open(&self, secret: &SealSecret) -> Result<KeyRing, SealError> {
        let stored = self.index.key_ring().unwrap();
        let root = RootKey::unwrap(CLUSTER, &stored.seals, secret)?;
        let mut ring = KeyRing::unwrap(Arc::new(root), &self.index.cluster().unwrap().key_ring)?;
        for term in stored.live_terms().into_iter().chain(stored.staged_term) {
            let record = EraseKeys::new(self.dir.path()).load(term).unwrap();
            ring.load_term(term, &record.unwrap_or_default())?;
        }
        ring.activate(stored.active_term);
        Ok(ring)
    }

    fn ca_key(&self, ring: &KeyRing) -> Vec<u8> {
        let sealed = &self.index.cluster().unwrap().ca_key;
        ring.open(&RecordPath::ca_key(), sealed)
            .unwrap()
            .expose()
            .to_vec()
    }
}

#[test]
fn a_new_root_is_wrapped_for_absent_seals_and_not_for_a_removed_one() {
    let mut leader = Leader::new();
    let (shares, _) = Share::split(CLUSTER, 2, 3).unwrap();
    let mut change = leader.change(&[]);
    change.command.seals.push(SealRecord {
        name: shares.name(),
        kind: SealKind::Shares {
            threshold: 2,
            count: 3,
        },
        wrap: change.root().wrap(&shares).unwrap(),
        added_ms: 0,
        proved_ms: 0,
    });
    leader.commit(change);
    assert_eq!(leader.ca_key(&leader.open(&shares).unwrap()), b"ca");
    let without_file = leader.change(&[]).rotate(true, 1);
    assert!(matches!(without_file, Err(SealError::SecretNeeded { .. })));

    let mut change = leader.change(&[]);
    change.command.seals.remove(0);
    change.rotate(true, 1).unwrap();
    leader.commit(change);
    assert_eq!(leader.ca_key(&leader.open(&shares).unwrap()), b"ca");
    assert!(matches!(
        leader.open(&leader.file),
        Err(SealError::NoneFits { .. })
    ));
    let sealed = &leader.index.cluster().unwrap().key_ring;
    assert!(KeyRing::unwrap(leader.ring.root().clone(), sealed).is_err());
}

#[test]
fn another_cluster_and_a_changed_wrap_are_refused() {
    let leader = Leader::new();
    let initial = leader.index.key_ring().unwrap().seals;
    let converted = leader
        .change(std::slice::from_ref(&leader.file))
        .command
        .seals;
    assert_ne!(initial, converted);
    for mut seals in [initial, converted] {
        let unwrap =
            |cluster, seals: &[SealRecord]| RootKey::unwrap(cluster, seals, &leader.file).err();
        assert!(unwrap(CLUSTER, &seals).is_none());
        let foreign = unwrap(ClusterId::from_bytes([2; 16]), &seals);
        assert!(matches!(foreign, Some(SealError::NotOurs { .. })));
        let (RootWrap::UnderSecret(bytes) | RootWrap::ToPublicKey { root: bytes, .. }) =
            &mut seals[0].wrap;
        bytes[60] ^= 1;
        assert!(matches!(
            unwrap(CLUSTER, &seals),
            Some(SealError::NotOurs { .. })
        ));
    }
}

#[test]
fn after_activation_a_record_of_the_former_term_is_refused_and_stored_ones_are_rewrapped() {
    let mut leader = Leader::new();
    let mut change = leader.change(&[]);
    change.rotate(false, 1).unwrap();
    leader.commit(change);
    let activate = |term| Command::AdvanceRotation(AdvanceRotation::Activate { term, records: 1 });
    assert_eq!(leader.write(activate(4)), Err(Refusal::Conflict));
    leader.write(activate(3)).unwrap();
    let late = kms_server_state::commands::testing::create_key("late", 1);
    assert_eq!(leader.write(late), Err(Refusal::StaleGuard));

    let ring = leader.open(&leader.file).unwrap();
    let rewrap = |sealed| {
        let id = RecordId::Cluster;
        Command::AdvanceRotation(AdvanceRotation::Rewrap(vec![Rewrapped { id, sealed }]))
    };
    let misplaced = ring.seal(&RecordPath::policy("p"), 1, 1, b"other").unwrap();
    leader.write(rewrap(misplaced)).unwrap();
    assert_eq!(leader.index.cluster().unwrap().ca_key.term(), Some(2));
    let sealed = ring
        .rewrap(&leader.index.cluster().unwrap().ca_key)
        .unwrap();
    for _ in 0..2 {
        leader.write(rewrap(sealed.clone())).unwrap();
    }
    assert_eq!(leader.index.cluster().unwrap().ca_key.term(), Some(3));
    assert_eq!(leader.index.key_ring().unwrap().rewrapped, 1);
    assert_eq!(leader.ca_key(&ring), b"ca");
    let fingerprint = |ring: &KeyRing| ring.fingerprint(kms_server_state::KeyType::Aes256Gcm, b"m");
    assert_eq!(fingerprint(&ring), fingerprint(&leader.ring));
}

#[test]
fn an_erase_key_is_overwritten_in_its_own_file() {
    let leader = Leader::new();
    let keys = EraseKeys::new(leader.dir.path());
    // A second name for the same blocks.
    let link = leader.dir.path().join("link");
    std::fs::hard_link(leader.dir.path().join("erase-keys/2.key"), &link).unwrap();
    assert!(keys.store(3, &keys.load(2).unwrap().unwrap()).is_err());
    keys.erase_below(2).unwrap();
    assert!(keys.load(2).unwrap().is_some());
    keys.erase_below(3).unwrap();
    assert_eq!((keys.load(2).unwrap(), keys.erased_below()), (None, 3));
    let left = std::fs::read(link).unwrap();
    assert!(!left.is_empty() && left.iter().all(|byte| *byte == 0));
}
