//! Opens the archives that a command was given.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use archive::reader::{Archive, ObjectInfo};
use archive_access::completeness::only_uploaded;
use common::reason::Reason as KmsReason;
use envelope::id::ObjectId;

use crate::archive_location;
use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::output::print_note;

/// As [`only`], with a warning of what a store may lack.
pub(super) fn archive(global: &GlobalOptions) -> Result<Archive, Failure> {
    let archive = only(global)?;
    if archive.is_only_uploaded() {
        print_note(format_args!("warning: {}", only_uploaded(&archive)));
    }
    Ok(archive)
}

/// Opens the archive of the data directory, or the folder or the store that is one itself.
pub(super) fn only(global: &GlobalOptions) -> Result<Archive, Failure> {
    match locations(global).as_slice() {
        [] => of_data_dir(&global.data_dir),
        [location] => Ok(archive_location::open(location)?),
        _ => {
            let sentence = "this command changes one archive: run it once for each --archive-dir";
            Err(Failure::new(Reason::INVALID_ARGUMENT, sentence).into_wrong_usage())
        }
    }
}

/// Finds an object in the first archive that has it. It is reported as not found only if every
/// archive was searched.
pub(super) fn locate(
    global: &GlobalOptions,
    id: ObjectId,
) -> Result<(Archive, ObjectInfo), Failure> {
    let search = |archive: Archive| -> Result<_, Failure> {
        let object = archive.locate(id)?;
        Ok((archive, object))
    };
    let mut failures = Vec::new();
    for location in locations(global) {
        let archive = archive_location::open(location).map_err(Failure::from);
        match archive.and_then(search) {
            Ok(found) => return Ok(found),
            Err(failure) => failures.push(failure),
        }
    }
    failures.sort_by_key(|failure| failure.reason().is(KmsReason::ObjectNotFound));
    match failures.into_iter().next() {
        Some(failure) => Err(failure),
        None => search(of_data_dir(&global.data_dir)?),
    }
}

/// What `--archive-dir` names, each once.
pub(super) fn locations(global: &GlobalOptions) -> Vec<&Path> {
    let mut seen = HashSet::new();
    let named = global.archive_dir.iter().map(PathBuf::as_path);
    let resolved = |dir: &Path| dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
    named.filter(|dir| seen.insert(resolved(dir))).collect()
}

fn of_data_dir(dir: &Path) -> Result<Archive, Failure> {
    Archive::open(dir).map_err(|error| {
        if error.reason() == KmsReason::NotInitialised {
            let sentence = format!(
                "{} holds no archive: name the core gateway's with --archive-dir, or the \
                 directory of `ward up` with --data-dir or WARD_HOME",
                dir.display()
            );
            Failure::new(Reason::NO_CLUSTER, sentence)
        } else {
            error.into()
        }
    })
}
