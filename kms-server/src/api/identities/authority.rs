//! Opens the cluster's certificate authority to issue one certificate. Its key is dropped
//! afterwards.

use common::reason::Reason;
use envelope::secret::SecretBytes;
use net::identity::Role;

use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::ca::Authority;
use crate::state::{AuthorityStage, RecordPath};

/// An authority, and the certificates that programs shall trust.
pub(crate) struct OpenedAuthority {
    pub(crate) authority: Authority,
    /// That which signs for clients first.
    pub(crate) certificates_der: Vec<Vec<u8>>,
}

/// Opens the authority that signs for this role. Nodes change last, so that a client that has
/// missed a rotation still trusts them, and can renew.
///
/// # Errors
/// When the cluster has not begun, this node is sealed, or the record does not open.
pub(crate) fn open(node: &NodeContext, role: Role) -> Result<OpenedAuthority, ApiError> {
    open_chosen(node, |stage| {
        role != Role::Node && stage == AuthorityStage::Activated
    })
}

/// Opens the next authority during a rotation, and otherwise the only one.
///
/// # Errors
/// As [`open`].
pub(crate) fn open_newest(node: &NodeContext) -> Result<Authority, ApiError> {
    Ok(open_chosen(node, |_| true)?.authority)
}

fn open_chosen(
    node: &NodeContext,
    is_next: impl Fn(AuthorityStage) -> bool,
) -> Result<OpenedAuthority, ApiError> {
    let stored = node.replica.read(|index| {
        let cluster = index.cluster()?;
        let next = index.next_authority();
        let (path, sealed, own) = match next.filter(|_| is_next(index.authority_stage())) {
            Some(next) => (RecordPath::next_ca_key(), &next.sealed, &next.certificate),
            None => (
                RecordPath::ca_key(),
                &cluster.ca_key,
                cluster.ca_certificates.first()?,
            ),
        };
        Some((
            path,
            sealed.clone(),
            own.clone(),
            index.trusted_authorities(),
        ))
    });
    let (path, sealed, own, certificates_der) = stored.ok_or_else(not_begun)?;
    let key: SecretBytes = node.crypto.open_record(&path, &sealed)?;
    Ok(OpenedAuthority {
        authority: Authority::open(&own, key)?,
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
