//! Every verb of the API in one table: its request, its [`Mode`] and its handler.
//!
//! A verb is added by a row here and a handler. Services with streams are written out where their
//! streams are (`crypto::batch`, `cluster::watch`, `backups`, `health`, `reflection`), and so are
//! Join and Login, whose callers have no identity. ADR 0049 says why the table is a macro.

use std::sync::Arc;

use futures::FutureExt;
use prost::Message;
use tonic::Response;
use tonic_health::pb::health_server;
use tonic_reflection::pb::{v1 as reflection_v1, v1alpha as reflection_v1alpha};
use ward_proto::{Rpc, admin::v1 as admin, v1};

use crate::api::approval_draft::ApprovableRequest;
use crate::api::port_rules;
use crate::api::verb_modes::{Mode, ServedBy, approvable, serve, services};
use crate::api::verb_service::{self, Endpoint};
use crate::api::{
    access, approvals, audit, authorities, backup_guard, backups, cluster, crypto, destructions,
    devices, documents, gateways, identities, keys, kmip, logins, policies, quotas, register,
    rewraps, routes, seals, secrets,
};
use crate::limits::{BATCH_BYTES_MAX, REQUEST_BYTES_MAX};

services! {
    v1::crypto_service_server, Unsealed, REQUEST_BYTES_MAX {
        EncryptRequest: KeyUse = crypto::encrypt;
        DecryptRequest: KeyUse = crypto::decrypt;
        ReEncryptRequest: KeyUse = crypto::re_encrypt;
        GenerateDataKeyRequest: KeyUse = crypto::data_keys::generate_data_key;
        GenerateDataKeyWithoutPlaintextRequest: KeyUse = crypto::data_keys::generate_wrapped;
        UnwrapDataKeyRequest: KeyUse = crypto::data_keys::unwrap_data_key;
        SignRequest: KeyUse = crypto::signatures::sign;
        VerifyRequest: KeyUse = crypto::signatures::verify;
        GenerateMacRequest: KeyUse = crypto::signatures::generate_mac;
        VerifyMacRequest: KeyUse = crypto::signatures::verify_mac;
        GenerateRandomRequest: KeyUse = crypto::data_keys::generate_random;
    }

    v1::key_service_server, Unsealed, REQUEST_BYTES_MAX {
        DescribeKeyRequest: Read = keys::reads::describe;
        ListKeysRequest: Read = keys::reads::list;
        GetPublicKeyRequest: Read = keys::reads::public_key;
        ListAliasesRequest: Read = keys::aliases::list;
    }

    v1::device_service_server, Unsealed, REQUEST_BYTES_MAX {
        DescribeDeviceRequest: Read = devices::reads::describe;
        ListDevicesRequest: Read = devices::reads::list;
    }

    v1::certificate_service_server, Unsealed, REQUEST_BYTES_MAX {
        IssueCertificateRequest: Forward = identities::issue::issue;
        ReportStoredCertificateRequest: Forward = identities::stored_certificate::report;
    }

    v1::cluster_service_server, Unsealed, REQUEST_BYTES_MAX {
        GetClusterStatusRequest: Status = routes::cluster_status::with_routes;
        AnnounceGatewayRequest: Forward = cluster::announce_gateway::announce;
        ListAuthoritiesRequest: Status = authorities::read::list;
    }

    v1::gateway_service_server, Unsealed, REQUEST_BYTES_MAX {
        RenewLeaseRequest: Read = gateways::containment::renew;
        AcknowledgeContainmentRequest: Forward = gateways::containment::acknowledge;
        AnchorArchiveRequest: Forward = gateways::anchor::anchor;
        ReportOrdersRequest: Forward = gateways::orders::report;
        ReportRunRequest: Forward = gateways::runs::report;
        ReportLocalOrdersRequest: Forward = gateways::local_orders::report;
    }

    // Gateways report and rewrap much in one request.
    v1::rewrap_service_server, Unsealed, BATCH_BYTES_MAX {
        ReportArchiveRequest: Forward = rewraps::report::report;
        RewrapDataKeysRequest: KeyUse = crypto::data_keys::rewrap;
    }

    v1::route_service_server, Unsealed, BATCH_BYTES_MAX {
        GetRouteTableRequest: Read = routes::follow::table;
        ReportRoutesRequest: Forward = routes::follow::report;
        GetPortRulesRequest: Read = port_rules::get;
        ReportSettingsRequest: Forward = gateways::settings::report;
        ReportDeliveryRequest: Read = gateways::delivery::report;
    }

    v1::document_service_server, Unsealed, REQUEST_BYTES_MAX {
        ListDocumentsRequest: Read = documents::list;
    }

    v1::secret_service_server, Unsealed, REQUEST_BYTES_MAX {
        ListSecretsRequest: Read = secrets::list::list;
        ReadSecretRequest: KeyUse = crypto::read_secret::read;
    }

    v1::kmip_service_server, Unsealed, REQUEST_BYTES_MAX {
        AdmitKmipClientRequest: Read = kmip::locate::admit;
        ReadKmipObjectRequest: KeyUse = crypto::read_kmip::read;
        LocateKmipObjectsRequest: Read = kmip::locate::locate;
        ListKmipObjectsRequest: Read = kmip::describe::list;
    }

    v1::access_service_server, Unsealed, REQUEST_BYTES_MAX {
        ReviewAccessRequest: Read = access::review;
        RecordViewRequest: Read = access::record_view;
        AuthorizeArchiveListingRequest: KeyUse = crypto::archive_listing::authorize;
        ListOwnPrivilegesRequest: Read = access::own_privileges;
        ListRefusedIdentitiesRequest: Read = access::refused_identities;
    }

    v1::audit_service_server, Unsealed, REQUEST_BYTES_MAX {
        ListAuditFilesRequest: Read = audit::list;
        ReadAuditFileRequest: Read = audit::read;
        ReadAuditAnchorsRequest: Read = audit::anchors;
        ReadArchiveAnchorsRequest: Read = audit::archives;
    }

    admin::key_admin_service_server, Leader, REQUEST_BYTES_MAX {
        CreateKeyRequest: Write = keys::create::create;
        CreateTypedKeyRequest: Write = keys::create::create_typed;
        RotateKeyRequest: Write = keys::changes::rotate;
        EnableKeyRequest: Write = keys::changes::enable;
        DisableKeyRequest: Write = keys::changes::disable;
        EnableKeyVersionRequest: Write = keys::changes::enable_version;
        DisableKeyVersionRequest: Write = keys::changes::disable_version;
        SetKeyMinimumRequest: Write = keys::changes::set_minimum;
        SetKeyLabelsRequest: Write = keys::changes::set_labels;
        SetKeyRotationRequest: Write = keys::changes::set_rotation;
        GetImportParametersRequest: Write = keys::import::parameters;
        ImportKeyRequest: Write = keys::import::import;
        PutAliasRequest: Write = keys::aliases::put;
        DeleteAliasRequest: Write = keys::aliases::delete;
    }

    admin::device_admin_service_server, Leader, REQUEST_BYTES_MAX {
        EnrollDeviceRequest: Write = devices::changes::enroll;
        MoveDeviceRequest: Write = devices::changes::move_to;
        UpdateDeviceRequest: Write = devices::lifecycle::update;
        RetireDeviceRequest: Write = devices::lifecycle::retire;
        ContainDeviceRequest:
            Write = devices::containment::contain, then devices::containment::wait_contained;
        ReleaseDeviceRequest: Write = devices::containment::release;
        RevokeDeviceRequest:
            Write = devices::containment::revoke, then devices::containment::wait_revoked;
        SetOfflineAllowanceRequest: Write = devices::allowances::set;
        SetDefaultAllowanceRequest: Write = devices::allowances::set_default;
        DescribeContainmentRequest: Read = devices::containment::describe;
    }

    admin::gateway_admin_service_server, Leader, REQUEST_BYTES_MAX {
        RevokeGatewayRequest: Write = gateways::revoke::revoke;
        ConfirmGatewayOffRequest: Write = gateways::revoke::confirm_off;
        PreviewCutOffRequest: Read = gateways::revoke::preview;
    }

    admin::token_admin_service_server, Leader, REQUEST_BYTES_MAX {
        CreateJoinTokenRequest: Write = identities::create_token::create;
    }

    admin::identity_admin_service_server, Leader, REQUEST_BYTES_MAX {
        ListIdentitiesRequest: Read = identities::manage::list;
        RevokeIdentityRequest: Write = identities::manage::revoke;
        SetOperatorRolesRequest: Write = identities::manage::set_roles;
        SetOperatorEndRequest: Write = identities::operator_keys::set_end;
        DeclareKeyProtectionRequest: Write = identities::operator_keys::declare_protection;
    }

    admin::login_admin_service_server, Leader, REQUEST_BYTES_MAX {
        SetLoginProviderRequest: Write = logins::provider::set;
        DescribeLoginProviderRequest: Read = logins::provider::describe;
        DeleteLoginProviderRequest: Write = logins::provider::delete;
        ListLoginsRequest: Read = logins::sessions::list;
        LogoutRequest: Write = logins::sessions::log_out;
        CreateConsoleLinkRequest: Write = logins::links::create;
        UseConsoleLinkRequest: Write = logins::links::open_session;
        RevokeConsoleLinksRequest: Write = logins::links::revoke;
    }

    admin::route_admin_service_server, Leader, BATCH_BYTES_MAX {
        ChangeRoutesRequest: Write = routes::change::change;
        EndOutdatedFlowsRequest: Write = routes::change::end_outdated_flows;
        ChangeReverseRouteRequest: Write = routes::reverse_change::change;
        CheckRoutesRequest: Read = routes::change::check;
        CheckServiceRequest: Read = routes::service_check::check;
        ListRoutesRequest: Read = routes::list::list;
        ListFileRoutesRequest: Read = routes::files::list;
    }

    admin::document_admin_service_server, Leader, REQUEST_BYTES_MAX {
        PutDocumentRequest: Write = documents::put;
        DeleteDocumentRequest: Write = documents::delete;
    }

    admin::secret_admin_service_server, Leader, REQUEST_BYTES_MAX {
        PutSecretRequest: Write = secrets::changes::put;
        AddSecretVersionRequest: Write = secrets::changes::add_version;
        GenerateSecretRequest: Write = secrets::changes::generate;
        UpdateSecretRequest: Write = secrets::changes::update;
        DeleteSecretRequest: Write = secrets::deletion::delete;
        DeleteSecretVersionsRequest: Write = secrets::deletion::delete_versions;
        UndeleteSecretRequest: Write = secrets::deletion::undelete;
        EraseSecretRequest: Write = secrets::deletion::erase;
        ConfigureSecretRequest: Write = secrets::changes::configure;
    }

    admin::kmip_admin_service_server, Leader, REQUEST_BYTES_MAX {
        CreateKmipObjectRequest: Write = kmip::objects::create;
        ChangeKmipObjectsRequest: Write = kmip::objects::change;
        DestroyKmipObjectRequest: Write = kmip::objects::destroy;
        RecordKmipUseRequest: Write = kmip::objects::record_use;
        FollowKmipRequest: KeyUse = crypto::read_kmip::follow;
        DescribeKmipRequest: Read = kmip::describe::describe;
        PutKmipClientRequest: Write = kmip::settings::put_client;
        RevokeKmipClientRequest: Write = kmip::settings::revoke_client;
        SetKmipQuotaRequest: Write = kmip::settings::set_quota;
        SetKmipCertificateRequest: Write = kmip::certificate::set;
        HideKmipObjectsRequest: Write = kmip::deletion::hide;
        UndeleteKmipObjectsRequest: Write = kmip::deletion::undelete;
        EraseKmipObjectsRequest: Write = kmip::deletion::erase;
    }

    admin::cluster_admin_service_server, Leader, REQUEST_BYTES_MAX {
        RemoveNodeRequest: Write = cluster::remove_node::remove;
        TransferLeadershipRequest: Task = cluster::transfer::transfer;
        SetArchiveFormatRequest: Write = cluster::archive_format::set;
    }

    admin::policy_admin_service_server, Leader, REQUEST_BYTES_MAX {
        PutPolicyRequest: Write = policies::put;
        DeletePolicyRequest: Write = policies::delete;
        ListPoliciesRequest: Read = policies::list;
        DescribePolicyRequest: Read = policies::describe;
        ExplainDecisionRequest: Read = policies::explain;
    }

    admin::approval_admin_service_server, Leader, REQUEST_BYTES_MAX {
        ListApprovalsRequest: Read = approvals::list;
        DescribeApprovalRequest: Read = approvals::describe;
        ApproveRequestRequest: Write = approvals::approve;
        RejectRequestRequest: Write = approvals::reject;
    }

    admin::quota_admin_service_server, Leader, REQUEST_BYTES_MAX {
        PutQuotaRequest: Write = quotas::put;
        ListQuotasRequest: Read = quotas::list;
        DeleteQuotaRequest: Write = quotas::delete;
    }

    admin::rewrap_admin_service_server, Leader, REQUEST_BYTES_MAX {
        StartRewrapRequest: Write = rewraps::start;
        CancelRewrapRequest: Write = rewraps::cancel;
        ReadCensusRequest: Read = rewraps::census;
    }

    admin::register_admin_service_server, Leader, REQUEST_BYTES_MAX {
        ReadRegisterRequest: Read = register::read::read;
        SetHoldRequest: Write = register::changes::set_hold;
        ReleaseHoldRequest: Write = register::changes::release_hold;
        DeclareArchiveLostRequest: Write = register::changes::declare_lost;
        ApplyRetentionRequest: Write = register::changes::apply_retention;
    }

    admin::seal_admin_service_server, Leader, REQUEST_BYTES_MAX {
        ListSealsRequest: Read = seals::read::list;
        AddSealRequest: Write = seals::changes::add;
        ProveSealRequest: Task = seals::changes::prove;
        RemoveSealRequest: Write = seals::changes::remove;
        RotateKeyRingRequest: Write = seals::changes::rotate;
        SealClusterRequest: Write = seals::manual::seal;
        UnsealClusterRequest: Write = seals::manual::unseal;
    }

    admin::backup_admin_service_server, Leader, REQUEST_BYTES_MAX {
        ListBackupsRequest: Read = backups::list::list;
        ConfirmBackupRequest: Write = backups::list::confirm;
        DeleteBackupRequest: Write = backups::list::delete;
    }

    admin::destruction_admin_service_server, Leader, REQUEST_BYTES_MAX {
        ScheduleDestructionRequest: Write = destructions::changes::schedule;
        CancelDestructionRequest: Write = destructions::changes::cancel;
        DescribeDestructionsRequest: Read = destructions::status::describe;
    }

    admin::authority_admin_service_server, Leader, REQUEST_BYTES_MAX {
        DescribeAuthorityRotationRequest: Read = authorities::read::describe;
        ChangeAuthorityRequest: Write = authorities::change::change, then backup_guard::wait_saved;
        CreateAuthorityCsrRequest: Read = authorities::read::create_csr;
    }
}

