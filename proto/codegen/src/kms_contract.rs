//! The contract of the KMS: its messages and services, and tables of its RPCs.

use std::collections::HashSet;
use std::error::Error;
use std::path::Path;

use protox::prost_reflect::prost::Message;
use protox::prost_reflect::prost_types::{FileDescriptorSet, MethodDescriptorProto};

const FILES: &[&str] = &[
    "ward/v1/types.proto",
    "ward/v1/keys.proto",
    "ward/v1/crypto.proto",
    "ward/v1/batch.proto",
    "ward/v1/devices.proto",
    "ward/v1/certificates.proto",
    "ward/v1/join.proto",
    "ward/v1/delivery.proto",
    "ward/v1/register.proto",
    "ward/v1/cluster.proto",
    "ward/v1/watch.proto",
    "ward/v1/gateways.proto",
    "ward/v1/rewraps.proto",
    "ward/v1/audit.proto",
    "ward/v1/routes.proto",
    "ward/v1/documents.proto",
    "ward/v1/access.proto",
    "ward/v1/secrets.proto",
    "ward/v1/login.proto",
    "ward/v1/kmip.proto",
    "ward/admin/v1/keys.proto",
    "ward/admin/v1/devices.proto",
    "ward/admin/v1/tokens.proto",
    "ward/admin/v1/gateways.proto",
    "ward/admin/v1/cluster.proto",
    "ward/admin/v1/policies.proto",
    "ward/admin/v1/quotas.proto",
    "ward/admin/v1/approvals.proto",
    "ward/admin/v1/rewraps.proto",
    "ward/admin/v1/seals.proto",
    "ward/admin/v1/backups.proto",
    "ward/admin/v1/destructions.proto",
    "ward/admin/v1/routes.proto",
    "ward/admin/v1/identities.proto",
    "ward/admin/v1/documents.proto",
    "ward/admin/v1/secrets.proto",
    "ward/admin/v1/logins.proto",
    "ward/admin/v1/authorities.proto",
    "ward/admin/v1/register.proto",
    "ward/admin/v1/kmip.proto",
    "ward/peer/v1/keys.proto",
    "ward/peer/v1/peer.proto",
];

pub(crate) fn generate(root: &Path, out: &Path) -> Result<(), Box<dyn Error>> {
    let descriptors = protox::compile(FILES, [root])?;
    std::fs::write(out.join("rpcs.rs"), rpc_paths(&descriptors))?;
    std::fs::write(out.join("rpc_impls.rs"), rpc_impls(&descriptors))?;
    std::fs::write(out.join("descriptors.bin"), descriptors.encode_to_vec())?;
    // `bytes` fields become `Bytes`: no copy on the way in.
    tonic_prost_build::configure()
        .out_dir(out)
        .emit_rerun_if_changed(false)
        .bytes(".")
        // Rare and large: each item of every batch would have room for it.
        .boxed(".ward.v1.UnwrapDataKeyRequest.archive_read")
        // Secrets pass through these messages; a derived Debug would print them.
        .skip_debug(["."])
        .compile_fds(descriptors)?;
    crate::documents::generate(root, out)
}

/// The paths of all RPCs, as a Rust expression.
fn rpc_paths(descriptors: &FileDescriptorSet) -> String {
    let mut paths = String::from("&[\n");
    for file in &descriptors.file {
        for service in &file.service {
            for method in &service.method {
                let package = file.package();
                let service = service.name();
                paths += &format!("    \"/{package}.{service}/{}\",\n", method.name());
            }
        }
    }
    paths + "]\n"
}

/// Implements `Rpc` for the request of each unary RPC that clients call.
fn rpc_impls(descriptors: &FileDescriptorSet) -> String {
    let mut fields = HashSet::new();
    for file in &descriptors.file {
        for message in &file.message_type {
            let name = format!(".{}.{}", file.package(), message.name());
            let names = message.field.iter().map(|field| field.name());
            fields.extend(names.map(|field| format!("{name}.{field}")));
        }
    }
    // Raft's messages serve several RPCs.
    let files = descriptors.file.iter();
    let files = files.filter(|file| file.package() != "ward.peer.v1");
    let services = files.flat_map(|file| file.service.iter().map(|it| (file.package(), it)));
    let mut impls = String::new();
    for (package, service) in services {
        for method in &service.method {
            if !method.client_streaming() && !method.server_streaming() {
                let path = format!("/{package}.{}/{}", service.name(), method.name());
                impls += &rpc_impl(&path, method, &fields);
            }
        }
    }
    impls
}

/// `fields` has the full names of all fields.
fn rpc_impl(path: &str, method: &MethodDescriptorProto, fields: &HashSet<String>) -> String {
    let has = |message: &str, field: &str| fields.contains(&format!("{message}.{field}"));
    let request = method.input_type();
    let response = method.output_type();
    let mut text = format!(
        "impl Rpc for {} {{\nconst PATH: &'static str = {path:?};\ntype Response = {};\n",
        rust_path(request),
        rust_path(response),
    );
    for (field, options) in [("write", "WriteOptions"), ("read", "ReadOptions")] {
        if has(request, field) {
            text += &format!(
                "fn {field}_options(&mut self) -> Option<&mut Option<{options}>> {{\n\
                 Some(&mut self.{field})\n}}\n"
            );
        }
    }
    if has(response, "applied") {
        text += "fn applied(response: &Self::Response) -> Option<Applied> {\n\
                 response.applied\n}\n";
    }
    text + "}\n"
}

/// `.ward.admin.v1.RotateKeyRequest` as the crate names it: `crate::admin::v1::RotateKeyRequest`.
fn rust_path(message: &str) -> String {
    let path = message.trim_start_matches(".ward.").replace('.', "::");
    format!("crate::{path}")
}
