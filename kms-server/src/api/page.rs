//! Pages of a list. Each is bounded, and the next one continues after its last name.
//!
//! The page token is that name. It reveals nothing new, and stays valid when entries are added or
//! deleted.

use prost::Message;

use crate::limits::{PAGE_BYTES_MAX, PAGE_ENTRIES_MAX};

pub(crate) struct Page {
    size: usize,
    after: String,
}

/// The entries that a scan selected, and the last name that it read if the list has more.
pub(crate) struct Scanned<T> {
    entries: Vec<T>,
    continue_after: String,
}

impl Page {
    /// 0 and sizes above the limit mean the largest page.
    pub(crate) fn new(size: u32, token: String) -> Self {
        let size = match size as usize {
            0 => PAGE_ENTRIES_MAX,
            size => size.min(PAGE_ENTRIES_MAX),
        };
        Self { size, after: token }
    }

    /// The name after which the page begins.
    pub(crate) fn after(&self) -> &str {
        &self.after
    }

    /// Takes the entries of the page, and one more to know whether there is a next page.
    pub(crate) fn take<T>(&self, entries: impl Iterator<Item = T>) -> Vec<T> {
        entries.take(self.size + 1).collect()
    }

    /// As [`take`](Self::take), of the entries that `select` accepts. It reads at most `reads_max`
    /// entries, so that a filter which matches little does not lock the index for long.
    pub(crate) fn scan<'a, E, T>(
        &self,
        entries: impl Iterator<Item = (&'a str, E)>,
        reads_max: usize,
        select: impl Fn(E) -> Option<T>,
    ) -> Scanned<T> {
        let mut selected = Vec::new();
        let mut last = "";
        for (reads, (name, entry)) in entries.enumerate() {
            if reads == reads_max {
                return Scanned {
                    entries: selected,
                    continue_after: last.to_owned(),
                };
            }
            last = name;
            selected.extend(select(entry));
            if selected.len() > self.size {
                break;
            }
        }
        Scanned {
            entries: selected,
            continue_after: String::new(),
        }
    }

    /// As [`finish`](Self::finish), for the result of [`scan`](Self::scan). Such a page may be
    /// short or empty without being the last.
    pub(crate) fn finish_scan<T: Message>(
        &self,
        scanned: Scanned<T>,
        name: impl Fn(&T) -> &String,
    ) -> (Vec<T>, String) {
        let (entries, next) = self.finish(scanned.entries, name);
        if next.is_empty() {
            (entries, scanned.continue_after)
        } else {
            (entries, next)
        }
    }

    /// Cuts the result of [`take`](Self::take) to the page's size and to the size of a response,
    /// and returns the token of the next page.
    pub(crate) fn finish<T: Message>(
        &self,
        mut entries: Vec<T>,
        name: impl Fn(&T) -> &String,
    ) -> (Vec<T>, String) {
        let fit = count_fitting(&entries).min(self.size);
        if entries.len() <= fit {
            return (entries, String::new());
        }
        entries.truncate(fit);
        let next = entries
            .last()
            .map(|last| name(last).clone())
            .unwrap_or_default();
        (entries, next)
    }
}

/// How many of the entries fit into a response; at least one, or else the list would end before it.
fn count_fitting(entries: &[impl Message]) -> usize {
    let mut bytes = 0_usize;
    let fits = |entry: &&_| {
        bytes += Message::encoded_len(*entry);
        bytes <= PAGE_BYTES_MAX
    };
    entries.iter().take_while(fits).count().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(from: &str, all: &[&str], size: u32) -> (Vec<String>, String) {
        let page = Page::new(size, from.to_owned());
        let rest = all
            .iter()
            .filter(|name| **name > page.after())
            .map(ToString::to_string);
        let taken = page.take(rest);
        page.finish(taken, |name| name)
    }

    #[test]
    fn pages_follow_each_other_without_gap_or_overlap() {
        let all = ["a", "b", "c", "d"];
        assert_eq!(
            names("", &all, 2),
            (vec!["a".into(), "b".into()], "b".into())
        );
        assert_eq!(
            names("b", &all, 2),
            (vec!["c".into(), "d".into()], String::new())
        );
    }

    /// The even ones of these numbers in pages of two, with so many reads for each page.
    fn even(all: &[&str], reads_max: usize) -> Vec<Vec<String>> {
        let mut pages = Vec::new();
        let mut from = String::new();
        loop {
            let page = Page::new(2, from);
            let rest = all.iter().filter(|name| **name > page.after());
            let scanned = page.scan(rest.map(|name| (*name, *name)), reads_max, |name| {
                let number: u32 = name.parse().unwrap();
                number.is_multiple_of(2).then(|| name.to_owned())
            });
            let (entries, next) = page.finish_scan(scanned, |name| name);
            pages.push(entries);
            if next.is_empty() {
                return pages;
            }
            from = next;
        }
    }

    #[test]
    fn scans_are_bounded_and_their_pages_have_every_selected_entry() {
        let check = |all: &[&str], reads_max, expected: &[&[&str]]| {
            assert_eq!(even(all, reads_max), expected, "{all:?} {reads_max}");
        };
        check(&["1", "2", "3", "4", "5"], 2, &[&["2"], &["4"], &[]]);
        check(&["1", "2", "3", "4", "5"], 3, &[&["2"], &["4"]]);
        // Nothing is selected: the list ends, without an additional page.
        check(&["1", "3", "5", "7"], 2, &[&[], &[]]);
        check(&["1", "3", "5", "7"], 3, &[&[], &[]]);
        // The page is full before the limit of reads.
        check(&["2", "4", "6", "8"], 3, &[&["2", "4"], &["6", "8"]]);
        check(&["2", "4", "6", "8"], 2, &[&["2", "4"], &["6", "8"]]);
        check(&[], 2, &[&[]]);
    }

    #[test]
    fn a_page_of_long_entries_has_fewer() {
        let long = |letter: &str| letter.repeat(PAGE_BYTES_MAX / 2 - 100);
        let all = [
            long("a"),
            long("b"),
            long("c"),
            "d".repeat(2 * PAGE_BYTES_MAX),
        ];
        let all = all.each_ref().map(String::as_str);
        let mut from = String::new();
        for expected in [&all[..2], &all[2..3], &all[3..]] {
            let (page, next) = names(&from, &all, 0);
            assert_eq!(page, expected);
            from = next;
        }
        assert_eq!(from, "", "the list ends");
    }

    #[test]
    fn the_size_of_a_page_is_bounded() {
        assert_eq!(Page::new(0, String::new()).size, PAGE_ENTRIES_MAX);
        assert_eq!(Page::new(u32::MAX, String::new()).size, PAGE_ENTRIES_MAX);
    }
}
