// What the roles other than administrator may do. A policy of the hospital can permit a role more,
// or forbid it some of this.

@id("ward:every-role-views")
permit (
  principal is Ward::Operator,
  action in [
    Ward::Action::"DescribeKey",
    Ward::Action::"ListKeys",
    Ward::Action::"ListAliases",
    Ward::Action::"GetPublicKey",
    Ward::Action::"DescribeDevice",
    Ward::Action::"ListDevices",
    Ward::Action::"DescribeContainment",
    Ward::Action::"ReadRoutes",
    Ward::Action::"ReadObservations",
    Ward::Action::"ReadCensus"
  ],
  resource
) unless { principal in Ward::Role::"administrator" };

// Notes about an incident may name people and weaknesses.
@id("ward:every-role-reads-documents")
permit (
  principal is Ward::Operator,
  action == Ward::Action::"ReadDocuments",
  resource
) unless {
  principal in Ward::Role::"administrator" || ["case-entry", "share"].contains(context.kind)
};

@id("ward:roles-read-cases")
permit (
  principal is Ward::Operator,
  action == Ward::Action::"ReadDocuments",
  resource
) when {
  principal in [Ward::Role::"clinical-engineer", Ward::Role::"security", Ward::Role::"auditor"] &&
  ["case-entry", "share"].contains(context.kind)
};

@id("ward:clinical-engineer-connects-devices")
permit (
  principal in Ward::Role::"clinical-engineer",
  action in [
    Ward::Action::"EnrollDevice",
    Ward::Action::"UpdateDevice",
    Ward::Action::"RetireDevice",
    Ward::Action::"SetOfflineAllowance",
    Ward::Action::"PutRoutes",
    Ward::Action::"PutReverseRoutes",
    Ward::Action::"PutServices",
    Ward::Action::"RedirectService",
    Ward::Action::"ImportObservations",
    Ward::Action::"ReadApprovals"
  ],
  resource
);

@id("ward:clinical-engineer-writes-documents")
permit (
  principal in Ward::Role::"clinical-engineer",
  action == Ward::Action::"PutDocument",
  resource
) when {
  ["class", "device", "absence", "mapping", "report", "decision", "patch"].contains(context.kind)
};

@id("ward:clinical-engineer-writes-secrets-of-devices")
permit (
  principal in Ward::Role::"clinical-engineer",
  action == Ward::Action::"PutSecret",
  resource
) when { context.secret like "device/*" };

@id("ward:clinical-engineer-reads-archives")
permit (
  principal in Ward::Role::"clinical-engineer",
  action in [
    Ward::Action::"UnwrapDataKey",
    Ward::Action::"ReplayArchive"
  ],
  resource
) when { resource has device };

@id("ward:security-responds")
permit (
  principal in Ward::Role::"security",
  action in [
    Ward::Action::"ContainDevice",
    Ward::Action::"ReleaseDevice",
    Ward::Action::"RevokeDevice",
    Ward::Action::"RevokeGateway",
    Ward::Action::"RevokeIdentity",
    Ward::Action::"DisableKey",
    Ward::Action::"DisableKeyVersion",
    Ward::Action::"RotateKey",
    Ward::Action::"CancelDestruction",
    Ward::Action::"SealCluster",
    Ward::Action::"EndPlain",
    Ward::Action::"ImportObservations",
    Ward::Action::"ApproveRequest",
    Ward::Action::"RejectRequest"
  ],
  resource
);

@id("ward:security-responds-for-kmip")
permit (
  principal in Ward::Role::"security",
  action in [
    Ward::Action::"RevokeKmipClient",
    Ward::Action::"UndeleteKmipObjects"
  ],
  resource
);

@id("ward:clinical-engineers-set-holds")
permit (
  principal in Ward::Role::"clinical-engineer",
  action == Ward::Action::"SetHold",
  resource
);

@id("ward:security-sets-holds")
permit (
  principal in Ward::Role::"security",
  action == Ward::Action::"SetHold",
  resource
);

@id("ward:security-writes-decisions")
permit (
  principal in Ward::Role::"security",
  action == Ward::Action::"PutDocument",
  resource
) when { ["decision", "patch"].contains(context.kind) };

@id("ward:clinical-engineer-writes-segments-and-firmware")
permit (
  principal in Ward::Role::"clinical-engineer",
  action == Ward::Action::"PutDocument",
  resource
) when { ["segment", "port", "firmware"].contains(context.kind) };

@id("ward:security-writes-segments-and-firmware")
permit (
  principal in Ward::Role::"security",
  action == Ward::Action::"PutDocument",
  resource
) when { ["segment", "port", "firmware"].contains(context.kind) };

@id("ward:clinical-engineer-writes-cases")
permit (
  principal in Ward::Role::"clinical-engineer",
  action == Ward::Action::"PutDocument",
  resource
) when { ["plan", "case", "case-entry"].contains(context.kind) };

@id("ward:security-writes-and-shares-cases")
permit (
  principal in Ward::Role::"security",
  action == Ward::Action::"PutDocument",
  resource
) when { ["plan", "case", "case-entry", "share"].contains(context.kind) };

@id("ward:security-writes-secrets")
permit (
  principal in Ward::Role::"security",
  action == Ward::Action::"PutSecret",
  resource
);

// Names, owners and ages. No role has ReadSecret.
@id("ward:roles-list-secrets")
permit (
  principal is Ward::Operator,
  action == Ward::Action::"ListSecrets",
  resource
) when {
  principal in [Ward::Role::"clinical-engineer", Ward::Role::"security", Ward::Role::"auditor"]
};

@id("ward:security-and-auditor-read-records")
permit (
  principal is Ward::Operator,
  action in [
    Ward::Action::"ReadAudit",
    Ward::Action::"ReadPolicies",
    Ward::Action::"ReadIdentities",
    Ward::Action::"ReadApprovals",
    Ward::Action::"ReadQuotas",
    Ward::Action::"ReadSeals",
    Ward::Action::"ReadBackups",
    Ward::Action::"ReadDestructions"
  ],
  resource
) when { principal in [Ward::Role::"security", Ward::Role::"auditor"] };
