//! Writes the manual's reference of settings from the types that read them: `just generate`.
//!
//! The result is committed. A test checks that it is current.

mod page;
mod types;

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

const PAGE: &str = "docs/reference/settings.md";

const INTRODUCTION: &str = "\
# Settings

<!-- Generated from the doc comments of the settings types by `just generate`. -->

`ward init` and `ward enroll` write these files. An unknown key is an error. A boolean is false
unless its line says otherwise. To check a file, run `ward node`, `ward gateway` or `ward collector`
with `--config FILE --check`.
";

/// Each settings file, with the sources of its types. Its root type is `ConfigFile`.
const FILES: [(&str, &[&str]); 3] = [
    (
        "node.toml",
        &[
            "kms-server/src/config/file.rs",
            "libs/pkcs11/src/settings.rs",
            "libs/s3/src/settings.rs",
        ],
    ),
    ("gateway.toml", &["gateway-proxy/src/config/file.rs"]),
    (
        "collector.toml",
        &[
            "collector/src/config.rs",
            "collector/src/siem/config.rs",
            "collector/src/siem/format/mod.rs",
            "collector/src/siem/record.rs",
        ],
    ),
];

fn main() -> Result<(), Box<dyn Error>> {
    Ok(fs::write(in_repository(PAGE), reference()?)?)
}

fn reference() -> Result<String, Box<dyn Error>> {
    let mut text = INTRODUCTION.to_owned();
    for (name, sources) in FILES {
        let mut types = types::Types::new();
        for path in sources {
            let source = fs::read_to_string(in_repository(path));
            let source = source.map_err(|error| format!("{path}: {error}"))?;
            types::read(&source, &mut types)?;
        }
        text += &format!("\n## {name}\n{}", page::describe("ConfigFile", &types)?);
    }
    Ok(text)
}

fn in_repository(path: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_committed_page_is_that_of_the_types() {
        let committed = fs::read_to_string(in_repository(PAGE)).unwrap();
        assert!(
            committed == reference().unwrap(),
            "{PAGE} is out of date: run `cargo run -p settings-reference`"
        );
    }
}
