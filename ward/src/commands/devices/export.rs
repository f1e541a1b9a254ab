//! `ward device export`.

use clap::{Args, ValueEnum};
use inventory::{Snapshot, export};
use kms_client::Client;
use ring::rand::{SecureRandom, SystemRandom};

use super::filter::Filter;
use crate::error::{Failure, Reason};
use crate::notices::print_notices;
use crate::output::{Format, json, print_note};
use crate::table_file::WriteArguments;

/// Which devices, in which format.
#[derive(Args, Debug)]
pub(crate) struct ExportArguments {
    /// The format.
    ///
    /// netbox writes Unknown where no vendor or model is declared, and never a byte order mark.
    /// cyclonedx has observed values as the properties `ward:observed:*`.
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "csv")]
    format: ExportFormat,
    /// With --format netbox: the site, as NetBox names it.
    #[arg(long, value_name = "NAME", default_value = "Hospital")]
    site: String,
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    write: WriteArguments,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ExportFormat {
    /// Declared and observed values in columns of their own; `import` reads it.
    Csv,
    /// CSV for the bulk import of devices into NetBox.
    Netbox,
    /// A CycloneDX 1.6 bill of materials in JSON.
    Cyclonedx,
}

/// Writes the devices that match.
pub(super) async fn run(client: &Client, arguments: &ExportArguments) -> Result<(), Failure> {
    let snapshot = Snapshot::load(client).await?;
    print_notices(&snapshot.notices, Format::Text);
    let mut rows = arguments.filter.select(client, &snapshot).await?;
    rows.retain(|row| row.is_enrolled() || arguments.filter.wants_hosts());
    arguments.write.out.write(&match arguments.format {
        ExportFormat::Csv => return arguments.write.print(&export::csv(&rows)),
        ExportFormat::Netbox => {
            let (text, warnings) = export::netbox(&rows, &arguments.site);
            for warning in warnings {
                print_note(format_args!("warning: {warning}"));
            }
            text
        }
        ExportFormat::Cyclonedx => {
            json(&export::cyclonedx(&rows, snapshot.now_ms, random()?))? + "\n"
        }
    })
}

fn random() -> Result<[u8; 16], Failure> {
    let mut bytes = [0; 16];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| Failure::new(Reason::INTERNAL, "the system has no random bytes"))?;
    Ok(bytes)
}
