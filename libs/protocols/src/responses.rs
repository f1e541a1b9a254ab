//! Follows the packets that a server sends to its device, to find where one has ended and the next
//! has not begun: there the gateway may insert an answer of its own.

/// Packets that begin with a header, which has their length.
pub(super) struct ResponseTracker {
    /// Reads a header: how many bytes follow it, once it is whole.
    length: fn(&[u8]) -> Option<u32>,
    header: Vec<u8>,
    left: u32,
    have_begun: bool,
}

impl ResponseTracker {
    pub(super) fn new(length: fn(&[u8]) -> Option<u32>) -> Self {
        Self {
            length,
            header: Vec::new(),
            left: 0,
            have_begun: false,
        }
    }

    pub(super) fn take(&mut self, mut bytes: &[u8]) {
        self.have_begun |= !bytes.is_empty();
        while let Some((first, rest)) = bytes.split_first() {
            if self.left > 0 {
                let used = bytes.len().min(self.left as usize);
                self.left -= used as u32;
                bytes = &bytes[used..];
                continue;
            }
            bytes = rest;
            self.header.push(*first);
            if let Some(left) = (self.length)(&self.header) {
                self.left = left;
                self.header.clear();
            }
        }
    }

    /// Whether the server has sent anything.
    pub(super) fn have_begun(&self) -> bool {
        self.have_begun
    }

    /// Whether the device has whole packets only.
    pub(super) fn are_whole(&self) -> bool {
        self.left == 0 && self.header.is_empty()
    }
}
