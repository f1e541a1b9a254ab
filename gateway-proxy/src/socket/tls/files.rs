//! What is made of certificate and key files that others update: a hospital's own PKI, or its ACME
//! client. The files are checked when they are used, and read again when they have changed; if they
//! cannot be read, the former ones stay in use.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use arc_swap::ArcSwapOption;
use net::tls::pem_file;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, RootCertStore};
use rustls_pki_types::CertificateDer;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::config::CertificateFiles;
use crate::limits::TLS_FILES_CHECK_INTERVAL;

/// Settings that name files, and what is made of both.
pub trait CertificateSource: Send + Sync + 'static {
    type Made: Send + Sync + 'static;

    fn files(&self) -> Vec<&Path>;

    /// Reads them.
    ///
    /// # Errors
    /// What cannot be used, and what to do.
    fn make(&self) -> Result<Self::Made, FilesError>;
}

#[derive(Debug, thiserror::Error)]
pub enum FilesError {
    /// One cannot be read, or is no PEM.
    #[error("{0}; the gateway's user needs a PEM file that it may read")]
    Unreadable(#[from] common::error::Error),
    /// The key is another certificate's, or of a kind that TLS does not know.
    #[error("{key} is not the key of the first certificate in {chain}")]
    WrongKey {
        chain: PathBuf,
        key: PathBuf,
        /// What the TLS library says.
        source: rustls::Error,
    },
    /// A certificate cannot be used for what it is there for.
    #[error("{path} contains a certificate that is not usable")]
    Unusable {
        path: PathBuf,
        /// What the TLS library says.
        source: rustls::Error,
    },
    /// The key of a pinned certificate proves nothing.
    #[error(
        "{path} contains an RSA key of {bits} bits, which can be factored: give the server one of \
            2048 bits or more, or of P-256"
    )]
    SmallKey {
        path: PathBuf,
        /// How long the key is.
        bits: usize,
    },
    /// The key of a pinned certificate is of a kind that the gateway cannot use.
    #[error("{path} contains a key of an unknown kind: give the server one of RSA, P-256 or P-384")]
    UnknownKey { path: PathBuf },
    /// The settings contradict each other in the TLS library's eyes.
    #[error("TLS cannot be set up")]
    Settings(#[from] rustls::Error),
}

/// What was made of a source last.
#[derive(Debug)]
pub struct Reloading<S: CertificateSource> {
    source: S,
    made: ArcSwapOption<S::Made>,
    seen: Mutex<FileVersions>,
}

#[derive(Debug)]
struct FileVersions {
    at: Instant,
    /// Of each file; `None` where there is none.
    files: Vec<Option<Stamp>>,
}

/// Changes whenever a file is written or replaced, or others may read it.
type Stamp = (u64, i64, i64, u64);

impl<S: CertificateSource> Reloading<S> {
    /// Reads the files. When they cannot be used, nothing is there until they can.
    pub fn open(source: S) -> Arc<Self> {
        let files = stamps(&source);
        let renewed = Self {
            made: ArcSwapOption::empty(),
            seen: Mutex::new(FileVersions {
                at: sys::clock::monotonic(),
                files,
            }),
            source,
        };
        renewed.read();
        Arc::new(renewed)
    }

    /// Makes sure that there is something to use.
    ///
    /// # Errors
    /// There was nothing, and the files cannot be used.
    pub fn check(&self) -> Result<(), FilesError> {
        if self.made.load().is_none() {
            self.made.store(Some(Arc::new(self.source.make()?)));
        }
        Ok(())
    }

    pub fn source(&self) -> &S {
        &self.source
    }

    /// What is made of the files as they are, or were when they could last be used.
    pub async fn current(self: &Arc<Self>) -> Option<Arc<S::Made>> {
        if self.is_due() {
            let renewed = Arc::clone(self);
            let reloaded = tokio::task::spawn_blocking(move || renewed.reload()).await;
            if let Err(error) = reloaded {
                tracing::error!(%error, "certificate files not checked");
            }
        }
        self.made.load_full()
    }

    /// Whether the caller has to check the files; all other callers use what there is.
    fn is_due(&self) -> bool {
        let now = sys::clock::monotonic();
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = now.duration_since(seen.at) >= TLS_FILES_CHECK_INTERVAL;
        if is_due {
            seen.at = now;
        }
        is_due
    }

    fn reload(&self) {
        // Before they are read: what changes meanwhile is seen the next time.
        let files = stamps(&self.source);
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let has_changed = seen.files != files;
        seen.files = files;
        drop(seen);
        if has_changed {
            self.read();
        }
    }

    fn read(&self) {
        match self.source.make() {
            Ok(made) => self.made.store(Some(Arc::new(made))),
            Err(error) => {
                let in_use = self.made.load().is_some();
                let error = common::error::with_causes(&error);
                tracing::error!(error, in_use, "certificate files not usable");
            }
        }
    }
}

fn stamps(source: &impl CertificateSource) -> Vec<Option<Stamp>> {
    let stamp = |facts: Metadata| (facts.ino(), facts.ctime(), facts.ctime_nsec(), facts.len());
    let files = source.files().into_iter();
    files
        .map(|path| std::fs::metadata(path).ok().map(stamp))
        .collect()
}

/// The certificates in a file.
///
/// # Errors
/// There are none.
pub fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, FilesError> {
    Ok(pem_file::certificates(path)?)
}

/// What a certificate says of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateDates {
    /// When it ends, in ms since 1970.
    pub not_after_ms: u64,
    /// The names and addresses that it is for.
    pub names: Vec<String>,
}

/// Reads what the first certificate in a file says of itself.
///
/// # Errors
/// There is none that could be read.
pub fn facts(path: &Path) -> Result<CertificateDates, FilesError> {
    let own = certificates(path)?;
    let unusable = || FilesError::Unusable {
        path: path.to_owned(),
        source: CertificateError::BadEncoding.into(),
    };
    let (_, parsed) = X509Certificate::from_der(&own[0]).map_err(|_| unusable())?;
    let names = parsed.subject_alternative_name().map_err(|_| unusable())?;
    let names = names.iter().flat_map(|names| &names.value.general_names);
    let not_after_s = parsed.validity().not_after.timestamp();
    Ok(CertificateDates {
        not_after_ms: u64::try_from(not_after_s).unwrap_or(0) * 1000,
        names: names.map(ToString::to_string).collect(),
    })
}

/// Authorities whose certificates are trusted.
pub fn authorities(path: &Path) -> Result<RootCertStore, FilesError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(path)? {
        let added = roots.add(certificate);
        added.map_err(|source| FilesError::Unusable {
            path: path.to_owned(),
            source,
        })?;
    }
    Ok(roots)
}

/// A certificate with its key, which must be its own.
pub fn certified(files: &CertificateFiles) -> Result<CertifiedKey, FilesError> {
    let chain = certificates(&files.chain)?;
    let key = pem_file::private_key(&files.key)?;
    net::tls::certified_key(chain, key).map_err(|source| FilesError::WrongKey {
        chain: files.chain.clone(),
        key: files.key.clone(),
        source,
    })
}
