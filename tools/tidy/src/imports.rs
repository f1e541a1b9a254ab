//! What only one place may use is used there alone, and code that only computes does nothing else.

use std::collections::BTreeSet;

use proc_macro2::TokenStream;
use quote::ToTokens;

use crate::source::{Path, paths, tokens};
use crate::tree::File;
use crate::{Violation, layers, modules};

/// Names that only some files may use, and why.
const RESERVED: &[Reserved] = &[
    Reserved {
        names: &["ring::aead", "ring::hkdf"],
        homes: &["libs/envelope/"],
        why: "only `envelope` touches the AEAD and HKDF; seal through its formats",
    },
    Reserved {
        names: &["sled"],
        homes: &["kms-server/crates/raft/"],
        why: "sled stays behind the state store, so that it can be replaced",
    },
    Reserved {
        names: &["raft_engine"],
        homes: &["kms-server/crates/raft/"],
        why: "the log engine stays behind openraft's storage trait",
    },
    Reserved {
        names: &["openraft"],
        // `stored` holds what openraft writes to its released bytes.
        homes: &["kms-server/crates/raft/", "kms-server/src/stored/"],
        why: "the rest of the server knows `raft::Raft`, so that openraft can be replaced",
    },
    Reserved {
        names: &["bincode", "openssl"],
        homes: &[],
        why: "banned, see deny.toml",
    },
    Reserved {
        names: &["aws_lc_rs"],
        // The other side of a handshake, in a workspace of its own.
        homes: &["libs/net/interop/"],
        why: "banned, see deny.toml",
    },
    Reserved {
        names: &["object_store", "reqwest"],
        homes: &["libs/s3/", "collector/src/feeds/", "libs/oidc/"],
        why: "stores are read and written through `s3::S3Store`",
    },
    Reserved {
        names: &["rustls_native_certs"],
        homes: &["libs/net/src/external.rs"],
        why: "`net::external::Trust` makes the TLS client for a server outside Ward",
    },
    Reserved {
        names: &["tokio_rustls::TlsAcceptor"],
        // The others are servers for tests and benchmarks.
        homes: &[
            "libs/net/",
            "cluster-tests/",
            "gateway-proxy/tests/",
            "kms-client/src/client/testing/",
            "kms-server/tests/cluster/login_provider.rs",
            "tools/bench/",
        ],
        why: "accept through `net::listener`, which limits connections and handshakes",
    },
    Reserved {
        names: &["strsim"],
        // The names of products are compared by rules of their own.
        homes: &["libs/common/src/text.rs", "hospital/advisories/src/name/"],
        why: "`common::text::nearest` finds the name that was meant",
    },
    Reserved {
        names: &["indicatif"],
        // The demo names each step while it waits.
        homes: &["ward/src/progress.rs", "ward/src/demo/narration.rs"],
        why: "`progress` draws the one line, and erases it before anything is printed",
    },
    Reserved {
        names: &["rusqlite"],
        homes: &["collector/src/store/", "collector/tests/"],
        why: "SQL stays in the collector's store",
    },
    Reserved {
        names: &["csv::Writer", "csv::WriterBuilder"],
        homes: &[],
        why: "`spreadsheet::write::table` writes CSV, so that no cell is a formula",
    },
    Reserved {
        names: &["pdf_writer"],
        homes: &["hospital/reports/src/document/"],
        why: "a report makes a `Document`, which has the writers",
    },
    Reserved {
        names: &["libc", "std::os::raw"],
        homes: &["libs/sys/"],
        why: "`sys` is the one door to the operating system",
    },
    Reserved {
        names: &["ward_proto"],
        homes: &[
            "proto/src/",
            "kms-client/",
            "kms-server/",
            "cluster-tests/tests/all/released/contract.rs",
        ],
        why: "the wire is known to the client library and the server alone",
    },
];

struct Reserved {
    names: &'static [&'static str],
    homes: &'static [&'static str],
    why: &'static str,
}

/// Product code that computes and does nothing else; and what it may use all the same.
const PURE: &[(&str, &[&str])] = &[
    ("hospital/advisories/src/", &[]),
    // Each encryption begins with a new salt.
    ("libs/envelope/src/", &["ring::rand"]),
    ("kms-server/crates/state/src/", &[]),
    ("libs/protocols/src/", &[]),
    ("proto/src/health/", &[]),
];

