//! The one error of the tool: a reason for scripts, a sentence for people.
//!
//! Every verb ends in a [`Failure`]; `main` prints it once, as the line of the contract.

use std::borrow::Cow;
use std::error::Error;
use std::process::ExitCode;
use std::{fmt, io};

use common::error_detail::ErrorDetail;
use common::reason::Reason as KmsReason;
use common::status::Status;

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    reason: Reason,
    sentence: String,
    detail: Option<ErrorDetail>,
    is_wrong_usage: bool,
}

/// A machine-readable reason in SCREAMING_SNAKE_CASE. The KMS's own come from `kms_client`, a
/// child's from the last line of its log, the tool's are constants here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reason(Cow<'static, str>);

impl Reason {
    /// Another `ward up` holds the data directory.
    pub(crate) const LOCKED: Self = Self::named("LOCKED");
    /// The folder has no cluster, identity or archive. Set `--data-dir`, `WARD_HOME` or
    /// `--archive-dir`.
    pub(crate) const NO_CLUSTER: Self = Self::named("NO_CLUSTER");
    /// The directory holds a cluster of another size.
    pub(crate) const NODES_FIXED: Self = Self::named("NODES_FIXED");
    /// The cluster has removed this node.
    pub(crate) const NODE_REMOVED: Self = Self::named("NODE_REMOVED");
    pub(crate) const PORT_IN_USE: Self = Self::named("PORT_IN_USE");
    pub(crate) const VERSION_NEWER: Self = Self::named("VERSION_NEWER");
    /// An argument is well formed and yet cannot be used.
    pub(crate) const INVALID_ARGUMENT: Self = Self::named("INVALID_ARGUMENT");
    /// Something that was checked is not as it must be. Each line marked `fail` says what to do.
    pub(crate) const CHECK_FAILED: Self = Self::named("CHECK_FAILED");
    /// The route or service is stored, but a gateway cannot apply it: see `ward route list --state
    /// failed`.
    pub(crate) const NOT_APPLIED: Self = Self::named("NOT_APPLIED");
    /// Do not install this file. The message says why it is not approved firmware for that device.
    pub(crate) const NOT_APPROVED: Self = Self::named("NOT_APPROVED");
    pub(crate) const CONFLICT: Self = Self::named("CONFLICT");
    /// A certificate has expired: the caller's, or a node's.
    pub(crate) const CERTIFICATE_EXPIRED: Self = Self::named("CERTIFICATE_EXPIRED");
    /// The cluster or the token is another one than expected.
    pub(crate) const CERTIFICATE_FOREIGN: Self = Self::named("CERTIFICATE_FOREIGN");
    /// The token is none, or not for what it is used for.
    pub(crate) const TOKEN_INVALID: Self = Self::named("TOKEN_INVALID");
    pub(crate) const ALREADY_INITIALISED: Self = Self::named("ALREADY_INITIALISED");
    /// What was to be opened is not whole, not Ward's, or not for this key and context.
    pub(crate) const OPEN_FAILED: Self = Self::named("OPEN_FAILED");
    pub(crate) const STORAGE_FULL: Self = Self::named("STORAGE_FULL");
    pub(crate) const AUDIT_UNAVAILABLE: Self = Self::named("AUDIT_UNAVAILABLE");
    /// An audit log was changed, cut or replaced. The message names node, file and line. Keep the
    /// files as they are: later records do not repair it.
    pub(crate) const AUDIT_BROKEN: Self = Self::named("AUDIT_BROKEN");
    pub(crate) const UNAVAILABLE: Self = Self::named("UNAVAILABLE");
    pub(crate) const DENIED: Self = Self::named("DENIED");
    pub(crate) const DEADLINE: Self = Self::named("DEADLINE");
    pub(crate) const STORAGE: Self = Self::named("STORAGE");
    /// A signal came before the command was done.
    pub(crate) const INTERRUPTED: Self = Self::named("INTERRUPTED");
    pub(crate) const INTERNAL: Self = Self::named("INTERNAL");

    const fn named(name: &'static str) -> Self {
        Self(Cow::Borrowed(name))
    }

    /// Parses a reason of another part of Ward; anything else becomes INTERNAL.
    pub(crate) fn parse(name: &str) -> Self {
        let snake = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_';
        if name.is_empty() || !name.bytes().all(snake) {
            return Self::INTERNAL;
        }
        Self(Cow::Owned(name.to_owned()))
    }

