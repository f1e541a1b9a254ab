//! The page of settings, from the types that read them.

mod page;
mod types;

use std::error::Error;

use crate::source;

pub(crate) fn page() -> Result<String, Box<dyn Error>> {
    let mut text = INTRODUCTION.to_owned();
    for (name, sources) in FILES {
        let mut types = types::Types::new();
        for path in sources {
            types::read(&source::read(path)?, &mut types)?;
        }
        text += &format!("\n## {name}\n{}", page::describe("ConfigFile", &types)?);
    }
    Ok(text)
}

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
