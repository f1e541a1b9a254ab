//! Errors of a store, with what to do. A store's own text is never shown: it repeats the access key
//! that was sent, and what it signed.

use std::error::Error as _;
use std::io;

use common::error::Error;
use common::reason::Reason;
use object_store::Error as StoreError;

/// Describes an error of `subject`, a file or the store itself.
pub(super) fn describe(subject: &str, error: &StoreError) -> io::Error {
    let text = error.to_string();
    let code = between(&text, "<Code>", '<');
    let status = between(&text, "status code: ", ' ');
    let code = code.or(status).unwrap_or_default();
    let (kind, reason, what) = match (error, code) {
        (_, "NoSuchBucket") => (
            io::ErrorKind::Other,
            Reason::Storage,
            "there is no such bucket: make it, or correct the url".to_owned(),
        ),
        (StoreError::NotFound { .. }, _) => (
            io::ErrorKind::NotFound,
            Reason::Storage,
            "the store does not have it".to_owned(),
        ),
        (StoreError::AlreadyExists { .. } | StoreError::Precondition { .. }, _) => (
            io::ErrorKind::AlreadyExists,
            Reason::Storage,
            "the store has it already".to_owned(),
        ),
        (_, "AccessDenied") => (
            io::ErrorKind::PermissionDenied,
            Reason::Denied,
            "the store does not permit it (AccessDenied): give these credentials the right to \
             list the bucket, and to read, write and delete what is under the prefix"
                .to_owned(),
        ),
        // Not `Storage`, for which readers would call the file damaged.
        (_, "InvalidObjectState") => (
            io::ErrorKind::Other,
            Reason::Denied,
            "it is in a storage class that cannot be read at once (InvalidObjectState): restore \
             it in the store, and remove the bucket's rule that moves files to that class"
                .to_owned(),
        ),
        // Several stores answer 403 to that, too.
        (_, code) if FULL.contains(&code) => (
            io::ErrorKind::StorageFull,
            Reason::Storage,
            format!(
                "the store is full, or the quota of its bucket or user is used up ({code}): free \
                 space there, or raise the quota"
            ),
        ),
        (StoreError::PermissionDenied { .. } | StoreError::Unauthenticated { .. }, "") => {
            credentials("no reason given")
        }
        (_, code) if CREDENTIALS.contains(&code) => credentials(code),
        (_, "") => (
            io::ErrorKind::Other,
            Reason::Unavailable,
            format!(
                "the store does not answer ({}): check that it runs, its endpoint, and its \
                 certificate",
                root_of(error)
            ),
        ),
        // Whatever its kind: a store may refuse for many reasons.
        (_, code) => (
            io::ErrorKind::Other,
            Reason::Unavailable,
            format!("the store answers {code}: check its log, or try again"),
        ),
    };
    io::Error::new(kind, Error::new(reason, format!("{subject}: {what}")))
}

/// The codes of a full store: those of Ceph, MinIO and Amazon, and of HTTP.
const FULL: [&str; 5] = [
    "QuotaExceeded",
    "XMinioStorageFull",
    "XMinioAdminBucketQuotaExceeded",
    "InsufficientCapacity",
    "507",
];

/// The codes of a store that does not accept the credentials. A bare 401 or 403 is an answer
/// without a code.
const CREDENTIALS: [&str; 13] = [
    "InvalidAccessKeyId",
    "SignatureDoesNotMatch",
    "ExpiredToken",
    "InvalidToken",
    "TokenRefreshRequired",
    "RequestTimeTooSkewed",
    "RequestExpired",
    "InvalidSecurity",
    "AuthorizationHeaderMalformed",
    "NotSignedUp",
    "AccountProblem",
    "401",
    "403",
];

fn credentials(code: &str) -> (io::ErrorKind, Reason, String) {
    let what = format!(
        "the store does not accept the credentials ({code}): check the access key, its secret, and \
         this host's clock"
    );
    (io::ErrorKind::PermissionDenied, Reason::Denied, what)
}

/// Whether other credentials might help.
pub(super) fn is_refused(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::PermissionDenied
}

/// The text of a store's answer between two marks.
fn between<'a>(text: &'a str, begin: &str, end: char) -> Option<&'a str> {
    let from = text.find(begin)? + begin.len();
    let token = text[from..].split(end).next()?;
    let is_token = token.bytes().all(|it| it.is_ascii_alphanumeric());
    (is_token && (1..=64).contains(&token.len())).then_some(token)
}

/// The innermost cause, from the operating system or TLS.
fn root_of(error: &StoreError) -> String {
    let mut cause = error.source();
    while let Some(inner) = cause.and_then(|it| it.source()) {
        cause = Some(inner);
    }
    let text = cause.map_or_else(String::new, ToString::to_string);
    let is_present = !text.is_empty() && !text.contains(['<', '\n']);
    if is_present {
        text
    } else {
        "no reason given".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Mutation: the store's answer is shown as it is.
    #[test]
    fn an_error_says_what_to_do_and_nothing_of_the_credentials() {
        let answer = "Server returned non-2xx status code: 403 Forbidden: <Error><Code>\
                      SignatureDoesNotMatch</Code><AWSAccessKeyId>AKIA1</AWSAccessKeyId>\
                      <StringToSign>secret</StringToSign></Error>";
        let error = StoreError::PermissionDenied {
            path: "a".into(),
            source: answer.into(),
        };
        let described = describe("s3://ward/core-1/1.seg", &error);
        assert!(is_refused(&described));
        let text = format!("{described} {described:?}");
        assert!(text.contains("SignatureDoesNotMatch") && text.contains("check the access key"));
        assert!(
            !text.contains("AKIA1") && !text.contains("StringToSign"),
            "{text}"
        );
    }

    #[test]
    fn a_file_in_cold_storage_is_neither_damaged_nor_worth_another_try() {
        let error = StoreError::PermissionDenied {
            path: "a".into(),
            source: "status code: 403: <Error><Code>InvalidObjectState</Code></Error>".into(),
        };
        let described = describe("s3://ward/a", &error).downcast::<Error>().unwrap();

        assert_eq!(described.reason(), Reason::Denied);
        assert!(described.message().contains("storage class"), "{described}");
    }

    // Mutation: whatever is answered with 403 is a matter of credentials.
    #[test]
    fn a_store_that_is_full_does_not_blame_the_credentials() {
        let check = |answer: &str, expected: &str| {
            let error = StoreError::PermissionDenied {
                path: "a".into(),
                source: format!("Server returned non-2xx status code: {answer}").into(),
            };
            let described = describe("s3://ward/a", &error);
            assert!(described.to_string().contains(expected), "{described}");
            assert_eq!(is_refused(&described), expected == "check the access key");
        };
        check("403: <Error><Code>QuotaExceeded</Code></Error>", "quota");
        check(
            "403: <Error><Code>MethodNotAllowed</Code></Error>",
            "MethodNotAllowed",
        );
        check("403 Forbidden: ", "check the access key");
    }

    #[test]
    fn a_bucket_that_is_not_there_is_no_empty_archive() {
        let error = StoreError::NotFound {
            path: "a".into(),
            source: "404: <Error><Code>NoSuchBucket</Code></Error>".into(),
        };
        assert_eq!(describe("s3://ward/a", &error).kind(), io::ErrorKind::Other);
        let error = StoreError::Generic {
            store: "S3",
            source: "Server returned non-2xx status code: 503 Service Unavailable".into(),
        };
        assert!(
            describe("s3://ward/a", &error)
                .to_string()
                .contains("answers 503")
        );
    }
}
