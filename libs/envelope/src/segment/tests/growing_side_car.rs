//! Side-cars of version 2: interrupted appends, damage, and what can be salvaged.

use super::*;

fn with_keys(count: usize) -> SideCar {
    let mut side_car = side_car();
    side_car.keys.truncate(count);
    side_car
}

#[test]
fn appended_keys_count_only_once_the_head_is_written() {
    let (mut appender, mut file) = SideCarAppender::new(&with_keys(0));
    for added in [0..1, 1..1, 1..3] {
        let append = appender.append(&side_car().keys[added.clone()]);
        assert_eq!(append.keys_at, file.len() as u64);
        for byte in append.keys {
            file.push(byte);
            assert_eq!(SideCar::decode(&file), Ok(with_keys(added.start)));
        }

        file[append.head_at as usize..][..8].copy_from_slice(&append.head);
        assert_eq!(SideCar::decode(&file), Ok(with_keys(added.end)));
    }
    assert_eq!(file, SideCarAppender::new(&side_car()).1);
}

#[test]
fn every_flipped_bit_is_refused_and_one_in_the_head_loses_no_key() {
    let (_, file) = SideCarAppender::new(&side_car());
    for bit in 0..file.len() * 8 {
        let mut changed = file.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert!(SideCar::decode(&changed).is_err(), "bit {bit}");
        if (24..32).contains(&(bit / 8)) {
            assert_eq!(SideCar::salvage(&changed), Some(side_car()), "bit {bit}");
        }
    }
}

#[test]
fn a_cut_file_is_refused_and_its_whole_keys_are_salvaged() {
    let (_, file) = SideCarAppender::new(&side_car());
    let key_bytes = (file.len() - 32) / 3;
    for length in 0..file.len() {
        let cut = &file[..length];
        let whole_keys = length.checked_sub(32).map(|bytes| bytes / key_bytes);
        assert!(SideCar::decode(cut).is_err(), "{length}");
        assert_eq!(SideCar::salvage(cut), whole_keys.map(with_keys), "{length}");
    }
}

#[test]
fn neither_zeros_nor_version_1_are_salvaged() {
    let (_, mut file) = SideCarAppender::new(&side_car());
    file.extend_from_slice(&[0; 4_096]);
    assert_eq!(SideCar::salvage(&file), Some(side_car()));
    assert_eq!(SideCar::salvage(&side_car().encode()), None);
}