/// The services that are written out.
const WRITTEN_OUT: &[Service] = &[
    Service {
        name: v1::batch_service_server::SERVICE_NAME,
        verbs: &[written_out("Batch"), written_out("UseKeys")],
    },
    Service {
        name: v1::watch_service_server::SERVICE_NAME,
        verbs: &[written_out("Watch")],
    },
    // A node without a quorum sends what it has; the handler checks the rest.
    Service {
        name: admin::backup_service_server::SERVICE_NAME,
        verbs: &[Verb {
            served_by: ServedBy::Anywhere,
            ..written_out("SaveBackup")
        }],
    },
    Service {
        name: v1::join_service_server::SERVICE_NAME,
        verbs: &[written_out("Join")],
    },
    Service {
        name: v1::login_service_server::SERVICE_NAME,
        verbs: &[written_out("DescribeLogin"), written_out("Login")],
    },
    Service {
        name: health_server::SERVICE_NAME,
        verbs: &[
            Verb {
                method: "Check",
                served_by: ServedBy::Anywhere,
                ..written_out("CheckHealth")
            },
            Verb {
                method: "Watch",
                served_by: ServedBy::Anywhere,
                ..written_out("WatchHealth")
            },
        ],
    },
    Service {
        name: reflection_v1::server_reflection_server::SERVICE_NAME,
        verbs: REFLECTION,
    },
    Service {
        name: reflection_v1alpha::server_reflection_server::SERVICE_NAME,
        verbs: REFLECTION,
    },
];

