// Administrators may do everything except ReadSecret. Each policy stands alone: taking one away
// takes away only what it names.

@id("ward:operator-manages-keys")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"CreateKey",
    Ward::Action::"RotateKey",
    Ward::Action::"EnableKey",
    Ward::Action::"DisableKey",
    Ward::Action::"EnableKeyVersion",
    Ward::Action::"DisableKeyVersion",
    Ward::Action::"SetKeyMinimum",
    Ward::Action::"SetKeyLabels",
    Ward::Action::"SetKeyRotation",
    Ward::Action::"PutAlias",
    Ward::Action::"DeleteAlias"
  ],
  resource
);

@id("ward:operator-imports-keys")
permit (
  principal in Ward::Role::"administrator",
  action in [Ward::Action::"GetImportParameters", Ward::Action::"ImportKey"],
  resource
);

@id("ward:operator-sees-keys")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"DescribeKey",
    Ward::Action::"ListKeys",
    Ward::Action::"ListAliases",
    Ward::Action::"GetPublicKey"
  ],
  resource
);

@id("ward:operator-encrypts")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"Encrypt",
    Ward::Action::"GenerateDataKey",
    Ward::Action::"GenerateDataKeyWithoutPlaintext"
  ],
  resource
);

@id("ward:operator-decrypts")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"Decrypt",
  resource
);

@id("ward:operator-re-encrypts")
permit (
  principal in Ward::Role::"administrator",
  action in [Ward::Action::"ReEncryptFrom", Ward::Action::"ReEncryptTo"],
  resource
);

@id("ward:operator-opens-data-keys")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"UnwrapDataKey",
  resource
);

@id("ward:operator-signs")
permit (
  principal in Ward::Role::"administrator",
  action in [Ward::Action::"Sign", Ward::Action::"GenerateMac"],
  resource
);

@id("ward:operator-verifies")
permit (
  principal in Ward::Role::"administrator",
  action in [Ward::Action::"Verify", Ward::Action::"VerifyMac"],
  resource
);

@id("ward:operator-takes-random-bytes")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"GenerateRandom",
  resource
);

@id("ward:operator-enrols-devices")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"EnrollDevice",
  resource
);

@id("ward:operator-sees-devices")
permit (
  principal in Ward::Role::"administrator",
  action in [Ward::Action::"DescribeDevice", Ward::Action::"ListDevices"],
  resource
);

@id("ward:operator-invites")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"CreateJoinToken",
  resource
);

// Any one operator: an incident does not wait for a second one.
@id("ward:operator-contains")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"ContainDevice",
    Ward::Action::"ReleaseDevice",
    Ward::Action::"RevokeDevice",
    Ward::Action::"DescribeContainment",
    Ward::Action::"RevokeGateway"
  ],
  resource
);

@id("ward:operator-sets-allowances")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"SetOfflineAllowance",
  resource
);

@id("ward:operator-reads-audit")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"ReadAudit",
  resource
);

@id("ward:operator-removes-nodes")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"RemoveNode",
  resource
);

@id("ward:operator-moves-leadership")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"TransferLeadership",
  resource
);

@id("ward:operator-puts-policies")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"PutPolicy",
    Ward::Action::"DeletePolicy",
    Ward::Action::"ReadPolicies"
  ],
  resource
);

// Plain text on the wire, for a while: never by one alone. One alone ends it.
@id("ward:operator-orders-plain")
permit (
  principal in Ward::Role::"administrator",
  action in [Ward::Action::"OrderPlain", Ward::Action::"EndPlain"],
  resource
);

@id("ward:plain-takes-two")
forbid (
  principal,
  action == Ward::Action::"OrderPlain",
  resource
) unless { context.approved };

@id("ward:operator-sets-quotas")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"PutQuota",
    Ward::Action::"DeleteQuota",
    Ward::Action::"ReadQuotas"
  ],
  resource
);

// Whose request it is, and who invited whom, is looked at beside the policies.
@id("ward:operator-approves")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"ReadApprovals",
    Ward::Action::"ApproveRequest",
    Ward::Action::"RejectRequest"
  ],
  resource
);

@id("ward:operator-rewraps")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"StartRewrap",
    Ward::Action::"CancelRewrap",
    Ward::Action::"ReadCensus"
  ],
  resource
);

