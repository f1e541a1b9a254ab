// Gateways seal what devices send; they never open it again.

@id("ward:core-seals-device-traffic")
permit (
  principal is Ward::Gateway,
  action in [
    Ward::Action::"GenerateDataKey",
    Ward::Action::"GenerateDataKeyWithoutPlaintext"
  ],
  resource
) when {
  principal has role && principal.role == "core" && resource has device
};

// An added policy cannot undo this one: a core that is broken into gives away no archive.
@id("ward:gateway-never-opens")
forbid (
  principal is Ward::Gateway,
  action in [
    Ward::Action::"Decrypt",
    Ward::Action::"ReEncryptFrom",
    Ward::Action::"UnwrapDataKey"
  ],
  resource
);

@id("ward:edge-speaks-for-devices")
permit (
  principal is Ward::Gateway,
  action == Ward::Action::"IssueDeviceCertificate",
  resource
) when {
  principal has role && principal.role == "edge" &&
  (if resource has gateway then resource.gateway == principal else true)
};

@id("ward:gateway-sees-devices")
permit (
  principal is Ward::Gateway,
  action in [Ward::Action::"DescribeDevice", Ward::Action::"ListDevices"],
  resource
);

@id("ward:gateway-sees-device-keys")
permit (
  principal is Ward::Gateway,
  action == Ward::Action::"DescribeKey",
  resource
) when { resource has device };

@id("ward:gateway-announces-itself")
permit (
  principal is Ward::Gateway,
  action == Ward::Action::"AnnounceGateway",
  resource
);

@id("ward:gateway-holds-leases")
permit (
  principal is Ward::Gateway,
  action in [Ward::Action::"RenewLease", Ward::Action::"AcknowledgeContainment"],
  resource
);

// A data key that is moved stays under its own key: nothing is opened for the gateway.
@id("ward:core-rewraps-its-archive")
permit (
  principal is Ward::Gateway,
  action == Ward::Action::"RewrapDataKeys",
  resource
) when {
  principal has role && principal.role == "core" && resource has device
};

@id("ward:core-reports-its-archive")
permit (
  principal is Ward::Gateway,
  action in [Ward::Action::"ReportArchive", Ward::Action::"AnchorArchive"],
  resource
) when {
  principal has role && principal.role == "core"
};

@id("ward:gateway-reports-orders")
permit (
  principal is Ward::Gateway,
  action in [
    Ward::Action::"ReportOrders"
  ],
  resource
);

@id("ward:gateway-follows-routes")
permit (
  principal is Ward::Gateway,
  action == Ward::Action::"FollowRoutes",
  resource
) when { principal has role };

@id("ward:gateway-reports-observations")
permit (
  principal is Ward::Gateway,
  action in [
    Ward::Action::"ReportEvents",
    Ward::Action::"ImportObservations"
  ],
  resource
);
