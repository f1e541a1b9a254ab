//! What may be written to the log: a table of all commands, and a file for each noun. A new command
//! is a row at the end of the table, and a struct with its `apply` in the file of its noun.
//!
//! The leader decides everything that is random, secret or depends on a clock before: a command has
//! finished ciphertext. `apply` is deterministic and total: it reads the [`Index`], returns an
//! [`Outcome`] or a [`Refusal`], and never fails.
//!
//! [`Index`]: crate::Index
//! [`Outcome`]: crate::Outcome
//! [`Refusal`]: crate::Refusal

mod allowances;
mod app_hosts;
pub mod approvals;
mod archive_end;
mod archive_register;
mod archives;
mod audit;
mod authorities;
mod backups;
mod bindings;
mod cluster;
pub(crate) mod console_links;
mod containment;
mod destructions;
mod device_lifecycle;
mod devices;
mod documents;
mod gateway_revocation;
mod gateways;
pub(crate) mod groups;
mod holds;
mod identities;
pub(crate) mod imports;
mod incarnations;
mod invitations;
mod key_names;
mod key_ring;
mod keys;
pub(crate) mod kmip_deletion;
mod kmip_draft;
mod kmip_objects;
mod kmip_settings;
mod linked_login;
mod local_orders;
mod login;
mod login_provider;
mod operator_keys;
mod orders;
mod plain_text;
pub(crate) mod policies;
mod quotas;
mod renewals;
mod reverse_records;
mod reverse_routes;
mod revision;
mod revoked_subjects;
mod roles;
mod routes;
mod routes_revision;
mod runs;
mod sealed;
mod secret_changes;
mod secret_draft;
pub(crate) mod secret_expiry;
mod secrets;
mod sessions;
mod statements;
mod unarchived;
#[macro_use]
mod table;
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
mod time;
mod urgency;

pub use allowances::{SetDefaultAllowance, SetOfflineAllowance};
pub use approvals::{ApproveRequest, Approved, RejectRequest, RequestApproval};
pub use archive_end::ReportArchiveEnd;
pub use archive_register::{
    AdoptArchive, DeclareArchiveLost, RegisterArchive, ReportAdoptedArchive, SetSchedule,
};
pub use archives::{
    AnchorArchive, CancelRewrap, ReportArchive, ReportedKey, ReportedRewrap, StartRewrap,
};
pub use archives::{REPORT_KEYS_MAX, REPORT_RANGES_MAX};
pub use audit::{AnchorAudit, AuditHead};
pub use authorities::{AuthorityChange, CancelRotation, ChangeAuthority};
pub use backups::{AnnounceBackup, ChangeBackups};
#[cfg(feature = "rehearse-upgrade")]
pub use cluster::Rehearsal;
pub use cluster::{FirstIdentity, Genesis, RaiseFormat, RemoveNode, SetArchiveFormat};
pub use console_links::{CreateConsoleLink, RevokeConsoleLinks, UseConsoleLink};
pub use containment::SERVICES_MAX;
pub use containment::{
    AcknowledgeContainment, OrderContainment, SettleContainment, TightenContainment,
};
pub use destructions::{
    AdvanceDestruction, DestructionStep, KeyUse, RecordKeyUses, ScheduleDestruction, ScheduleLoss,
};
pub use device_lifecycle::{RetireDevice, UpdateDevice};
pub use devices::{EnrollDevice, MoveDevice, ReenrollDevice};
pub use documents::WriteDocument;
pub use gateway_revocation::RevokeGateway;
pub use gateways::{AnnounceGateway, ForgetGateway};
pub use holds::{ReleaseHolds, SetHold};
pub use identities::TokenClaim;
pub use identities::{ConsumeJoinToken, CreateJoinToken, NodeJoin, RecordCertificate};
pub use imports::{CreateImport, ImportKey};
pub use incarnations::EndReplacedHosts;
pub use invitations::{
    InviteBound, InviteGateway, InviteMember, InviteOperator, InviteOperatorUntil, RevokeIdentity,
};
pub use key_names::{DeleteAlias, PutAlias, SetKeyLabels};
pub use key_names::{check_delete, check_put};
pub use key_ring::{AdvanceRotation, ChangeKeyRing, Rewrapped, SetManualSeal, StagedTerm};
pub use keys::{
    CreateKey, CreateTypedKey, RotateKey, RotateSigningKey, SetKeyMinimum, SetKeyRotation,
    SetKeyState, SetVersionState,
};
pub use kmip_deletion::{ChangeKmipDeletion, DeletionStep, NameConflict};
pub use kmip_objects::{
    ChangeKmipObjects, ContentChange, CreateKmipObject, DestroyKmipObject, RecordKmipUse,
};
pub use kmip_settings::{PutKmipClient, RevokeKmipClient, SetKmipCertificate, SetKmipQuota};
pub use linked_login::LinkedLogin;
pub use local_orders::RecordLocalOrders;
pub use login::Login;
pub use login_provider::{DeleteLoginProvider, SetLoginProvider};
pub use operator_keys::{DeclareKeyProtection, SetOperatorEnd};
pub use orders::{AdoptOrders, EndedGateway};
pub use policies::{DeletePolicy, PutEndingPolicy, PutPolicy};
pub use quotas::{DeleteQuota, PutQuota};
pub use renewals::RecordStoredCertificate;
pub use reverse_routes::ChangeReverseRoute;
pub use roles::SetOperatorRoles;
pub use routes::{
    ChangeRoutes, ChangedEntry, EndOutdatedFlows, ReportRouteProgress, ReportRoutes, ReportSettings,
};
pub use runs::{AcknowledgeByRun, ConfirmSingleHost, RecordRun};
pub use secret_changes::{ChangeSecret, SecretChange, SettingsChange};
pub use secret_expiry::ExpireSecretVersions;
pub use secrets::{DeleteSecret, PutSecret, UpdateSecret};
pub use sessions::{Logout, check_approver};
pub use statements::{ConfirmHostOff, SettleAtOneEnd, SettleByStatement};
use table::{none, urgent, waits};
pub use time::SetTimeBack;
pub use unarchived::SetUnarchivedSince;

