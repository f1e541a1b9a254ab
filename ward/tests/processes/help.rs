//! Examples in `--help`, and answers to wrong guesses.
