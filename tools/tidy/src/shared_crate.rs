//! `common` is a closed list of modules: what nodes, gateways and the client library share. A crate
//! that takes everything would soon hold everything.

use crate::Finding;
use crate::modules::Crate;
use crate::tree::File;

/// The modules of `common`.
const MODULES: [&str; 28] = [
    "address",
    "archive_read",
    "backoff",
    "case_id",
    "confirmed_time",
    "crypto_provider",
    "dates",
    "decision",
    "document",
    "error",
    "flow_policy",
    "flow_policy_end",
    "generation",
    "identity",
    "ids",
    "join",
    "limiter",
    "networks",
    "operator_role",
    "page_server",
    "reason",
    "route",
    "secret",
    "signature",
    "status",
    "testing",
    "time",
    "tls",
];

/// Names of modules that say nothing of what is in them, in any crate.
const VAGUE: [&str; 4] = ["helpers", "misc", "util", "utils"];

/// Finds modules of `common` that are not in the list, and modules with vague names.
pub fn check(files: &[File]) -> Vec<Finding> {
    let common = Crate::read("common", files);
    let modules = common.modules.iter().filter(|(path, _)| path.len() == 1);
    let unlisted = modules.filter(|(path, _)| !MODULES.contains(&path[0].as_str()));
    let unlisted = unlisted.map(|(_, module)| {
        let message = "put it into the crate that needs it; what several need is listed in \
                       tools/tidy/src/shared_crate.rs";
        Finding::new(&module.file, 1, message)
    });
    let sources = files.iter().filter(|file| file.is_rust());
    let vague = sources.filter(|file| VAGUE.contains(&module_name(&file.path)));
    let vague = vague.map(|file| Finding::new(&file.path, 1, "name the module after what it does"));
    unlisted.chain(vague).collect()
}

fn module_name(path: &str) -> &str {
    let path = path.trim_end_matches("/mod.rs").trim_end_matches(".rs");
    path.rsplit('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_has_no_other_modules() {
        let library = File::new("libs/common/src/lib.rs", "pub mod error;\npub mod tables;");
        let error = File::new("libs/common/src/error.rs", "");
        let tables = File::new("libs/common/src/tables/mod.rs", "mod rows;");
        let rows = File::new("libs/common/src/tables/rows.rs", "");
        let found = check(&[library, error, tables, rows]);
        assert_eq!(found.len(), 1, "{found:?}");
        assert_eq!(found[0].path, "libs/common/src/tables/mod.rs");
    }

    #[test]
    fn no_module_is_named_util() {
        for path in ["ward/src/util.rs", "ward/src/helpers/mod.rs"] {
            assert_eq!(check(&[File::new(path, "")]).len(), 1, "{path}");
        }
        assert_eq!(check(&[File::new("ward/src/utility_meter.rs", "")]), []);
    }
}
