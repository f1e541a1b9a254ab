//! What the tool adds to clap's help and usage errors: examples, and answers to wrong guesses.

pub(super) mod examples;
mod guesses;
pub(super) mod hints;
#[cfg(test)]
mod tests;
