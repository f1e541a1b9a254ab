//! Compiles the .proto files with protox, so that building needs no protoc.

use std::error::Error;

const FILES: [&str; 6] = [
    "ward/collector/v1/events.proto",
    "ward/collector/v1/siem.proto",
    "ward/collector/v1/queries.proto",
    "ward/collector/v1/discovery.proto",
    "ward/collector/v1/findings.proto",
    "ward/collector/v1/feeds.proto",
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=proto");
    // The answers are printed as JSON under the names of their fields.
    tonic_prost_build::configure()
        .type_attribute(".", "#[derive(serde::Serialize)]")
        .compile_fds(protox::compile(FILES, ["proto"])?)?;
    Ok(())
}
