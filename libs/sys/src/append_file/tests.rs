//! Each way to write gives the same file.

use super::*;

/// Appends bytes that differ at each position, from memory that is aligned or off by one.
fn append(file: &mut AppendFile, length: usize, is_aligned: bool) -> usize {
    let mut memory = Vec::with_capacity(PADDING_BYTES_MAX + length);
    let start = padding(memory.as_ptr(), file.position()) + usize::from(!is_aligned);
    memory.resize(start, 0);
    memory.extend((file.position()..).take(length).map(byte_at));
    file.append(&memory[start..]).unwrap()
}

fn byte_at(position: u64) -> u8 {
    (position % 251) as u8
}

fn assert_whole(file: &AppendFile) {
    let mut read = vec![0; file.file.metadata().unwrap().len() as usize];
    file.file.read_exact_at(&mut read, 0).unwrap();
    assert!(read.into_iter().eq((0..file.position()).map(byte_at)));
}

// Mutations: the part of a page that waits is left out, or written twice.
#[test]
fn the_file_has_all_bytes_in_order_however_they_are_written() {
    const LARGE: usize = DIRECT_BYTES_MIN;
    let steps = [
        (100, true),
        (LARGE, true),
        (LARGE + 1, true),
        (LARGE + page_size() - 1, true),
        (LARGE, false),
    ];

    for is_direct_refused in [false, true] {
        let mut file = AppendFile::new(tempfile::tempfile().unwrap(), 0);
        file.is_direct_refused = is_direct_refused;

        for (first, second) in steps.iter().flat_map(|it| steps.map(|next| (*it, next))) {
            append(&mut file, first.0, first.1);
            append(&mut file, second.0, second.1);
            file.sync().unwrap();
        }
        assert_whole(&file);
    }
}

#[test]
fn only_the_first_and_the_last_page_of_a_sync_use_the_page_cache() {
    let mut file = AppendFile::new(tempfile::tempfile().unwrap(), 0);
    append(&mut file, 100, true);
    file.sync().unwrap();

    let direct_bytes: usize = (0..3)
        .map(|_| append(&mut file, DIRECT_BYTES_MIN + 7, true))
        .sum();
    if file.is_direct_refused {
        return testkit::skip("a temporary folder with direct I/O");
    }
    assert_eq!(direct_bytes, 3 * DIRECT_BYTES_MIN - page_size());
}

#[test]
fn after_a_rewind_the_same_bytes_are_written_again() {
    let mut file = AppendFile::new(tempfile::tempfile().unwrap(), 0);
    append(&mut file, 100, true);
    file.sync().unwrap();
    append(&mut file, DIRECT_BYTES_MIN + 7, true);

    file.rewind(100);
    append(&mut file, 2 * DIRECT_BYTES_MIN, true);
    file.sync().unwrap();
    assert_whole(&file);
}

#[test]
fn a_file_that_refuses_direct_io_is_written_without_it() {
    let null = File::options().write(true).open("/dev/null").unwrap();
    let mut file = AppendFile::new(null, 0);

    assert_eq!(append(&mut file, DIRECT_BYTES_MIN + 7, true), 0);
    assert!(file.is_direct_refused);
    assert_eq!(file.position(), DIRECT_BYTES_MIN as u64 + 7);
    assert!(matches!(file.sync(), Err(AppendError::Lost(_))));
}