@id("ward:operator-manages-the-register")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"SetHold",
    Ward::Action::"ReleaseHold",
    Ward::Action::"DeclareArchiveLost",
    Ward::Action::"ApplyRetention"
  ],
  resource
);

@id("ward:operator-sets-the-default-allowance")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"SetDefaultAllowance",
  resource
);

@id("ward:operator-sets-the-archive-format")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"SetArchiveFormat",
  resource
);

@id("ward:operator-manages-seals")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"ReadSeals",
    Ward::Action::"AddSeal",
    Ward::Action::"ProveSeal",
    Ward::Action::"RemoveSeal",
    Ward::Action::"RotateKeyRing"
  ],
  resource
);

@id("ward:operator-seals-the-cluster")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"SealCluster",
    Ward::Action::"UnsealCluster"
  ],
  resource
);

@id("ward:operator-manages-backups")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"SaveBackup",
    Ward::Action::"ReadBackups",
    Ward::Action::"ConfirmBackup",
    Ward::Action::"DeleteBackup"
  ],
  resource
);

@id("ward:operator-destroys-keys")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"ScheduleDestruction",
    Ward::Action::"CancelDestruction",
    Ward::Action::"ReadDestructions"
  ],
  resource
);

@id("ward:operator-manages-routes")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"PutRoutes",
    Ward::Action::"PutReverseRoutes",
    Ward::Action::"PutServices",
    Ward::Action::"RedirectService",
    Ward::Action::"ReadRoutes"
  ],
  resource
);

// Or one stolen identity could have what devices send delivered to a host of its own.
@id("ward:redirect-takes-two")
forbid (
  principal,
  action == Ward::Action::"RedirectService",
  resource
) unless { context.approved };

@id("ward:operator-maintains-devices")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"UpdateDevice",
    Ward::Action::"RetireDevice"
  ],
  resource
);

@id("ward:operator-manages-identities")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"ReadIdentities",
    Ward::Action::"RevokeIdentity",
    Ward::Action::"SetOperatorEnd",
    Ward::Action::"SetOperatorRoles"
  ],
  resource
);

@id("ward:operator-manages-logins")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"SetLoginProvider",
    Ward::Action::"DeleteLoginProvider"
  ],
  resource
);

@id("ward:operator-replays")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"ReplayArchive",
  resource
);

@id("ward:operator-maintains-the-inventory")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"ReadDocuments",
    Ward::Action::"PutDocument",
    Ward::Action::"ReadObservations",
    Ward::Action::"ImportObservations"
  ],
  resource
);

// Or one stolen identity could have any file installed on devices. Withdrawing must not wait.
@id("ward:firmware-takes-two")
forbid (
  principal,
  action == Ward::Action::"PutDocument",
  resource
) when { context.kind == "firmware" && context.change != "delete" }
unless { context.approved || context.one_machine };

// Entries are evidence. A later entry corrects an earlier one.
@id("ward:case-entries-are-never-replaced")
forbid (
  principal,
  action == Ward::Action::"PutDocument",
  resource
) when { context.kind == "case-entry" && context.change == "replace" };

@id("ward:only-administrators-delete-cases")
forbid (
  principal,
  action == Ward::Action::"PutDocument",
  resource
) when { ["case", "case-entry", "share"].contains(context.kind) && context.change == "delete" }
unless { principal in Ward::Role::"administrator" };

// Also on one machine: what has left the hospital cannot be taken back.
@id("ward:sharing-takes-two")
forbid (
  principal,
  action == Ward::Action::"PutDocument",
  resource
) when { context.kind == "share" && context.change != "delete" }
unless { context.approved };

@id("ward:operator-manages-secrets")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"ListSecrets",
    Ward::Action::"PutSecret",
    Ward::Action::"DeleteSecret"
  ],
  resource
);

@id("ward:operator-changes-the-authority")
permit (
  principal in Ward::Role::"administrator",
  action == Ward::Action::"ChangeAuthority",
  resource
);

// Or one stolen identity could lock out every gateway.
@id("ward:authority-takes-two")
forbid (
  principal,
  action == Ward::Action::"ChangeAuthority",
  resource
) unless { context.approved };

@id("ward:operator-manages-kmip")
permit (
  principal in Ward::Role::"administrator",
  action in [
    Ward::Action::"ConfigureKmip",
    Ward::Action::"RevokeKmipClient",
    Ward::Action::"DeleteKmipObjects",
    Ward::Action::"UndeleteKmipObjects"
  ],
  resource
);
