//! Finds the head of each message of a stream, and skips the bodies.

use memchr::memchr_iter;

use super::HEAD_BYTES_MAX;
use super::chunked::Chunked;
use super::head::Body;
use crate::cursor::Step;

/// The position in one direction.
#[derive(Default)]
pub(crate) struct HeadFinder {
    /// Inside a body in chunks.
    chunked: Option<Chunked>,
    /// So many bytes of the head were searched for its end.
    searched: usize,
}

impl HeadFinder {
    /// Reads the next bytes. `read` gets a whole head, and returns the body to skip.
    pub(crate) fn step(&mut self, bytes: &[u8], read: impl FnOnce(&[u8]) -> Option<Body>) -> Step {
        if let Some(chunked) = &mut self.chunked {
            let Ok((used, has_ended)) = chunked.take(bytes) else {
                return Step::End;
            };
            self.chunked.take_if(|_| has_ended);
            return Step::pass(used);
        }
        if matches!(bytes[0], b'\r' | b'\n') {
            return Step::Pass(1);
        }
        let shown = &bytes[..bytes.len().min(HEAD_BYTES_MAX)];
        let from = std::mem::take(&mut self.searched);
        let mut lines = memchr_iter(b'\n', &shown[from..]).map(|end| &shown[..=from + end]);
        let Some(head) = lines.find(|head| head.ends_with(b"\n\r\n") || head.ends_with(b"\n\n"))
        else {
            self.searched = shown.len();
            return if shown.len() == HEAD_BYTES_MAX {
                Step::End
            } else {
                Step::Short
            };
        };
        match read(head) {
            Some(Body::Length(length)) => Step::Pass(length.saturating_add(head.len() as u64)),
            Some(Body::Chunked) => {
                self.chunked = Some(Chunked::default());
                Step::pass(head.len())
            }
            Some(Body::UntilEnd) | None => Step::End,
        }
    }
}
