//! Merges what the series of an archive yield into one list, by time.

use common::error::{Error, Result};

/// The objects or the gaps of one series.
pub(super) trait SeriesList {
    type Item;

    fn time_ms(item: &Self::Item) -> u64;

    /// After an error, the list continues.
    fn next_item(&mut self) -> Result<Option<Self::Item>>;

    /// An error that concerns no position in the list. Called after the last item.
    fn next_late_error(&mut self) -> Option<Error>;
}

/// Yields the earliest of the series' next items, and of equal ones that of the lowest series. The
/// order within a series never changes, whatever its times are.
#[derive(Debug)]
pub(super) struct Merge<L: SeriesList> {
    lists: Vec<L>,
    /// The next item of each list, with its time.
    heads: Vec<Option<(u64, L::Item)>>,
    /// The positions of the lists whose next item is still to be read.
    unread: Vec<usize>,
}

impl<L: SeriesList> Merge<L> {
    pub(super) fn new(lists: Vec<L>) -> Self {
        Self {
            heads: lists.iter().map(|_| None).collect(),
            unread: (0..lists.len()).rev().collect(),
            lists,
        }
    }
}

impl<L: SeriesList> Iterator for Merge<L> {
    type Item = Result<L::Item>;

    fn next(&mut self) -> Option<Self::Item> {
        while let Some(&at) = self.unread.last() {
            match self.lists[at].next_item() {
                Ok(head) => self.heads[at] = head.map(|item| (L::time_ms(&item), item)),
                Err(error) => return Some(Err(error)),
            }
            self.unread.pop();
        }

        let heads = self.heads.iter().enumerate();
        let times = heads.filter_map(|(at, head)| Some((head.as_ref()?.0, at)));
        let Some((_, earliest)) = times.min() else {
            return self.lists.iter_mut().find_map(L::next_late_error).map(Err);
        };

        self.unread.push(earliest);
        self.heads[earliest].take().map(|(_, item)| Ok(item))
    }
}
