//! SetKmipCertificate.

use bytes::Bytes;
use common::reason::Reason;
use envelope::secret::SecretBytes;
use net::tls::{PinnedCertificate, certified_key};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use ward_proto::admin::v1::{SetKmipCertificateRequest, SetKmipCertificateResponse};

use super::settings::configure;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::propose::WriteIntent;
use crate::api::request::RequestContext;
use crate::ca::{KmipAuthority, ServerNames};
use crate::state::commands::{Command, SetKmipCertificate};
use crate::state::{KmipCertificate, KmipKeyOwner, RecordPath};

pub(crate) async fn set(
    call: &RequestContext,
    mut request: SetKmipCertificateRequest,
) -> Result<SetKmipCertificateResponse, ApiError> {
    const VERB: &str = "SetKmipCertificate";

    // The request is hashed, and may be shown to an approver: from here on it has no key.
    let key = SecretBytes::new(std::mem::take(&mut request.private_key).to_vec());
    let source = Source::of(&request, key)?;
    if let Source::Imported { key, .. } = &source {
        let caller = call.caller.id.to_string();
        let fingerprint = call
            .node
            .crypto
            .secret_fingerprint(&caller, VERB, key.expose())?;
        request.private_key = Bytes::copy_from_slice(&fingerprint);
    }
    let intent = WriteIntent::new(call, VERB, &request, request.write.as_ref())?;

    let command = || {
        let former = call.node.replica.read(|it| it.kmip_certificate().cloned());
        if let Some(former) = former.as_ref().filter(|_| !request.replace) {
            source.check_trusted_like(former)?;
        }
        let command = source.command(&call.node, former)?;
        Ok(Command::SetKmipCertificate(Box::new(command)))
    };
    let applied = configure(call, &intent, call.record(VERB, "kmip"), command).await?;
    Ok(SetKmipCertificateResponse { applied })
}

enum Source {
    Issued(ServerNames),
    Imported {
        chain: Vec<Vec<u8>>,
        key: SecretBytes,
    },
}

impl Source {
    fn of(request: &SetKmipCertificateRequest, key: SecretBytes) -> Result<Self, ApiError> {
        if request.chain.is_empty() && key.is_empty() {
            let names = ServerNames::of_hosts(&request.names);
            let names = names.filter(|_| (1..=NAMES_MAX).contains(&request.names.len()));
            let message = "name 1 to 64 DNS names or IP addresses, without a port";
            return names
                .map(Self::Issued)
                .ok_or_else(|| ApiError::invalid(message));
        }

        let chain = Vec::from_iter(request.chain.iter().map(|it| it.to_vec()));
        if !request.names.is_empty() || chain.concat().len() > CHAIN_BYTES_MAX {
            let message = "give either names, or a key and at most 24 KiB of certificates";
            return Err(ApiError::invalid(message));
        }

        let certificates = chain.iter().cloned().map(CertificateDer::from).collect();
        let parsed = PrivateKeyDer::try_from(key.expose().to_vec()).ok();
        if parsed.is_none_or(|parsed| certified_key(certificates, parsed).is_err()) {
            return Err(ApiError::invalid(
                "the key is not that of the first certificate, or is none of RSA from 2 048 bits, \
                 P-256, P-384 and Ed25519",
            ));
        }

        let own = PinnedCertificate::read(&request.chain[0][..].into());
        if own.is_some_and(|own| !own.is_for_servers) {
            let message = "clients would refuse this certificate; get one whose extended key usage \
                           has serverAuth";
            return Err(ApiError::invalid(message));
        }
        Ok(Self::Imported { chain, key })
    }

    /// Checks that clients which trust the former certificate by its authority trust the new one.
    fn check_trusted_like(&self, former: &KmipCertificate) -> Result<(), ApiError> {
        let is_trusted = match self {
            Self::Issued(names) => {
                let own = former.chain.first();
                former.is_issued() && own.is_some_and(|own| names.include_those_of(own))
            }
            Self::Imported { chain, .. } => *chain == former.chain,
        };
        if is_trusted {
            return Ok(());
        }

        Err(ApiError::new(
            Reason::Conflict,
            "the new certificate is from another source than the present one, or lacks one of its \
             names, so clients may lose their keys until they trust it. Prepare them, and add \
             --replace",
        ))
    }

    fn command(
        &self,
        node: &NodeContext,
        former: Option<KmipCertificate>,
    ) -> Result<SetKmipCertificate, ApiError> {
        let revision = former.as_ref().map_or(0, |it| it.revision) + 1;
        let mut authority = former.map(|it| it.authority).unwrap_or_default();
        let mut sealed_keys = Vec::new();

        let chain = match self {
            Self::Imported { chain, key } => {
                sealed_keys.push(seal(node, KmipKeyOwner::Listeners, key)?);
                chain.clone()
            }
            Self::Issued(names) => {
                let now_ms = node.replica.agreed_ms();
                let issuer = if authority.is_empty() {
                    let made = KmipAuthority::create(now_ms)?;
                    sealed_keys.push(seal(node, KmipKeyOwner::Authority, &made.key)?);
                    made
                } else {
                    open_authority(node, authority)?
                };

                let (certificate, key) = issuer.issue(names, now_ms)?;
                sealed_keys.push(seal(node, KmipKeyOwner::Listeners, &key)?);
                authority = issuer.certificate;
                vec![certificate, authority.clone()]
            }
        };

        Ok(SetKmipCertificate {
            certificate: KmipCertificate {
                revision,
                chain,
                authority,
            },
            sealed_keys,
        })
    }
}

fn open_authority(node: &NodeContext, certificate: Vec<u8>) -> Result<KmipAuthority, ApiError> {
    let owner = KmipKeyOwner::Authority;
    let sealed = node.replica.read(|it| it.kmip_private_key(owner).cloned());
    let sealed = sealed.ok_or_else(|| ApiError::internal("the authority for KMIP has no key"))?;

    let path = RecordPath::kmip_private_key(owner);
    let key = node.crypto.open_record(&path, &sealed)?;
    Ok(KmipAuthority { certificate, key })
}

fn seal(
    node: &NodeContext,
    owner: KmipKeyOwner,
    key: &SecretBytes,
) -> Result<(KmipKeyOwner, Vec<u8>), ApiError> {
    let former = node
        .replica
        .read(|it| Some(it.kmip_private_key(owner)?.revision));
    let revision = former.unwrap_or(0) + 1;

    let path = RecordPath::kmip_private_key(owner);
    let now_ms = sys::clock::wall_ms();
    let sealed = node
        .crypto
        .seal_record(&path, revision, now_ms, key.expose())?;
    Ok((owner, sealed))
}

const NAMES_MAX: usize = 64;
const CHAIN_BYTES_MAX: usize = 24 << 10;
