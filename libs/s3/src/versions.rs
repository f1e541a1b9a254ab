//! Removes a file with all its versions. In a bucket with versions, a usual removal only hides the
//! newest one, and the content can still be read by its version.

use std::collections::BTreeSet;
use std::ops::Deref;

use http::{HeaderMap, Method, Request, StatusCode};
use object_store::aws::{AmazonS3, AwsAuthorizer, AwsCredential};
use object_store::client::{HttpClient, HttpRequestBody};
use object_store::path::Path as Key;
use object_store::{Error, ObjectStoreExt, Result};

/// A bucket, with requests for files and for versions.
pub(super) struct Bucket {
    pub(super) files: AmazonS3,
    pub(super) http: HttpClient,
    pub(super) credential: AwsCredential,
    pub(super) region: String,
    /// Where it answers, without a slash at the end.
    pub(super) url: String,
}

/// What has become of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Removed {
    /// Nothing of it is left.
    Whole,
    /// So many versions are left: the store refuses to remove them. The file is hidden, and is
    /// found by its version only.
    Hidden(usize),
    /// The store does not list versions with these credentials.
    Unchecked,
    /// The store still lists versions after many were removed.
    Partly,
}

/// The answer to a request for versions.
enum VersionListing {
    /// The first page, as XML.
    Versions(String),
    /// There is no list; with what a removal comes to then.
    Unavailable(Removed),
}

/// A version, or the mark that hides the others.
#[derive(Debug, PartialEq, Eq)]
struct Version {
    id: String,
    is_mark: bool,
    /// It is the one that a request without a version gets.
    is_newest: bool,
}

impl Deref for Bucket {
    type Target = AmazonS3;

    fn deref(&self) -> &AmazonS3 {
        &self.files
    }
}

impl Bucket {
    /// Removes a file that may have versions.
    pub(super) async fn remove(&self, key: &Key) -> Result<Removed> {
        for round in 0..PAGES_MAX {
            let page = match self.versions(key).await? {
                VersionListing::Versions(page) => versions(&page, key.as_ref()),
                // The store has listed versions before, so this is its empty list.
                VersionListing::Unavailable(Removed::Whole) if round > 0 => Vec::new(),
                VersionListing::Unavailable(removed) => {
                    let is_hidden = self.delete_or_hide(key).await?;
                    return Ok(if is_hidden {
                        Removed::Unchecked
                    } else {
                        removed
                    });
                }
            };
            if page.iter().all(|it| it.id == NO_VERSION && !it.is_mark) {
                // The bucket had no versions when the file was written. It may have them now.
                if page.is_empty() || !self.delete_or_hide(key).await? {
                    return Ok(Removed::Whole);
                }
                continue;
            }
            let refused = self.remove_all(key, &page).await?;
            if refused > 0 {
                let is_hidden = page.iter().any(|it| it.is_mark && it.is_newest);
                if !is_hidden {
                    // From here on readers do not see the file.
                    self.files.delete(key).await?;
                }
                return Ok(Removed::Hidden(refused));
            }
        }
        Ok(Removed::Partly)
    }

