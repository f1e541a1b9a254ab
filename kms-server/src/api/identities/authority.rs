//! Opens the cluster's certificate authority to issue one certificate. Its key is dropped
//! afterwards.

use common::reason::Reason;
use envelope::secret::SecretBytes;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::ca::Authority;
use crate::state::RecordPath;

/// The authority, and its certificates for programs that shall trust it.
pub(crate) struct OpenedAuthority {
    pub(crate) authority: Authority,
    /// Newest first.
    pub(crate) certificates_der: Vec<Vec<u8>>,
}

/// Opens the authority's key.
///
/// # Errors
/// When the cluster has not begun, this node is sealed, or the record does not open.
pub(crate) fn open(node: &NodeContext) -> Result<OpenedAuthority, ApiError> {
    let stored = node.replica.read(|index| {
        let cluster = index.cluster()?;
        Some((cluster.ca_key.clone(), cluster.ca_certificates.clone()))
    });
    let (sealed, certificates_der) = stored.ok_or_else(not_begun)?;
    let key: SecretBytes = node.crypto.open_record(&RecordPath::ca_key(), &sealed)?;
    let newest = certificates_der.first().ok_or_else(not_begun)?;
    let authority = Authority::open(newest, key)?;
    Ok(OpenedAuthority {
        authority,
        certificates_der,
    })
}

/// The refusal of a node that has not yet applied the first entry of the log.
pub(crate) fn not_begun() -> ApiError {
    ApiError::new(
        Reason::Unavailable,
        "this node has not caught up with the cluster; try again",
    )
}
