//! A module is named after what it does. One called `util` would soon hold everything.

use crate::Violation;
use crate::tree::File;

/// Names of modules that say nothing of what is in them, in any crate.
const VAGUE: [&str; 4] = ["helpers", "misc", "util", "utils"];

/// Finds modules with vague names.
pub fn check(files: &[File]) -> Vec<Violation> {
    let sources = files.iter().filter(|file| file.is_rust());
    let vague = sources.filter(|file| VAGUE.contains(&module_name(&file.path)));
    let vague =
        vague.map(|file| Violation::new(&file.path, 1, "name the module after what it does"));
    vague.collect()
}

fn module_name(path: &str) -> &str {
    let path = path.trim_end_matches("/mod.rs").trim_end_matches(".rs");
    path.rsplit('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_module_is_named_util() {
        for path in ["ward/src/util.rs", "ward/src/helpers/mod.rs"] {
            assert_eq!(check(&[File::new(path, "")]).len(), 1, "{path}");
        }
        assert_eq!(check(&[File::new("ward/src/utility_meter.rs", "")]), []);
    }
}
