//! Runs: a record opens only unchanged, in its own run, and under the right key and context.

use super::*;
use crate::OpenFailed;
use crate::secret::{SecretKey, SecretVec};
use crate::tests::run_fixture::{DeviceKey, V2, encoded, items, run_and_records};

#[test]
fn messages_up_to_the_limit_come_back() {
    let key = DeviceKey::new("mon-1");
    let longest: Vec<u8> = (0..=250).cycle().take(RECORD_BYTES_MAX).collect();
    let messages = [0, 1, 15, 16, 17, RECORD_BYTES_MAX].map(|length| &longest[..length]);
    assert_eq!(key.open(&key.seal(32_767, &messages)).unwrap(), messages);
}

#[test]
fn no_flipped_bit_opens_even_with_a_correct_checksum() {
    let key = DeviceKey::new("mon-1");
    let bytes = key.seal(3, &[b"message"]);
    let entries: Vec<_> = items(&bytes).iter().map(encoded).collect();
    let mut parsed = 0;
    for (position, entry) in entries.iter().enumerate() {
        for bit in 0..(entry.len() - CHECKSUM_BYTES) * 8 {
            let mut flipped = entry.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let Ok(item) = Item::parse(V2, &flipped) else {
                continue;
            };
            parsed += 1;

            let mut changed = entries.clone();
            changed[position] = encoded(&item);
            assert_eq!(
                key.open(&changed.concat()),
                Err(OpenFailed),
                "bit {bit} of entry {position}"
            );
        }
    }
    assert!(parsed > 1_000, "only {parsed} changes reached the opener");
}

#[test]
fn a_foreign_or_cut_record_leaves_output_and_opener_as_they_were() {
    let key = DeviceKey::new("mon-1");
    let bytes = key.seal(0, &[b"first", b"second"]);
    let other_bytes = key.seal(0, &[b"first"]);
    let (run, records) = run_and_records(&bytes);
    let (other_run, others) = run_and_records(&other_bytes);
    assert_ne!(run.id, other_run.id);
    assert_ne!(run.salt, other_run.salt);

    let opener = RunOpener::new(&key.secret, &key.context, &run).unwrap();
    let mut out = SecretVec::new();
    opener.open(&records[1], &mut out).unwrap();
    assert_eq!(opener.open(&others[0], &mut out), Err(OpenFailed));
    for length in 0..records[0].sealed.len() {
        let mut cut = records[0];
        cut.sealed = &cut.sealed[..length];
        assert_eq!(opener.open(&cut, &mut out), Err(OpenFailed));
    }
    opener.open(&records[0], &mut out).unwrap();
    assert_eq!(out.expose(), b"secondfirst");
}

#[test]
fn a_run_opens_only_under_its_data_key_and_its_wrap_context() {
    let key = DeviceKey::new("mon-1");
    let (run, _) = run_and_records(&key.seal(0, &[b""]));
    assert!(RunOpener::new(&SecretKey::generate(), &key.context, &run).is_err());

    let mut with_more_pairs = key.context.clone();
    with_more_pairs.insert("ward", "3 West").unwrap();
    let of_another_key = DeviceKey::new("mon-1").context;
    for context in [with_more_pairs, of_another_key, EncryptionContext::new()] {
        assert!(RunOpener::new(&key.secret, &context, &run).is_err());
    }
}

#[test]
fn an_invalid_run_is_neither_begun_nor_read() {
    let key = DeviceKey::new("mon-1");
    let (valid, _) = run_and_records(&key.seal(0, &[b""]));
    let check = |change: &dyn Fn(&mut RunHeader)| {
        let mut run = valid.clone();
        change(&mut run);
        let error = Item::decode(V2, &encoded(&Item::Run(run.clone()))).unwrap_err();
        let begun = RunSealer::new(&key.secret, run.data_key_id, run.context, run.slot);
        assert_eq!(begun.err(), Some(error));
    };

    check(&|run| run.slot = 32_768);
    check(&|run| run.data_key_id = DataKeyId::random());
    for name in [reserved::FLOW, reserved::OFFSET, reserved::TIME] {
        check(&|run| run.context.insert_reserved(name, "0").unwrap());
    }
}

#[test]
fn the_id_of_an_object_leads_to_its_run_and_is_not_that_of_a_run() {
    let (mut run, _) = run_and_records(&DeviceKey::new("mon-1").seal(0, &[b""]));
    let object = run.object_id(0x01_0203);
    assert!(object.to_string().ends_with("00010203"));
    assert_eq!(RunHeader::id_of(object), run.id);

    run.id = object;
    assert!(Item::decode(V2, &encoded(&Item::Run(run))).is_err());
}