    /// Deletes a file without naming a version. Returns whether the store has only hidden it.
    async fn delete_or_hide(&self, key: &Key) -> Result<bool> {
        let uri = format!("{}/{key}", self.url);
        let (status, headers, answer) = self.send(Method::DELETE, uri).await?;
        if !status.is_success() && status != StatusCode::NOT_FOUND {
            return Err(failed(status, &answer));
        }
        let mark = headers.get("x-amz-delete-marker");
        Ok(mark.is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"true")))
    }

    /// The first keys with this prefix that have a version or a mark; `None` if these credentials
    /// may not list them.
    pub(super) async fn versioned_keys(&self, prefix: &Key) -> Result<Option<BTreeSet<String>>> {
        Ok(match self.versions(prefix).await? {
            VersionListing::Versions(page) => {
                Some(elements(&page, "Key").map(str::to_owned).collect())
            }
            VersionListing::Unavailable(removed) => (removed == Removed::Whole).then(BTreeSet::new),
        })
    }

    /// Removes these versions; the marks last, and only when nothing is left that they hide.
    /// Answers how many the store refuses to remove.
    async fn remove_all(&self, key: &Key, all: &[Version]) -> Result<usize> {
        let mut refused = 0;
        for is_mark in [false, true] {
            for version in all.iter().filter(|it| it.is_mark == is_mark) {
                let query = format!("versionId={}", encoded(&version.id));
                let (status, answer) = self.request(Method::DELETE, key, &query).await?;
                match status {
                    StatusCode::FORBIDDEN => refused += 1,
                    // MinIO's code for a version that is locked.
                    StatusCode::BAD_REQUEST if answer.contains(LOCKED) => refused += 1,
                    StatusCode::NOT_FOUND => {}
                    status if status.is_success() => {}
                    status => return Err(failed(status, &answer)),
                }
            }
            if refused > 0 {
                break;
            }
        }
        Ok(refused)
    }

    /// Aborts the multipart uploads below `prefix` that were begun before `time`, as far as the
    /// store lists them in one answer. Returns their number.
    pub(super) async fn abort_uploads(&self, prefix: &str, time: &str) -> Result<usize> {
        let query = format!("uploads=&prefix={}", encoded(prefix));
        let (status, answer) = self.request(Method::GET, &Key::default(), &query).await?;
        if status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED {
            return Err(failed(status, &answer));
        }
        let mut old = Vec::new();
        for upload in elements(&answer, "Upload") {
            if let [Some(key), Some(id), Some(begun)] =
                ["Key", "UploadId", "Initiated"].map(|tag| text(upload, tag))
                && key.starts_with(prefix)
                && begun < time
            {
                old.push((Key::from(key), format!("uploadId={}", encoded(id))));
            }
        }
        for (key, query) in &old {
            let (status, answer) = self.request(Method::DELETE, key, query).await?;
            if !status.is_success() && status != StatusCode::NOT_FOUND {
                return Err(failed(status, &answer));
            }
        }
        Ok(old.len())
    }

    /// The first versions of the files whose keys begin so.
    async fn versions(&self, key: &Key) -> Result<VersionListing> {
        let query = format!("versions=&prefix={}", encoded(key.as_ref()));
        let (status, answer) = self.request(Method::GET, &Key::default(), &query).await?;
        listing(status, answer)
    }

    async fn request(
        &self,
        method: Method,
        key: &Key,
        query: &str,
    ) -> Result<(StatusCode, String)> {
        let uri = format!("{}/{key}?{query}", self.url);
        let (status, _, answer) = self.send(method, uri).await?;
        Ok((status, answer))
    }

    async fn send(&self, method: Method, uri: String) -> Result<(StatusCode, HeaderMap, String)> {
        let request = Request::builder().method(method).uri(uri);
        let mut request = request.body(HttpRequestBody::empty()).map_err(lost)?;
        let authorizer = AwsAuthorizer::new(&self.credential, "s3", &self.region);
        authorizer.try_authorize(&mut request, None)?;
        let (parts, body) = self.http.execute(request).await.map_err(lost)?.into_parts();
        let body = body.bytes().await.map_err(lost)?;
        let answer = String::from_utf8_lossy(&body).into_owned();
        Ok((parts.status, parts.headers, answer))
    }
}

/// A store has no versions only if it says so, or lists its files instead.
fn listing(status: StatusCode, answer: String) -> Result<VersionListing> {
    let is_unsupported = [StatusCode::NOT_IMPLEMENTED, StatusCode::METHOD_NOT_ALLOWED]
        .contains(&status)
        || text(&answer, "Code") == Some("NotImplemented");
    // Some stores list versions in a `ListBucketResult`.
    let tags = ["<ListVersionsResult", "<Version>", "<DeleteMarker>"];
    if status.is_success() && tags.into_iter().any(|tag| answer.contains(tag)) {
        Ok(VersionListing::Versions(answer))
    } else if is_unsupported || (status.is_success() && answer.contains("<ListBucketResult")) {
        Ok(VersionListing::Unavailable(Removed::Whole))
    } else if status == StatusCode::FORBIDDEN {
        Ok(VersionListing::Unavailable(Removed::Unchecked))
    } else {
        Err(failed(status, &answer))
    }
}

