//! Older models that programs may construct or destructure: they get no field.

use kms_client::model::{
    Alias, Approval, ApprovalRequest, AuditFile, CacheLimits, Census, ClusterHealth, ClusterStatus,
    Containment, ContainmentReport, CreatedJoinToken, DataKey, DataKeys, Decrypted, Device,
    DeviceChange, Encrypted, EntryStatus, GatewayHealth, GatewayRewrap, GatewayStatus,
    ImportParameters, IssuedCertificate, Key, KeyCensus, KeyChange, KeyRotation, KeyVersionInfo,
    KnownArchive, KnownIdentity, Lease, Mac, NodeStatus, PendingGateway, Quota, Quotas, Rewrap,
    RouteList, RoutesChanged, RoutesChecked, Transfer, UnwrappedDataKey, VersionCensus, WatchEvent,
    WrappedDataKey, WrappedDataKeys,
};

fn approval(it: Approval) {
    let Approval {
        id: _,
        proposer: _,
        message: _,
        resource: _,
        request_sha256: _,
        target_revision: _,
        expires_ms: _,
        approver: _,
    } = it;
}
fn approval_request(it: ApprovalRequest) {
    let ApprovalRequest {
        approval: _,
        request: _,
        cluster_id: _,
    } = it;
}
fn audit_file(it: AuditFile) {
    let AuditFile { name: _, bytes: _ } = it;
}
fn cluster_health(it: ClusterHealth) {
    let ClusterHealth {
        healthy: _,
        failure_tolerance: _,
        steady_needed: _,
        told_by: _,
    } = it;
}
fn cluster_status(it: ClusterStatus) {
    let ClusterStatus {
        cluster_id: _,
        leader: _,
        nodes: _,
        gateways: _,
        served_by: _,
        applied_index: _,
        health: _,
        format_version: _,
    } = it;
}
fn gateway_status(it: GatewayStatus) {
    let GatewayStatus {
        id: _,
        role: _,
        address: _,
        pid: _,
        announced_ms: _,
    } = it;
}
fn node_status(it: NodeStatus) {
    let NodeStatus {
        id: _,
        api_address: _,
        role: _,
        sealed: _,
        applied_index: _,
        pid: _,
        join_address: _,
        voter: _,
        ailments: _,
        last_contact: _,
        lag_entries: _,
        steady: _,
        format_known: _,
    } = it;
}
fn transfer(it: Transfer) {
    let Transfer {
        former: _,
        leader: _,
    } = it;
}
fn cache_limits(it: CacheLimits) {
    let CacheLimits {
        max_age: _,
        max_objects: _,
        max_bytes: _,
    } = it;
}
fn data_key(it: DataKey) {
    let DataKey {
        id: _,
        secret: _,
        wrapped: _,
        context: _,
    } = it;
}
fn data_keys(it: DataKeys) {
    let DataKeys {
        keys: _,
        key_id: _,
        key_version: _,
        limits: _,
    } = it;
}
fn unwrapped_data_key(it: UnwrappedDataKey) {
    let UnwrappedDataKey {
        id: _,
        secret: _,
        key_id: _,
        key_version: _,
        limits: _,
    } = it;
}
fn wrapped_data_key(it: WrappedDataKey) {
    let WrappedDataKey {
        id: _,
        wrapped: _,
        context: _,
    } = it;
}
fn wrapped_data_keys(it: WrappedDataKeys) {
    let WrappedDataKeys {
        keys: _,
        key_id: _,
        key_version: _,
    } = it;
}
fn containment(it: Containment) {
    let Containment {
        level: _,
        services: _,
        epoch: _,
        ordered_ms: _,
        by: _,
        case_id: _,
        settled: _,
    } = it;
}
fn containment_report(it: ContainmentReport) {
    let ContainmentReport {
        device: _,
        pending: _,
    } = it;
}
fn device(it: Device) {
    let Device {
        id: _,
        inventory: _,
        state: _,
        key_id: _,
        gateway: _,
        enrolled_ms: _,
        revision: _,
        containment: _,
        offline_allowance: _,
    } = it;
}
fn device_change(it: DeviceChange) {
    let DeviceChange {
        device_id: _,
        state: _,
        containment: _,
        offline_allowance: _,
        revision: _,
        gateway: _,
    } = it;
}
fn lease(it: Lease) {
    let Lease {
        index: _,
        sent_at: _,
        duration: _,
    } = it;
}
fn pending_gateway(it: PendingGateway) {
    let PendingGateway {
        gateway_id: _,
        remaining: _,
    } = it;
}
fn gateway_health(it: GatewayHealth) {
    let GatewayHealth {
        gateway_id: _,
        last_contact: _,
        lease: _,
        condition: _,
    } = it;
}
fn created_join_token(it: CreatedJoinToken) {
    let CreatedJoinToken {
        token: _,
        expires_ms: _,
    } = it;
}
fn issued_certificate(it: IssuedCertificate) {
    let IssuedCertificate {
        certificate: _,
        ca: _,
        not_after_ms: _,
    } = it;
}
fn known_identity(it: KnownIdentity) {
    let KnownIdentity {
        role: _,
        id: _,
        revoked: _,
        operator_roles: _,
        issued_ms: _,
        not_after_ms: _,
    } = it;
}
fn import_parameters(it: ImportParameters) {
    let ImportParameters {
        import_id: _,
        cluster_id: _,
        public_key: _,
        name: _,
        key_type: _,
        expires_ms: _,
    } = it;
}
fn alias(it: Alias) {
    let Alias {
        name: _,
        key_id: _,
        key_name: _,
        revision: _,
    } = it;
}
fn decrypted(it: Decrypted) {
    let Decrypted {
        plaintext: _,
        key_id: _,
        key_version: _,
    } = it;
}
fn encrypted(it: Encrypted) {
    let Encrypted {
        blob: _,
        key_id: _,
        key_version: _,
    } = it;
}
fn key(it: Key) {
    let Key {
        id: _,
        name: _,
        key_type: _,
        state: _,
        primary_version: _,
        minimum_encrypt: _,
        minimum_decrypt: _,
        labels: _,
        aliases: _,
        rotation: _,
        imported: _,
        versions: _,
        revision: _,
        epoch: _,
    } = it;
}
fn key_rotation(it: KeyRotation) {
    let KeyRotation {
        period: _,
        due_ms: _,
    } = it;
}
fn key_version_info(it: KeyVersionInfo) {
    let KeyVersionInfo {
        version: _,
        state: _,
        created_ms: _,
    } = it;
}
fn quota(it: Quota) {
    let Quota {
        role: _,
        id: _,
        limits: _,
        revision: _,
    } = it;
}
fn quotas(it: Quotas) {
    let Quotas {
        quotas: _,
        nodes: _,
    } = it;
}
fn census(it: Census) {
    let Census {
        keys: _,
        archives: _,
        now_ms: _,
    } = it;
}
fn gateway_rewrap(it: GatewayRewrap) {
    let GatewayRewrap {
        gateway_id: _,
        heard: _,
        done: _,
        left: _,
        leased: _,
        cursor: _,
        failed: _,
        reason: _,
    } = it;
}
fn key_census(it: KeyCensus) {
    let KeyCensus {
        key_id: _,
        name: _,
        state: _,
        primary_version: _,
        versions: _,
        rewrap: _,
    } = it;
}
fn known_archive(it: KnownArchive) {
    let KnownArchive {
        gateway_id: _,
        serves: _,
        reported_ms: _,
        whole: _,
        damaged: _,
    } = it;
}
fn rewrap(it: Rewrap) {
    let Rewrap {
        number: _,
        target: _,
        rate: _,
        state: _,
        started_ms: _,
        ended_ms: _,
        by: _,
        gateways: _,
    } = it;
}
fn version_census(it: VersionCensus) {
    let VersionCensus {
        version: _,
        state: _,
        term: _,
        data_keys: _,
        at_most: _,
        gateways: _,
    } = it;
}
fn entry_status(it: EntryStatus) {
    let EntryStatus {
        revision: _,
        changed_ms: _,
        changed_by: _,
        pending: _,
        errors: _,
    } = it;
}
fn route_list(it: RouteList) {
    let RouteList {
        routes: _,
        services: _,
        gateways: _,
    } = it;
}
fn routes_changed(it: RoutesChanged) {
    let RoutesChanged {
        revision: _,
        enrolled: _,
    } = it;
}
fn routes_checked(it: RoutesChecked) {
    let RoutesChecked {
        errors: _,
        new_devices: _,
    } = it;
}
fn mac(it: Mac) {
    let Mac {
        bytes: _,
        key_id: _,
        key_version: _,
    } = it;
}
fn key_change(it: KeyChange) {
    let KeyChange {
        key_id: _,
        name: _,
        state: _,
        primary_version: _,
        epoch: _,
    } = it;
}
fn watch_event(it: WatchEvent) {
    let WatchEvent {
        applied_index: _,
        kind: _,
        flow_policies: _,
    } = it;
}
