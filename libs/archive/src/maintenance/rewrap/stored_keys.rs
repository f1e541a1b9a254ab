//! The wrapped data keys that were replaced here, and that the archive's store may still have.
//! After the loss of this disk they are the only ones, so their versions count as in use.
//!
//! The file `<n>.replaced` has the counts of a segment's former side-cars. It is durable before a
//! side-car is replaced, and removed once the upload of the present one is recorded.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fs, io};

use envelope::id::KeyVersion;
use envelope::segment::SideCar;

use super::counts::{self, Counts};
use crate::maintenance::upload_record::{is_side_car_uploaded, replaced_name};

/// Those data keys, by segment.
#[derive(Default)]
pub(super) struct StoredKeys(BTreeMap<u64, Counts>);

impl StoredKeys {
    /// Counts what the store may have beyond the `present` side-car of a closed segment.
    pub(super) fn count(&mut self, dir: &Path, sequence: u64, present: &SideCar) -> io::Result<()> {
        let is_replaced = dir.join(replaced_name(sequence)).try_exists()?;
        if !is_replaced || self.forget_if_uploaded(dir, sequence)? {
            return Ok(());
        }

        let mut former = read(dir, sequence)?;
        counts::subtract(present, &mut former);
        self.0.insert(sequence, former);
        Ok(())
    }

    /// Forgets the segments that are uploaded, or no longer among `segments`.
    pub(super) fn refresh(&mut self, dir: &Path, segments: &BTreeSet<u64>) -> io::Result<()> {
        self.0.retain(|sequence, _| segments.contains(sequence));

        let waiting: Vec<u64> = self.0.keys().copied().collect();
        for sequence in waiting {
            self.forget_if_uploaded(dir, sequence)?;
        }
        Ok(())
    }

    /// Records a side-car durably, before it is replaced. A repetition changes nothing.
    pub(super) fn record(
        &mut self,
        dir: &Path,
        sequence: u64,
        before: &SideCar,
        after: &SideCar,
    ) -> io::Result<()> {
        let mut present = Counts::new();
        counts::add(before, &mut present);

        // The store may have any of the former side-cars.
        let mut former = read(dir, sequence)?;
        for (version, count) in present {
            let most = former.entry(version).or_default();
            *most = count.max(*most);
        }
        write(dir, sequence, &former)?;

        counts::subtract(after, &mut former);
        self.0.insert(sequence, former);
        Ok(())
    }

    /// The counts of all segments together.
    pub(super) fn total(&self) -> Counts {
        let mut total = Counts::new();
        for (version, count) in self.0.values().flatten() {
            *total.entry(*version).or_default() += count;
        }
        total
    }

    /// Returns whether the store has the present side-car.
    fn forget_if_uploaded(&mut self, dir: &Path, sequence: u64) -> io::Result<bool> {
        let is_uploaded = is_side_car_uploaded(dir, sequence)?;
        if is_uploaded {
            self.0.remove(&sequence);
            fs::remove_file(dir.join(replaced_name(sequence)))?;
        }
        Ok(is_uploaded)
    }
}

fn write(dir: &Path, sequence: u64, counts: &Counts) -> io::Result<()> {
    let mut text = String::new();
    for ((key_id, KeyVersion(version)), count) in counts {
        text.push_str(&format!("{key_id} {version} {count}\n"));
    }
    sys::file::write_atomic(&dir.join(replaced_name(sequence)), text.as_bytes(), 0o600)
}

fn read(dir: &Path, sequence: u64) -> io::Result<Counts> {
    let path = dir.join(replaced_name(sequence));
    let bytes = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Counts::new()),
        bytes => bytes?,
    };

    parse(&String::from_utf8_lossy(&bytes)).ok_or_else(|| {
        let message = format!(
            "{} is damaged; it is removed once its side-car is uploaded",
            path.display()
        );
        io::Error::new(io::ErrorKind::InvalidData, message)
    })
}

fn parse(text: &str) -> Option<Counts> {
    let mut counts = Counts::new();
    for line in text.lines() {
        let mut fields = line.split(' ');
        let key_id = fields.next()?.parse().ok()?;
        let version = KeyVersion(fields.next()?.parse().ok()?);
        counts.insert((key_id, version), fields.next()?.parse().ok()?);
    }
    (!counts.is_empty()).then_some(counts)
}
