//! Where a store is and how it is reached. No secret is in it: those are in the environment, or in
//! a file that only its owner can read.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use common::error::{Error, Result};
use common::pem_problem::PemProblem;
use common::reason::Reason;
use serde::{Deserialize, Serialize};

/// A prefix in a bucket of a store that speaks S3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct StoreSettings {
    /// `s3://BUCKET/PREFIX`, with a prefix that nothing else uses.
    pub url: String,
    /// The URL of a store other than Amazon's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
    /// The store's region; default `us-east-1`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// PEM file of the store's authority; by default the system's authorities.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
    /// An AWS credentials file with the profile `default`, mode 0600. `AWS_ACCESS_KEY_ID` and
    /// `AWS_SECRET_ACCESS_KEY` take precedence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credentials: Option<PathBuf>,
}

pub(super) struct Credentials {
    pub(super) access_key_id: String,
    pub(super) secret_access_key: String,
    pub(super) session_token: Option<String>,
}

/// No file of credentials or certificates is longer.
const FILE_BYTES_MAX: u64 = 1024 * 1024;

impl StoreSettings {
    /// The store at `url`, with the usual variables: `AWS_ENDPOINT_URL`, `AWS_REGION`,
    /// `AWS_CA_BUNDLE`, `AWS_SHARED_CREDENTIALS_FILE`.
    #[must_use]
    pub fn from_environment(url: &str) -> Self {
        let either = |first, second| variable(first).or_else(|| variable(second));
        Self {
            url: url.to_owned(),
            endpoint: either("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"),
            region: either("AWS_REGION", "AWS_DEFAULT_REGION"),
            ca: variable("AWS_CA_BUNDLE").map(PathBuf::from),
            credentials: variable("AWS_SHARED_CREDENTIALS_FILE").map(PathBuf::from),
        }
    }

    /// The bucket, and the parts of the prefix.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when the URL names no bucket and prefix, or the endpoint is no address.
    pub fn place(&self) -> Result<(&str, Vec<&str>)> {
        let refused = |message: String| Err(Error::new(Reason::InvalidArgument, message));
        let endpoint = self.endpoint.as_deref().unwrap_or("https://");
        if !endpoint.starts_with("https://") && !endpoint.starts_with("http://") {
            return refused(format!(
                "the endpoint `{endpoint}` does not begin with https://"
            ));
        }
        let location = self.url.strip_prefix("s3://").map(|it| it.split('/'));
        let mut parts = location
            .into_iter()
            .flatten()
            .filter(|part| !part.is_empty());
        let bucket = parts.next();
        let prefix = parts.collect::<Vec<_>>();
        let is_plain = |part: &&str| {
            part.bytes()
                .all(|it| matches!(it, b'-'..=b'9' | b'A'..=b'Z' | b'_' | b'a'..=b'z'))
        };
        match bucket {
            Some(bucket) if !prefix.is_empty() && prefix.iter().chain([&bucket]).all(is_plain) => {
                Ok((bucket, prefix))
            }
            Some(_) | None => refused(format!(
                "`{}` is not an S3 URL: write s3://BUCKET/PREFIX, in letters, digits, `-`, `_` \
                 and `.`",
                self.url
            )),
        }
    }

    /// The certificates that are trusted, where they are named.
    pub(super) fn trusted(&self) -> Result<Option<Vec<u8>>> {
        let Some(path) = &self.ca else {
            return Ok(None);
        };
        let mut pem = Vec::new();
        let read = File::open(path).and_then(|it| it.take(FILE_BYTES_MAX).read_to_end(&mut pem));
        read.map_err(|error| unusable("the certificates", path, &error.to_string()))?;

        // The HTTP client would find no certificate in it, and then trust no store.
        if let Some(problem) = PemProblem::of_der(&pem) {
            return Err(unusable("the certificates", path, &format!("it {problem}")));
        }
        Ok(Some(pem))
    }

