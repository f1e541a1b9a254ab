//! The reports of vulnerability scanners (ADR 0123). The tool has read the file; `validate` checks
//! what it sends, `holders` finds the device of each host, and `import` stores the results.

mod holders;
pub(crate) mod import;
pub(crate) mod list;
pub(crate) mod owners;
#[cfg(test)]
mod tests;
mod validate;
