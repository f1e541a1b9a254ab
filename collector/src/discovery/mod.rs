//! Hosts that do not pass Ward: `formats` reads the files of other tools, `import` makes hosts of
//! them, and `list` shows those with the devices that `matching` finds. `reports` stores what
//! vulnerability scanners have found.

mod account;
pub(crate) mod clients;
pub(crate) mod evidence;
pub(crate) mod formats;
pub(crate) mod import;
pub(crate) mod list;
mod matching;
pub(crate) mod reports;
#[cfg(test)]
mod resolution_tests;
mod routed;
pub(crate) mod scope;
#[cfg(test)]
mod tests;
