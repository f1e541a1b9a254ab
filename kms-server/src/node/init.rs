//! Makes a new one-node cluster in an empty directory, without any network.

use std::path::{Path, PathBuf};

use envelope::id::ClusterId;
use net::identity::{IdentityDir, Role, SpiffeId};
use rustls_pki_types::CertificateDer;

use crate::ca::{Authority, CertificateRequest, Issued, Marks, ServerNames};
use crate::config::Config;
use crate::node::error::file_error;
use crate::node::identity_file::IdentityFile;
use crate::node::layout::Layout;
use crate::node::{NodeError, genesis_file};
use crate::seal::{EraseKeys, FileSeal, NewKeyRing, SealError};
use crate::state::commands::{FirstIdentity, Genesis};
use crate::state::{FIRST_ERASABLE_TERM, FORMAT_VERSION, NodeId, NodeRecord, RecordPath};

#[derive(Debug)]
pub struct InitOptions {
    /// The settings of its first node; the seal secret is made when the file does not exist.
    pub config: Config,
    /// The SPIFFE trust domain, such as `ward.local`.
    pub trust_domain: String,
    pub operator: Operator,
}

#[derive(Debug)]
pub struct Operator {
    /// The `<id>` of `spiffe://<trust domain>/operator/<id>`.
    pub id: String,
    /// A PKCS#10 request in DER; the private key stays where it was made.
    pub csr_der: Vec<u8>,
}

#[derive(Debug)]
pub struct Initialized {
    /// The new cluster, lower-case hex.
    pub cluster_id: String,
    /// Its first node, always 1.
    pub node_id: u64,
    /// The first operator's certificate, DER.
    pub operator_certificate_der: Vec<u8>,
    /// The authority's certificates, DER.
    pub ca_der: Vec<Vec<u8>>,
}

/// Makes the cluster's root, key ring, authority and first identities, and leaves them as
/// ciphertext in a genesis file which the node proposes at its first [`crate::run`].
///
/// Repeated after a crash, it starts again unless the first call had finished. In that case it
/// returns the same result to the same operator, and refuses others.
///
/// # Errors
/// When the directory belongs to a cluster already, or a file cannot be written.
pub async fn init(options: InitOptions) -> Result<Initialized, NodeError> {
    let made = tokio::task::spawn_blocking(move || init_blocking(&options)).await;
    made.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}

fn init_blocking(options: &InitOptions) -> Result<Initialized, NodeError> {
    let layout = Layout::new(&options.config.data_dir);
    let request = CertificateRequest::verify(&options.operator.csr_der)?;
    if let Some(file) = IdentityFile::load(layout.root())? {
        return again(&layout, &file, &request);
    }
    layout.create()?;
    let beginning = InitialCluster::new(options, &layout)?;
    let genesis = beginning.genesis(options)?;
    genesis_file::store(&layout, &genesis)?;
    // The last file: from here on the directory is a node's.
    let cluster_id = beginning.cluster_id;
    let node_id = FIRST;
    IdentityFile::new(cluster_id, node_id).store(layout.root())?;
    Ok(Initialized {
        cluster_id: cluster_id.to_string(),
        node_id: FIRST.0,
        operator_certificate_der: beginning.first.operator_der,
        ca_der: vec![beginning.authority.certificate().to_vec()],
    })
}

/// The result of an earlier call, for the same operator's key.
fn again(
    layout: &Layout,
    file: &IdentityFile,
    request: &CertificateRequest,
) -> Result<Initialized, NodeError> {
    let taken = || NodeError::AlreadyInitialised {
        path: layout.root().to_owned(),
    };
    let der = std::fs::read(layout.first_operator()).map_err(|_| taken())?;
    let spki = net::identity::spki_sha256(&CertificateDer::from(der.as_slice()));
    if spki.map_err(|_| taken())? != request.spki_sha256() {
        return Err(taken());
    }
    let identity = IdentityDir::new(layout.tls()).load()?;
    Ok(Initialized {
        cluster_id: file.cluster_id.to_string(),
        node_id: file.node_id.0,
        operator_certificate_der: der,
        ca_der: identity.ca().iter().map(|ca| ca.to_vec()).collect(),
    })
}

/// Everything of a new cluster, before it is written.
struct InitialCluster {
    cluster_id: ClusterId,
    now_ms: u64,
    authority: Authority,
    first: FirstIdentities,
}

