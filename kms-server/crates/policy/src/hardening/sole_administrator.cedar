// An invitation of an operator names the roles, so that nobody becomes an administrator by default.
// Cost: `ward token add ID --role operator` needs --as.
@id("sole-administrator-explicit-roles")
forbid (principal, action == Ward::Action::"CreateJoinToken", resource)
when { context.without_roles };

// Whoever reads a device's archive gives a reason, which the audit log records.
// Cost: commands need --reason, and an application that declares none is refused.
@id("sole-administrator-reasons")
forbid (principal, action == Ward::Action::"ReadArchive", resource)
when { context.reason == "" };
