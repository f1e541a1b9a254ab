//! The erase keys on a node's disk: one small file for each term, which is written once and
//! overwritten in place when its term is retired. They are in no log and no snapshot, so that this
//! is the only copy on the disk. Each is a sealed record: a sealed node stores and erases them too.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use envelope::record::{RecordHeader, RecordPurpose};

/// The folder `erase-keys` of a node. All calls block.
#[derive(Clone, Debug)]
pub struct EraseKeys {
    dir: PathBuf,
}

impl EraseKeys {
    #[must_use]
    pub fn new(data_dir: &Path) -> Self {
        let dir = data_dir.join("erase-keys");
        Self { dir }
    }

    /// The sealed erase key of a term; none if it is missing or no such record.
    pub fn load(&self, term: u32) -> io::Result<Option<Vec<u8>>> {
        let mut record = Vec::new();
        match File::open(self.path(term)) {
            Ok(file) => file.take(RECORD_BYTES_MAX).read_to_end(&mut record)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        Ok(is_erase_key(term, &record).then_some(record))
    }

    /// Stores the sealed erase key of a term, durably.
    pub fn store(&self, term: u32, record: &[u8]) -> io::Result<()> {
        if !is_erase_key(term, record) {
            let message = format!("not the erase key of term {term}");
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        sys::file::create_dirs(&self.dir, 0o700)?;
        // Not by way of a temporary file: one that is removed after a failure would leave a copy in
        // free blocks. A torn file does not open, and is fetched again.
        let file = open_for_writing(&self.path(term), true)?;
        file.write_all_at(record, 0)?;
        file.set_len(record.len() as u64)?;
        // The sync of an earlier attempt may have failed.
        let stored = sys::durable::write_again(&file, 0..record.len() as u64)
            .and_then(|()| sys::durable::sync(&file))
            .and_then(|()| sys::file::sync_dir(&self.dir));
        if let Err(error) = stored {
            // It must not be read back from the page cache and reported as stored.
            drop(file.write_all_at(&vec![0; record.len()], 0));
            return Err(error);
        }
        Ok(())
    }

    /// Overwrites the erase keys of all terms below `term`, removes their files, and records that.
    pub fn erase_below(&self, term: u32) -> io::Result<()> {
        sys::file::create_dirs(&self.dir, 0o700)?;
        for former in self.terms()?.into_iter().filter(|former| *former < term) {
            let path = self.path(former);
            let file = open_for_writing(&path, false)?;
            let bytes = usize::try_from(file.metadata()?.len().min(RECORD_BYTES_MAX));
            file.write_all_at(&vec![0; bytes.map_err(io::Error::other)?], 0)?;
            sys::durable::sync_data(&file)?;
            fs::remove_file(path)?;
        }
        sys::file::write_atomic(&self.dir.join(ERASED), term.to_string().as_bytes(), 0o600)
    }

    /// The argument of the last [`Self::erase_below`] that succeeded; 0 for none.
    pub fn erased_below(&self) -> u32 {
        let text = fs::read_to_string(self.dir.join(ERASED)).unwrap_or_default();
        text.parse().unwrap_or_default()
    }

    /// The terms that have a file, in no order.
    pub fn terms(&self) -> io::Result<Vec<u32>> {
        let entries = match fs::read_dir(&self.dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut terms = Vec::new();
        for entry in entries {
            let name = entry?.file_name();
            terms.extend(
                name.to_str()
                    .and_then(|it| it.strip_suffix(".key")?.parse::<u32>().ok()),
            );
        }
        Ok(terms)
    }

    fn path(&self, term: u32) -> PathBuf {
        self.dir.join(format!("{term}.key"))
    }
}

/// Never truncates: the bytes must be replaced in the blocks that have them.
fn open_for_writing(path: &Path, create: bool) -> io::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;
    let mut options = File::options();
    options
        .read(true)
        .write(true)
        .create(create)
        .truncate(false)
        .mode(0o600);
    sys::owner::open(&options, path)
}

fn is_erase_key(term: u32, record: &[u8]) -> bool {
    let header = RecordHeader::parse(record).ok();
    let is_small = (record.len() as u64) < RECORD_BYTES_MAX;
    is_small && header.is_some_and(|it| it.purpose == RecordPurpose::EraseKey && it.term == term)
}

const ERASED: &str = "erased-below";
/// One sector, which a disk writes whole.
const RECORD_BYTES_MAX: u64 = 512;
