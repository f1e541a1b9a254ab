//! Reads a policy from a file, whose name is its default id.

use std::path::Path;

use crate::error::{Failure, Reason};

/// A policy's id and text; the id is the file's name unless one is given.
pub(crate) fn read(file: &Path, id: Option<String>) -> Result<(String, String), Failure> {
    let text = sys::text::read(file)
        .map_err(|error| Failure::io(format!("cannot read {}", file.display()), &error))?;
    let id = match id {
        Some(id) => id,
        None => named_by(file)?,
    };
    Ok((id, text))
}

pub(crate) const POLICY_ID_MAX: usize = 64;

/// The id that a file's name gives its policy.
fn named_by(file: &Path) -> Result<String, Failure> {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    let allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
    let id = stem.to_lowercase().replace(|letter| !allowed(letter), "-");
    if id == *stem && (1..=POLICY_ID_MAX).contains(&id.len()) {
        return Ok(id);
    }
    let id: String = id.chars().take(POLICY_ID_MAX).collect();
    let sentence = format!(
        "the file's name is the policy's id, and {stem:?} cannot be one: give it another with --id, \
         such as --id {id}"
    );
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_s_name_is_an_id_or_the_refusal_names_one() {
        assert_eq!(named_by(Path::new("d/portal.cedar")).unwrap(), "portal");
        for (file, id) in [
            ("my policy.cedar", "my-policy"),
            ("Portal.cedar", "portal"),
            ("Störung.cedar", "st-rung"),
        ] {
            let refused = named_by(Path::new(file)).unwrap_err().to_string();
            assert!(refused.ends_with(&format!("--id {id}")), "{refused}");
        }
    }
}
