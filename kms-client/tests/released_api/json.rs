//! Models that print themselves as JSON.

use kms_client::model::{
    Alias, Approval, Backup, BackupStatus, Census, Containment, Destruction,
    DestructionCertificate, GatewayRewrap, ImportParameters, Inventory, Key, KeyCensus,
    KeyRingStatus, KeyVersionInfo, ManualSeal, PendingGateway, Policy, Quota, QuotaLimit, Quotas,
    Rewrap, Seal, Seals, VersionCensus,
};
use serde::Serialize;

fn models() {
    fn is_serialised<T: Serialize>() {}
    is_serialised::<Alias>();
    is_serialised::<Approval>();
    is_serialised::<Backup>();
    is_serialised::<BackupStatus>();
    is_serialised::<Census>();
    is_serialised::<Containment>();
    is_serialised::<Destruction>();
    is_serialised::<DestructionCertificate>();
    is_serialised::<GatewayRewrap>();
    is_serialised::<ImportParameters>();
    is_serialised::<Inventory>();
    is_serialised::<Key>();
    is_serialised::<KeyCensus>();
    is_serialised::<KeyRingStatus>();
    is_serialised::<KeyVersionInfo>();
    is_serialised::<ManualSeal>();
    is_serialised::<PendingGateway>();
    is_serialised::<Policy>();
    is_serialised::<Quota>();
    is_serialised::<QuotaLimit>();
    is_serialised::<Quotas>();
    is_serialised::<Rewrap>();
    is_serialised::<Seal>();
    is_serialised::<Seals>();
    is_serialised::<VersionCensus>();
}
