//! Memory that is contiguous in RAM. A disk takes it as one piece, and other memory page by page,
//! which halves the rate of direct I/O on some virtual disks.

/// The size of a huge page on x86-64, and on arm64 with pages of 4 KiB.
pub const HUGE_PAGE_BYTES: usize = 2 * 1024 * 1024;

/// How many bytes of `memory` precede its first boundary of a huge page.
#[must_use]
pub fn offset_in(memory: *const u8) -> usize {
    memory.addr().wrapping_neg() % HUGE_PAGE_BYTES
}

/// Asks the kernel to back the first aligned part of `memory` with a huge page. No byte changes.
/// Nothing happens before Linux 6.1, or if the kernel has no such page.
pub fn request(memory: &mut [u8]) {
    let aligned = memory.get_mut(offset_in(memory.as_ptr())..);
    let Some(page) = aligned.and_then(|it| it.get_mut(..HUGE_PAGE_BYTES)) else {
        return;
    };

    // The kernel ignores a range that was never written.
    page[0] = std::hint::black_box(page[0]);

    #[expect(unsafe_code, reason = "rustix has no MADV_COLLAPSE")]
    // SAFETY: the range is borrowed exclusively, and this advice preserves its content.
    let _ = unsafe { libc::madvise(page.as_mut_ptr().cast(), page.len(), libc::MADV_COLLAPSE) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_changes_no_byte_whatever_the_length() {
        for length in [0, HUGE_PAGE_BYTES - 1, 2 * HUGE_PAGE_BYTES] {
            let expected = Vec::from_iter((1..=251).cycle().take(length));
            let mut memory = expected.clone();

            request(&mut memory);
            assert!(memory == expected, "{length}");
        }
    }
}