    pub(crate) fn is(&self, other: KmsReason) -> bool {
        self.0 == other.as_str()
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

impl Failure {
    /// Creates a failure; `sentence` has what happened and what to do.
    pub(crate) fn new(reason: Reason, sentence: impl Into<String>) -> Self {
        Self {
            reason,
            sentence: sentence.into(),
            detail: None,
            is_wrong_usage: false,
        }
    }

    /// Makes it exit with 2: for wrong usage that the parser of the command line cannot see.
    pub(crate) fn into_wrong_usage(mut self) -> Self {
        self.is_wrong_usage = true;
        self
    }

    /// Fails with what a status says unless it is good, so that exit code 0 needs evidence.
    pub(crate) fn unless_good(reason: Reason, status: &Status) -> Result<(), Self> {
        if status.is_good() {
            return Ok(());
        }
        Err(Self::new(reason, status.to_string()))
    }

    /// Makes the failure of an input or output: `what` was being done when it came.
    pub(crate) fn io(what: impl fmt::Display, error: &io::Error) -> Self {
        let full = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
        let (reason, remedy) = if full.contains(&error.kind()) {
            (Reason::STORAGE_FULL, "; free some space and try again")
        } else if error.kind() == io::ErrorKind::InvalidData {
            // The error itself explains a malformed file.
            (Reason::INVALID_ARGUMENT, "")
        } else if error.kind() == io::ErrorKind::PermissionDenied {
            (
                Reason::STORAGE,
                "; check the owner and the mode, or run as its owner",
            )
        } else {
            (Reason::STORAGE, "; check the path and the disk")
        };
        Self::new(reason, format!("{what}: {error}{remedy}"))
    }

    /// Creates a failure of an error with a reason of its own and its chain of causes.
    pub(crate) fn with_reason(reason: &str, error: &(dyn Error + 'static)) -> Self {
        Self::new(Reason::parse(reason), sys::terminal::chain(error))
    }

    /// Puts `whose` in front of the sentence.
    pub(crate) fn of(mut self, whose: impl fmt::Display) -> Self {
        self.sentence = format!("{whose}: {}", self.sentence);
        self
    }

    /// Puts `more` behind the sentence.
    pub(crate) fn and(mut self, more: impl fmt::Display) -> Self {
        self.sentence = format!("{}; {more}", self.sentence);
        self
    }

    /// What happened, and what to do.
    pub(crate) fn sentence(&self) -> &str {
        &self.sentence
    }

    pub(crate) fn reason(&self) -> &Reason {
        &self.reason
    }

    pub(crate) fn detail(&self) -> Option<ErrorDetail> {
        self.detail
    }

    /// Whether doing the same again may work, since others have to come up first.
    pub(crate) fn may_pass(&self) -> bool {
        let named = |reason: &&KmsReason| reason.as_str() == self.reason.0;
        KmsReason::ALL
            .iter()
            .find(named)
            .is_some_and(|reason| reason.may_pass())
    }

    pub(crate) fn exit_code(&self) -> ExitCode {
        if self.reason == Reason::NODE_REMOVED {
            ExitCode::from(EXIT_REMOVED)
        } else if self.is_wrong_usage {
            ExitCode::from(2)
        } else {
            ExitCode::FAILURE
        }
    }
}

/// What a node that was removed from its cluster ends with: whoever starts nodes again, as systemd
/// does, leaves this one be (`RestartPreventExitStatus=` in deploy/systemd/ward-node.service).
const EXIT_REMOVED: u8 = 10;

impl fmt::Display for Failure {
    /// One line, whatever the sentence was made of.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&sys::terminal::complaint(&self.reason, &self.sentence))
    }
}

impl Error for Failure {}

impl From<common::error::Error> for Failure {
    fn from(error: common::error::Error) -> Self {
        Self {
            detail: error.detail(),
            ..Self::with_reason(&error.reason().to_string(), &error)
        }
    }
}

impl From<audit_reader::Error> for Failure {
    fn from(error: audit_reader::Error) -> Self {
        if let audit_reader::Error::Io { what, source } = &error {
            return Self::io(what, source);
        }
        Self::with_reason(error.reason(), &error)
    }
}

impl From<kms_server::NodeError> for Failure {
    fn from(error: kms_server::NodeError) -> Self {
        Self::with_reason(&error.reason().to_string(), &error)
    }
}

impl From<kms_server::backup::BackupError> for Failure {
    fn from(error: kms_server::backup::BackupError) -> Self {
        Self::with_reason(&error.reason().to_string(), &error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_always_one_line() {
        let failure = Failure::new(Reason::STORAGE, "first\nsecond\r\n  third");
        assert_eq!(failure.to_string(), "error[STORAGE]: first second third");
    }

    #[test]
    fn a_foreign_reason_is_taken_only_when_it_looks_like_one() {
        assert_eq!(Reason::parse("KEY_DISABLED").to_string(), "KEY_DISABLED");
        for odd in ["", "key_disabled", "A B", "X]: forged"] {
            assert_eq!(Reason::parse(odd), Reason::INTERNAL, "{odd:?}");
        }
    }

    #[test]
    fn retryable_reasons_are_those_of_the_client_library() {
        for reason in KmsReason::ALL {
            let failure = Failure::new(Reason::parse(reason.as_str()), "x");
            assert_eq!(failure.may_pass(), reason.may_pass(), "{reason}");
        }
        assert!(!Failure::new(Reason::INTERRUPTED, "x").may_pass());
    }

    #[test]
    fn the_unit_file_leaves_a_removed_node_be() {
        let unit = include_str!("../../deploy/systemd/ward-node.service");
        let line = format!("RestartPreventExitStatus={EXIT_REMOVED}");
        assert!(unit.lines().any(|it| it == line), "{line}");
    }

    #[test]
    fn a_full_disk_has_its_own_reason() {
        let full = io::Error::from(io::ErrorKind::StorageFull);
        let failure = Failure::io("cannot write x", &full);
        assert_eq!(failure.reason(), &Reason::STORAGE_FULL);
    }
}
