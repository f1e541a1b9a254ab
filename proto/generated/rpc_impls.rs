impl Rpc for crate::v1::DescribeKeyRequest {
const PATH: &'static str = "/ward.v1.KeyService/DescribeKey";
type Response = crate::v1::DescribeKeyResponse;
fn read_options(&mut self) -> Option<&mut Option<ReadOptions>> {
Some(&mut self.read)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListKeysRequest {
const PATH: &'static str = "/ward.v1.KeyService/ListKeys";
type Response = crate::v1::ListKeysResponse;
fn read_options(&mut self) -> Option<&mut Option<ReadOptions>> {
Some(&mut self.read)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListAliasesRequest {
const PATH: &'static str = "/ward.v1.KeyService/ListAliases";
type Response = crate::v1::ListAliasesResponse;
fn read_options(&mut self) -> Option<&mut Option<ReadOptions>> {
Some(&mut self.read)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::GetPublicKeyRequest {
const PATH: &'static str = "/ward.v1.KeyService/GetPublicKey";
type Response = crate::v1::GetPublicKeyResponse;
fn read_options(&mut self) -> Option<&mut Option<ReadOptions>> {
Some(&mut self.read)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::EncryptRequest {
const PATH: &'static str = "/ward.v1.CryptoService/Encrypt";
type Response = crate::v1::EncryptResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::DecryptRequest {
const PATH: &'static str = "/ward.v1.CryptoService/Decrypt";
type Response = crate::v1::DecryptResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReEncryptRequest {
const PATH: &'static str = "/ward.v1.CryptoService/ReEncrypt";
type Response = crate::v1::ReEncryptResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::GenerateDataKeyRequest {
const PATH: &'static str = "/ward.v1.CryptoService/GenerateDataKey";
type Response = crate::v1::GenerateDataKeyResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::GenerateDataKeyWithoutPlaintextRequest {
const PATH: &'static str = "/ward.v1.CryptoService/GenerateDataKeyWithoutPlaintext";
type Response = crate::v1::GenerateDataKeyWithoutPlaintextResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::UnwrapDataKeyRequest {
const PATH: &'static str = "/ward.v1.CryptoService/UnwrapDataKey";
type Response = crate::v1::UnwrapDataKeyResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::SignRequest {
const PATH: &'static str = "/ward.v1.CryptoService/Sign";
type Response = crate::v1::SignResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::VerifyRequest {
const PATH: &'static str = "/ward.v1.CryptoService/Verify";
type Response = crate::v1::VerifyResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::GenerateMacRequest {
const PATH: &'static str = "/ward.v1.CryptoService/GenerateMac";
type Response = crate::v1::GenerateMacResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::VerifyMacRequest {
const PATH: &'static str = "/ward.v1.CryptoService/VerifyMac";
type Response = crate::v1::VerifyMacResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::GenerateRandomRequest {
const PATH: &'static str = "/ward.v1.CryptoService/GenerateRandom";
type Response = crate::v1::GenerateRandomResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::BatchRequest {
const PATH: &'static str = "/ward.v1.BatchService/Batch";
type Response = crate::v1::BatchResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::DescribeDeviceRequest {
const PATH: &'static str = "/ward.v1.DeviceService/DescribeDevice";
type Response = crate::v1::DescribeDeviceResponse;
fn read_options(&mut self) -> Option<&mut Option<ReadOptions>> {
Some(&mut self.read)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListDevicesRequest {
const PATH: &'static str = "/ward.v1.DeviceService/ListDevices";
type Response = crate::v1::ListDevicesResponse;
fn read_options(&mut self) -> Option<&mut Option<ReadOptions>> {
Some(&mut self.read)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::IssueCertificateRequest {
const PATH: &'static str = "/ward.v1.CertificateService/IssueCertificate";
type Response = crate::v1::IssueCertificateResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReportStoredCertificateRequest {
const PATH: &'static str = "/ward.v1.CertificateService/ReportStoredCertificate";
type Response = crate::v1::ReportStoredCertificateResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::JoinRequest {
const PATH: &'static str = "/ward.v1.JoinService/Join";
type Response = crate::v1::JoinResponse;
}
impl Rpc for crate::v1::GetClusterStatusRequest {
const PATH: &'static str = "/ward.v1.ClusterService/GetClusterStatus";
type Response = crate::v1::GetClusterStatusResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::AnnounceGatewayRequest {
const PATH: &'static str = "/ward.v1.ClusterService/AnnounceGateway";
type Response = crate::v1::AnnounceGatewayResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListAuthoritiesRequest {
const PATH: &'static str = "/ward.v1.ClusterService/ListAuthorities";
type Response = crate::v1::ListAuthoritiesResponse;
}
impl Rpc for crate::v1::RenewLeaseRequest {
const PATH: &'static str = "/ward.v1.GatewayService/RenewLease";
type Response = crate::v1::RenewLeaseResponse;
}
impl Rpc for crate::v1::AcknowledgeContainmentRequest {
const PATH: &'static str = "/ward.v1.GatewayService/AcknowledgeContainment";
type Response = crate::v1::AcknowledgeContainmentResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::AnchorArchiveRequest {
const PATH: &'static str = "/ward.v1.GatewayService/AnchorArchive";
type Response = crate::v1::AnchorArchiveResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReportOrdersRequest {
const PATH: &'static str = "/ward.v1.GatewayService/ReportOrders";
type Response = crate::v1::ReportOrdersResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReportRunRequest {
const PATH: &'static str = "/ward.v1.GatewayService/ReportRun";
type Response = crate::v1::ReportRunResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReportLocalOrdersRequest {
const PATH: &'static str = "/ward.v1.GatewayService/ReportLocalOrders";
type Response = crate::v1::ReportLocalOrdersResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReportArchiveRequest {
const PATH: &'static str = "/ward.v1.RewrapService/ReportArchive";
type Response = crate::v1::ReportArchiveResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::RewrapDataKeysRequest {
const PATH: &'static str = "/ward.v1.RewrapService/RewrapDataKeys";
type Response = crate::v1::RewrapDataKeysResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListAuditFilesRequest {
const PATH: &'static str = "/ward.v1.AuditService/ListAuditFiles";
type Response = crate::v1::ListAuditFilesResponse;
}
impl Rpc for crate::v1::ReadAuditFileRequest {
const PATH: &'static str = "/ward.v1.AuditService/ReadAuditFile";
type Response = crate::v1::ReadAuditFileResponse;
}
impl Rpc for crate::v1::ReadAuditAnchorsRequest {
const PATH: &'static str = "/ward.v1.AuditService/ReadAuditAnchors";
type Response = crate::v1::ReadAuditAnchorsResponse;
}
impl Rpc for crate::v1::ReadArchiveAnchorsRequest {
const PATH: &'static str = "/ward.v1.AuditService/ReadArchiveAnchors";
type Response = crate::v1::ReadArchiveAnchorsResponse;
}
impl Rpc for crate::v1::GetRouteTableRequest {
const PATH: &'static str = "/ward.v1.RouteService/GetRouteTable";
type Response = crate::v1::GetRouteTableResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReportRoutesRequest {
const PATH: &'static str = "/ward.v1.RouteService/ReportRoutes";
type Response = crate::v1::ReportRoutesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::GetPortRulesRequest {
const PATH: &'static str = "/ward.v1.RouteService/GetPortRules";
type Response = crate::v1::GetPortRulesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReportSettingsRequest {
const PATH: &'static str = "/ward.v1.RouteService/ReportSettings";
type Response = crate::v1::ReportSettingsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReportDeliveryRequest {
const PATH: &'static str = "/ward.v1.RouteService/ReportDelivery";
type Response = crate::v1::ReportDeliveryResponse;
}
impl Rpc for crate::v1::ListDocumentsRequest {
const PATH: &'static str = "/ward.v1.DocumentService/ListDocuments";
type Response = crate::v1::ListDocumentsResponse;
fn read_options(&mut self) -> Option<&mut Option<ReadOptions>> {
Some(&mut self.read)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReviewAccessRequest {
const PATH: &'static str = "/ward.v1.AccessService/ReviewAccess";
type Response = crate::v1::ReviewAccessResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::RecordViewRequest {
const PATH: &'static str = "/ward.v1.AccessService/RecordView";
type Response = crate::v1::RecordViewResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::AuthorizeArchiveListingRequest {
const PATH: &'static str = "/ward.v1.AccessService/AuthorizeArchiveListing";
type Response = crate::v1::AuthorizeArchiveListingResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListOwnPrivilegesRequest {
const PATH: &'static str = "/ward.v1.AccessService/ListOwnPrivileges";
type Response = crate::v1::ListOwnPrivilegesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListRefusedIdentitiesRequest {
const PATH: &'static str = "/ward.v1.AccessService/ListRefusedIdentities";
type Response = crate::v1::ListRefusedIdentitiesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListSecretsRequest {
const PATH: &'static str = "/ward.v1.SecretService/ListSecrets";
type Response = crate::v1::ListSecretsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReadSecretRequest {
const PATH: &'static str = "/ward.v1.SecretService/ReadSecret";
type Response = crate::v1::ReadSecretResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::DescribeLoginRequest {
const PATH: &'static str = "/ward.v1.LoginService/DescribeLogin";
type Response = crate::v1::DescribeLoginResponse;
}
impl Rpc for crate::v1::LoginRequest {
const PATH: &'static str = "/ward.v1.LoginService/Login";
type Response = crate::v1::LoginResponse;
}
impl Rpc for crate::v1::AdmitKmipClientRequest {
const PATH: &'static str = "/ward.v1.KmipService/AdmitKmipClient";
type Response = crate::v1::AdmitKmipClientResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ReadKmipObjectRequest {
const PATH: &'static str = "/ward.v1.KmipService/ReadKmipObject";
type Response = crate::v1::ReadKmipObjectResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::LocateKmipObjectsRequest {
const PATH: &'static str = "/ward.v1.KmipService/LocateKmipObjects";
type Response = crate::v1::LocateKmipObjectsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::v1::ListKmipObjectsRequest {
const PATH: &'static str = "/ward.v1.KmipService/ListKmipObjects";
type Response = crate::v1::ListKmipObjectsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CreateKeyRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/CreateKey";
type Response = crate::admin::v1::CreateKeyResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CreateTypedKeyRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/CreateTypedKey";
type Response = crate::admin::v1::CreateTypedKeyResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RotateKeyRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/RotateKey";
type Response = crate::admin::v1::RotateKeyResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::EnableKeyRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/EnableKey";
type Response = crate::admin::v1::EnableKeyResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DisableKeyRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/DisableKey";
type Response = crate::admin::v1::DisableKeyResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::EnableKeyVersionRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/EnableKeyVersion";
type Response = crate::admin::v1::EnableKeyVersionResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DisableKeyVersionRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/DisableKeyVersion";
type Response = crate::admin::v1::DisableKeyVersionResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetKeyMinimumRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/SetKeyMinimum";
type Response = crate::admin::v1::SetKeyMinimumResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetKeyLabelsRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/SetKeyLabels";
type Response = crate::admin::v1::SetKeyLabelsResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetKeyRotationRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/SetKeyRotation";
type Response = crate::admin::v1::SetKeyRotationResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::GetImportParametersRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/GetImportParameters";
type Response = crate::admin::v1::GetImportParametersResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ImportKeyRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/ImportKey";
type Response = crate::admin::v1::ImportKeyResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::PutAliasRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/PutAlias";
type Response = crate::admin::v1::PutAliasResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeleteAliasRequest {
const PATH: &'static str = "/ward.admin.v1.KeyAdminService/DeleteAlias";
type Response = crate::admin::v1::DeleteAliasResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::EnrollDeviceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/EnrollDevice";
type Response = crate::admin::v1::EnrollDeviceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::MoveDeviceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/MoveDevice";
type Response = crate::admin::v1::MoveDeviceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::UpdateDeviceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/UpdateDevice";
type Response = crate::admin::v1::UpdateDeviceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RetireDeviceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/RetireDevice";
type Response = crate::admin::v1::RetireDeviceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ContainDeviceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/ContainDevice";
type Response = crate::admin::v1::ContainDeviceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ReleaseDeviceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/ReleaseDevice";
type Response = crate::admin::v1::ReleaseDeviceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RevokeDeviceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/RevokeDevice";
type Response = crate::admin::v1::RevokeDeviceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetOfflineAllowanceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/SetOfflineAllowance";
type Response = crate::admin::v1::SetOfflineAllowanceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetDefaultAllowanceRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/SetDefaultAllowance";
type Response = crate::admin::v1::SetDefaultAllowanceResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DescribeContainmentRequest {
const PATH: &'static str = "/ward.admin.v1.DeviceAdminService/DescribeContainment";
type Response = crate::admin::v1::DescribeContainmentResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CreateJoinTokenRequest {
const PATH: &'static str = "/ward.admin.v1.TokenAdminService/CreateJoinToken";
type Response = crate::admin::v1::CreateJoinTokenResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RevokeGatewayRequest {
const PATH: &'static str = "/ward.admin.v1.GatewayAdminService/RevokeGateway";
type Response = crate::admin::v1::RevokeGatewayResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ConfirmGatewayOffRequest {
const PATH: &'static str = "/ward.admin.v1.GatewayAdminService/ConfirmGatewayOff";
type Response = crate::admin::v1::ConfirmGatewayOffResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::PreviewCutOffRequest {
const PATH: &'static str = "/ward.admin.v1.GatewayAdminService/PreviewCutOff";
type Response = crate::admin::v1::PreviewCutOffResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RemoveNodeRequest {
const PATH: &'static str = "/ward.admin.v1.ClusterAdminService/RemoveNode";
type Response = crate::admin::v1::RemoveNodeResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::TransferLeadershipRequest {
const PATH: &'static str = "/ward.admin.v1.ClusterAdminService/TransferLeadership";
type Response = crate::admin::v1::TransferLeadershipResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetArchiveFormatRequest {
const PATH: &'static str = "/ward.admin.v1.ClusterAdminService/SetArchiveFormat";
type Response = crate::admin::v1::SetArchiveFormatResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::PutPolicyRequest {
const PATH: &'static str = "/ward.admin.v1.PolicyAdminService/PutPolicy";
type Response = crate::admin::v1::PutPolicyResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeletePolicyRequest {
const PATH: &'static str = "/ward.admin.v1.PolicyAdminService/DeletePolicy";
type Response = crate::admin::v1::DeletePolicyResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ListPoliciesRequest {
const PATH: &'static str = "/ward.admin.v1.PolicyAdminService/ListPolicies";
type Response = crate::admin::v1::ListPoliciesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DescribePolicyRequest {
const PATH: &'static str = "/ward.admin.v1.PolicyAdminService/DescribePolicy";
type Response = crate::admin::v1::DescribePolicyResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ExplainDecisionRequest {
const PATH: &'static str = "/ward.admin.v1.PolicyAdminService/ExplainDecision";
type Response = crate::admin::v1::ExplainDecisionResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::PutQuotaRequest {
const PATH: &'static str = "/ward.admin.v1.QuotaAdminService/PutQuota";
type Response = crate::admin::v1::PutQuotaResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ListQuotasRequest {
const PATH: &'static str = "/ward.admin.v1.QuotaAdminService/ListQuotas";
type Response = crate::admin::v1::ListQuotasResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeleteQuotaRequest {
const PATH: &'static str = "/ward.admin.v1.QuotaAdminService/DeleteQuota";
type Response = crate::admin::v1::DeleteQuotaResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ListApprovalsRequest {
const PATH: &'static str = "/ward.admin.v1.ApprovalAdminService/ListApprovals";
type Response = crate::admin::v1::ListApprovalsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DescribeApprovalRequest {
const PATH: &'static str = "/ward.admin.v1.ApprovalAdminService/DescribeApproval";
type Response = crate::admin::v1::DescribeApprovalResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ApproveRequestRequest {
const PATH: &'static str = "/ward.admin.v1.ApprovalAdminService/ApproveRequest";
type Response = crate::admin::v1::ApproveRequestResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RejectRequestRequest {
const PATH: &'static str = "/ward.admin.v1.ApprovalAdminService/RejectRequest";
type Response = crate::admin::v1::RejectRequestResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::StartRewrapRequest {
const PATH: &'static str = "/ward.admin.v1.RewrapAdminService/StartRewrap";
type Response = crate::admin::v1::StartRewrapResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CancelRewrapRequest {
const PATH: &'static str = "/ward.admin.v1.RewrapAdminService/CancelRewrap";
type Response = crate::admin::v1::CancelRewrapResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ReadCensusRequest {
const PATH: &'static str = "/ward.admin.v1.RewrapAdminService/ReadCensus";
type Response = crate::admin::v1::ReadCensusResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ListSealsRequest {
const PATH: &'static str = "/ward.admin.v1.SealAdminService/ListSeals";
type Response = crate::admin::v1::ListSealsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::AddSealRequest {
const PATH: &'static str = "/ward.admin.v1.SealAdminService/AddSeal";
type Response = crate::admin::v1::AddSealResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ProveSealRequest {
const PATH: &'static str = "/ward.admin.v1.SealAdminService/ProveSeal";
type Response = crate::admin::v1::ProveSealResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RemoveSealRequest {
const PATH: &'static str = "/ward.admin.v1.SealAdminService/RemoveSeal";
type Response = crate::admin::v1::RemoveSealResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RotateKeyRingRequest {
const PATH: &'static str = "/ward.admin.v1.SealAdminService/RotateKeyRing";
type Response = crate::admin::v1::RotateKeyRingResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SealClusterRequest {
const PATH: &'static str = "/ward.admin.v1.SealAdminService/SealCluster";
type Response = crate::admin::v1::SealClusterResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::UnsealClusterRequest {
const PATH: &'static str = "/ward.admin.v1.SealAdminService/UnsealCluster";
type Response = crate::admin::v1::UnsealClusterResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ListBackupsRequest {
const PATH: &'static str = "/ward.admin.v1.BackupAdminService/ListBackups";
type Response = crate::admin::v1::ListBackupsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ConfirmBackupRequest {
const PATH: &'static str = "/ward.admin.v1.BackupAdminService/ConfirmBackup";
type Response = crate::admin::v1::ConfirmBackupResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeleteBackupRequest {
const PATH: &'static str = "/ward.admin.v1.BackupAdminService/DeleteBackup";
type Response = crate::admin::v1::DeleteBackupResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ScheduleDestructionRequest {
const PATH: &'static str = "/ward.admin.v1.DestructionAdminService/ScheduleDestruction";
type Response = crate::admin::v1::ScheduleDestructionResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CancelDestructionRequest {
const PATH: &'static str = "/ward.admin.v1.DestructionAdminService/CancelDestruction";
type Response = crate::admin::v1::CancelDestructionResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DescribeDestructionsRequest {
const PATH: &'static str = "/ward.admin.v1.DestructionAdminService/DescribeDestructions";
type Response = crate::admin::v1::DescribeDestructionsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ChangeRoutesRequest {
const PATH: &'static str = "/ward.admin.v1.RouteAdminService/ChangeRoutes";
type Response = crate::admin::v1::ChangeRoutesResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CheckRoutesRequest {
const PATH: &'static str = "/ward.admin.v1.RouteAdminService/CheckRoutes";
type Response = crate::admin::v1::CheckRoutesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ListRoutesRequest {
const PATH: &'static str = "/ward.admin.v1.RouteAdminService/ListRoutes";
type Response = crate::admin::v1::ListRoutesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ListFileRoutesRequest {
const PATH: &'static str = "/ward.admin.v1.RouteAdminService/ListFileRoutes";
type Response = crate::admin::v1::ListFileRoutesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::EndOutdatedFlowsRequest {
const PATH: &'static str = "/ward.admin.v1.RouteAdminService/EndOutdatedFlows";
type Response = crate::admin::v1::EndOutdatedFlowsResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ChangeReverseRouteRequest {
const PATH: &'static str = "/ward.admin.v1.RouteAdminService/ChangeReverseRoute";
type Response = crate::admin::v1::ChangeReverseRouteResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CheckServiceRequest {
const PATH: &'static str = "/ward.admin.v1.RouteAdminService/CheckService";
type Response = crate::admin::v1::CheckServiceResponse;
}
impl Rpc for crate::admin::v1::ListIdentitiesRequest {
const PATH: &'static str = "/ward.admin.v1.IdentityAdminService/ListIdentities";
type Response = crate::admin::v1::ListIdentitiesResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RevokeIdentityRequest {
const PATH: &'static str = "/ward.admin.v1.IdentityAdminService/RevokeIdentity";
type Response = crate::admin::v1::RevokeIdentityResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetOperatorRolesRequest {
const PATH: &'static str = "/ward.admin.v1.IdentityAdminService/SetOperatorRoles";
type Response = crate::admin::v1::SetOperatorRolesResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetOperatorEndRequest {
const PATH: &'static str = "/ward.admin.v1.IdentityAdminService/SetOperatorEnd";
type Response = crate::admin::v1::SetOperatorEndResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeclareKeyProtectionRequest {
const PATH: &'static str = "/ward.admin.v1.IdentityAdminService/DeclareKeyProtection";
type Response = crate::admin::v1::DeclareKeyProtectionResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::PutDocumentRequest {
const PATH: &'static str = "/ward.admin.v1.DocumentAdminService/PutDocument";
type Response = crate::admin::v1::PutDocumentResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeleteDocumentRequest {
const PATH: &'static str = "/ward.admin.v1.DocumentAdminService/DeleteDocument";
type Response = crate::admin::v1::DeleteDocumentResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::PutSecretRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/PutSecret";
type Response = crate::admin::v1::PutSecretResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::AddSecretVersionRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/AddSecretVersion";
type Response = crate::admin::v1::AddSecretVersionResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::GenerateSecretRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/GenerateSecret";
type Response = crate::admin::v1::GenerateSecretResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::UpdateSecretRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/UpdateSecret";
type Response = crate::admin::v1::UpdateSecretResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeleteSecretRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/DeleteSecret";
type Response = crate::admin::v1::DeleteSecretResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeleteSecretVersionsRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/DeleteSecretVersions";
type Response = crate::admin::v1::DeleteSecretVersionsResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::UndeleteSecretRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/UndeleteSecret";
type Response = crate::admin::v1::UndeleteSecretResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::EraseSecretRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/EraseSecret";
type Response = crate::admin::v1::EraseSecretResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ConfigureSecretRequest {
const PATH: &'static str = "/ward.admin.v1.SecretAdminService/ConfigureSecret";
type Response = crate::admin::v1::ConfigureSecretResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetLoginProviderRequest {
const PATH: &'static str = "/ward.admin.v1.LoginAdminService/SetLoginProvider";
type Response = crate::admin::v1::SetLoginProviderResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DescribeLoginProviderRequest {
const PATH: &'static str = "/ward.admin.v1.LoginAdminService/DescribeLoginProvider";
type Response = crate::admin::v1::DescribeLoginProviderResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeleteLoginProviderRequest {
const PATH: &'static str = "/ward.admin.v1.LoginAdminService/DeleteLoginProvider";
type Response = crate::admin::v1::DeleteLoginProviderResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ListLoginsRequest {
const PATH: &'static str = "/ward.admin.v1.LoginAdminService/ListLogins";
type Response = crate::admin::v1::ListLoginsResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::LogoutRequest {
const PATH: &'static str = "/ward.admin.v1.LoginAdminService/Logout";
type Response = crate::admin::v1::LogoutResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CreateConsoleLinkRequest {
const PATH: &'static str = "/ward.admin.v1.LoginAdminService/CreateConsoleLink";
type Response = crate::admin::v1::CreateConsoleLinkResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::UseConsoleLinkRequest {
const PATH: &'static str = "/ward.admin.v1.LoginAdminService/UseConsoleLink";
type Response = crate::admin::v1::UseConsoleLinkResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RevokeConsoleLinksRequest {
const PATH: &'static str = "/ward.admin.v1.LoginAdminService/RevokeConsoleLinks";
type Response = crate::admin::v1::RevokeConsoleLinksResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DescribeAuthorityRotationRequest {
const PATH: &'static str = "/ward.admin.v1.AuthorityAdminService/DescribeAuthorityRotation";
type Response = crate::admin::v1::DescribeAuthorityRotationResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ChangeAuthorityRequest {
const PATH: &'static str = "/ward.admin.v1.AuthorityAdminService/ChangeAuthority";
type Response = crate::admin::v1::ChangeAuthorityResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CreateAuthorityCsrRequest {
const PATH: &'static str = "/ward.admin.v1.AuthorityAdminService/CreateAuthorityCsr";
type Response = crate::admin::v1::CreateAuthorityCsrResponse;
}
impl Rpc for crate::admin::v1::ReadRegisterRequest {
const PATH: &'static str = "/ward.admin.v1.RegisterAdminService/ReadRegister";
type Response = crate::admin::v1::ReadRegisterResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetHoldRequest {
const PATH: &'static str = "/ward.admin.v1.RegisterAdminService/SetHold";
type Response = crate::admin::v1::SetHoldResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ReleaseHoldRequest {
const PATH: &'static str = "/ward.admin.v1.RegisterAdminService/ReleaseHold";
type Response = crate::admin::v1::ReleaseHoldResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DeclareArchiveLostRequest {
const PATH: &'static str = "/ward.admin.v1.RegisterAdminService/DeclareArchiveLost";
type Response = crate::admin::v1::DeclareArchiveLostResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ApplyRetentionRequest {
const PATH: &'static str = "/ward.admin.v1.RegisterAdminService/ApplyRetention";
type Response = crate::admin::v1::ApplyRetentionResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::CreateKmipObjectRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/CreateKmipObject";
type Response = crate::admin::v1::CreateKmipObjectResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::ChangeKmipObjectsRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/ChangeKmipObjects";
type Response = crate::admin::v1::ChangeKmipObjectsResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DestroyKmipObjectRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/DestroyKmipObject";
type Response = crate::admin::v1::DestroyKmipObjectResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RecordKmipUseRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/RecordKmipUse";
type Response = crate::admin::v1::RecordKmipUseResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::FollowKmipRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/FollowKmip";
type Response = crate::admin::v1::FollowKmipResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::DescribeKmipRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/DescribeKmip";
type Response = crate::admin::v1::DescribeKmipResponse;
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::PutKmipClientRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/PutKmipClient";
type Response = crate::admin::v1::PutKmipClientResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::RevokeKmipClientRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/RevokeKmipClient";
type Response = crate::admin::v1::RevokeKmipClientResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetKmipQuotaRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/SetKmipQuota";
type Response = crate::admin::v1::SetKmipQuotaResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::SetKmipCertificateRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/SetKmipCertificate";
type Response = crate::admin::v1::SetKmipCertificateResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::HideKmipObjectsRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/HideKmipObjects";
type Response = crate::admin::v1::HideKmipObjectsResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::UndeleteKmipObjectsRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/UndeleteKmipObjects";
type Response = crate::admin::v1::UndeleteKmipObjectsResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
impl Rpc for crate::admin::v1::EraseKmipObjectsRequest {
const PATH: &'static str = "/ward.admin.v1.KmipAdminService/EraseKmipObjects";
type Response = crate::admin::v1::EraseKmipObjectsResponse;
fn write_options(&mut self) -> Option<&mut Option<WriteOptions>> {
Some(&mut self.write)
}
fn applied(response: &Self::Response) -> Option<Applied> {
response.applied
}
}
