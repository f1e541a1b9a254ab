//! A hospital's own authority, for TLS between its devices and the edge.

use std::fs;
use std::path::{Path, PathBuf};

use crate::peers::authority::{Authority, CertificateExpiry};
use crate::process::tool::path_text;

/// The authority with its files.
pub(super) struct TestPki {
    dir: PathBuf,
    pub(super) authority: Authority,
}

impl TestPki {
    /// Writes its certificates below `dir`, as an administrator has them.
    pub(super) fn new(dir: &Path) -> Self {
        let authority = Authority::new("hospital's authority");
        fs::create_dir_all(dir).expect("a folder");
        let edge = authority.issue("edge.hospital", CertificateExpiry::Later);
        for (name, pem) in [
            ("ca.pem", &authority.pem),
            ("edge.pem", &edge.chain),
            ("edge.key", &edge.key),
        ] {
            fs::write(dir.join(name), pem).expect("a file");
        }
        Self {
            dir: dir.to_owned(),
            authority,
        }
    }

    /// Settings of an edge that terminates the TLS of this hospital's devices and requires
    /// certificates.
    pub(super) fn segment(&self) -> String {
        let [ca, chain, key] =
            ["ca.pem", "edge.pem", "edge.key"].map(|it| path_text(&self.dir.join(it)));
        format!(
            "[tls.ward-3]\ncertificates = [{{ chain = \"{chain}\", key = \"{key}\" }}]\n\
             client_ca = \"{ca}\"\nweak = \"refuse\"\n"
        )
    }
}
