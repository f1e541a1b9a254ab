//! Lists and reads the files of a folder. The tool and the collector both do it with this code, so
//! that they find the same files.

use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use advisories::FILE_BYTES_MAX;
use collector_api::v1::FileHash;
use common::error::Error;

use super::entry::sha256;
use super::limits::{DOCUMENTS_MAX, FOLDER_ENTRIES_MAX, PATH_BYTES_MAX, UPLOADED_RECORDS_MAX};

/// A file that may contain advisories.
#[derive(Debug)]
pub struct FolderFile {
    /// Its path below the folder.
    pub name: String,
    path: PathBuf,
    is_link: bool,
    pub(crate) version: FileVersion,
}

/// Changes when a file is written, replaced, or gets other permissions.
pub(crate) type FileVersion = (u64, u64, [i64; 4]);

impl FolderFile {
    /// Lists the `.json`, `.csv` and `.gz` files in and below a folder, by name. Hidden entries and
    /// the indexes of CSAF, CVE and MISP are left out, and links to folders are not followed.
    ///
    /// # Errors
    ///
    /// When a folder cannot be read, or has too many entries.
    pub fn list(root: &Path) -> io::Result<Vec<Self>> {
        Self::list_reporting(root, |_, _| {})
    }

    /// As [`list`](Self::list), and passes what it leaves out to `skip`, with the reason.
    ///
    /// # Errors
    ///
    /// The same.
    pub fn list_reporting(
        root: &Path,
        skip: impl FnMut(&Path, &'static str),
    ) -> io::Result<Vec<Self>> {
        let mut files = Vec::new();
        Self::walk(root, skip, |file| files.push(file))?;
        files.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(files)
    }

    /// Passes the same files to `each`, in any order, so that they need not all be in memory.
    pub(crate) fn walk(
        root: &Path,
        mut skip: impl FnMut(&Path, &'static str),
        mut each: impl FnMut(Self),
    ) -> io::Result<()> {
        let mut folders = vec![root.to_owned()];
        let mut entries = 0;
        let mut documents = 0;
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(folder)? {
                let entry = entry?;
                let path = entry.path();
                let name = entry.file_name();
                let name = name.to_string_lossy().to_lowercase();
                entries += 1;
                if entries > FOLDER_ENTRIES_MAX || documents > DOCUMENTS_MAX {
                    let message = format!(
                        "it has more than {DOCUMENTS_MAX} files, or {FOLDER_ENTRIES_MAX} with CVE \
                         records; name a part"
                    );
                    return Err(io::Error::new(io::ErrorKind::InvalidData, message));
                }
                if name.starts_with('.') || name == "lost+found" {
                    skip(&path, "hidden");
                    continue;
                }
                if entry.file_type()?.is_dir() {
                    folders.push(path);
                } else if let Some(reason) = skip_reason(&name) {
                    skip(&path, reason);
                } else {
                    match entry.metadata() {
                        Ok(metadata) => match Self::new(root, path.clone(), &metadata) {
                            Some(file) => {
                                documents += usize::from(!file.has_name_of_record());
                                each(file);
                            }
                            None => skip(&path, "no regular file"),
                        },
                        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                        Err(error) => return Err(error),
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether it is named as the files of the CVE list are.
    #[must_use]
    pub fn has_name_of_record(&self) -> bool {
        let name = self.name.rsplit('/').next().unwrap_or_default();
        name.starts_with("CVE-") && name.ends_with(".json")
    }

    /// A file that was named by itself, which may be a link or a pipe.
    #[must_use]
    pub fn single(path: &Path) -> Self {
        let name = path.file_name().unwrap_or_default();
        Self {
            name: name.to_string_lossy().into_owned(),
            path: path.to_owned(),
            is_link: false,
            version: FileVersion::default(),
        }
    }

    /// Reads it.
    ///
    /// # Errors
    ///
    /// Why it is refused, for people.
    pub fn read(&self) -> Result<Vec<u8>, Error> {
        // Whoever may write to the folder could otherwise make the collector read its own files.
        if self.is_link {
            return Err(Error::invalid(
                "it is a symbolic link; copy the file instead",
            ));
        }
        if self.name.len() > PATH_BYTES_MAX {
            return Err(Error::invalid("its path is too long; move it"));
        }
        let (_, size, _) = self.version;
        let mut content = Vec::with_capacity(FILE_BYTES_MAX.min(size as usize));
        let limit = FILE_BYTES_MAX as u64 + 1;
        let read = File::open(&self.path).and_then(|it| it.take(limit).read_to_end(&mut content));
        read.map_err(|error| Error::invalid(format!("it cannot be read: {error}")))?;
        if content.len() > FILE_BYTES_MAX {
            Err(Error::invalid(too_large()))
        } else {
            Ok(content)
        }
    }

    /// What shows that a caller has read it.
    #[must_use]
    pub fn hash(&self, content: Option<&[u8]>) -> FileHash {
        FileHash {
            name: self.name.clone(),
            sha256: content.map(sha256).unwrap_or_default(),
        }
    }

    /// `None` for a pipe or a device.
    fn new(root: &Path, path: PathBuf, metadata: &Metadata) -> Option<Self> {
        let name = path.strip_prefix(root).ok()?.to_string_lossy().into_owned();
        let modified = metadata.mtime();
        let changed = metadata.ctime();
        let times = [
            modified,
            metadata.mtime_nsec(),
            changed,
            metadata.ctime_nsec(),
        ];
        (metadata.is_file() || metadata.is_symlink()).then(|| Self {
            name,
            path,
            is_link: metadata.is_symlink(),
            version: (metadata.ino(), metadata.len(), times),
        })
    }
}

/// Whether this host has exactly these files in a folder, and one of them is readable.
pub(crate) fn has_files(root: &Path, expected: &[FileHash]) -> bool {
    let files = FolderFile::list(root).unwrap_or_default();
    root.is_absolute()
        && expected.iter().any(|it| !it.sha256.is_empty())
        && are_same(&files, expected)
}

/// Whether this host has so many CVE records in a folder, and exactly these other files.
pub(crate) fn has_records(root: &Path, record_files: u64, expected: &[FileHash]) -> bool {
    if !root.is_absolute() || record_files <= UPLOADED_RECORDS_MAX {
        return false;
    }

    let mut records = 0_u64;
    let mut others = Vec::new();
    let add = |file: FolderFile| {
        if file.has_name_of_record() {
            records += 1;
        } else {
            others.push(file);
        }
    };
    let walked = FolderFile::walk(root, |_, _| {}, add);
    others.sort_by(|one, other| one.name.cmp(&other.name));
    walked.is_ok() && records == record_files && are_same(&others, expected)
}

fn are_same(files: &[FolderFile], expected: &[FileHash]) -> bool {
    let mut pairs = files.iter().zip(expected);
    files.len() == expected.len()
        && pairs.clone().all(|(file, hash)| file.name == hash.name)
        && pairs.all(|(file, hash)| file.hash(file.read().ok().as_deref()) == *hash)
}

pub(super) fn too_large() -> String {
    let mib = FILE_BYTES_MAX >> 20;
    format!(
        "it has more than {mib} MiB; check that it is the right file, or split it into a folder"
    )
}

fn skip_reason(name: &str) -> Option<&'static str> {
    const INDEXES: [&str; 9] = [
        "aggregator.json",
        "changes.csv",
        "deletions.csv",
        "delta.json",
        "deltalog.json",
        "hashes.csv",
        "manifest.json",
        "provider-metadata.json",
        "service.json",
    ];
    const PARTS_OF_INDEXES: [&str; 2] = ["feed-tlp-", "category-tlp-"];
    let is_index =
        INDEXES.contains(&name) || PARTS_OF_INDEXES.iter().any(|part| name.contains(part));
    let ends_with = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    if ends_with(&[".asc", ".sha256", ".sha512"]) {
        Some("a hash or signature")
    } else if !ends_with(&[".json", ".csv", ".gz"]) {
        Some("not .json, .csv or .gz")
    } else if is_index || is_schema(name) {
        Some("an index or schema")
    } else {
        None
    }
}

/// The published names of the formats' schemas, and of those that they import: `cvss-v3.1.json`.
fn is_schema(name: &str) -> bool {
    let is_in_version = |letter: char| letter.is_ascii_digit() || ".-_v".contains(letter);
    let stem = name
        .trim_end_matches(".json")
        .trim_end_matches(is_in_version);
    name.contains("schema.json")
        || stem.ends_with("schema")
        || stem.starts_with("cve_record_format")
        || (stem == "cvss" && name.starts_with("cvss-v"))
}
