// What an identity may do for itself, whoever it is.

@id("ward:everyone-renews-own-certificate")
permit (
  principal,
  action == Ward::Action::"RenewCertificate",
  resource
);

@id("ward:everyone-sees-the-cluster")
permit (
  principal,
  action == Ward::Action::"GetClusterStatus",
  resource
);

// Caches must learn what they have to drop, so whoever may hold a data key may watch.
@id("ward:caches-watch")
permit (
  principal,
  action == Ward::Action::"Watch",
  resource
) when {
  principal is Ward::Gateway || principal is Ward::App || principal is Ward::Operator
};

// Who may read is decided by UnwrapDataKey. A `forbid` of the hospital can demand a reason.
@id("ward:readers-need-no-reason")
permit (
  principal,
  action == Ward::Action::"ReadArchive",
  resource
);