const REFLECTION: &[Verb] = &[Verb {
    served_by: ServedBy::Anywhere,
    ..written_out("ServerReflectionInfo")
}];

struct Service {
    /// `package.Service`.
    name: &'static str,
    verbs: &'static [Verb],
}

/// One RPC of the contract. There are few, so labels made of their names are few, whatever a caller
/// sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Verb {
    method: &'static str,
    /// In logs, metrics and audit records.
    pub(crate) name: &'static str,
    pub(crate) served_by: ServedBy,
    pub(crate) mode: Mode,
}

impl Verb {
    /// The verb of a gRPC path, `/package.Service/Method`.
    pub(crate) fn of_path(path: &str) -> Option<Self> {
        let (service, method) = path.strip_prefix('/')?.split_once('/')?;
        let mut verbs = service_of(service)?.verbs.iter();
        verbs.find(|verb| verb.method == method).copied()
    }

    /// Whether the verb of this name is an operator's write.
    pub(crate) fn is_write(name: &str) -> bool {
        let mut verbs = SERVICES.iter().flat_map(|service| service.verbs);
        verbs.any(|verb| verb.mode == Mode::Write && verb.name == name)
    }

    /// Whether operators may use it while the cluster is sealed by hand: to find out what happened,
    /// to replace seals, and to unseal with an approval. None of these uses a key.
    pub(crate) fn is_served_while_sealed(self) -> bool {
        const SERVED: [&str; 4] = [
            admin::seal_admin_service_server::SERVICE_NAME,
            admin::backup_admin_service_server::SERVICE_NAME,
            admin::approval_admin_service_server::SERVICE_NAME,
            v1::audit_service_server::SERVICE_NAME,
        ];
        let mut services = SERVED.into_iter().filter_map(service_of);
        services.any(|service| service.verbs.contains(&self))
            || self.renews_certificates()
            // Whatever made the operator seal must be removable before keys are used again.
            || ["DisableKey", "RevokeGateway", "RevokeDevice", "ContainDevice", "CancelDestruction",
                "PutPolicy", "DeletePolicy", "ListPolicies", "DescribePolicy", "ListIdentities",
                "RevokeIdentity", "DeleteLoginProvider", "Logout", "PreviewCutOff",
                "RevokeConsoleLinks", "RevokeKmipClient", "DescribeKmip"]
                .contains(&self.name)
    }

