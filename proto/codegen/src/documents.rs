//! The bodies of the cluster's documents: messages that are stored and printed as JSON.

use std::error::Error;
use std::fs;
use std::path::Path;

use protox::prost_reflect::DescriptorPool;

use crate::typescript;

const FILES: [&str; 1] = ["ward/documents/v1/bodies.proto"];

/// The fields that the released JSON leaves out, each with its condition.
const OMITTED: [(&str, &str); 3] = [
    ("Class.first_written_ms", "Option::is_none"),
    ("Class.is_exact", "std::ops::Not::not"),
    ("FirmwareKey.is_authority", "std::ops::Not::not"),
];

pub(crate) fn generate(root: &Path, out: &Path) -> Result<(), Box<dyn Error>> {
    let descriptors = protox::compile(FILES, [root])?;
    let pool = DescriptorPool::from_file_descriptor_set(descriptors.clone())?;
    let messages: Vec<_> = pool
        .all_messages()
        .filter(|it| !it.is_map_entry())
        .collect();
    crate::json::refuse_secrets(&messages)?;
    let declarations = typescript::namespace("documents", &messages)?;
    fs::write(out.join("documents.d.ts"), declarations)?;
    let mut builder = tonic_prost_build::configure()
        .out_dir(out)
        .emit_rerun_if_changed(false)
        .btree_map(".")
        .message_attribute(".", "#[derive(serde::Serialize, serde::Deserialize)]")
        .message_attribute(".", "#[serde(default)]");
    for (field, condition) in OMITTED {
        let attribute = format!("#[serde(skip_serializing_if = {condition:?})]");
        builder = builder.field_attribute(format!(".ward.documents.v1.{field}"), attribute);
    }
    builder.compile_fds(descriptors)?;
    Ok(())
}