// A row: number in the log and name in logs and metrics, command, format of the state that brought
// it, whether it waits for space on a full disk, and the revision of what it changes. No row may
// move or be removed: logs have their order.
commands! {
    0 genesis: Genesis(Box<Genesis>), 5, waits, none;
    /// Makes a key with its first version.
    1 create_key: CreateKey(CreateKey), 5, waits, |it, index| revision::key_named(index, &it.name);
    /// Makes a new primary version.
    2 rotate_key: RotateKey(RotateKey), 5, waits, |it, index| revision::key(index, &it.key_id);
    /// Enables or disables a key.
    3 set_key_state: SetKeyState(SetKeyState), 5, urgent,
        |it, index| revision::key(index, &it.key_id);
    /// Enrols a device with its key.
    4 enroll_device: EnrollDevice(EnrollDevice), 5, waits,
        |it, index| u64::from(index.device(&it.device_id).is_some());
    /// Stores the hash of a join token.
    5 create_join_token: CreateJoinToken(CreateJoinToken), 5, waits,
        |it, index| revision::identity(index, it.role, &it.id);
    /// Turns a join token into an identity.
    6 consume_join_token: ConsumeJoinToken(ConsumeJoinToken), 5, waits, none;
    /// Records the public key of a certificate before it is handed out.
    7 record_certificate: RecordCertificate(RecordCertificate), 5, urgency::is_certificate, none;
    /// Records where a gateway is.
    8 announce_gateway: AnnounceGateway(AnnounceGateway), 5, waits, none;
    /// Writes or replaces a policy.
    9 put_policy: PutPolicy(PutPolicy), 5, waits, |it, index| index.policy_revision(&it.policy_id);
    /// Orders how far a device is contained.
    10 order_containment: OrderContainment(OrderContainment), 5, urgent,
        |it, index| revision::order(index, &it.device_id);
    /// Sets a device's offline allowance.
    11 set_offline_allowance: SetOfflineAllowance(SetOfflineAllowance), 5, urgent,
        |it, index| revision::order(index, &it.device_id);
    /// Records that a gateway executed an order.
    12 acknowledge_containment: AcknowledgeContainment(AcknowledgeContainment), 5, urgent, none;
    /// Records that an order waits for no gateway.
    13 settle_containment: SettleContainment(SettleContainment), 5, urgent, none;
    14 revoke_gateway: RevokeGateway(RevokeGateway), 5, urgent, none;
    /// Deletes the record of a revoked gateway.
    15 forget_gateway: ForgetGateway(ForgetGateway), 5, urgent, none;
    /// Records the heads of audit logs.
    16 anchor_audit: AnchorAudit(AnchorAudit), 5, waits, none;
    /// Removes a node from the cluster permanently.
    17 remove_node: RemoveNode(RemoveNode), 5, urgent, none;
    /// Raises the version of everything stored.
    18 raise_format: RaiseFormat(RaiseFormat), 5, waits, none;
    /// Makes a key of another type than AES-256-GCM.
    19 create_typed_key: CreateTypedKey(CreateTypedKey), 5, waits,
        |it, index| revision::key_named(index, &it.key.name);
    /// Makes a new primary version of a key that signs.
    20 rotate_signing_key: RotateSigningKey(RotateSigningKey), 5, waits,
        |it, index| revision::key(index, &it.rotation.key_id);
    /// Enables or disables one version of a key.
    21 set_version_state: SetVersionState(SetVersionState), 5, urgent,
        |it, index| revision::key(index, &it.key_id);
    /// Sets the lowest versions of a key that may be used.
    22 set_key_minimum: SetKeyMinimum(SetKeyMinimum), 5, waits,
        |it, index| revision::key(index, &it.key_id);
    /// Sets and removes labels of a key.
    23 set_key_labels: SetKeyLabels(SetKeyLabels), 5, waits,
        |it, index| revision::key(index, &it.key_id);
    /// Makes an alias or moves it.
    24 put_alias: PutAlias(PutAlias), 5, waits, |it, index| revision::alias(index, &it.name);
    25 delete_alias: DeleteAlias(DeleteAlias), 5, waits,
        |it, index| revision::alias(index, &it.name);
    /// Gives a key a rotation period, or takes it away.
    26 set_key_rotation: SetKeyRotation(SetKeyRotation), 5, waits,
        |it, index| revision::key(index, &it.key_id);
    /// Stores a key pair for one import.
    27 create_import: CreateImport(Box<CreateImport>), 5, waits,
        |it, index| revision::key_named(index, &it.name);
    /// Makes a key of material from outside the cluster.
    28 import_key: ImportKey(Box<ImportKey>), 5, waits,
        |it, index| revision::key_named(index, &it.key.key.name);
    29 put_quota: PutQuota(PutQuota), 5, waits, |it, index| revision::quota(index, it.role, &it.id);
    30 delete_quota: DeleteQuota(DeleteQuota), 5, waits,
        |it, index| revision::quota(index, it.role, &it.id);
    /// Stores a request that waits for a second operator.
    31 request_approval: RequestApproval(Box<RequestApproval>), 5, |it| urgency::is_request(it),
        none;
    /// Approves a request of another operator.
    32 approve_request: ApproveRequest(ApproveRequest), 5, urgent, none;
    /// Ends a request that waits for a second operator.
    33 reject_request: RejectRequest(RejectRequest), 5, urgent, none;
    /// Executes what a second operator approved; the row of that command counts.
    34 approved: Approved(Approved), 5, waits, none;
    /// Writes or replaces a policy that expires.
    35 put_ending_policy: PutEndingPolicy(PutEndingPolicy), 5, waits,
        |it, index| index.policy_revision(&it.put.policy_id);
    // Urgent, for it may be an order for plain text that ends.
    36 delete_policy: DeletePolicy(DeletePolicy), 5, urgent,
        |it, index| index.policy_revision(&it.policy_id);
    /// Starts a job that moves archived data keys to newer versions.
    37 start_rewrap: StartRewrap(StartRewrap), 5, waits,
        |it, index| revision::key(index, &it.key_id);
    38 cancel_rewrap: CancelRewrap(CancelRewrap), 5, waits,
        |it, index| revision::key(index, &it.key_id);
    /// Records what the archive of a gateway holds.
    39 report_archive: ReportArchive(Box<ReportArchive>), 5, waits, none;
    /// Records how far the ledger of an archive goes.
    40 anchor_archive: AnchorArchive(AnchorArchive), 5, waits, none;
    /// Assigns a device to another gateway.
    41 move_device: MoveDevice(MoveDevice), 6, waits,
        |it, index| revision::device(index, &it.device_id);
    /// Enrols a revoked device again.
    42 enroll_device_anew: ReenrollDevice(Box<ReenrollDevice>), 6, waits,
        |it, index| revision::device(index, &it.device_id);
    /// Changes the seals, and may stage a term under a new root key.
    43 change_key_ring: ChangeKeyRing(Box<ChangeKeyRing>), 7, waits, none;
    /// Takes the next step of a rotation of terms.
    44 advance_rotation: AdvanceRotation(AdvanceRotation), 7, waits, none;
    /// Seals the cluster by hand, or undoes that.
    45 set_manual_seal: SetManualSeal(SetManualSeal), 7, urgent, none;
    /// Changes the list of backups.
    46 change_backups: ChangeBackups(ChangeBackups), 7, waits, none;
    /// Disables a key or version, and schedules its destruction.
    47 schedule_destruction: ScheduleDestruction(ScheduleDestruction), 7, waits,
        |it, index| revision::key(index, &it.key_id);
    /// Cancels, executes or certifies a destruction.
    48 advance_destruction: AdvanceDestruction(AdvanceDestruction), 7, |it| it.is_cancellation(),
        |it, index| revision::key(index, &it.key_id);
    /// Records when key versions were last used.
    49 record_key_uses: RecordKeyUses(RecordKeyUses), 7, waits, none;
    /// Adopts what a gateway knows from a former generation.
    50 adopt_orders: AdoptOrders(AdoptOrders), 7, urgent, none;
    /// Stores and removes routes and services.
    51 change_routes: ChangeRoutes(Box<ChangeRoutes>), 8, waits,
        |it, index| it.entries_revision(index);
    /// Records what a gateway has made of its routes.
    52 report_routes: ReportRoutes(Box<ReportRoutes>), 8, waits, none;
    /// Replaces the inventory of a device.
    53 update_device: UpdateDevice(UpdateDevice), 8, waits,
        |it, index| revision::device(index, &it.device_id);
    /// Revokes a device and removes its routes.
    54 retire_device: RetireDevice(RetireDevice), 8, waits,
        |it, index| revision::order(index, &it.device_id);
    /// Stores the hash of a join token for an operator with roles.
    55 invite_operator: InviteOperator(InviteOperator), 8, waits,
        |it, index| revision::identity(index, it.token.role, &it.token.id);
    /// Replaces the roles of an operator.
    56 set_operator_roles: SetOperatorRoles(SetOperatorRoles), 8, waits, none;
    /// Revokes an operator or an application.
    57 revoke_identity: RevokeIdentity(RevokeIdentity), 8, urgent, none;
    /// Writes or deletes a document.
    58 write_document: WriteDocument(WriteDocument), 9, waits,
        |it, index| index.document(&it.key).map_or(0, |document| document.revision);
    /// Adds a version to a secret.
    59 put_secret: PutSecret(Box<PutSecret>), 10, waits,
        |it, index| index.secret_revision(&it.name);
    /// Changes the version in use of a secret, or its owner.
    60 update_secret: UpdateSecret(UpdateSecret), 10, waits,
        |it, index| index.secret_revision(&it.name);
    /// Deletes a secret or one of its versions.
    61 delete_secret: DeleteSecret(DeleteSecret), 10, waits,
        |it, index| index.secret_revision(&it.name);
    /// Sets the state's time back to that of the voters' clocks.
    62 set_time_back: SetTimeBack(SetTimeBack), 11, urgent, none;
    /// Records what a gateway has made of its routes, and what is still under way.
    63 report_route_progress: ReportRouteProgress(Box<ReportRouteProgress>), 11, waits, none;
    /// Has gateways end the flows that use former versions of routes and services.
    64 end_outdated_flows: EndOutdatedFlows(EndOutdatedFlows), 11, waits, none;
    /// Stores the hash of a join token for a member of an edge group.
    65 invite_member: InviteMember(InviteMember), 12, waits,
        |it, index| revision::identity(index, it.token.role, &it.token.id);
    /// Records an operator's statement that a former host of a gateway is off.
    66 confirm_host_off: ConfirmHostOff(ConfirmHostOff), 12, urgent, none;
    /// Records that an order waits for no gateway, by such statements.
    67 settle_by_statement: SettleByStatement(SettleByStatement), 12, urgent, none;
    /// Stores or removes a reverse route.
    68 change_reverse_route: ChangeReverseRoute(Box<ChangeReverseRoute>), 12, waits,
        |it, index| index.reverse_route(&it.entry.key).map_or(0, |route| route.revision);
    /// Stores or replaces the provider for single sign-on.
    69 set_login_provider: SetLoginProvider(Box<SetLoginProvider>), 12, waits,
        |_, index| index.login_provider().map_or(0, |provider| provider.revision);
    /// Deletes that provider, and ends all sessions.
    70 delete_login_provider: DeleteLoginProvider(DeleteLoginProvider), 12, urgent, none;
    /// Turns the claims of an ID token into a session.
    71 login: Login(Box<Login>), 12, waits, none;
    /// Ends one session.
    72 logout: Logout(Logout), 12, urgent, none;
    /// Stores the hash of a join token for an operator whose key ends.
    73 invite_operator_until: InviteOperatorUntil(InviteOperatorUntil), 12, waits,
        |it, index| revision::identity(index, crate::Role::Operator, &it.invitation.token.id);
    /// Sets when an operator's key ends, or how long keys may be unused.
    74 set_operator_end: SetOperatorEnd(SetOperatorEnd), 12, waits,
        |it, index| it.id.as_deref().map_or(0, |id| index.operator_key(id).ends_ms);
    /// Records how an operator says that their key is stored.
    75 declare_key_protection: DeclareKeyProtection(DeclareKeyProtection), 12, waits, none;
    /// Takes a step of the authority's rotation, or stores a chain from another CA.
    76 change_authority: ChangeAuthority(Box<ChangeAuthority>), 12, waits,
        |_, index| index.authority_steps();
    /// Hides, brings back or erases versions of a secret, or changes its settings.
    77 change_secret: ChangeSecret(Box<ChangeSecret>), 13, waits,
        |it, index| it.target_revision(index);
    /// Erases hidden versions of a secret after their waiting period.
    78 expire_secret_versions: ExpireSecretVersions(ExpireSecretVersions), 13, waits, none;
    /// Stores the hash of a join token for an operator with a known key.
    79 invite_bound: InviteBound(InviteBound), 13, waits,
        |it, index| revision::identity(index, crate::Role::Operator, &it.invitation.token.id);
    /// Stores the hash of a join token for an edge, or for a core.
    80 invite_gateway: InviteGateway(InviteGateway), 13, waits,
        |it, index| revision::identity(index, it.token.role, &it.token.id);
    /// A login whose token also names the person's account for all clients.
    81 linked_login: LinkedLogin(Box<LinkedLogin>), 13, waits, none;
    /// Records which certificate and authorities a program would find at its next start.
    82 record_stored_certificate: RecordStoredCertificate(RecordStoredCertificate), 13, waits, none;
    /// Sets the authority's rotation back by one stage.
    83 cancel_rotation: CancelRotation(CancelRotation), 13, waits,
        |_, index| index.authority_steps();
    /// Raises the segment format that core gateways write.
    84 set_archive_format: SetArchiveFormat(SetArchiveFormat), 13, waits, none;
    /// Records that a run of a gateway is alive. Urgent, for orders wait for it.
    85 record_run: RecordRun(RecordRun), 13, urgent, none;
    /// States that only one host of a cloned gateway is left.
    86 confirm_single_host: ConfirmSingleHost(ConfirmSingleHost), 13, urgent, none;
    /// Records that one run of a gateway enforces an order.
    87 acknowledge_by_run: AcknowledgeByRun(AcknowledgeByRun), 13, urgent, none;
    /// Contains a device, unless that gives access back.
    88 tighten_containment: TightenContainment(TightenContainment), 13, urgent,
        |it, index| revision::order(index, &it.order.device_id);
    /// Sets the offline allowance of devices without one of their own.
    89 set_default_allowance: SetDefaultAllowance(SetDefaultAllowance), 14, urgent, none;
    /// Records that one end of a device's tunnels enforces its order.
    90 settle_at_one_end: SettleAtOneEnd(SettleAtOneEnd), 14, urgent, none;
    /// Ends the certificates of a gateway's former hosts.
    91 end_replaced_hosts: EndReplacedHosts(EndReplacedHosts), 14, urgent, none;
    /// Records the orders that were given on a gateway's own host.
    92 record_local_orders: RecordLocalOrders(RecordLocalOrders), 14, waits, none;
    /// Records what a gateway's settings file says about routes.
    93 report_settings: ReportSettings(ReportSettings), 14, waits, none;
    /// Records since when a core gateway has served without a trace on any disk.
    94 set_unarchived_since: SetUnarchivedSince(SetUnarchivedSince), 14, urgent, none;
    /// Urgent, for a deletion does not wait.
    95 set_hold: SetHold(Box<SetHold>), 14, urgent, none;
    96 release_holds: ReleaseHolds(ReleaseHolds), 14, waits, |it, index| it.target_revision(index);
    /// Records which archive a core gateway writes.
    97 register_archive: RegisterArchive(Box<RegisterArchive>), 14, waits, none;
    /// Lets a core gateway rewrap and expire a former archive.
    98 adopt_archive: AdoptArchive(Box<AdoptArchive>), 14, waits, none;
    /// Records what an adopted archive holds.
    99 report_adopted_archive: ReportAdoptedArchive(Box<ReportAdoptedArchive>), 14, waits, none;
    /// Gives up a former archive.
    100 declare_archive_lost: DeclareArchiveLost(DeclareArchiveLost), 14, waits,
        |it, index| it.target_revision(index);
    /// Replaces the retention periods of an archive. Urgent, for that may free the same disk.
    101 set_schedule: SetSchedule(Box<SetSchedule>), 14, urgent,
        |it, index| it.target_revision(index);
    /// Schedules the destruction of a version that archives still need.
    102 schedule_loss: ScheduleLoss(Box<ScheduleLoss>), 14, waits,
        |it, index| revision::key(index, &it.destruction.key_id);
    /// Records the newest segments of the archive that a core gateway writes.
    103 report_archive_end: ReportArchiveEnd(Box<ReportArchiveEnd>), 14, waits, none;
    /// Precedes each file that the leader writes to the target of backups.
    104 announce_backup: AnnounceBackup(AnnounceBackup), 14, waits, none;
    /// Stores the hash of an operator's link for a console.
    105 create_console_link: CreateConsoleLink(CreateConsoleLink), 14, waits, none;
    /// Turns such a link into a session.
    106 use_console_link: UseConsoleLink(UseConsoleLink), 14, waits, none;
    /// Ends an operator's links and their sessions.
    107 revoke_console_links: RevokeConsoleLinks(RevokeConsoleLinks), 14, urgent, none;
    108 create_kmip_object: CreateKmipObject(Box<CreateKmipObject>), 14, waits, none;
    /// Replaces the states and attributes of KMIP objects.
    109 change_kmip_objects: ChangeKmipObjects(ChangeKmipObjects), 14, waits, none;
    /// Hides a KMIP object for its client.
    110 destroy_kmip_object: DestroyKmipObject(DestroyKmipObject), 14, waits, none;
    111 record_kmip_use: RecordKmipUse(RecordKmipUse), 14, waits, none;
    /// Hides, brings back or erases KMIP objects for an operator.
    112 change_kmip_deletion: ChangeKmipDeletion(ChangeKmipDeletion), 14, waits, none;
    113 put_kmip_client: PutKmipClient(PutKmipClient), 14, waits,
        |it, index| kmip_settings::client_revision(index, &it.name);
    114 revoke_kmip_client: RevokeKmipClient(RevokeKmipClient), 14, urgent, none;
    115 set_kmip_quota: SetKmipQuota(SetKmipQuota), 14, waits, none;
    116 set_kmip_certificate: SetKmipCertificate(Box<SetKmipCertificate>), 14, waits,
        |_, index| kmip_settings::certificate_revision(index);
    /// Changes nothing; no other build can read it.
    #[cfg(feature = "rehearse-upgrade")]
    117 rehearsal: Rehearsal(Rehearsal), crate::FORMAT_VERSION, waits, none;
}

