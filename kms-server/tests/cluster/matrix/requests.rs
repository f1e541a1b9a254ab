//! A valid request for each RPC.

use bytes::Bytes;
use common::signature::KeyType;
use net::identity::IdentityDir;
use prost::Message;
use ward_proto::admin::v1 as admin;
use ward_proto::v1::batch_item::Use;
use ward_proto::v1::key_ref::By;
use ward_proto::v1::{self, KeyRef};

use super::callers::{Holder, Who};
use super::keys::{MESSAGE, Made, Target};
use super::table::Row;
use super::{documents, recovery, routes};

/// What kind of key an RPC is for.
pub(super) fn key_type(path: &str) -> KeyType {
    match method(path) {
        "Sign" | "Verify" | "GetPublicKey" => KeyType::Ed25519,
        "GenerateMac" | "VerifyMac" => KeyType::HmacSha256,
        _ => KeyType::Aes256Gcm,
    }
}

/// Whether an RPC changes the key that it touches: it is given one of its own.
pub(super) fn changes_its_key(path: &str) -> bool {
    path.starts_with("/ward.admin.v1.KeyAdminService/")
}

pub(super) fn method(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

/// The bytes of a request.
///
/// # Panics
/// For an unknown RPC: a new one needs a request here.
pub(super) fn request(row: &Row, holder: &Holder, key: Option<&Made>) -> Bytes {
    let name = method(row.path);
    let known = routes::request(name, row.variant).or_else(|| documents::request(name));
    let known = known.or_else(|| super::logins::request(name));
    let known = known.or_else(|| super::kmip::request(name));
    if let Some(bytes) = known.or_else(|| super::secrets::request(name)) {
        return bytes.into();
    }
    let bytes = match (key, row.path.split('/').nth(1).unwrap_or_default()) {
        (Some(key), "ward.admin.v1.KeyAdminService") => change(row, key),
        (Some(key), _) => key_use(row, key),
        (None, "ward.admin.v1.KeyAdminService") => creation(row),
        (None, "ward.admin.v1.DeviceAdminService") => device(row),
        (None, "ward.admin.v1.QuotaAdminService") => quota(row),
        (None, "ward.admin.v1.ApprovalAdminService") => approval(row),
        (None, "ward.admin.v1.ClusterAdminService") => cluster(row),
        (None, "ward.admin.v1.RegisterAdminService") => Vec::new(),
        (None, "ward.peer.v1.PeerService" | "ward.peer.v1.KeyPeerService") => Vec::new(),
        (None, service) if recovery::SERVICES.iter().any(|it| service.contains(it)) => {
            recovery::request(method(row.path)).unwrap_or_else(|| unknown(row))
        }
        (None, service) if service.starts_with("ward.admin.") => administration(row),
        (None, _) => other(row, holder),
    };
    bytes.into()
}

fn by_name(key: &Made) -> Option<KeyRef> {
    let by = Some(By::Name(key.name.clone()));
    Some(KeyRef { by })
}

fn key_use(row: &Row, key: &Made) -> Vec<u8> {
    let reference = by_name(key);
    let message = Bytes::from_static(MESSAGE);
    let made = Bytes::from(key.made.clone());
    let wrapped = Bytes::from(key.wrapped.clone());
    let decrypt = v1::DecryptRequest {
        blob: made.clone(),
        context: Vec::new(),
    };
    let data_key = v1::GenerateDataKeyRequest {
        key: by_name(key),
        ..Default::default()
    };
    match (method(row.path), row.variant) {
        ("Encrypt", _) => v1::EncryptRequest {
            key: reference,
            plaintext: message,
            context: Vec::new(),
        }
        .encode_to_vec(),
        ("Decrypt", _) => decrypt.encode_to_vec(),
        ("ReEncrypt", _) => v1::ReEncryptRequest {
            blob: made,
            ..Default::default()
        }
        .encode_to_vec(),
        ("GenerateDataKey", _) => data_key.encode_to_vec(),
        ("GenerateDataKeyWithoutPlaintext", _) => v1::GenerateDataKeyWithoutPlaintextRequest {
            key: reference,
            ..Default::default()
        }
        .encode_to_vec(),
        ("UnwrapDataKey", _) => v1::UnwrapDataKeyRequest {
            archive_read: (row.variant == "replay").then(replay),
            wrapped,
            context: key.wrapped_context.clone(),
        }
        .encode_to_vec(),
        ("DescribeKey", _) => v1::DescribeKeyRequest {
            key: reference,
            read: None,
        }
        .encode_to_vec(),
        ("GetPublicKey", _) => v1::GetPublicKeyRequest {
            key: reference,
            key_version: 1,
            read: None,
        }
        .encode_to_vec(),
        ("StartRewrap" | "CancelRewrap" | "RewrapDataKeys", _) => rewrap(row, key),
        ("Batch", "decrypt") => batch(Use::Decrypt(decrypt)),
        ("Batch", "data-key") => batch(Use::GenerateDataKey(data_key)),
        ("UseKeys", "decrypt") => one_use(Use::Decrypt(decrypt)),
        ("UseKeys", "data-key") => one_use(Use::GenerateDataKey(data_key)),
        _ => signature(row, key),
    }
}

fn replay() -> Box<v1::ArchiveRead> {
    Box::new(v1::ArchiveRead {
        id: "1".into(),
        purpose: "replay".into(),
        ..Default::default()
    })
}

fn rewrap(row: &Row, key: &Made) -> Vec<u8> {
    let key_ref = by_name(key);
    let rate = 0;
    match method(row.path) {
        "StartRewrap" => admin::StartRewrapRequest {
            key: key_ref,
            rate,
            write: None,
        }
        .encode_to_vec(),
        "CancelRewrap" => admin::CancelRewrapRequest {
            key: key_ref,
            write: None,
        }
        .encode_to_vec(),
        "RewrapDataKeys" => v1::RewrapDataKeysRequest {
            key: key_ref,
            items: vec![v1::RewrapItem {
                wrapped: key.wrapped.clone().into(),
                context: key.wrapped_context.clone(),
                rewrapped: Bytes::new(),
            }],
        }
        .encode_to_vec(),
        _ => unknown(row),
    }
}

fn signature(row: &Row, key: &Made) -> Vec<u8> {
    let reference = by_name(key);
    let message = Bytes::from_static(MESSAGE);
    let made = Bytes::from(key.made.clone());
    match method(row.path) {
        "Sign" => v1::SignRequest {
            key: reference,
            message,
            key_version: 1,
        }
        .encode_to_vec(),
        "GenerateMac" => v1::GenerateMacRequest {
            key: reference,
            message,
            key_version: 1,
        }
        .encode_to_vec(),
        "Verify" => v1::VerifyRequest {
            key: reference,
            key_version: 1,
            message,
            signature: made,
        }
        .encode_to_vec(),
        "VerifyMac" => v1::VerifyMacRequest {
            key: reference,
            key_version: 1,
            message,
            mac: made,
        }
        .encode_to_vec(),
        _ => unknown(row),
    }
}

fn batch(item: Use) -> Vec<u8> {
    let items = vec![v1::BatchItem { r#use: Some(item) }];
    v1::BatchRequest { items }.encode_to_vec()
}

fn one_use(key_use: Use) -> Vec<u8> {
    let item = Some(v1::BatchItem {
        r#use: Some(key_use),
    });
    v1::UseKeysRequest { number: 7, item }.encode_to_vec()
}

fn change(row: &Row, key: &Made) -> Vec<u8> {
    let reference = by_name(key);
    let alias = alias(row.path, key.target);
    match method(row.path) {
        "RotateKey" => admin::RotateKeyRequest {
            key: reference,
            ..Default::default()
        }
        .encode_to_vec(),
        "EnableKey" => admin::EnableKeyRequest {
            key: reference,
            write: None,
        }
        .encode_to_vec(),
        "DisableKey" => admin::DisableKeyRequest {
            key: reference,
            write: None,
        }
        .encode_to_vec(),
        "EnableKeyVersion" => admin::EnableKeyVersionRequest {
            key: reference,
            key_version: 1,
            write: None,
        }
        .encode_to_vec(),
        "DisableKeyVersion" => admin::DisableKeyVersionRequest {
            key: reference,
            key_version: 1,
            write: None,
        }
        .encode_to_vec(),
        "SetKeyMinimum" => admin::SetKeyMinimumRequest {
            key: reference,
            encrypt: 2,
            ..Default::default()
        }
        .encode_to_vec(),
        "SetKeyLabels" => {
            let set = vec![v1::Label {
                key: "ward".into(),
                value: "icu".into(),
            }];
            admin::SetKeyLabelsRequest {
                key: reference,
                set,
                ..Default::default()
            }
            .encode_to_vec()
        }
        "SetKeyRotation" => admin::SetKeyRotationRequest {
            key: reference,
            period_s: 86_400,
            write: None,
        }
        .encode_to_vec(),
        "PutAlias" => admin::PutAliasRequest {
            name: alias,
            key: reference,
            ..Default::default()
        }
        .encode_to_vec(),
        "DeleteAlias" => admin::DeleteAliasRequest {
            name: alias,
            expected_revision: 1,
            ..Default::default()
        }
        .encode_to_vec(),
        _ => unknown(row),
    }
}

/// The alias that a row puts or deletes; for a key that is not there it is none.
pub(super) fn alias(path: &str, target: Target) -> String {
    format!("alias/{}-{:?}", method(path), target.state).to_lowercase()
}

fn creation(row: &Row) -> Vec<u8> {
    match method(row.path) {
        "CreateKey" => admin::CreateKeyRequest {
            name: "app/reader/new".into(),
            write: None,
        }
        .encode_to_vec(),
        "CreateTypedKey" => {
            let name = "app/reader/new-typed".into();
            let key_type = v1::KeyType::Ed25519.into();
            admin::CreateTypedKeyRequest {
                name,
                key_type,
                ..Default::default()
            }
            .encode_to_vec()
        }
        "GetImportParameters" => admin::GetImportParametersRequest {
            name: "app/reader/new-imported".into(),
            ..Default::default()
        }
        .encode_to_vec(),
        "ImportKey" => admin::ImportKeyRequest {
            import_id: vec![7; 16].into(),
            wrapped: vec![7; 80].into(),
            write: None,
        }
        .encode_to_vec(),
        _ => unknown(row),
    }
}

fn device(row: &Row) -> Vec<u8> {
    let device_id = "mon-asked".to_owned();
    match method(row.path) {
        "EnrollDevice" => admin::EnrollDeviceRequest {
            device_id,
            ..Default::default()
        }
        .encode_to_vec(),
        "MoveDevice" => admin::MoveDeviceRequest {
            device_id,
            ..Default::default()
        }
        .encode_to_vec(),
        "ContainDevice" => {
            let level = v1::ContainLevel::Observe.into();
            admin::ContainDeviceRequest {
                device_id,
                level,
                ..Default::default()
            }
            .encode_to_vec()
        }
        "DescribeContainment" => admin::DescribeContainmentRequest {
            device_id,
            wait_ms: 0,
        }
        .encode_to_vec(),
        "ReleaseDevice" => admin::ReleaseDeviceRequest {
            device_id,
            write: None,
        }
        .encode_to_vec(),
        "SetDefaultAllowance" => admin::SetDefaultAllowanceRequest {
            offline_allowance_s: Some(u32::MAX),
            write: None,
        }
        .encode_to_vec(),
        "SetOfflineAllowance" => {
            let offline_allowance_s = 60;
            admin::SetOfflineAllowanceRequest {
                device_id,
                offline_allowance_s,
                follows_default: false,
                write: None,
            }
            .encode_to_vec()
        }
        "RevokeDevice" => admin::RevokeDeviceRequest {
            device_id,
            ..Default::default()
        }
        .encode_to_vec(),
        _ => unknown(row),
    }
}

fn quota(row: &Row) -> Vec<u8> {
    let role = "app".to_owned();
    let id = "nobody".to_owned();
    let limit = admin::QuotaLimit {
        class: admin::QuotaClass::Uses.into(),
        amount: 1,
        window_s: 1,
    };
    match method(row.path) {
        "PutQuota" => admin::PutQuotaRequest {
            role,
            id,
            limits: vec![limit],
            write: None,
        }
        .encode_to_vec(),
        "ListQuotas" => Vec::new(),
        "DeleteQuota" => admin::DeleteQuotaRequest {
            role,
            id,
            write: None,
        }
        .encode_to_vec(),
        _ => unknown(row),
    }
}

fn approval(row: &Row) -> Vec<u8> {
    let approval_id = Bytes::from_static(&[7; 16]);
    match method(row.path) {
        "ListApprovals" => Vec::new(),
        "DescribeApproval" => admin::DescribeApprovalRequest { approval_id }.encode_to_vec(),
        "ApproveRequest" => admin::ApproveRequestRequest {
            approval_id,
            request_sha256: Bytes::from_static(&[7; 32]),
            ..Default::default()
        }
        .encode_to_vec(),
        "RejectRequest" => admin::RejectRequestRequest {
            approval_id,
            write: None,
        }
        .encode_to_vec(),
        _ => unknown(row),
    }
}

fn cluster(row: &Row) -> Vec<u8> {
    match method(row.path) {
        "RemoveNode" => admin::RemoveNodeRequest {
            node_id: 99,
            write: None,
        }
        .encode_to_vec(),
        "TransferLeadership" => admin::TransferLeadershipRequest {
            node_id: 99,
            from_node_id: 0,
        }
        .encode_to_vec(),
        "SetArchiveFormat" => admin::SetArchiveFormatRequest {
            format: 2,
            write: None,
        }
        .encode_to_vec(),
        _ => unknown(row),
    }
}

fn administration(row: &Row) -> Vec<u8> {
    match method(row.path) {
        "RevokeGateway" | "ConfirmGatewayOff" => {
            let gateway_id = "nobody".to_owned();
            admin::RevokeGatewayRequest {
                gateway_id,
                write: None,
            }
            .encode_to_vec()
        }
        "CreateJoinToken" => admin::CreateJoinTokenRequest {
            role: "operator".into(),
            id: "mallory".into(),
            ttl_ms: 60_000,
            ..Default::default()
        }
        .encode_to_vec(),
        "PutPolicy" if row.variant == "plain" => admin::PutPolicyRequest {
            policy_id: "plain-mon-1".into(),
            text: "@id(\"matrix-plain\")\npermit(principal == Ward::Device::\"mon-1\", \
                   action == Ward::Action::\"ConnectPlain\", resource);"
                .into(),
            write: None,
            ttl_ms: 60_000,
        }
        .encode_to_vec(),
        "PutPolicy" => admin::PutPolicyRequest {
            policy_id: "matrix".into(),
            text: "@id(\"matrix\")\npermit(principal is Ward::App, \
                   action == Ward::Action::\"ListKeys\", resource);"
                .into(),
            write: None,
            ttl_ms: 0,
        }
        .encode_to_vec(),
        "DeletePolicy" if row.variant == "plain" => admin::DeletePolicyRequest {
            policy_id: "plain-mon-1".into(),
            write: None,
        }
        .encode_to_vec(),
        "DeletePolicy" => admin::DeletePolicyRequest {
            policy_id: "matrix".into(),
            write: None,
        }
        .encode_to_vec(),
        "DescribePolicy" => admin::DescribePolicyRequest {
            policy_id: "matrix".into(),
        }
        .encode_to_vec(),
        "ExplainDecision" => admin::ExplainDecisionRequest {
            role: "app".into(),
            id: "reader".into(),
            action: "ListKeys".into(),
            ..Default::default()
        }
        .encode_to_vec(),
        "ListPolicies" | "ReadCensus" => Vec::new(),
        _ => unknown(row),
    }
}

fn other(row: &Row, holder: &Holder) -> Vec<u8> {
    let known = "mon-good".to_owned();
    match (method(row.path), row.variant) {
        ("GenerateRandom", _) => v1::GenerateRandomRequest { count: 16 }.encode_to_vec(),
        ("IssueCertificate", "own") => v1::IssueCertificateRequest {
            csr_der: holder.csr.clone().into(),
            ..Default::default()
        }
        .encode_to_vec(),
        ("ReportStoredCertificate", _) => Vec::new(),
        ("IssueCertificate", "device") => certificate("mon-spare"),
        ("IssueCertificate", "revoked-device") => certificate("mon-revoked"),
        ("DescribeDevice", _) => v1::DescribeDeviceRequest {
            device_id: known,
            read: None,
        }
        .encode_to_vec(),
        ("AnnounceGateway", _) => {
            // Callers that are no gateways send what would help them most.
            let role = if holder.who == Who::Edge {
                "edge"
            } else {
                "core"
            };
            let role = role.to_owned();
            let address = "127.0.0.1:3".to_owned();
            v1::AnnounceGatewayRequest {
                role,
                address,
                pid: 1,
                write: None,
            }
            .encode_to_vec()
        }
        ("AcknowledgeContainment", _) => acknowledgement(known),
        ("ReportRun", _) => run_report(),
        ("ReportArchive", _) => {
            let report = v1::ArchiveReport {
                session: vec![7; 16].into(),
                whole: true,
                ..Default::default()
            };
            let request = v1::ReportArchiveRequest {
                report: Some(report),
                ..Default::default()
            };
            request.encode_to_vec()
        }
        ("AnchorArchive", _) => ledger(),
        ("ReadAuditFile", _) => v1::ReadAuditFileRequest {
            name: "../tls/key.pem".into(),
            offset: 0,
        }
        .encode_to_vec(),
        ("Join", _) => v1::JoinRequest {
            token: "mine".into(),
            ..Default::default()
        }
        .encode_to_vec(),
        (
            "ListKeys" | "ListAliases" | "ListDevices" | "GetClusterStatus" | "Watch"
            | "RenewLease" | "ReportOrders" | "ListAuditFiles" | "ReadAuditAnchors"
            | "ReadArchiveAnchors" | "ListAuthorities" | "ReportLocalOrders",
            _,
        ) => Vec::new(),
        _ => unknown(row),
    }
}

fn ledger() -> Vec<u8> {
    let part = v1::LedgerPart {
        after: 0,
        head: vec![7; 32].into(),
        entries: vec![1; 64].into(),
    };
    v1::AnchorArchiveRequest {
        archive_id: vec![7; 16].into(),
        part: Some(part),
    }
    .encode_to_vec()
}

fn certificate(device: &str) -> Vec<u8> {
    let dir = tempfile::tempdir().unwrap();
    let csr = IdentityDir::new(dir.path()).create_csr().unwrap();
    let csr_der = csr.into();
    let device_id = device.to_owned();
    v1::IssueCertificateRequest {
        csr_der,
        device_id,
        write: None,
    }
    .encode_to_vec()
}

fn unknown(row: &Row) -> ! {
    panic!("{} is new: say how it is asked", row.path)
}

fn acknowledgement(device_id: String) -> Vec<u8> {
    v1::AcknowledgeContainmentRequest {
        device_id,
        epoch: 7,
        generation: 1,
        run_id: 1,
    }
    .encode_to_vec()
}

fn run_report() -> Vec<u8> {
    v1::ReportRunRequest {
        run_id: 1,
        revision: 7,
        was_recorded: false,
    }
    .encode_to_vec()
}
