//! Hosts that do not pass Ward: `formats` reads the files of other tools, `import` makes hosts of
//! them, and `list` shows those with the devices that `matching` finds.

mod account;
pub(crate) mod formats;
pub(crate) mod import;
pub(crate) mod list;
mod matching;
mod routed;
pub(crate) mod scope;
pub(crate) mod evidence;
#[cfg(test)]
mod resolution_tests;
#[cfg(test)]
mod tests;
