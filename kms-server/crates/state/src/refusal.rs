//! Why a command was refused; nothing was changed.

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Why a command was refused. New variants go to the end: their numbers travel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Refusal {
    #[error("the cluster is already initialised")]
    AlreadyBegun,
    #[error("the cluster is not initialised; run `ward init` on its first node")]
    NotBegun,
    /// The id was used before, perhaps by something since removed.
    #[error("this id was used before; choose a new one")]
    IdExists,
    #[error("this name is taken; choose another")]
    NameTaken,
    /// The name, id or address has characters or a length that are not allowed.
    #[error("this name is not allowed; see the reference for the characters and length")]
    NameInvalid,
    #[error("no such key")]
    KeyNotFound,
    #[error("the key is disabled; enable it first")]
    KeyDisabled,
    #[error("a device of this id exists")]
    DeviceExists,
    #[error("no such device; list the devices to see which exist")]
    DeviceNotFound,
    /// The revision or version this was decided on is no longer the newest.
    #[error("it was changed meanwhile; read it again and repeat")]
    Conflict,
    /// The policies this was authorized under were changed, or the caller is no longer accepted.
    #[error("permissions were changed meanwhile; repeat")]
    StaleGuard,
    #[error("this idempotency key was used for another request; choose a new one")]
    IdempotencyReused,
    /// Unknown, expired, or consumed by another public key.
    #[error("the join token is unknown, expired or used; ask an operator for a new one")]
    TokenInvalid,
    #[error("no such identity; join it with a token first")]
    IdentityNotFound,
    #[error("the identity was revoked")]
    IdentityRevoked,
    #[error("a field is larger than its limit")]
    TooLarge,
    #[error("a gateway cannot change between edge and core; join a new identity for the other")]
    GatewaySideFixed,
    #[error("the device was revoked permanently; its id can be enrolled again with --anew")]
    DeviceRevoked,
    /// The allowance of a device whose order is not complete.
    #[error("an order for this device is pending on its allowance; wait until it is complete")]
    ContainmentPending,
    #[error("no order of this device had this epoch; acknowledge the epoch that the watch sent")]
    EpochUnknown,
    #[error("no such gateway; the cluster's status lists those that announced themselves")]
    GatewayNotFound,
    /// A sealed record that is none, or belongs to another cluster, key or kind.
    #[error("a sealed record does not belong where it would be stored; this is an error of Ward")]
    RecordUnfit,
    #[error("no such node; `ward cluster status` shows the members")]
    NodeNotFound,
    #[error("the last node of a cluster cannot be removed; let another one join first")]
    LastNode,
    /// The command came with a newer format than the state has.
    #[error("not every node of the cluster knows this yet; run the newer version on all of them")]
    FormatNewer,
    #[error("the key has no such version; describe it to see its versions")]
    VersionNotFound,
    /// Minima that no version, or not the primary, would meet.
    #[error(
        "a minimum is at most the primary version, and that to encrypt at least that to decrypt"
    )]
    MinimumInvalid,
    #[error("a key has at most 16 labels: 64 of a-z 0-9 - . _ each, with a value of 128 bytes")]
    LabelsInvalid,
    #[error("no such alias; list the aliases to see which exist")]
    AliasNotFound,
    /// The key has as many aliases as one may have.
    #[error("a key has at most 16 aliases; delete one of them first")]
    AliasesFull,
    #[error("a rotation period has at least one hour and at most ten years")]
    PeriodInvalid,
    /// No such import under way, or not for this key or caller.
    #[error("these import parameters are unknown, used, expired or for another key; get new ones")]
    ImportInvalid,
    #[error("64 imports are under way; finish one of them, or wait until one expires")]
    ImportsFull,
    #[error("this material was imported before; one secret is one key")]
    MaterialKnown,
    /// A quota that says nothing, too much, or is for a role that has none.
    #[error(
        "a quota is for an app or operator and has 1 to 8 limits, none twice: an amount of 1 to \
         1 000 000 000 in 1 second to 1 day"
    )]
    QuotaInvalid,
    #[error("no such quota; list the quotas to see which exist")]
    QuotaNotFound,
    /// The cluster has as many quotas as there may be.
    #[error("a cluster has at most 1 024 quotas; delete one, or put one for the whole role")]
    QuotasFull,
    /// No such request waits for a second operator, or it is not approved.
    #[error("no such request is pending, or it has expired; list the approvals to see which are")]
    ApprovalNotFound,
    /// The requester, somebody whose invitation they made or approved, or one no longer accepted.
    #[error(
        "the approver must be an active operator other than the requester, and the requester must \
         have neither made nor approved the approver's invitation or listing; ask another operator"
    )]
    ApproverUnfit,
    #[error(
        "64 requests wait for a second operator, or 16 of yours; see `ward approval list`, and \
         remove some with `ward approval reject ID`"
    )]
    ApprovalsFull,
    #[error("a policy's expiry must be in the future, and at most 366 days from now")]
    EndInvalid,
    #[error("no such policy was put; list the policies to see which exist")]
    PolicyNotFound,
    #[error("no rewrapping of this key is under way; start one")]
    RewrapNotFound,
    #[error("256 keys are being rewrapped; wait until one is complete, or cancel one")]
    RewrapsFull,
    /// Entries that do not follow what the state has.
    #[error(
        "the archive's ledger diverges from the cluster's anchor: read the anchor, and find what \
         was removed or changed with `ward archive verify`"
    )]
    LedgerParted,
    #[error("another gateway has anchored this archive; move its ledger away to begin another one")]
    ArchiveForeign,
    /// A gateway has begun as many archives as one may.
    #[error("a gateway can anchor at most 16 archives; replace it with a new gateway")]
    ArchivesFull,
    /// The public key of a device that a revoked gateway has, or may have.
    #[error(
        "a revoked gateway has this key of the device, or may have it; let the device's gateway \
         ask for a certificate for a new key"
    )]
    KeyHeldByFormer,
    #[error("it is destroyed or scheduled for destruction; `ward key destruction` shows which")]
    Destroyed,
    /// No destruction of this key or version is in its waiting period.
    #[error("no such destruction is waiting; `ward key destruction` shows those of a key")]
    DestructionNotFound,
    #[error("the primary version cannot be destroyed alone; rotate the key, or destroy all of it")]
    PrimaryVersion,
    #[error("no such backup; `ward backup list` shows them")]
    BackupNotFound,
    #[error("the list has 4 096 backups; remove old ones with `ward backup remove`")]
    BackupsFull,
    /// As many seals or unfinished rotations as there may be.
    #[error("a cluster has at most 8 seals and 64 unfinished rotations; remove a seal, or wait")]
    KeyRingFull,
    #[error("this is the last administrator; make another operator an administrator first")]
    LastAdministrator,
    #[error("the device has routes at another edge; move it with them: `ward device move`")]
    RoutedElsewhere,
    #[error("no such identity; `ward identity list` shows them")]
    IdentityUnknown,
    #[error("the cluster's documents have 256 MiB; delete some first")]
    DocumentsFull,
    #[error("no such secret; `ward secret list` shows them")]
    SecretNotFound,
    #[error("the secret has no such version; `ward secret show` lists those that are retained")]
    SecretVersionNotFound,
    /// The version in use alone.
    #[error("this version is in use; confirm another one first, or delete the whole secret")]
    SecretVersionInUse,
    #[error("the cluster's secrets have 256 MiB; delete some, then run `ward secret erase`")]
    SecretsFull,
    #[error("a group has at most 4 gateways; revoke one with `ward cluster revoke-gateway` first")]
    GroupFull,
    #[error(
        "this id is the name of a group; choose another id, and name that group with --group to \
         add a member"
    )]
    IdIsGroup,
    #[error("this group name is the id of a core, or of a member of another group; choose another")]
    GroupIsGateway,
    #[error(
        "this id has joined with another group or without one; use a new id. A member can change \
         its group after `ward cluster revoke-gateway` and `ward cluster confirm-gateway-off`"
    )]
    GroupFixed,
    #[error("this gateway belongs to an edge group and cannot be a core; enrol it with a new id")]
    CoreInGroup,
    #[error(
        "this ID token or key was used, or the person has logged in since; log in again. If that \
         fails too, the provider's clock was ahead at an earlier login: compare the clocks, and \
         wait 2 minutes"
    )]
    LoginUsed,
    #[error("the name of this login is another operator's; let an administrator list its subject")]
    LoginNameTaken,
    #[error("4 096 people have logged in recently; let an administrator list this subject")]
    PeopleFull,
    /// Or the approver is an unlisted login, which authorization denies before.
    #[error(
        "the requester's subject is not listed in the login provider's settings, so the cluster \
         cannot tell that you are two people; list it with `ward provider edit --subject \
         SUBJECT=ID` and let the requester log in and ask again, or let a listed operator approve \
         who has logged in under their listed id"
    )]
    ApproverUnlisted,
    #[error("a console cannot both request and approve; let one of the two use `ward`")]
    TwoConsoles,
    #[error("this operator has no key, and its roles come from its groups at the login provider")]
    RolesFromGroups,
    #[error(
        "this id is revoked, and its listed subject could log in again; invite another id, or \
         first remove the subject with `ward provider edit`"
    )]
    RevokedListed,
    #[error(
        "the versions of this secret have 16 MiB, including those that can be brought back; \
         nothing was stored. An operator frees the latter with `ward secret erase`"
    )]
    SecretFull,
    #[error(
        "the secret would have too many readable versions: 1 024 by writing, 2 048 by undeleting. \
         Delete some, or lower max_versions"
    )]
    SecretVersionsFull,
    #[error(
        "custom metadata has at most 64 keys of 1 to 128 bytes, with values of 1 to 512 bytes, and \
         no control characters"
    )]
    SecretMetadataInvalid,
    #[error(
        "the secret has no such deleted version: it is readable, was erased, or never existed. \
         `ward secret show NAME --deleted` lists the versions, and `ward secret remove` deletes"
    )]
    SecretVersionNotHidden,
    #[error(
        "another host of this application has this key; enrol into an empty folder, not a copy"
    )]
    KeyOfOtherHost,
    #[error(
        "the invitation is bound to another key; as --out, name the folder of `ward identity \
         prepare` whose fingerprint the inviter got. The token stays unused"
    )]
    TokenForOtherKey,
    #[error(
        "this key belongs to another operator, or was revoked; let the invited person make a new \
         one with `ward identity prepare`"
    )]
    KeyOfOtherOperator,
    #[error(
        "an id with your account's name is revoked, and may be yours. If it is not, log in once \
         with the other of `ward login` and the console, or let an administrator list your subject"
    )]
    LoginUnlinked,
    #[error(
        "this public key is revoked, or belongs to no KMIP client; see `ward kmip client list`"
    )]
    KmipClientRefused,
    #[error("no such KMIP client or key of it; `ward kmip client list` shows them")]
    KmipClientNotFound,
    #[error("another KMIP client has this key; give each client a certificate of its own")]
    KmipKeyTaken,
    #[error(
        "this client belongs to another scope, whose keys it would lose; correct --scope, or \
         revoke the client first"
    )]
    KmipScopeFixed,
    #[error("a cluster has at most 4 096 KMIP clients, and each 8 keys; revoke a key first")]
    KmipClientsFull,
    #[error("no such scope; `ward kmip status` shows them")]
    KmipScopeNotFound,
    #[error(
        "a scope's quota is 1 to 200 000 objects, a new scope gets 10 000, and all together may \
         have 500 000; lower one with `ward kmip quota`"
    )]
    KmipQuotaInvalid,
    #[error(
        "the scope's quota is used up, also by destroyed objects; nothing was stored. An operator \
         raises it with `ward kmip quota`"
    )]
    KmipScopeFull,
    #[error("the scope has no such object")]
    KmipObjectNotFound,
    #[error(
        "an object has a value of at most 32 KiB, 128 attributes of 16 KiB together, and 16 \
         different names of 1 to 512 bytes"
    )]
    KmipObjectInvalid,
    #[error("another object of the scope has this name")]
    KmipNameTaken,
    #[error("an active object cannot be destroyed; revoke it first")]
    KmipObjectActive,
    #[error("the object is not destroyed; `ward kmip list --destroyed` shows those that are")]
    KmipObjectNotDestroyed,
}