impl Command {
    /// The policy that it writes or deletes.
    pub fn policy_id(&self) -> Option<&str> {
        if let Self::PutPolicy(put) = self {
            Some(&put.policy_id)
        } else if let Self::PutEndingPolicy(ending) = self {
            Some(&ending.put.policy_id)
        } else if let Self::DeletePolicy(delete) = self {
            Some(&delete.policy_id)
        } else {
            None
        }
    }

    /// Whether a backup is incomplete without it. The others record progress that is reported
    /// again after a restore, or what no backup has.
    pub(crate) fn needs_backup(&self) -> bool {
        !matches!(
            self.effective(),
            Self::CreateJoinToken(_)
                | Self::InviteOperator(_)
                | Self::InviteMember(_)
                | Self::InviteBound(_)
                | Self::InviteGateway(_)
                | Self::InviteOperatorUntil(_)
                | Self::DeclareKeyProtection(_)
                | Self::ConfirmHostOff(_)
                | Self::SettleByStatement(_)
                | Self::SettleAtOneEnd(_)
                | Self::EndReplacedHosts(_)
                | Self::ReportRoutes(_)
                | Self::ReportRouteProgress(_)
                | Self::ReportSettings(_)
                | Self::EndOutdatedFlows(_)
                | Self::RecordCertificate(_)
                | Self::RecordStoredCertificate(_)
                | Self::Login(_)
                | Self::LinkedLogin(_)
                | Self::Logout(_)
                | Self::CreateConsoleLink(_)
                | Self::UseConsoleLink(_)
                | Self::RevokeConsoleLinks(_)
                | Self::AnnounceGateway(_)
                | Self::AcknowledgeContainment(_)
                | Self::AcknowledgeByRun(_)
                | Self::RecordRun(_)
                | Self::RecordLocalOrders(_)
                | Self::SetUnarchivedSince(_)
                | Self::ConfirmSingleHost(_)
                | Self::SettleContainment(_)
                | Self::ForgetGateway(_)
                | Self::AnchorAudit(_)
                | Self::CreateImport(_)
                | Self::RequestApproval(_)
                | Self::ApproveRequest(_)
                | Self::RejectRequest(_)
                | Self::ReportArchive(_)
                | Self::RegisterArchive(_)
                | Self::AdoptArchive(_)
                | Self::ReportAdoptedArchive(_)
                | Self::ReportArchiveEnd(_)
                | Self::SetSchedule(_)
                | Self::AnchorArchive(_)
                | Self::AdvanceRotation(_)
                | Self::ChangeBackups(_)
                | Self::AnnounceBackup(_)
                | Self::RecordKeyUses(_)
                | Self::RecordKmipUse(_)
        )
    }
}
