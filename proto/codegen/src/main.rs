//! Writes the folder `generated` of both gRPC contracts from their .proto files: `just generate`.
//!
//! The folders also get the TypeScript declarations of the messages that become JSON.
//! The result is committed, so that no build compiles a protobuf compiler. A test checks that it is
//! current.

mod collector_contract;
mod documents;
mod json;
mod kms_contract;
mod typescript;

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

/// Compiles the .proto files below the first folder into the second.
type Generate = fn(&Path, &Path) -> Result<(), Box<dyn Error>>;

/// The crates that hold a contract.
const CONTRACTS: [(&str, Generate); 2] = [
    ("proto", kms_contract::generate),
    ("proto/collector-api", collector_contract::generate),
];

fn main() -> Result<(), Box<dyn Error>> {
    for (name, generate) in CONTRACTS {
        let folder = crate_folder(name);
        let generated = folder.join("generated");
        let new = folder.join("generated.new");
        // Written beside the former code, which stays if a .proto file has a mistake.
        fs::create_dir_all(&new)?;
        if let Err(error) = generate(&folder.join("proto"), &new) {
            fs::remove_dir_all(&new)?;
            return Err(error);
        }
        if generated.exists() {
            fs::remove_dir_all(&generated)?;
        }
        fs::rename(new, generated)?;
    }
    Ok(())
}

fn crate_folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .join(name)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::ffi::OsString;

    use super::*;

    fn files(folder: &Path) -> BTreeMap<OsString, Vec<u8>> {
        let entries = fs::read_dir(folder).unwrap().map(Result::unwrap);
        entries
            .map(|entry| (entry.file_name(), fs::read(entry.path()).unwrap()))
            .collect()
    }

    #[test]
    fn the_committed_code_is_that_of_the_proto_files() {
        for (name, generate) in CONTRACTS {
            let folder = crate_folder(name);
            let current = tempfile::tempdir().unwrap();
            generate(&folder.join("proto"), current.path()).unwrap();
            assert!(
                files(&folder.join("generated")) == files(current.path()),
                "{name}/generated is out of date: run `cargo run -p codegen`"
            );
        }
    }
}
