//! The contract of the collector.

use std::error::Error;
use std::path::Path;

use protox::prost_reflect::DescriptorPool;
use protox::prost_reflect::prost::Message;

use crate::{json, typescript};

const FILES: [&str; 8] = [
    "ward/collector/v1/events.proto",
    "ward/collector/v1/siem.proto",
    "ward/collector/v1/radius.proto",
    "ward/collector/v1/scans.proto",
    "ward/collector/v1/queries.proto",
    "ward/collector/v1/discovery.proto",
    "ward/collector/v1/findings.proto",
    "ward/collector/v1/feeds.proto",
];

/// The messages that are printed as JSON, under the names of their fields. So are their parts.
const AS_JSON: &[&str] = &[
    "Event",
    "Finding",
    "FindingChange",
    "FindingTotals",
    "GetCollectorStatusResponse",
    "Host",
    "ImportSightingsResponse",
    "ListFeedsResponse",
    "ListIndicatorsResponse",
    "ObservedCertificate",
    "ObservedDevice",
    "ObservedFact",
    "PortFlow",
    "StoredAdvisory",
    "TrafficSeries",
];

pub(crate) fn generate(root: &Path, out: &Path) -> Result<(), Box<dyn Error>> {
    let descriptors = protox::compile(FILES, [root])?;
    // For the test that compares it with the released contract.
    std::fs::write(out.join("descriptors.bin"), descriptors.encode_to_vec())?;
    let pool = DescriptorPool::from_file_descriptor_set(descriptors.clone())?;
    let listed = AS_JSON.iter().map(|it| format!("ward.collector.v1.{it}"));
    let messages = json::with_contents(&pool, listed)?;
    json::refuse_secrets(&messages)?;
    let declarations = typescript::namespace("collector", &messages)?;
    std::fs::write(out.join("collector.d.ts"), declarations)?;
    let mut builder = tonic_prost_build::configure()
        .out_dir(out)
        .emit_rerun_if_changed(false)
        .extern_path(
            ".ward.collector.v1.ListObservedDevicesResponse",
            "crate::DeviceTable",
        )
        // Rare and large: each device of every list would have room for them.
        .boxed(".ward.collector.v1.Occurrence.evidence")
        .boxed(".ward.collector.v1.ObservedDevice.last_refusal")
        .boxed(".ward.collector.v1.ObservedDevice.equipment")
        .boxed(".ward.collector.v1.ObservedDevice.first_equipment");
    for message in messages {
        let path = format!(".{}", message.full_name());
        builder = builder.type_attribute(path, "#[derive(serde::Serialize)]");
    }
    // A RADIUS host stores them.
    for name in ["RadiusOrder", "SwitchSession"] {
        let path = format!(".ward.collector.v1.{name}");
        builder = builder.type_attribute(path, "#[derive(serde::Deserialize)] #[serde(default)]");
    }
    builder.compile_fds(descriptors)?;
    Ok(())
}
