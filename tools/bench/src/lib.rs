//! Benchmarks of gateways and KMS nodes, each beside other products under the same load in the same
//! run. `just bench-gateway` and `just bench-kms` run them.

pub mod gateway;
mod goal;
pub mod kms;

use std::path::PathBuf;
use std::time::Duration;

/// What all benchmarks have as arguments.
#[derive(clap::Args)]
#[command(about = None, long_about = None)]
pub struct BenchArguments {
    /// The tool under test.
    #[arg(long, default_value = "target/release/ward")]
    pub ward: PathBuf,
    /// Other builds of the tool, which are measured in the same rounds.
    #[arg(long, value_name = "PATH")]
    pub compare: Vec<PathBuf>,
    /// Interleaved rounds; the table has their medians.
    #[arg(long, default_value_t = 5)]
    pub rounds: usize,
    /// Seconds of each load.
    #[arg(long, default_value_t = 1.5)]
    seconds: f64,
}

impl BenchArguments {
    /// The duration of each load.
    pub fn duration(&self) -> Duration {
        Duration::from_secs_f64(self.seconds)
    }
}