/// What does more than to compute: files, sockets, threads, clocks, randomness.
const IMPURE: [&str; 14] = [
    "tokio",
    "sys",
    "sled",
    "std::fs",
    "std::net",
    "std::thread",
    "std::process",
    "std::env",
    "std::time::Instant",
    "std::time::SystemTime",
    "ring::rand",
    "fastrand",
    "rand",
    "getrandom",
];

/// Parts of the paths of further files that only tests use.
const TEST_CODE: [&str; 6] = [
    "_tests.rs",
    "/testing.rs",
    "/testing/",
    "/measure.rs",
    "cluster-tests/",
    "tools/testkit/",
];

/// Finds names that are used where they must not be.
pub fn check(files: &[File]) -> Vec<Violation> {
    let crates: Vec<&str> = layers::crates(files).into_keys().collect();
    let sources = files.iter().filter(|file| file.is_rust());
    sources
        .flat_map(|file| source_file(file, &crates))
        .collect()
}

fn source_file(file: &File, crates: &[&str]) -> Vec<Violation> {
    let tokens = tokens(&file.text);
    let product = if file.is_test() {
        Vec::new()
    } else {
        product_paths(tokens.clone())
    };
    let all = paths(tokens).into_iter().filter_map(|(path, line)| {
        let found = reserved(&file.path, &path).or_else(|| not_for_examples(file, &path, crates));
        Some((line, found?))
    });
    let product = product.into_iter().filter_map(|(path, line)| {
        let found = impure(&file.path, &path).or_else(|| fixture(&file.path, &path));
        Some((line, found?))
    });
    // A group of imports is one mistake.
    let found: BTreeSet<(usize, String)> = all.chain(product).collect();
    let found = found.into_iter();
    found
        .map(|(line, message)| Violation::new(&file.path, line, message))
        .collect()
}

/// The paths in code that is not compiled for tests alone.
fn product_paths(tokens: TokenStream) -> Vec<(Path, usize)> {
    let items = syn::parse2::<syn::File>(tokens).map_or_else(|_| Vec::new(), |file| file.items);
    let product = items.iter().filter(|item| !modules::is_test(item));
    product
        .flat_map(|item| paths(item.to_token_stream()))
        .collect()
}

fn reserved(file: &str, path: &Path) -> Option<String> {
    let is_used = |name: &&&str| begins_with(path, name);
    RESERVED.iter().find_map(|rule| {
        let name = rule.names.iter().find(is_used)?;
        let is_home = rule.homes.iter().any(|home| file.starts_with(home));
        (!is_home).then(|| format!("`{name}` is not for here: {}", rule.why))
    })
}

fn impure(file: &str, path: &Path) -> Option<String> {
    let (folder, allowed) = PURE.iter().find(|(folder, _)| file.starts_with(folder))?;
    let name = IMPURE.iter().find(|name| begins_with(path, name))?;
    let message = format!("`{name}`: {folder} only computes; let the caller do it");
    (!allowed.contains(name)).then_some(message)
}

/// Fixtures are always compiled (ADR 0064), so the compiler does not keep them out of the product.
fn fixture(file: &str, path: &Path) -> Option<String> {
    let is_fixture = |name: &&String| *name == "testing" || name.ends_with("_for_tests");
    let name = path.iter().find(is_fixture)?;

    let is_test_code = TEST_CODE.iter().any(|part| file.contains(part));
    (!is_test_code).then(|| format!("`{name}` is for tests: use it below `#[cfg(test)]`"))
}

/// People copy the examples of the client library into projects that depend on it alone.
fn not_for_examples(file: &File, path: &Path, crates: &[&str]) -> Option<String> {
    let name = path.first()?.replace('_', "-");
    let is_foreign = name != "kms-client" && crates.contains(&name.as_str());
    let is_example = file.path.starts_with("kms-client/examples/");
    (is_example && is_foreign).then(|| format!("`{name}`: use what `kms_client` re-exports"))
}

