//! The names in the hospital of the topic *access*. They are few, so that steps meet.

/// Those who are invited, and have a key.
pub(super) const PEOPLE: [&str; 5] = ["alice", "bob", "carol", "dave", "erin"];

/// Those who log in at the provider.
pub(super) const ACCOUNTS: [&str; 2] = ["mira", "nils"];

pub(super) const FIRST_OPERATOR: &str = "operator";

/// The viewer as which the console runs.
pub(super) const CONSOLE: &str = "console";

/// The id of each is also its role.
pub(super) const GATEWAYS: [&str; 2] = ["core", "edge"];

/// No order concerns the first device. The second is isolated from the installation on.
pub(super) const DEVICES: [&str; 2] = [SERVED_DEVICE, ISOLATED_DEVICE];
pub(super) const SERVED_DEVICE: &str = "mon-1";
pub(super) const ISOLATED_DEVICE: &str = "pump-1";

pub(super) const APPLICATION_HOSTS: [&str; 3] = ["portal", "portal@web-2", "portal@web-3"];
pub(super) const APPLICATION_KEY: &str = "app/portal/notes";

/// Separate processes use the folders that `ward up` would.
pub(super) const OPERATOR_FOLDER: &str = "site/operator";
pub(super) const NODE_FOLDER: &str = "site/node-1";
pub(super) const NODE_SETTINGS: &str = "site/node-1/node.toml";
pub(super) const SEAL_FILE: &str = "site/seal/root";

pub(super) fn gateway_folder(gateway: &str) -> String {
    format!("site/{gateway}/identity")
}

/// What a hospital might forbid, by the name of its file.
pub(super) const POLICIES: [(&str, &str); 6] = [
    (
        "policies-take-two",
        r#"forbid (principal, action in [Ward::Action::"PutPolicy", Ward::Action::"DeletePolicy"],
           resource) unless { context.approved };"#,
    ),
    (
        "invitations-take-two",
        r#"forbid (principal, action == Ward::Action::"CreateJoinToken", resource)
           unless { context.approved };"#,
    ),
    (
        "bob-does-not-approve",
        r#"forbid (principal == Ward::Operator::"bob", action == Ward::Action::"ApproveRequest",
           resource);"#,
    ),
    (
        "administrators-approve",
        r#"forbid (principal, action == Ward::Action::"ApproveRequest", resource)
           unless { principal in Ward::Role::"administrator" };"#,
    ),
    (
        "keys-approve",
        r#"forbid (principal is Ward::Operator, action == Ward::Action::"ApproveRequest", resource)
           when { principal has login };"#,
    ),
    (
        "people-announce",
        r#"forbid (principal, action == Ward::Action::"AnnounceGateway", resource)
           unless { principal is Ward::Operator };"#,
    ),
];

/// The policy with which the check tries whether policies can be changed. It affects nobody.
pub(super) const PROBE_POLICY: (&str, &str) = (
    "probe",
    r#"forbid (principal == Ward::App::"probe", action == Ward::Action::"Sign", resource);"#,
);
