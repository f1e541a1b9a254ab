//! What is made of certificate and key files that others update: a hospital's own PKI, or its ACME
//! client. The files are checked when they are used, and read again when they have changed; if they
//! cannot be read, the former ones stay in use. They also stay while a former certificate is valid
//! and its replacement is not. The first files are used whatever their dates: clocks can be wrong.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use arc_swap::ArcSwapOption;
use common::time::rfc3339_or_unknown;
use net::tls::pem_file;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, RootCertStore};
use rustls_pki_types::CertificateDer;
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate};

use crate::config::CertificateFiles;
use crate::limits::TLS_FILES_CHECK_INTERVAL;

/// Settings that name files, and what is made of both.
pub trait CertificateSource: Send + Sync + 'static {
    type Made: Send + Sync + 'static;

    fn files(&self) -> Vec<&Path>;

    /// Those of the files that begin with a certificate which the gateway presents.
    fn own_chains(&self) -> Vec<&Path>;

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
    /// Of each own certificate that is in use.
    in_use: Vec<Option<CertificateDates>>,
    /// Whether the files were not taken because of their dates, which time can change.
    is_deferred: bool,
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
                in_use: Vec::new(),
                is_deferred: false,
            }),
            source,
        };
        renewed.read(own_dates(&renewed.source));
        Arc::new(renewed)
    }

    /// Makes sure that there is something to use.
    ///
    /// # Errors
    /// There was nothing, and the files cannot be used.
    pub fn check(&self) -> Result<(), FilesError> {
        if self.made.load().is_none() {
            let dates = own_dates(&self.source);
            self.store(self.source.make()?, dates);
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
            let reload = move || renewed.reload(sys::clock::wall_ms());
            let reloaded = tokio::task::spawn_blocking(reload).await;
            if let Err(error) = reloaded {
                tracing::error!(%error, "certificate files not checked");
            }
        }
        self.made.load_full()
    }

    /// Whether the caller has to check the files; all other callers use what there is.
    fn is_due(&self) -> bool {
        let now = sys::clock::monotonic();
        let mut seen = self.seen();
        let is_due = now.duration_since(seen.at) >= TLS_FILES_CHECK_INTERVAL;
        if is_due {
            seen.at = now;
        }
        is_due
    }

    fn reload(&self, now_ms: u64) {
        // Before they are read: what changes meanwhile is seen the next time.
        let files = stamps(&self.source);
        let mut seen = self.seen();
        let has_changed = seen.files != files;
        seen.files = files;
        if !has_changed && !seen.is_deferred {
            return;
        }
        drop(seen);

        let dates = own_dates(&self.source);
        let mut seen = self.seen();
        let invalid = invalid_replacement(&seen.in_use, &dates, now_ms);
        seen.is_deferred = invalid.is_some();
        drop(seen);

        match invalid {
            None => self.read(dates),
            Some((at, new)) if has_changed => {
                let path = self.source.own_chains()[at].display();
                let valid_from = rfc3339_or_unknown(new.not_before_ms);
                let valid_until = rfc3339_or_unknown(new.not_after_ms);
                tracing::error!(%path, valid_from, valid_until,
                    "the new certificate is not valid now: the former files stay in use until it \
                     is, until their certificate expires, or until the gateway restarts");
            }
            Some(_) => {}
        }
    }

    fn read(&self, dates: Vec<Option<CertificateDates>>) {
        match self.source.make() {
            Ok(made) => self.store(made, dates),
            Err(error) => {
                let in_use = self.made.load().is_some();
                let error = common::error::with_causes(&error);
                tracing::error!(error, in_use, "certificate files not usable");
            }
        }
    }

    fn store(&self, made: S::Made, dates: Vec<Option<CertificateDates>>) {
        let mut seen = self.seen();
        seen.in_use = dates;
        self.made.store(Some(Arc::new(made)));
    }

    fn seen(&self) -> MutexGuard<'_, FileVersions> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// `None` for a file that cannot be read, which `make` reports.
fn own_dates(source: &impl CertificateSource) -> Vec<Option<CertificateDates>> {
    let chains = source.own_chains().into_iter();
    chains.map(|path| facts(path).ok()).collect()
}

