//! Why an operation has no result, and which errors of the cluster a client is shown.

use common::error::Error;
use common::error_detail::ErrorDetail;
use common::reason::Reason;

#[derive(Debug)]
pub(crate) enum Failure {
    /// The operation has changed nothing, and every other listener would answer the same.
    Refused(Refusal),
    /// The cluster does not accept the client's key.
    UnknownClient,
    /// The result is not known. The connection is closed without an answer, so that the client
    /// tries another listener, and concludes nothing about its keys.
    Outage(Error),
}

/// A result of KMIP with the status Operation Failed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) reason: ResultReason,
    pub(crate) message: String,
}

/// KMIP 1.4, section 9.1.3.2.29. Version 1.0 has them all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResultReason {
    ItemNotFound = 0x01,
    ResponseTooLarge = 0x02,
    AuthenticationNotSuccessful = 0x03,
    InvalidMessage = 0x04,
    OperationNotSupported = 0x05,
    MissingData = 0x06,
    InvalidField = 0x07,
    FeatureNotSupported = 0x08,
    IllegalOperation = 0x0b,
    PermissionDenied = 0x0c,
    KeyFormatTypeNotSupported = 0x10,
    GeneralFailure = 0x100,
}

impl ResultReason {
    pub(crate) fn because(self, message: impl Into<String>) -> Refusal {
        Refusal {
            reason: self,
            message: message.into(),
        }
    }
}

/// The refusal of something that KMIP has and Ward has not.
pub(crate) fn unsupported(what: impl std::fmt::Display) -> Refusal {
    ResultReason::FeatureNotSupported.because(format!("Ward does not support {what}"))
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Error> for Failure {
    /// Every error that is not listed is an outage, also one of a later version.
    fn from(error: Error) -> Self {
        let reason = match (error.reason(), error.detail()) {
            (_, Some(ErrorDetail::KmipClientRefused)) => return Self::UnknownClient,
            (Reason::ObjectNotFound, _) => ResultReason::ItemNotFound,
            (Reason::NameTaken, _) => ResultReason::InvalidField,
            (Reason::InvalidArgument, _) | (_, Some(ErrorDetail::BackupsFailing)) => {
                ResultReason::GeneralFailure
            }
            _ => return Self::Outage(error),
        };
        reason.because(error.message()).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_three_reasons_of_the_cluster_become_an_answer() {
        let is_answered = |reason: &&Reason| {
            let failure = Failure::from(Error::new(**reason, ""));
            !matches!(failure, Failure::Outage(_))
        };

        assert_eq!(
            Vec::from_iter(Reason::ALL.iter().filter(is_answered)),
            [
                &Reason::NameTaken,
                &Reason::InvalidArgument,
                &Reason::ObjectNotFound
            ]
        );
    }
}
