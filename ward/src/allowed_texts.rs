//! The options with which an operator lets a text leave the hospital that no advisory has.

use cases::share::{Allowed, Guard, Site};
use clap::Args;

/// Which texts the operator has read.
#[derive(Args, Debug)]
pub(crate) struct AllowArguments {
    /// Include this vendor, model, name or version, which names no person; may be repeated.
    #[arg(long, value_name = "TEXT")]
    allow: Vec<String>,
    /// Include all of them, except those with a name or an address of this hospital.
    #[arg(long, conflicts_with = "allow")]
    allow_all: bool,
}

impl AllowArguments {
    pub(crate) fn guard(&self, site: &Site) -> Guard {
        let texts = self.allow.clone();
        let is_all = self.allow_all;
        Guard::new(site, Allowed { texts, is_all })
    }
}
