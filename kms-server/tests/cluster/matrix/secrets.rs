//! A request for each RPC of secrets.

use prost::Message;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

pub(super) fn request(method: &str) -> Option<Vec<u8>> {
    let name = method.to_owned();
    Some(match method {
        "ListSecrets" => Vec::new(),
        "ReadSecret" => v1::ReadSecretRequest {
            name,
            version: 0,
            reason: "test".into(),
            current: false,
        }
        .encode_to_vec(),
        "PutSecret" => admin::PutSecretRequest {
            name,
            value: "value".into(),
            ..Default::default()
        }
        .encode_to_vec(),
        "AddSecretVersion" => admin::AddSecretVersionRequest {
            name,
            value: "value".into(),
            ..Default::default()
        }
        .encode_to_vec(),
        "GenerateSecret" => admin::GenerateSecretRequest {
            name,
            create: true,
            ..Default::default()
        }
        .encode_to_vec(),
        "UpdateSecret" => admin::UpdateSecretRequest {
            name,
            ..Default::default()
        }
        .encode_to_vec(),
        "DeleteSecret" => admin::DeleteSecretRequest {
            name,
            ..Default::default()
        }
        .encode_to_vec(),
        "DeleteSecretVersions" => admin::DeleteSecretVersionsRequest {
            name,
            ..Default::default()
        }
        .encode_to_vec(),
        "UndeleteSecret" => admin::UndeleteSecretRequest {
            name,
            ..Default::default()
        }
        .encode_to_vec(),
        "EraseSecret" => admin::EraseSecretRequest {
            name,
            ..Default::default()
        }
        .encode_to_vec(),
        "ConfigureSecret" => admin::ConfigureSecretRequest {
            name,
            ..Default::default()
        }
        .encode_to_vec(),
        _ => return None,
    })
}
