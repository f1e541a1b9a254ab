//! Feeds a stream that arrives in pieces to a grammar that reads whole headers and skips the rest.

/// What a grammar makes of the next bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// More have to come. The grammar bounds how many it waits for.
    Short,
    /// The next step begins so many bytes further, whether all of them have come or not.
    Pass(u64),
    /// Nothing more can be found.
    End,
}

/// The position in a stream. No `Debug`: it may hold bytes of messages.
#[derive(Default)]
pub(crate) struct Cursor {
    /// The beginning of what the grammar reads next.
    held: Vec<u8>,
    /// So many of the next bytes are not read.
    skip: u64,
    has_ended: bool,
}

impl Step {
    pub(crate) fn pass(count: usize) -> Self {
        Self::Pass(count as u64)
    }
}

impl Cursor {
    /// Takes the next bytes. `step` gets at least one byte, beginning where its last step ended.
    pub(crate) fn feed(&mut self, mut bytes: &[u8], mut step: impl FnMut(&[u8]) -> Step) {
        // In parts, so that the body behind a split header is not copied.
        while !self.held.is_empty() && !bytes.is_empty() {
            let (part, rest) = bytes.split_at(bytes.len().min(PART_BYTES));
            let mut held = std::mem::take(&mut self.held);
            held.extend_from_slice(part);
            let used = self.parse(&held, &mut step);
            self.held = if used == 0 {
                held
            } else {
                held[used..].to_vec()
            };
            bytes = rest;
        }
        let used = self.parse(bytes, &mut step);
        self.held.extend_from_slice(&bytes[used..]);
    }

    /// How many bytes wait for the rest of a header.
    pub(crate) fn held_bytes(&self) -> usize {
        self.held.len()
    }

    /// Returns how many of the bytes are not needed any more.
    fn parse(&mut self, bytes: &[u8], step: &mut impl FnMut(&[u8]) -> Step) -> usize {
        let mut used = 0;
        loop {
            let skipped = self.skip.min((bytes.len() - used) as u64);
            (used, self.skip) = (used + skipped as usize, self.skip - skipped);
            if self.has_ended || used == bytes.len() {
                return bytes.len();
            }
            match step(&bytes[used..]) {
                Step::Short => return used,
                Step::Pass(count) => self.skip = count,
                Step::End => self.has_ended = true,
            }
        }
    }
}

const PART_BYTES: usize = 1024;