/// Says whether a path from a crate's root begins with the names in `start`.
fn begins_with(path: &Path, start: &str) -> bool {
    let mut names = path.iter();
    start
        .split("::")
        .all(|part| names.next().is_some_and(|name| name == part))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_one(path: &str, text: &str) -> usize {
        let list = File::new(layers::LIST, "common:\nkms-client: common\n");
        check(&[list, File::new(path, text)]).len()
    }

    #[test]
    fn examples_use_their_own_crate_alone() {
        let example = "kms-client/examples/a.rs";
        assert_eq!(check_one(example, "use kms_client::reason::Reason;"), 0);
        assert_eq!(check_one(example, "use common::reason::Reason;"), 1);
    }

    #[test]
    fn what_is_reserved_stays_at_home() {
        assert_eq!(
            check_one("libs/envelope/src/aead.rs", "use ring::aead::Aad;"),
            0
        );
        assert_eq!(
            check_one("kms-server/src/crypto/a.rs", "use ring::aead::Aad;"),
            1
        );
        assert_eq!(
            check_one("kms-server/crates/raft/src/store/mod.rs", "sled::open(p)"),
            0
        );
        assert_eq!(check_one("kms-server/src/api/a.rs", "sled::open(p)"), 1);
        assert_eq!(
            check_one("kms-server/src/api/a.rs", "crate::sled::open(p)"),
            0
        );
        assert_eq!(check_one("libs/envelope/src/a.rs", "use std::fs;"), 1);
        assert_eq!(
            check_one("libs/envelope/tests/a/main.rs", "use std::fs;"),
            0
        );
    }

    #[test]
    fn only_tests_use_fixtures_and_hooks() {
        for line in [
            "use net::testing::Authority;",
            "fn f() { crash::set_point_hook_for_tests(hook); }",
        ] {
            assert_eq!(check_one("ward/src/a.rs", line), 1, "{line}");
            assert_eq!(check_one("ward/tests/a.rs", line), 0, "{line}");

            let inline = format!("#[cfg(test)]\nmod tests {{ {line} }}");
            assert_eq!(check_one("ward/src/a.rs", &inline), 0, "{line}");
        }
    }

    #[test]
    fn grouped_imports_are_read() {
        assert_eq!(
            check_one("libs/envelope/src/a.rs", "use std::{fmt, fs};"),
            1
        );
        assert_eq!(
            check_one("kms-server/src/api/a.rs", "use {std::fmt, sled::Db};"),
            1
        );
    }

    #[test]
    fn pure_folders_only_compute() {
        let state = "kms-server/crates/state/src/a.rs";
        for line in [
            "use tokio::sync::mpsc;",
            "use std::net::TcpStream;",
            "fn f() { sys::clock::monotonic(); }",
            "fn f() { std::time::SystemTime::now(); }",
            "fn f() { ring::rand::SystemRandom::new(); }",
        ] {
            assert_eq!(check_one(state, line), 1, "{line}");
            assert_eq!(
                check_one("libs/protocols/src/hl7/mod.rs", line),
                1,
                "{line}"
            );
            assert_eq!(check_one("kms-server/src/node/a.rs", line), 0, "{line}");
        }
        assert_eq!(check_one(state, "use std::time::Duration;"), 0);
        assert_eq!(
            check_one("libs/envelope/src/a.rs", "use ring::rand::SystemRandom;"),
            0
        );
        let tested = "#[cfg(test)]\nmod tests { use std::fs::read; }";
        assert_eq!(check_one(state, tested), 0);
    }

    #[test]
    fn the_wire_and_raft_stay_in_their_places() {
        let wire = "use ward_proto::v1::Key;";
        assert_eq!(check_one("kms-client/src/a.rs", wire), 0);
        assert_eq!(check_one("kms-server/tests/a/main.rs", wire), 0);
        assert!(check_one("ward/src/a.rs", wire) > 0);
        let raft = "use openraft::LogId;";
        assert_eq!(check_one("kms-server/crates/raft/src/a.rs", raft), 0);
        assert_eq!(check_one("kms-server/crates/state/src/a.rs", raft), 1);
        let store = "use object_store::path::Path;";
        assert_eq!(check_one("libs/s3/src/lib.rs", store), 0);
        assert_eq!(check_one("libs/archive/src/writer/mod.rs", store), 1);
    }
}
