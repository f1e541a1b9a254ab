//! The contract of the collector.

use std::error::Error;
use std::path::Path;

use protox::prost_reflect::prost::Message;

const FILES: [&str; 6] = [
    "ward/collector/v1/events.proto",
    "ward/collector/v1/siem.proto",
    "ward/collector/v1/queries.proto",
    "ward/collector/v1/discovery.proto",
    "ward/collector/v1/findings.proto",
    "ward/collector/v1/feeds.proto",
];

pub(crate) fn generate(root: &Path, out: &Path) -> Result<(), Box<dyn Error>> {
    let descriptors = protox::compile(FILES, [root])?;
    // For the test that compares it with the released contract.
    std::fs::write(out.join("descriptors.bin"), descriptors.encode_to_vec())?;
    // The answers are printed as JSON under the names of their fields.
    tonic_prost_build::configure()
        .out_dir(out)
        .emit_rerun_if_changed(false)
        .type_attribute(".", "#[derive(serde::Serialize)]")
        .compile_fds(descriptors)?;
    Ok(())
}
