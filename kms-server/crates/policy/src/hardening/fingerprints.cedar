// Only a key whose fingerprint an approver has typed becomes an administrator or a security
// operator. Otherwise an inviter can use two invitations, and be both halves of an approval.
// Cost: such a colleague runs `ward identity prepare` first, also for a promotion from a key that
// nobody has confirmed.
@id("harden-fingerprints")
forbid (
  principal,
  action in [Ward::Action::"CreateJoinToken", Ward::Action::"SetOperatorRoles"],
  resource
) when { context.without_fingerprint };
