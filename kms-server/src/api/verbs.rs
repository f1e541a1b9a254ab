//! Every verb of the API in one table: its messages, its [`Mode`] and its handler.
//!
//! A verb is added by a row here and a handler. Services with streams are written out where their
//! streams are (`crypto::batch`, `cluster::watch`, `backups`, `health`), and so are Join and Login,
//! whose callers have no identity. ADR 0049 says why the table is a macro.

use std::sync::Arc;

use prost::Message;
use tonic::transport::server::Router;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_server;
use ward_proto::{admin::v1 as admin, v1};

use crate::api::approval_draft::ApprovableRequest;
use crate::api::context::Api;
use crate::api::port_rules;
use crate::api::request::RequestContext;
use crate::api::verb_modes::{Mode, ServedBy, approvable, serve, services};
use crate::api::{
    access, approvals, audit, authorities, backup_guard, backups, cluster, crypto, destructions,
    devices, documents, gateways, identities, keys, logins, policies, quotas, rewraps, routes,
    seals, secrets,
};
use crate::limits::{BATCH_BYTES_MAX, REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX};

services! {
    v1::crypto_service_server::{CryptoService, CryptoServiceServer}, Unsealed, REQUEST_BYTES_MAX {
        encrypt(EncryptRequest) -> EncryptResponse: KeyUse = crypto::encrypt;
        decrypt(DecryptRequest) -> DecryptResponse: KeyUse = crypto::decrypt;
        re_encrypt(ReEncryptRequest) -> ReEncryptResponse: KeyUse = crypto::re_encrypt;
        generate_data_key(GenerateDataKeyRequest) -> GenerateDataKeyResponse:
            KeyUse = crypto::data_keys::generate_data_key;
        generate_data_key_without_plaintext(GenerateDataKeyWithoutPlaintextRequest)
            -> GenerateDataKeyWithoutPlaintextResponse:
            KeyUse = crypto::data_keys::generate_wrapped;
        unwrap_data_key(UnwrapDataKeyRequest) -> UnwrapDataKeyResponse:
            KeyUse = crypto::data_keys::unwrap_data_key;
        sign(SignRequest) -> SignResponse: KeyUse = crypto::signatures::sign;
        verify(VerifyRequest) -> VerifyResponse: KeyUse = crypto::signatures::verify;
        generate_mac(GenerateMacRequest) -> GenerateMacResponse:
            KeyUse = crypto::signatures::generate_mac;
        verify_mac(VerifyMacRequest) -> VerifyMacResponse: KeyUse = crypto::signatures::verify_mac;
        generate_random(GenerateRandomRequest) -> GenerateRandomResponse:
            KeyUse = crypto::data_keys::generate_random;
    }
    v1::key_service_server::{KeyService, KeyServiceServer}, Unsealed, REQUEST_BYTES_MAX {
        describe_key(DescribeKeyRequest) -> DescribeKeyResponse: Read = keys::reads::describe;
        list_keys(ListKeysRequest) -> ListKeysResponse: Read = keys::reads::list;
        get_public_key(GetPublicKeyRequest) -> GetPublicKeyResponse: Read = keys::reads::public_key;
        list_aliases(ListAliasesRequest) -> ListAliasesResponse: Read = keys::aliases::list;
    }
    v1::device_service_server::{DeviceService, DeviceServiceServer}, Unsealed, REQUEST_BYTES_MAX {
        describe_device(DescribeDeviceRequest) -> DescribeDeviceResponse:
            Read = devices::reads::describe;
        list_devices(ListDevicesRequest) -> ListDevicesResponse: Read = devices::reads::list;
    }
    v1::certificate_service_server::{CertificateService, CertificateServiceServer},
    Unsealed, REQUEST_BYTES_MAX {
        issue_certificate(IssueCertificateRequest) -> IssueCertificateResponse:
            Forward = identities::issue::issue;
        report_stored_certificate(ReportStoredCertificateRequest)
            -> ReportStoredCertificateResponse: Forward = identities::stored_certificate::report;
    }
    v1::cluster_service_server::{ClusterService, ClusterServiceServer},
    Unsealed, REQUEST_BYTES_MAX {
        get_cluster_status(GetClusterStatusRequest) -> GetClusterStatusResponse:
            Status = routes::cluster_status::with_routes;
        announce_gateway(AnnounceGatewayRequest) -> AnnounceGatewayResponse:
            Forward = cluster::announce_gateway::announce;
        list_authorities(ListAuthoritiesRequest) -> ListAuthoritiesResponse:
            Status = authorities::read::list;
    }
    v1::gateway_service_server::{GatewayService, GatewayServiceServer},
    Unsealed, REQUEST_BYTES_MAX {
        renew_lease(RenewLeaseRequest) -> RenewLeaseResponse: Read = gateways::containment::renew;
        acknowledge_containment(AcknowledgeContainmentRequest) -> AcknowledgeContainmentResponse:
            Forward = gateways::containment::acknowledge;
        anchor_archive(AnchorArchiveRequest) -> AnchorArchiveResponse:
            Forward = gateways::anchor::anchor;
        report_orders(ReportOrdersRequest) -> ReportOrdersResponse:
            Forward = gateways::orders::report;
        report_run(ReportRunRequest) -> ReportRunResponse: Forward = gateways::runs::report;
    }
    // Gateways report and rewrap much in one request.
    v1::rewrap_service_server::{RewrapService, RewrapServiceServer}, Unsealed, BATCH_BYTES_MAX {
        report_archive(ReportArchiveRequest) -> ReportArchiveResponse:
            Forward = rewraps::report::report;
        rewrap_data_keys(RewrapDataKeysRequest) -> RewrapDataKeysResponse:
            KeyUse = crypto::data_keys::rewrap;
    }
    v1::route_service_server::{RouteService, RouteServiceServer}, Unsealed, BATCH_BYTES_MAX {
        get_route_table(GetRouteTableRequest) -> GetRouteTableResponse:
            Read = routes::follow::table;
        report_routes(ReportRoutesRequest) -> ReportRoutesResponse:
            Forward = routes::follow::report;
        get_port_rules(GetPortRulesRequest) -> GetPortRulesResponse: Read = port_rules::get;
    }
    v1::document_service_server::{DocumentService, DocumentServiceServer},
    Unsealed, REQUEST_BYTES_MAX {
        list_documents(ListDocumentsRequest) -> ListDocumentsResponse: Read = documents::list;
    }
    v1::secret_service_server::{SecretService, SecretServiceServer}, Unsealed, REQUEST_BYTES_MAX {
        list_secrets(ListSecretsRequest) -> ListSecretsResponse: Read = secrets::list::list;
        read_secret(ReadSecretRequest) -> ReadSecretResponse: KeyUse = crypto::read_secret::read;
    }
    v1::access_service_server::{AccessService, AccessServiceServer}, Unsealed, REQUEST_BYTES_MAX {
        review_access(ReviewAccessRequest) -> ReviewAccessResponse: Read = access::review;
        record_view(RecordViewRequest) -> RecordViewResponse: Read = access::record_view;
        authorize_archive_listing(AuthorizeArchiveListingRequest)
            -> AuthorizeArchiveListingResponse: KeyUse = crypto::archive_listing::authorize;
        list_own_privileges(ListOwnPrivilegesRequest) -> ListOwnPrivilegesResponse:
            Read = access::own_privileges;
        list_refused_identities(ListRefusedIdentitiesRequest) -> ListRefusedIdentitiesResponse:
            Read = access::refused_identities;
    }
    v1::audit_service_server::{AuditService, AuditServiceServer}, Unsealed, REQUEST_BYTES_MAX {
        list_audit_files(ListAuditFilesRequest) -> ListAuditFilesResponse: Read = audit::list;
        read_audit_file(ReadAuditFileRequest) -> ReadAuditFileResponse: Read = audit::read;
        read_audit_anchors(ReadAuditAnchorsRequest) -> ReadAuditAnchorsResponse:
            Read = audit::anchors;
        read_archive_anchors(ReadArchiveAnchorsRequest) -> ReadArchiveAnchorsResponse:
            Read = audit::archives;
    }
    admin::key_admin_service_server::{KeyAdminService, KeyAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        create_key(CreateKeyRequest) -> CreateKeyResponse: Write = keys::create::create;
        create_typed_key(CreateTypedKeyRequest) -> CreateTypedKeyResponse:
            Write = keys::create::create_typed;
        rotate_key(RotateKeyRequest) -> RotateKeyResponse:
            Write = keys::changes::rotate;
        enable_key(EnableKeyRequest) -> EnableKeyResponse: Write = keys::changes::enable;
        disable_key(DisableKeyRequest) -> DisableKeyResponse: Write = keys::changes::disable;
        enable_key_version(EnableKeyVersionRequest) -> EnableKeyVersionResponse:
            Write = keys::changes::enable_version;
        disable_key_version(DisableKeyVersionRequest) -> DisableKeyVersionResponse:
            Write = keys::changes::disable_version;
        set_key_minimum(SetKeyMinimumRequest) -> SetKeyMinimumResponse:
            Write = keys::changes::set_minimum;
        set_key_labels(SetKeyLabelsRequest) -> SetKeyLabelsResponse:
            Write = keys::changes::set_labels;
        set_key_rotation(SetKeyRotationRequest) -> SetKeyRotationResponse:
            Write = keys::changes::set_rotation;
        get_import_parameters(GetImportParametersRequest) -> GetImportParametersResponse:
            Write = keys::import::parameters;
        import_key(ImportKeyRequest) -> ImportKeyResponse: Write = keys::import::import;
        put_alias(PutAliasRequest) -> PutAliasResponse: Write = keys::aliases::put;
        delete_alias(DeleteAliasRequest) -> DeleteAliasResponse: Write = keys::aliases::delete;
    }
    admin::device_admin_service_server::{DeviceAdminService, DeviceAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        enroll_device(EnrollDeviceRequest) -> EnrollDeviceResponse:
            Write = devices::changes::enroll;
        move_device(MoveDeviceRequest) -> MoveDeviceResponse: Write = devices::changes::move_to;
        update_device(UpdateDeviceRequest) -> UpdateDeviceResponse:
            Write = devices::lifecycle::update;
        retire_device(RetireDeviceRequest) -> RetireDeviceResponse:
            Write = devices::lifecycle::retire;
        contain_device(ContainDeviceRequest) -> ContainDeviceResponse:
            Write = devices::containment::contain, then devices::containment::wait_contained;
        release_device(ReleaseDeviceRequest) -> ReleaseDeviceResponse:
            Write = devices::containment::release;
        revoke_device(RevokeDeviceRequest) -> RevokeDeviceResponse:
            Write = devices::containment::revoke, then devices::containment::wait_revoked;
        set_offline_allowance(SetOfflineAllowanceRequest) -> SetOfflineAllowanceResponse:
            Write = devices::containment::set_allowance;
        describe_containment(DescribeContainmentRequest) -> DescribeContainmentResponse:
            Read = devices::containment::describe;
    }
    admin::gateway_admin_service_server::{GatewayAdminService, GatewayAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        revoke_gateway(RevokeGatewayRequest) -> RevokeGatewayResponse:
            Write = gateways::revoke::revoke;
        confirm_gateway_off(ConfirmGatewayOffRequest) -> ConfirmGatewayOffResponse:
            Write = gateways::revoke::confirm_off;
    }
    admin::token_admin_service_server::{TokenAdminService, TokenAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        create_join_token(CreateJoinTokenRequest) -> CreateJoinTokenResponse:
            Write = identities::create_token::create;
    }
    admin::identity_admin_service_server::{IdentityAdminService, IdentityAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        list_identities(ListIdentitiesRequest) -> ListIdentitiesResponse:
            Read = identities::manage::list;
        revoke_identity(RevokeIdentityRequest) -> RevokeIdentityResponse:
            Write = identities::manage::revoke;
        set_operator_roles(SetOperatorRolesRequest) -> SetOperatorRolesResponse:
            Write = identities::manage::set_roles;
        set_operator_end(SetOperatorEndRequest) -> SetOperatorEndResponse:
            Write = identities::operator_keys::set_end;
        declare_key_protection(DeclareKeyProtectionRequest) -> DeclareKeyProtectionResponse:
            Write = identities::operator_keys::declare_protection;
    }
    admin::login_admin_service_server::{LoginAdminService, LoginAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        set_login_provider(SetLoginProviderRequest) -> SetLoginProviderResponse:
            Write = logins::provider::set;
        describe_login_provider(DescribeLoginProviderRequest) -> DescribeLoginProviderResponse:
            Read = logins::provider::describe;
        delete_login_provider(DeleteLoginProviderRequest) -> DeleteLoginProviderResponse:
            Write = logins::provider::delete;
        list_logins(ListLoginsRequest) -> ListLoginsResponse: Read = logins::sessions::list;
        logout(LogoutRequest) -> LogoutResponse: Write = logins::sessions::log_out;
    }
    admin::route_admin_service_server::{RouteAdminService, RouteAdminServiceServer},
    Leader, BATCH_BYTES_MAX {
        change_routes(ChangeRoutesRequest) -> ChangeRoutesResponse: Write = routes::change::change;
        end_outdated_flows(EndOutdatedFlowsRequest) -> EndOutdatedFlowsResponse:
            Write = routes::change::end_outdated_flows;
        change_reverse_route(ChangeReverseRouteRequest) -> ChangeReverseRouteResponse:
            Write = routes::reverse_change::change;
        check_routes(CheckRoutesRequest) -> CheckRoutesResponse: Read = routes::change::check;
        list_routes(ListRoutesRequest) -> ListRoutesResponse: Read = routes::list::list;
    }
    admin::document_admin_service_server::{DocumentAdminService, DocumentAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        put_document(PutDocumentRequest) -> PutDocumentResponse: Write = documents::put;
        delete_document(DeleteDocumentRequest) -> DeleteDocumentResponse: Write = documents::delete;
    }
    admin::secret_admin_service_server::{SecretAdminService, SecretAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        put_secret(PutSecretRequest) -> PutSecretResponse:
            Write = secrets::changes::put;
        add_secret_version(AddSecretVersionRequest) -> AddSecretVersionResponse:
            Write = secrets::changes::add_version;
        generate_secret(GenerateSecretRequest) -> GenerateSecretResponse:
            Write = secrets::changes::generate;
        update_secret(UpdateSecretRequest) -> UpdateSecretResponse:
            Write = secrets::changes::update;
        delete_secret(DeleteSecretRequest) -> DeleteSecretResponse:
            Write = secrets::deletion::delete;
        delete_secret_versions(DeleteSecretVersionsRequest) -> DeleteSecretVersionsResponse:
            Write = secrets::deletion::delete_versions;
        undelete_secret(UndeleteSecretRequest) -> UndeleteSecretResponse:
            Write = secrets::deletion::undelete;
        erase_secret(EraseSecretRequest) -> EraseSecretResponse: Write = secrets::deletion::erase;
        configure_secret(ConfigureSecretRequest) -> ConfigureSecretResponse:
            Write = secrets::changes::configure;
    }
    admin::cluster_admin_service_server::{ClusterAdminService, ClusterAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        remove_node(RemoveNodeRequest) -> RemoveNodeResponse: Write = cluster::remove_node::remove;
        transfer_leadership(TransferLeadershipRequest) -> TransferLeadershipResponse:
            Task = cluster::transfer::transfer;
        set_archive_format(SetArchiveFormatRequest) -> SetArchiveFormatResponse:
            Write = cluster::archive_format::set;
    }
    admin::policy_admin_service_server::{PolicyAdminService, PolicyAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        put_policy(PutPolicyRequest) -> PutPolicyResponse: Write = policies::put;
        delete_policy(DeletePolicyRequest) -> DeletePolicyResponse: Write = policies::delete;
        list_policies(ListPoliciesRequest) -> ListPoliciesResponse: Read = policies::list;
        describe_policy(DescribePolicyRequest) -> DescribePolicyResponse: Read = policies::describe;
        explain_decision(ExplainDecisionRequest) -> ExplainDecisionResponse:
            Read = policies::explain;
    }
    admin::approval_admin_service_server::{ApprovalAdminService, ApprovalAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        list_approvals(ListApprovalsRequest) -> ListApprovalsResponse: Read = approvals::list;
        describe_approval(DescribeApprovalRequest) -> DescribeApprovalResponse:
            Read = approvals::describe;
        approve_request(ApproveRequestRequest) -> ApproveRequestResponse:
            Write = approvals::approve;
        reject_request(RejectRequestRequest) -> RejectRequestResponse: Write = approvals::reject;
    }
    admin::quota_admin_service_server::{QuotaAdminService, QuotaAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        put_quota(PutQuotaRequest) -> PutQuotaResponse: Write = quotas::put;
        list_quotas(ListQuotasRequest) -> ListQuotasResponse: Read = quotas::list;
        delete_quota(DeleteQuotaRequest) -> DeleteQuotaResponse: Write = quotas::delete;
    }
    admin::rewrap_admin_service_server::{RewrapAdminService, RewrapAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        start_rewrap(StartRewrapRequest) -> StartRewrapResponse: Write = rewraps::start;
        cancel_rewrap(CancelRewrapRequest) -> CancelRewrapResponse: Write = rewraps::cancel;
        read_census(ReadCensusRequest) -> ReadCensusResponse: Read = rewraps::census;
    }
    admin::seal_admin_service_server::{SealAdminService, SealAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        list_seals(ListSealsRequest) -> ListSealsResponse: Read = seals::read::list;
        add_seal(AddSealRequest) -> AddSealResponse: Write = seals::changes::add;
        prove_seal(ProveSealRequest) -> ProveSealResponse: Task = seals::changes::prove;
        remove_seal(RemoveSealRequest) -> RemoveSealResponse: Write = seals::changes::remove;
        rotate_key_ring(RotateKeyRingRequest) -> RotateKeyRingResponse:
            Write = seals::changes::rotate;
        seal_cluster(SealClusterRequest) -> SealClusterResponse: Write = seals::manual::seal;
        unseal_cluster(UnsealClusterRequest) -> UnsealClusterResponse:
            Write = seals::manual::unseal;
    }
    admin::backup_admin_service_server::{BackupAdminService, BackupAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        list_backups(ListBackupsRequest) -> ListBackupsResponse: Read = backups::list::list;
        confirm_backup(ConfirmBackupRequest) -> ConfirmBackupResponse:
            Write = backups::list::confirm;
        delete_backup(DeleteBackupRequest) -> DeleteBackupResponse: Write = backups::list::delete;
    }
    admin::destruction_admin_service_server::
    {DestructionAdminService, DestructionAdminServiceServer}, Leader, REQUEST_BYTES_MAX {
        schedule_destruction(ScheduleDestructionRequest) -> ScheduleDestructionResponse:
            Write = destructions::changes::schedule;
        cancel_destruction(CancelDestructionRequest) -> CancelDestructionResponse:
            Write = destructions::changes::cancel;
        describe_destructions(DescribeDestructionsRequest) -> DescribeDestructionsResponse:
            Read = destructions::status::describe;
    }
    admin::authority_admin_service_server::{AuthorityAdminService, AuthorityAdminServiceServer},
    Leader, REQUEST_BYTES_MAX {
        describe_authority_rotation(DescribeAuthorityRotationRequest)
            -> DescribeAuthorityRotationResponse: Read = authorities::read::describe;
        change_authority(ChangeAuthorityRequest) -> ChangeAuthorityResponse:
            Write = authorities::change::change, then backup_guard::wait_saved;
        create_authority_csr(CreateAuthorityCsrRequest) -> CreateAuthorityCsrResponse:
            Read = authorities::read::create_csr;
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
];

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
                "RevokeIdentity", "DeleteLoginProvider", "Logout"].contains(&self.name)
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
        assert_eq!(paths.len(), 137);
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
