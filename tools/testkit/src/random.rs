//! What tests leave to chance comes from one seed, which `WARD_SEED` sets. No product code links
//! this crate: its keys, nonces and ids come from the operating system, also in a test.

use std::ffi::OsStr;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use fastrand::Rng;
use proptest::test_runner::{Config, RngSeed};

pub const VARIABLE: &str = "WARD_SEED";

/// Prints and returns the seed of this process. The test runner shows it with a failure.
///
/// # Panics
/// When the variable holds no number.
#[expect(clippy::print_stderr, reason = "the test runner captures it")]
pub fn seed() -> u64 {
    let seed = silent_seed();
    eprintln!("to repeat this run, set {VARIABLE}={seed}");
    seed
}

/// A generator that starts at the [`seed`].
#[must_use]
pub fn generator() -> Rng {
    Rng::with_seed(seed())
}

/// A generator whose values depend on the seed and `subject` alone, in whichever order tasks run.
/// It prints nothing, so call [`seed`] once before.
#[must_use]
pub fn generator_for(subject: impl Hash) -> Rng {
    let mut hasher = DefaultHasher::new();
    silent_seed().hash(&mut hasher);
    subject.hash(&mut hasher);
    Rng::with_seed(hasher.finish())
}

/// Another number at each call, for ids and names whose value does not matter.
#[must_use]
pub fn unique() -> u64 {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    generator_for(CALLS.fetch_add(1, Ordering::Relaxed)).u64(..)
}

/// The settings of a property test with so many cases, which follow from the [`seed`].
#[must_use]
pub fn cases(cases: u32) -> Config {
    Config {
        cases,
        rng_seed: RngSeed::Fixed(seed()),
        // The seed repeats a failure, so no file is written into the sources.
        failure_persistence: None,
        ..Config::default()
    }
}

#[expect(clippy::disallowed_methods, reason = "the one home of the seed")]
fn silent_seed() -> u64 {
    static DRAWN: LazyLock<u64> = LazyLock::new(|| fastrand::u32(..).into());

    match std::env::var_os(VARIABLE) {
        Some(value) if !value.is_empty() => parse(&value),
        Some(_) | None => *DRAWN,
    }
}

fn parse(value: &OsStr) -> u64 {
    let seed = value.to_str().and_then(|text| text.trim().parse().ok());
    seed.unwrap_or_else(|| {
        panic!("{VARIABLE} is {value:?}: set it to the number that a test printed, or unset it")
    })
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use proptest::strategy::{Strategy, ValueTree};
    use proptest::test_runner::TestRunner;

    use super::*;

    /// The next test runs this one in processes of their own, and compares what they print.
    #[test]
    fn subjects_and_unique_numbers_differ() {
        let of_subject = generator_for("pump").u64(..);
        assert_ne!(of_subject, generator_for("monitor").u64(..));
        assert_ne!(unique(), unique());

        let mut runner = TestRunner::new(cases(1));
        let case = proptest::num::u64::ANY.new_tree(&mut runner).unwrap();
        eprintln!("{}\n{of_subject}\n{}", generator().u64(..), case.current());
    }

    #[test]
    fn a_seed_repeats_every_value_and_another_seed_none() {
        let printed_with = |seed: &str| {
            let output = Command::new(std::env::current_exe().unwrap())
                .args(["subjects_and_unique_numbers_differ", "--nocapture"])
                .env(VARIABLE, seed)
                .output()
                .unwrap();
            String::from_utf8(output.stderr).unwrap()
        };

        let first = printed_with("7");
        assert!(first.contains("WARD_SEED=7\n"), "{first}");
        assert_eq!(first, printed_with("7"));

        for (line, other) in first.lines().zip(printed_with("8").lines()) {
            assert_ne!(line, other);
        }
    }

    #[test]
    #[should_panic(expected = "set it to the number that a test printed")]
    fn a_seed_that_is_no_number_is_refused() {
        parse(OsStr::new("seven"));
    }
}