/// The first of the `new` certificates that is not valid and would replace a valid one, with its
/// position.
fn invalid_replacement<'a>(
    in_use: &[Option<CertificateDates>],
    new: &'a [Option<CertificateDates>],
    now_ms: u64,
) -> Option<(usize, &'a CertificateDates)> {
    let mut pairs = in_use.iter().zip(new).enumerate();
    pairs.find_map(|(at, (former, new))| {
        let (former, new) = former.as_ref().zip(new.as_ref())?;
        (former.is_valid_at(now_ms) && !new.is_valid_at(now_ms)).then_some((at, new))
    })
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
    /// When it begins, in ms since 1970.
    pub not_before_ms: u64,
    /// When it ends, in ms since 1970.
    pub not_after_ms: u64,
    /// The names and addresses that it is for.
    pub names: Vec<String>,
}

impl CertificateDates {
    fn is_valid_at(&self, now_ms: u64) -> bool {
        (self.not_before_ms..=self.not_after_ms).contains(&now_ms)
    }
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
    let in_ms = |time: ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0) * 1000;
    Ok(CertificateDates {
        not_before_ms: in_ms(parsed.validity().not_before),
        not_after_ms: in_ms(parsed.validity().not_after),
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

#[cfg(test)]
mod tests {
    use super::*;

    /// One file with a certificate and its key.
    struct Pair(tempfile::NamedTempFile);

    impl Pair {
        /// Replaces the file, so that its stamp changes whatever the resolution of its times.
        fn issue(&self, first_year: i32, last_year: i32) {
            let mut params = rcgen::CertificateParams::new(["edge.test".to_owned()]).unwrap();
            params.not_before = rcgen::date_time_ymd(first_year, 1, 1);
            params.not_after = rcgen::date_time_ymd(last_year, 12, 31);
            let key = rcgen::KeyPair::generate().unwrap();
            let text = params.self_signed(&key).unwrap().pem() + &key.serialize_pem();
            sys::file::write_atomic(self.0.path(), text.as_bytes(), 0o600).unwrap();
        }
    }

    impl CertificateSource for Pair {
        /// The year in which the certificate begins.
        type Made = String;

        fn files(&self) -> Vec<&Path> {
            vec![self.0.path()]
        }

        fn own_chains(&self) -> Vec<&Path> {
            self.files()
        }

        fn make(&self) -> Result<String, FilesError> {
            Ok(rfc3339_or_unknown(facts(self.0.path())?.not_before_ms)[..4].to_owned())
        }
    }

    fn open(first_year: i32, last_year: i32) -> Arc<Reloading<Pair>> {
        let pair = Pair(tempfile::NamedTempFile::new().unwrap());
        pair.issue(first_year, last_year);
        Reloading::open(pair)
    }

    fn used_in(files: &Reloading<Pair>, year: i32) -> String {
        let now_ms = common::time::parse_rfc3339(&format!("{year}-06-01T00:00:00.000Z"));
        files.reload(now_ms.unwrap());
        files.made.load_full().unwrap().to_string()
    }

    #[test]
    fn a_certificate_that_is_not_valid_yet_is_taken_when_it_is() {
        let files = open(2000, 2010);
        files.source().issue(2005, 2015);
        assert_eq!(used_in(&files, 2003), "2000");
        assert_eq!(used_in(&files, 2004), "2000");
        assert_eq!(used_in(&files, 2005), "2005");
    }

    #[test]
    fn an_expired_certificate_does_not_replace_a_valid_one() {
        let files = open(2000, 2010);
        files.source().issue(1990, 1995);
        assert_eq!(used_in(&files, 2003), "2000");

        files.source().issue(2002, 2012);
        assert_eq!(used_in(&files, 2003), "2002");
    }

    #[test]
    fn without_a_valid_certificate_the_dates_refuse_none() {
        let files = open(2000, 2010);
        assert_eq!(used_in(&files, 1980), "2000");

        files.source().issue(2020, 2030);
        assert_eq!(used_in(&files, 2010), "2000");
        assert_eq!(used_in(&files, 2011), "2020");
    }
}
