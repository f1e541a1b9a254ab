//! A stable external merge sort of texts by their keys.

use std::cmp::Ordering;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};

use common::error::Error;

use super::{temporary_file, unusable};

/// Sorts any number of texts. A reversed order also reverses texts with equal keys.
pub struct Sorter {
    compare: Compare,
    pushed: u64,
    rows: Vec<Row>,
    rows_bytes: usize,
    rows_bytes_max: usize,
    /// Sorted files. Each of a level is merged from [`FAN_IN`] of the level before.
    levels: Vec<Vec<Rows>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    key: Vec<u8>,
    /// How many were pushed before it.
    number: u64,
    text: String,
}

type Compare = fn(&Row, &Row) -> Ordering;
type Rows = Box<dyn Iterator<Item = io::Result<Row>>>;

impl Sorter {
    pub fn new(is_reversed: bool) -> Self {
        let ascending: Compare = |one, other| one.cmp(other);
        let descending: Compare = |one, other| other.cmp(one);
        Self {
            compare: if is_reversed { descending } else { ascending },
            pushed: 0,
            rows: Vec::new(),
            rows_bytes: 0,
            rows_bytes_max: ROWS_BYTES_MAX,
            levels: Vec::new(),
        }
    }

    pub fn push(&mut self, key: Vec<u8>, text: String) -> Result<(), Error> {
        self.rows_bytes += size_of::<Row>() + key.capacity() + text.capacity();
        let number = self.pushed;
        self.rows.push(Row { key, number, text });
        self.pushed += 1;

        if self.rows_bytes > self.rows_bytes_max {
            self.spill().map_err(unusable)?;
        }
        Ok(())
    }

    /// The texts in their order. They end after an error.
    pub fn finish(mut self) -> impl Iterator<Item = Result<String, Error>> {
        let mut lists = vec![self.take_sorted()];
        lists.extend(self.levels.into_iter().flatten());
        merged(lists, self.compare).map(|row| row.map(|it| it.text).map_err(unusable))
    }

    fn spill(&mut self) -> io::Result<()> {
        let mut file = stored(self.take_sorted())?;
        for level in &mut self.levels {
            level.push(file);
            if level.len() < FAN_IN {
                return Ok(());
            }
            file = stored(merged(std::mem::take(level), self.compare))?;
        }
        self.levels.push(vec![file]);
        Ok(())
    }

    fn take_sorted(&mut self) -> Rows {
        let mut rows = std::mem::take(&mut self.rows);
        self.rows_bytes = 0;
        rows.sort_unstable_by(self.compare);
        Box::new(rows.into_iter().map(Ok))
    }
}

fn merged(lists: Vec<Rows>, compare: Compare) -> Rows {
    let mut lists: Vec<_> = lists.into_iter().map(Iterator::peekable).collect();
    Box::new(std::iter::from_fn(move || {
        let heads = lists.iter_mut().enumerate();
        let heads = heads.filter_map(|(index, list)| Some((index, list.peek()?)));
        let (first, _) = heads.min_by(|one, other| match (one.1, other.1) {
            (Ok(one), Ok(other)) => compare(one, other),
            (Err(_), _) => Ordering::Less,
            (_, Err(_)) => Ordering::Greater,
        })?;

        let row = lists[first].next()?;
        if row.is_err() {
            lists.clear();
        }
        Some(row)
    }))
}

/// Moves the rows into a file.
fn stored(rows: Rows) -> io::Result<Rows> {
    let mut out = BufWriter::with_capacity(BUFFER_BYTES, temporary_file()?);
    for row in rows {
        row?.write(&mut out)?;
    }

    let mut file = out.into_inner()?;
    file.rewind()?;
    let mut file = BufReader::with_capacity(BUFFER_BYTES, file);
    let next = move || Row::read(&mut file).transpose();
    Ok(Box::new(std::iter::from_fn(next)))
}

impl Row {
    fn write(&self, out: &mut impl Write) -> io::Result<()> {
        for number in [self.number, self.key.len() as u64, self.text.len() as u64] {
            out.write_all(&number.to_be_bytes())?;
        }
        out.write_all(&self.key)?;
        out.write_all(self.text.as_bytes())
    }

    fn read(file: &mut BufReader<File>) -> io::Result<Option<Self>> {
        if file.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut head = [[0_u8; 8]; 3];
        file.read_exact(head.as_flattened_mut())?;
        let [number, key_bytes, text_bytes] = head.map(u64::from_be_bytes);

        let mut key = vec![0; key_bytes as usize];
        file.read_exact(&mut key)?;
        let mut text = vec![0; text_bytes as usize];
        file.read_exact(&mut text)?;
        let text = String::from_utf8(text).map_err(io::Error::other)?;
        Ok(Some(Self { key, number, text }))
    }
}

const ROWS_BYTES_MAX: usize = 32 << 20;
const BUFFER_BYTES: usize = 64 << 10;

/// So many files are merged into one, which limits those that are open.
const FAN_IN: usize = 32;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_is_stable_in_memory_and_over_several_levels_of_files() {
        let key = |number: &u32| (number * 7_919 % 23).to_string().into_bytes();
        for (is_reversed, rows_bytes_max, levels) in [
            (false, ROWS_BYTES_MAX, 0),
            (true, ROWS_BYTES_MAX, 0),
            (false, 500, 2),
            (true, 500, 2),
        ] {
            let mut sorter = Sorter::new(is_reversed);
            sorter.rows_bytes_max = rows_bytes_max;
            let mut numbers = Vec::from_iter(0..1_000_u32);
            for number in &numbers {
                sorter.push(key(number), number.to_string()).unwrap();
            }
            assert_eq!(sorter.levels.len(), levels);
            assert!(sorter.levels.iter().all(|level| level.len() < FAN_IN));

            numbers.sort_by_key(key);
            if is_reversed {
                numbers.reverse();
            }
            let sorted = sorter
                .finish()
                .map(|it| it.unwrap().parse::<u32>().unwrap());
            assert_eq!(Vec::from_iter(sorted), numbers);
        }
    }
}
