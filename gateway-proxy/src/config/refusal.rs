//! Why a route or service of the cluster is not applied.

use common::error::Error;

use super::{ConfigError, OutOfBounds};

/// Why an entry is not applied, and what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) message: String,
    /// The host's administrator forbids it, which is no mistake.
    pub(crate) is_out_of_bounds: bool,
}

impl Refusal {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            is_out_of_bounds: false,
        }
    }

    pub(super) fn out_of_bounds(message: String) -> Self {
        Self {
            message,
            is_out_of_bounds: true,
        }
    }
}

impl From<OutOfBounds> for Refusal {
    fn from(error: OutOfBounds) -> Self {
        Self::out_of_bounds(error.to_string())
    }
}

impl From<ConfigError> for Refusal {
    fn from(error: ConfigError) -> Self {
        Self::new(error.to_string())
    }
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self::new(error.message())
    }
}