impl InitialCluster {
    /// Makes the authority and the first two certificates, and stores them.
    fn new(options: &InitOptions, layout: &Layout) -> Result<Self, NodeError> {
        let now_ms = sys::clock::wall_ms();
        let authority = Authority::create(&options.trust_domain, now_ms)?;
        let node = (FIRST, &options.config);
        let first = FirstIdentities::issue(&authority, node, &options.operator, now_ms)?;
        let path = layout.first_operator();
        sys::file::write_atomic(&path, &first.operator_der, 0o600)
            .map_err(|error| file_error(path, "cannot be written", error))?;
        Ok(Self {
            cluster_id: ClusterId::random(),
            now_ms,
            authority,
            first,
        })
    }

    fn genesis(&self, options: &InitOptions) -> Result<Genesis, NodeError> {
        let seal_file = options.config.seals.file.as_ref();
        let seal = open_or_create(seal_file.ok_or(SealError::NotConfigured)?)?.secret()?;
        let ring =
            NewKeyRing::create(&seal, self.cluster_id, self.now_ms).map_err(NodeError::Record)?;
        store_erase_key(
            &options.config.data_dir,
            FIRST_ERASABLE_TERM,
            &ring.erase_key,
        )?;
        let ca_key = ring
            .ring
            .seal(
                &RecordPath::ca_key(),
                1,
                self.now_ms,
                self.authority.key().expose(),
            )
            .map_err(NodeError::Record)?;
        Ok(Genesis {
            cluster_id: self.cluster_id,
            trust_domain: options.trust_domain.clone(),
            format_version: FORMAT_VERSION,
            seal_wraps: vec![ring.wrap],
            key_ring: ring.record,
            ca_key,
            ca_certificates: vec![self.authority.certificate().to_vec()],
            node: self.first.node.clone(),
            identities: self.first.identities.clone(),
            // The built-in policies are part of the program; these are the ones added to them.
            policies: Vec::new(),
        })
    }
}

/// The first node and the first operator of a new cluster, or of a new generation.
pub(super) struct FirstIdentities {
    pub(super) node: NodeRecord,
    pub(super) identities: Vec<FirstIdentity>,
    pub(super) operator_der: Vec<u8>,
}

impl FirstIdentities {
    /// Issues both certificates, and stores the node's.
    pub(super) fn issue(
        authority: &Authority,
        (node_id, config): (NodeId, &Config),
        operator: &Operator,
        now_ms: u64,
    ) -> Result<Self, NodeError> {
        let tls = IdentityDir::new(Layout::new(&config.data_dir).tls());
        let request = CertificateRequest::verify(&tls.create_csr()?)?;
        let id = SpiffeId::new(authority.trust_domain(), Role::Node, &node_id.to_string())?;
        let marks = Marks {
            names: ServerNames::of_node(&id, &config.addresses().api),
            ..Marks::default()
        };
        let node = authority.issue_marked(&request, &id, &marks, now_ms)?;
        tls.store_certificate(&node.der, &[authority.certificate().clone()])?;
        let (operator, operator_der) = issue_operator(authority, operator, now_ms)?;
        Ok(Self {
            node: NodeRecord {
                node_id,
                addresses: config.addresses(),
                public_key: request.public_key_der().to_vec(),
                replaces: None,
            },
            identities: vec![first_identity(&id, &node), operator],
            operator_der,
        })
    }
}

/// Returns an operator's identity, and its certificate in DER.
pub(super) fn issue_operator(
    authority: &Authority,
    operator: &Operator,
    now_ms: u64,
) -> Result<(FirstIdentity, Vec<u8>), NodeError> {
    let id = SpiffeId::new(authority.trust_domain(), Role::Operator, &operator.id)?;
    let request = CertificateRequest::verify(&operator.csr_der)?;
    let issued = authority.issue(&request, &id, now_ms)?;
    Ok((first_identity(&id, &issued), issued.der.to_vec()))
}

fn first_identity(id: &SpiffeId, issued: &Issued) -> FirstIdentity {
    FirstIdentity {
        role: id.role().into(),
        id: id.id().to_owned(),
        spki_sha256: issued.spki_sha256,
        not_after_ms: issued.not_after_ms,
    }
}

/// An existing seal secret is used: an operator or an interrupted call may have made it.
pub(super) fn open_or_create(path: &Path) -> Result<FileSeal, NodeError> {
    if path.exists() {
        return Ok(FileSeal::open_new(path)?);
    }
    if let Some(parent) = path.parent() {
        sys::file::create_dirs(parent, 0o700)
            .map_err(|error| file_error(PathBuf::from(parent), "cannot be made", error))?;
    }
    Ok(FileSeal::create(path)?)
}

pub(super) fn store_erase_key(data_dir: &Path, term: u32, record: &[u8]) -> Result<(), NodeError> {
    let stored = EraseKeys::new(data_dir).store(term, record);
    stored.map_err(|error| file_error(data_dir.to_owned(), "cannot take an erase key", error))
}

const FIRST: NodeId = NodeId(1);
