// Devices call no verb of the cluster but the renewal of their own certificate. Their flows are
// decided by gateways.

// What the settings of both gateways allow. A `forbid` of the hospital takes it back.
@id("ward:device-connects")
permit (
  principal is Ward::Device,
  action == Ward::Action::"Connect",
  resource
);
