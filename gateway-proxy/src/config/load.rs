//! A settings file as a whole: as written, for [`ConfigDiff`], and as checked. Read at the start,
//! at each reload, and by commands that show what a reload would do.

use std::fmt;
use std::path::{Path, PathBuf};

use toml::Table;

use super::file::ConfigFile;
use super::{Config, ConfigDiff, ConfigError};

/// A `gateway.toml` that was read and checked.
#[derive(Clone, Debug)]
pub struct LoadedConfig {
    path: PathBuf,
    raw: Table,
    pub meant: Config,
}

/// All errors that make a file unusable, so that they can be fixed in one pass.
#[derive(Debug)]
pub struct ConfigErrors(Vec<ConfigError>);

impl LoadedConfig {
    /// Reads and checks the file at `path`. Nothing is opened or bound.
    pub fn load(path: &Path) -> Result<Self, ConfigErrors> {
        let (written, raw) = read(path)?;
        let meant = Config::check(written).map_err(|first| match read(path) {
            Ok((written, _)) => ConfigErrors::or(first, Config::errors(written)),
            Err(_) => ConfigErrors::from(first),
        })?;
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        Ok(Self { path, raw, meant })
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// What it says, without comments and without what is as it would be anyway.
    #[must_use]
    pub fn raw(&self) -> &Table {
        &self.raw
    }

    #[must_use]
    pub fn changes(&self, next: &Self) -> ConfigDiff {
        ConfigDiff::between(&self.raw, &next.raw)
    }
}

impl ConfigErrors {
    fn or(first: ConfigError, all: Vec<ConfigError>) -> Self {
        if all.is_empty() {
            // It was changed meanwhile.
            Self::from(first)
        } else {
            Self(all)
        }
    }
}

impl From<ConfigError> for ConfigErrors {
    fn from(problem: ConfigError) -> Self {
        Self(vec![problem])
    }
}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all: Vec<_> = self.0.iter().map(ToString::to_string).collect();
        out.write_str(&all.join("; "))
    }
}

impl std::error::Error for ConfigErrors {}

fn read(path: &Path) -> Result<(ConfigFile, Table), ConfigError> {
    let written = ConfigFile::load(path)?;
    let raw = Table::try_from(&written).map_err(|error| ConfigError::Malformed {
        path: path.to_owned(),
        message: error.to_string(),
    })?;
    Ok((written, raw))
}
