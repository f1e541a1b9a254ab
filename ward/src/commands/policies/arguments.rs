//! The arguments that several commands of `ward policy` take.

use std::path::PathBuf;

use clap::Args;
use common::error::Error;
use common::time::parse_rfc3339;
use net::identity::Role;

/// A policy that is tried.
#[derive(Args, Debug)]
pub(crate) struct DraftArguments {
    /// Decide as if this policy had been put.
    #[arg(long, value_name = "FILE")]
    pub(crate) draft: Option<PathBuf>,
    /// The id it would have [default: the file's name up to its last dot].
    #[arg(long, value_name = "ID", requires = "draft")]
    pub(crate) draft_id: Option<String>,
}

/// Who asks, as it is typed: `app:portal`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PrincipalArgument {
    pub(crate) role: Role,
    pub(crate) id: String,
}

impl std::str::FromStr for PrincipalArgument {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let Some((role, id)) = text.split_once(':') else {
            return Err(Error::invalid("write it as ROLE:ID, such as app:portal"));
        };
        Ok(Self {
            role: role
                .parse::<Role>()
                .map_err(|error| Error::invalid(error.to_string()))?,
            id: id.to_owned(),
        })
    }
}

/// A time as it is typed, in milliseconds since 1970-01-01 UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeArgument(pub(crate) u64);

impl std::str::FromStr for TimeArgument {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let unknown = || Error::invalid("write it as 2026-12-24T18:00:00Z, or with an offset");
        parse_rfc3339(text).map(Self).ok_or_else(unknown)
    }
}

pub(crate) fn pair(text: &str) -> Result<(String, String), Error> {
    let pair = text.split_once('=');
    let (key, value) = pair.ok_or_else(|| Error::invalid("write it as K=V"))?;
    Ok((key.to_owned(), value.to_owned()))
}
