//! A request for each RPC of KMIP.

use prost::Message;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

pub(super) fn request(method: &str) -> Option<Vec<u8>> {
    of_listener(method).or_else(|| of_operator(method))
}

fn of_listener(method: &str) -> Option<Vec<u8>> {
    let client = Some(v1::KmipCaller {
        key_sha256: KEY.into(),
        address: "192.0.2.1".into(),
        operation: "Get".into(),
    });
    let id = "abababab-abab-4bab-abab-abababababab".to_owned();
    let content = Some((&common::kmip::Content::default()).into());

    Some(match method {
        "FollowKmip" => Vec::new(),
        // The client is the first field of each.
        "AdmitKmipClient" | "ReadKmipObject" | "LocateKmipObjects" => {
            v1::AdmitKmipClientRequest { client }.encode_to_vec()
        }
        "DestroyKmipObject" | "RecordKmipUse" => admin::DestroyKmipObjectRequest {
            client,
            id,
            write: None,
        }
        .encode_to_vec(),
        "CreateKmipObject" => admin::CreateKmipObjectRequest {
            client,
            id,
            kind: v1::KmipKind::OpaqueObject.into(),
            content,
            value: "value".into(),
            write: None,
        }
        .encode_to_vec(),
        "ChangeKmipObjects" => admin::ChangeKmipObjectsRequest {
            client,
            changes: vec![admin::KmipChange {
                id,
                expected_revision: 1,
                content,
            }],
            write: None,
        }
        .encode_to_vec(),
        _ => return None,
    })
}

fn of_operator(method: &str) -> Option<Vec<u8>> {
    let scope = "absent".to_owned();

    Some(match method {
        "DescribeKmip" => Vec::new(),
        "ListKmipObjects" => v1::ListKmipObjectsRequest {
            scope,
            ..Default::default()
        }
        .encode_to_vec(),
        "PutKmipClient" => admin::PutKmipClientRequest {
            name: "array".into(),
            scope: "disks".into(),
            key_sha256: KEY.into(),
            ..Default::default()
        }
        .encode_to_vec(),
        "RevokeKmipClient" => admin::RevokeKmipClientRequest {
            name: "absent".into(),
            ..Default::default()
        }
        .encode_to_vec(),
        "SetKmipQuota" => admin::SetKmipQuotaRequest {
            scope,
            objects: 1,
            write: None,
        }
        .encode_to_vec(),
        "SetKmipCertificate" => admin::SetKmipCertificateRequest {
            names: vec!["localhost".into()],
            ..Default::default()
        }
        .encode_to_vec(),
        "HideKmipObjects" | "UndeleteKmipObjects" | "EraseKmipObjects" => {
            let selection = Some(admin::KmipSelection {
                scope,
                ..Default::default()
            });
            let write = None;
            admin::HideKmipObjectsRequest { selection, write }.encode_to_vec()
        }
        _ => return None,
    })
}

const KEY: &[u8] = &[7; 32];
