//! A request for each RPC of single sign-on.

use prost::Message;
use ward_proto::admin::v1 as admin;

pub(super) fn request(method: &str) -> Option<Vec<u8>> {
    let provider = admin::LoginProvider {
        issuer: "https://provider.invalid".into(),
        console_client_id: "console".into(),
        groups: vec![admin::GroupRole {
            group: "staff".into(),
            operator_role: "viewer".into(),
        }],
        ..Default::default()
    };
    match method {
        "SetLoginProvider" => {
            let provider = Some(provider);
            let write = None;
            Some(
                admin::SetLoginProviderRequest {
                    provider,
                    write,
                    expected_revision: None,
                }
                .encode_to_vec(),
            )
        }
        "DescribeLogin"
        | "Login"
        | "DescribeLoginProvider"
        | "DeleteLoginProvider"
        | "ListLogins"
        | "CreateConsoleLink"
        | "UseConsoleLink"
        | "RevokeConsoleLinks"
        | "Logout" => Some(Vec::new()),
        _ => None,
    }
}
