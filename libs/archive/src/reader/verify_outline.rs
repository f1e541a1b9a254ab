//! Compares the outline of an index with its segment. Lists trust it, and no root covers it.

use envelope::object::Prologue;
use envelope::segment::{Entry, Fragment, Item, RunRecord};

use super::index::IndexEntries;
use super::item_reader::Step;

/// The comparison of one outline, entry by entry.
#[derive(Debug)]
pub(super) struct OutlineCheck {
    outline: IndexEntries,
    is_equal: bool,
}

impl OutlineCheck {
    pub(super) fn new(outline: IndexEntries) -> Self {
        Self {
            outline,
            is_equal: true,
        }
    }

    /// Takes the next entry of the segment.
    pub(super) fn push(&mut self, offset: u64, item: &Item<'_>) {
        let is_outlined = if self.outline.is_full() {
            !matches!(item, Item::Entry(Entry::Mark(_)))
        } else {
            matches!(item, Item::Entry(Entry::Gap(..)))
        };
        if is_outlined && self.is_equal {
            self.is_equal = self.continues_with(offset, item);
        }
    }

    /// Whether the outline has all entries that it should, and no others.
    pub(super) fn finish(mut self) -> bool {
        self.is_equal && matches!(self.outline.step(), Ok(Step::End(_)))
    }

    fn continues_with(&mut self, offset: u64, item: &Item<'_>) -> bool {
        if self.outline.step().ok() != Some(Step::Entry(offset)) {
            return false;
        }

        let (outlined, fragment_bytes) = self.outline.measured();
        let expected = match item {
            Item::Entry(Entry::Fragment(fragment)) => {
                if fragment.bytes.len() != fragment_bytes {
                    return false;
                }
                Item::Entry(Entry::Fragment(without_payload(fragment)))
            }
            Item::Record(record) => Item::Record(RunRecord {
                sealed: &[],
                ..*record
            }),
            Item::Entry(_) | Item::Run(_) => item.clone(),
        };
        outlined == expected
    }
}

fn without_payload<'a>(fragment: &Fragment<'a>) -> Fragment<'a> {
    let mut prologue_bytes = 0;
    if fragment.first
        && let Ok(Some((_, used))) = Prologue::parse(fragment.bytes)
    {
        prologue_bytes = used;
    }

    Fragment {
        bytes: &fragment.bytes[..prologue_bytes],
        ..*fragment
    }
}