    /// The credentials: of the environment, or else of the file.
    pub(super) fn credentials(&self) -> Result<Credentials> {
        let ids = variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY"));
        if let Some((access_key_id, secret_access_key)) = ids {
            return Ok(Credentials {
                access_key_id,
                secret_access_key,
                session_token: variable("AWS_SESSION_TOKEN"),
            });
        }
        let Some(path) = &self.credentials else {
            let message = "no credentials for the store: set AWS_ACCESS_KEY_ID and \
                           AWS_SECRET_ACCESS_KEY, or name a file that has them";
            return Err(Error::new(Reason::Denied, message));
        };
        let text = read_secret(path)
            .map_err(|error| unusable("the store's credentials", path, &error.to_string()))?;
        Credentials::parse(&text).ok_or_else(|| {
            let lacks = "it lacks aws_access_key_id or aws_secret_access_key in [default]";
            unusable("the store's credentials", path, lacks)
        })
    }
}

impl Credentials {
    /// Reads the profile `default`, or the lines before any profile.
    fn parse(text: &str) -> Option<Self> {
        let mut is_ours = true;
        let mut id = None;
        let mut secret = None;
        let mut token = None;
        for line in text.lines().map(str::trim) {
            if line.starts_with('[') {
                is_ours = line == "[default]";
            }
            let Some((name, value)) = line.split_once('=').filter(|_| is_ours) else {
                continue;
            };
            let value = Some(value.trim().to_owned()).filter(|value| !value.is_empty());
            match name.trim() {
                "aws_access_key_id" => id = value,
                "aws_secret_access_key" => secret = value,
                "aws_session_token" => token = value,
                _ => {}
            }
        }
        Some(Self {
            access_key_id: id?,
            secret_access_key: secret?,
            session_token: token,
        })
    }
}

/// Reads a file that only its owner may read.
fn read_secret(path: &Path) -> io::Result<String> {
    let file = File::open(path)?;
    if file.metadata()?.mode() & 0o077 != 0 {
        let message = "others may read it; chmod 600 it, and change the credentials";
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, message));
    }
    let mut bytes = Vec::new();
    file.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&sys::text::without_byte_order_marks(&bytes)).into_owned())
}

fn unusable(what: &str, path: &Path, why: &str) -> Error {
    let message = format!("{what} in {} cannot be used: {why}", path.display());
    Error::new(Reason::Storage, message)
}

#[expect(
    clippy::disallowed_methods,
    reason = "these are the variables by which every program that speaks S3 is told its store"
)]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_url_names_a_bucket_and_a_prefix() {
        let location = |url: &str| {
            let url = url.to_owned();
            let settings = StoreSettings {
                url,
                ..StoreSettings::default()
            };
            let location = settings.place();
            location.map(|(bucket, prefix)| format!("{bucket} {}", prefix.join("/")))
        };
        assert_eq!(location("s3://ward/core-1").unwrap(), "ward core-1");
        assert_eq!(location("s3://ward/a/b.c_d/").unwrap(), "ward a/b.c_d");
        for url in [
            "ward/core-1",
            "s3://ward",
            "s3://ward/",
            "s3://ward/a b",
            "s3:///a",
        ] {
            let refused = location(url);
            assert_eq!(
                refused.unwrap_err().reason(),
                Reason::InvalidArgument,
                "{url}"
            );
        }
    }

    // Mutation: a file that everybody can read is used all the same.
    #[test]
    fn credentials_are_read_from_a_file_of_its_owner_alone() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "[other]\naws_access_key_id = no\n[default]\naws_access_key_id = AKIA1\n\
                    aws_secret_access_key=s3cr3t=/+\n[more]\naws_secret_access_key = no\n";
        fs::write(&file, text).unwrap();
        let read = read_secret(file.path()).unwrap();
        let credentials = Credentials::parse(&read).unwrap();
        assert_eq!(credentials.access_key_id, "AKIA1");
        assert_eq!(credentials.secret_access_key, "s3cr3t=/+");
        assert!(credentials.session_token.is_none());
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        let refused = read_secret(file.path()).unwrap_err();
        assert!(refused.to_string().contains("chmod 600"), "{refused}");
        assert!(Credentials::parse("[default]\naws_access_key_id = a\n").is_none());
    }

    #[test]
    fn an_authority_in_der_is_refused_with_its_conversion() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, b"\x30\x04\x30\x00\x30\x00").unwrap();
        let settings = StoreSettings {
            ca: Some(file.path().to_owned()),
            ..StoreSettings::default()
        };

        let error = settings.trusted().unwrap_err();
        assert!(error.message().contains("`openssl x509 -inform der"));
    }
}
