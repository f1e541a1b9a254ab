//! `ward discovery import`. The file is only passed on: the collector reads it, in a process that
//! has no keys and can change nothing.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use collector_api::CollectorClient;
use collector_api::limits::IMPORT_BYTES_MAX;
use collector_api::v1::{ImportSightingsRequest, ImportSightingsResponse};
use common::identity::IdentityDir;
use common::networks::parse_network;
use ipnet::IpNet;

use crate::arguments::GlobalOptions;
use crate::client::call_kms;
use crate::commands::collector::connect;
use crate::error::{Failure, Reason};
use crate::output::{Output, print};
use crate::runtime;
use crate::text::{counted, grouped};

/// Which file.
#[derive(Args, Debug)]
pub(crate) struct ImportArguments {
    /// The output of `nft -j list table inet ward_discovery` or `nmap -oX`, Zeek's conn.log or
    /// notice.log, or Suricata's eve.json; `-` is standard input.
    file: PathBuf,
    /// Store only hosts of this network; may be repeated [default: all; of logs, private ones
    /// and devices].
    #[arg(long, value_name = "NETWORK", value_parser = parse_network)]
    network: Vec<IpNet>,
    /// Send it under the identity of the gateway with these settings, to its collector.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

pub(super) fn run(global: &GlobalOptions, arguments: &ImportArguments) -> Result<(), Failure> {
    match &arguments.config {
        Some(_) => runtime::block_on(send_file(global, arguments)),
        None => call_kms(global, send_file(global, arguments)),
    }
}

/// Sends the file, and prints what it has given.
pub(crate) async fn send_file(
    global: &GlobalOptions,
    arguments: &ImportArguments,
) -> Result<(), Failure> {
    let collector = match &arguments.config {
        Some(config) => of_gateway(config)?,
        None => connect(global).await?,
    };
    send(global, &collector, arguments).await
}

/// The gateway's identity is only read: the gateway renews it.
fn of_gateway(path: &Path) -> Result<CollectorClient, Failure> {
    let config = crate::commands::gateways::serve::load(path)?.meant;
    let Some(collector) = config.collector else {
        let sentence = format!("{} has no [collector]: add it first", path.display());
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    let identity = Arc::new(IdentityDir::new(config.identity_dir).load()?);
    let address = collector.address.to_string();
    Ok(CollectorClient::new(&address, &collector.id, move || {
        Arc::clone(&identity)
    })?)
}

async fn send(
    global: &GlobalOptions,
    collector: &CollectorClient,
    arguments: &ImportArguments,
) -> Result<(), Failure> {
    let unreadable =
        |error: io::Error| Failure::io(format!("cannot read {}", arguments.file.display()), &error);
    let input: Box<dyn Read> = match arguments.file == Path::new("-") {
        true => Box::new(io::stdin()),
        false => Box::new(File::open(&arguments.file).map_err(unreadable)?),
    };
    let (mut input, mut header) = (BufReader::new(input), Vec::new());
    for part in 1.. {
        let content = next_part(&mut input, &mut header, PART_BYTES).map_err(unreadable)?;
        let is_last = input.fill_buf().map_err(unreadable)?.is_empty();
        if !is_last && !is_lines(&content) {
            let sentence = "the file has more than 60 MiB: import smaller scans or single sets";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        let networks = arguments.network.iter().map(ToString::to_string).collect();
        let request = ImportSightingsRequest { content, networks };
        let mut read = collector.import_sightings(request).await?;
        for warning in read.warnings.iter_mut().filter(|_| part > 1) {
            *warning = format!("part {part}: {warning}");
        }
        print(global.format(), &read)?;
        if is_last {
            break;
        }
    }
    Ok(())
}

/// Reads about `bytes`, to the end of a line. A log's `#fields` line is repeated in the next part.
fn next_part(input: &mut impl BufRead, header: &mut Vec<u8>, bytes: u64) -> io::Result<Vec<u8>> {
    let mut part = header.clone();
    input.by_ref().take(bytes).read_to_end(&mut part)?;
    input
        .by_ref()
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut part)?;
    let mut lines = part.split_inclusive(|byte| *byte == b'\n');
    if let Some(fields) = lines.rfind(|line| line.starts_with(b"#fields")) {
        *header = fields.to_vec();
    }
    Ok(part)
}

/// Whether it is a log of Zeek or Suricata, which can be divided.
fn is_lines(content: &[u8]) -> bool {
    let has = |key: &str| memchr::memmem::find(content, key.as_bytes()).is_some();
    content.ends_with(b"\n")
        && ["id.orig_h", "\"note\"", "\"event_type\""]
            .into_iter()
            .any(has)
}

impl Output for ImportSightingsResponse {
    fn text(&self) -> String {
        let (hosts, new) = (counted(self.hosts, "host"), grouped(self.new_hosts));
        let mut text = format!("{}: {hosts}, {new} new", self.format);
        if let Some(it) = &self.imported {
            let (findings, devices) = (
                counted(it.findings, "finding"),
                counted(it.devices, "device"),
            );
            text += &format!("; {findings} on {devices}");
            if it.unmatched_entries > 0 {
                let [unmatched, all] = [it.unmatched_entries, it.entries].map(grouped);
                text += &format!("; entries that match no device: {unmatched} of {all}");
            }
        }
        if self.unreadable > 0 {
            text += &format!("; {} unreadable", grouped(self.unreadable));
        }
        let warnings = self.warnings.iter().map(|warning| format!("\n  {warning}"));
        text + &warnings.collect::<String>() + "\n"
    }
}

/// An alert of Suricata may have a packet and its payload.
const LINE_BYTES_MAX: u64 = 1 << 20;
const PART_BYTES: u64 = IMPORT_BYTES_MAX as u64 - 2 * LINE_BYTES_MAX;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_of_a_log_has_whole_lines_and_the_names_of_its_fields() {
        let (mut log, mut header) = (&b"#fields\tts\n111\n222\n333\n"[..], Vec::new());
        let mut next = || next_part(&mut log, &mut header, 12).unwrap();
        assert_eq!(next(), b"#fields\tts\n111\n");
        assert_eq!(next(), b"#fields\tts\n222\n333\n");
    }
}
