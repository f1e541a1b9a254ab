//! Follows the first PDU of a connection: whether its peer has sent a whole request for an
//! association. The edge has to know that before it may refuse it in DICOM.

use super::headers::{A_ASSOCIATE_RQ, HEADER_BYTES, PduHeader};

/// How far the first PDU has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AssociationRequest {
    Incomplete(PartialRequest),
    /// An A-ASSOCIATE-RQ was seen to its end.
    Whole,
    Other,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartialRequest {
    header: [u8; HEADER_BYTES],
    have: usize,
    left: u32,
}

impl Default for AssociationRequest {
    fn default() -> Self {
        Self::Incomplete(PartialRequest::default())
    }
}

impl AssociationRequest {
    pub fn take(&mut self, bytes: &[u8]) {
        if let Self::Incomplete(partial) = self {
            *self = partial.take(bytes);
        }
    }
}

impl PartialRequest {
    fn take(mut self, bytes: &[u8]) -> AssociationRequest {
        let used = bytes.len().min(HEADER_BYTES - self.have);
        self.header[self.have..self.have + used].copy_from_slice(&bytes[..used]);
        self.have += used;
        if self.have > 0 && self.header[0] != A_ASSOCIATE_RQ {
            return AssociationRequest::Other;
        }
        if self.have < HEADER_BYTES {
            return AssociationRequest::Incomplete(self);
        }
        if used > 0 {
            let Some(header) = PduHeader::parse(self.header) else {
                return AssociationRequest::Other;
            };
            self.left = header.length;
        }
        let more = u32::try_from(bytes.len() - used).unwrap_or(u32::MAX);
        self.left = self.left.saturating_sub(more);
        match self.left {
            0 => AssociationRequest::Whole,
            _ => AssociationRequest::Incomplete(self),
        }
    }
}

/// The A-ASSOCIATE-RJ of a provider that cannot now: rejected for the moment, by the service
/// provider's presentation related function (PS3.8, table 9-21).
#[must_use]
pub fn reject_for_now(why: TransientRejection) -> [u8; 10] {
    const REJECTED_TRANSIENT: u8 = 2;
    const PROVIDER_PRESENTATION: u8 = 3;
    let reason = match why {
        TransientRejection::TemporaryCongestion => 1,
        TransientRejection::LocalLimitExceeded => 2,
    };
    let [result, source] = [REJECTED_TRANSIENT, PROVIDER_PRESENTATION];
    [3, 0, 0, 0, 0, 4, 0, result, source, reason]
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransientRejection {
    /// What is behind cannot be reached.
    TemporaryCongestion,
    /// There are too many already.
    LocalLimitExceeded,
}