    /// Whether a caller whose certificate has expired may use it.
    pub(crate) fn renews_certificates(self) -> bool {
        self.name == "IssueCertificate"
    }
}

/// Which nodes serve a service of the API's listener, by its name `package.Service`: all that serve
/// any of its verbs. None for an unknown service.
pub(crate) fn service_served_by(name: &str) -> Option<ServedBy> {
    let for_joiners = [
        v1::join_service_server::SERVICE_NAME,
        v1::login_service_server::SERVICE_NAME,
    ];
    let service = service_of(name).filter(|it| !for_joiners.contains(&it.name))?;
    service.verbs.iter().map(|verb| verb.served_by).min()
}

/// The names of the services of the API's listener.
pub(crate) fn service_names() -> impl Iterator<Item = &'static str> {
    let names = SERVICES.iter().chain(WRITTEN_OUT).map(|it| it.name);
    names.filter(|name| service_served_by(name).is_some())
}

fn service_of(name: &str) -> Option<&'static Service> {
    let mut services = SERVICES.iter().chain(WRITTEN_OUT);
    services.find(|service| service.name == name)
}

/// The verb of a request: `Decrypt` of `DecryptRequest`.
const fn verb_name(request: &'static str) -> &'static str {
    request.split_at(request.len() - "Request".len()).0
}

const fn written_out(name: &'static str) -> Verb {
    Verb {
        method: name,
        name,
        served_by: ServedBy::Unsealed,
        mode: Mode::WrittenOut,
    }
}

#[cfg(test)]
mod tests {
    use prost_reflect::DescriptorPool;

    use super::*;

    /// Nodes call each other on a listener of their own, which has no verbs.
    fn is_for_peers(path: &str) -> bool {
        path.starts_with("/ward.peer.")
    }

    // A verb of the contract that is missing here would be refused as unknown.
    #[test]
    fn every_rpc_of_the_contract_is_a_verb() {
        let paths: Vec<_> = ward_proto::RPCS
            .iter()
            .filter(|it| !is_for_peers(it))
            .collect();
        for path in &paths {
            let verb = Verb::of_path(path).unwrap_or_else(|| panic!("{path} is no verb"));
            assert!(path.ends_with(&format!("/{}", verb.name)), "{path}");
        }
        assert_eq!(paths.len(), 169);
    }

    // In another mode, a caller that gives up could leave a write without an audit record.
    #[test]
    fn operators_requests_with_write_options_are_writes_and_no_others() {
        let pool = DescriptorPool::decode(ward_proto::DESCRIPTORS).unwrap();
        let services = pool
            .services()
            .filter(|it| it.package_name() == "ward.admin.v1");
        for method in services.flat_map(|service| service.methods().collect::<Vec<_>>()) {
            let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
            let has_options = method.input().get_field_by_name("write").is_some();
            let is_write = Verb::of_path(&path).unwrap().mode == Mode::Write;
            assert_eq!(is_write, has_options, "{path}");
        }
    }

    #[test]
    fn the_verbs_of_the_health_service_have_names_of_their_own() {
        let name = |path| Verb::of_path(path).map(|verb| verb.name);
        assert_eq!(name("/grpc.health.v1.Health/Check"), Some("CheckHealth"));
        assert_eq!(name("/grpc.health.v1.Health/Watch"), Some("WatchHealth"));
        assert_eq!(name("/ward.v1.WatchService/Watch"), Some("Watch"));
    }

    #[test]
    fn a_service_is_served_where_any_of_its_verbs_is() {
        for (name, served_by) in [
            ("ward.v1.CryptoService", Some(ServedBy::Unsealed)),
            ("ward.v1.ClusterService", Some(ServedBy::Anywhere)),
            ("ward.admin.v1.KeyAdminService", Some(ServedBy::Leader)),
            ("ward.v1.JoinService", None),
            ("/ward.v1.CryptoService", None),
            ("", None),
        ] {
            assert_eq!(service_served_by(name), served_by, "{name}");
        }
    }
}