/// Reads the versions of `key` out of an answer; it may have those of longer names, too.
fn versions(answer: &str, key: &str) -> Vec<Version> {
    let of = |tag, is_mark| {
        let found = elements(answer, tag).filter(move |it| text(it, "Key") == Some(key));
        found.map(move |element| Version {
            id: text(element, "VersionId").unwrap_or(NO_VERSION).to_owned(),
            is_mark,
            is_newest: text(element, "IsLatest") == Some("true"),
        })
    };
    of("Version", false)
        .chain(of("DeleteMarker", true))
        .collect()
}

/// The texts within each `<tag>` of an answer. Names and ids of versions need no escapes.
fn elements<'a>(answer: &'a str, tag: &str) -> impl Iterator<Item = &'a str> {
    let begin = format!("<{tag}>");
    let end = format!("</{tag}>");
    let mut rest = answer;
    std::iter::from_fn(move || {
        let from = rest.find(&begin)? + begin.len();
        let length = rest[from..].find(&end)?;
        let found = &rest[from..from + length];
        rest = &rest[from + length..];
        Some(found)
    })
}

fn text<'a>(element: &'a str, tag: &str) -> Option<&'a str> {
    elements(element, tag).next()
}

/// Encodes a text for a query.
fn encoded(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte);
    let encode = |byte: u8| {
        if plain(byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    text.bytes().map(encode).collect()
}

fn failed(status: StatusCode, answer: &str) -> Error {
    let source = format!("Server returned non-2xx status code: {status}: {answer}").into();
    Error::Generic {
        store: "S3",
        source,
    }
}

fn lost(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    Error::Generic {
        store: "S3",
        source: error.into(),
    }
}

/// The version of files that were written while the bucket had no versions.
const NO_VERSION: &str = "null";

const LOCKED: &str = "<Code>InvalidRequest</Code>";

/// A store lists a thousand versions at once; a file of an archive has a few.
const PAGES_MAX: usize = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_that_fails_is_no_evidence_that_there_are_no_versions() {
        for (status, answer, expected) in [
            (501, "", Some(Removed::Whole)),
            (200, "<ListBucketResult>", Some(Removed::Whole)),
            (403, "<Code>AccessDenied</Code>", Some(Removed::Unchecked)),
            (200, "<html>", None),
            (307, "", None),
            (400, "<Code>RequestTimeout</Code>", None),
            (404, "", None),
            (429, "", None),
            (503, "", None),
        ] {
            let removed = match listing(StatusCode::from_u16(status).unwrap(), answer.to_owned()) {
                Ok(VersionListing::Unavailable(removed)) => Some(removed),
                Ok(VersionListing::Versions(_)) => panic!("{status} is no listing"),
                Err(_) => None,
            };
            assert_eq!(removed, expected, "{status} {answer}");
        }
    }

    #[test]
    fn versions_count_under_any_root_element() {
        for tag in ["Version", "DeleteMarker"] {
            let answer = format!("<ListBucketResult><{tag}><Key>a</Key></{tag}>");
            let listed = listing(StatusCode::OK, answer);
            assert!(matches!(listed, Ok(VersionListing::Versions(_))), "{tag}");
        }
    }

    #[test]
    fn versions_are_those_of_this_very_name() {
        let answer = "<ListVersionsResult><Version><Key>a/1.seg</Key><VersionId>v2+/=</VersionId>\
                      </Version><Version><Key>a/1.seg2</Key><VersionId>x</VersionId></Version>\
                      <DeleteMarker><Key>a/1.seg</Key><VersionId>v3</VersionId><IsLatest>true\
                      </IsLatest></DeleteMarker></ListVersionsResult>";
        let version = |id: &str, is_mark| Version {
            id: id.to_owned(),
            is_mark,
            is_newest: is_mark,
        };
        let expected = [version("v2+/=", false), version("v3", true)];
        assert_eq!(versions(answer, "a/1.seg"), expected);
        assert_eq!(encoded("v2+/="), "v2%2B%2F%3D");
    }
}
