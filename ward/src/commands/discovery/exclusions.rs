//! `ward discovery exclusions`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use common::text::{counted, first_of};
use inventory::{Notice, Snapshot};
use ipnet::IpNet;
use scanners::exclusions::{Exclusions, Format};

use crate::arguments::GlobalOptions;
use crate::error::{Failure, Reason};
use crate::notices::print_plain;
use crate::out_file::OutFile;
use crate::output;

/// For which scanner.
#[derive(Args, Debug)]
pub(crate) struct ExclusionsArguments {
    /// Who reads it.
    #[arg(long, value_enum)]
    format: ScannerFormat,
    /// The file, which is replaced and which only you can read; `-` is standard output. Prefer this
    /// to `>`, with which the shell empties the file even if the export fails.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ScannerFormat {
    /// Lines for the beginning of nessusd.rules.
    Nessus,
    /// For "Exclude Hosts" of a target.
    #[value(alias = "openvas")]
    Greenbone,
    /// For "Excluded Hosts" under Scans, Setup; only IPv4.
    Qualys,
    /// For --excludefile.
    Nmap,
}

pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &ExclusionsArguments,
) -> Result<(), Failure> {
    let format = Format::from(arguments.format);
    let path = Some(&*arguments.out).filter(|path| *path != Path::new("-"));
    let former = path.map(|path| read_former(path, format)).transpose()?;
    let former = former.unwrap_or_default();

    let client = crate::client::client(global)?;
    let (declared, observed) = Snapshot::load_halves_boxed(&client).await?;
    let snapshot = Snapshot::join(&declared, &observed);
    let list = Exclusions::of(&snapshot);
    let problems = problems(&list, &snapshot, format);

    // What Ward does not know today may be among what it knew before.
    let mut networks = list.networks.clone();
    if !problems.is_empty() {
        networks.extend(&former);
    }
    networks.retain(|network| format.takes(network));
    if networks.is_empty() {
        let why = problems
            .first()
            .map_or("no device is excluded", String::as_str);
        return Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            format!("nothing was written: {why}"),
        ));
    }

    let text = format.write(&networks);
    match path {
        Some(path) => {
            let mut file = OutFile::create(path)?;
            file.append(&text)?;
            file.finish()?;
        }
        None => output::stored(&text)?,
    }

    print_notes(&list, &former, &networks);
    if problems.is_empty() {
        return Ok(());
    }
    let sentence = format!(
        "the list was written, but is not complete: {}",
        problems.join("; ")
    );
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

/// What the file excludes now. One with somebody else's rules is not replaced.
fn read_former(path: &Path, format: Format) -> Result<BTreeSet<IpNet>, Failure> {
    // `OutFile` refuses a device or a pipe, which may never end.
    if !path.is_file() {
        return Ok(BTreeSet::new());
    }

    let bytes = std::fs::read(path);
    let bytes =
        bytes.map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))?;
    format.read(&String::from_utf8_lossy(&bytes)).ok_or_else(|| {
        let sentence = format!(
            "{} is not a list as Ward has written it in this format, so it is not replaced: name \
             another file",
            path.display()
        );
        Failure::new(Reason::INVALID_ARGUMENT, sentence)
    })
}

/// Why a device may be scanned in spite of the list.
fn problems(list: &Exclusions, snapshot: &Snapshot, format: Format) -> Vec<String> {
    let notices = snapshot.notices_with_loss();
    let failures = notices
        .iter()
        .filter(|it| !matches!(it, Notice::NoCollector(_)));
    let mut problems =
        Vec::from_iter(failures.map(|it| it.to_string().trim_end_matches('.').to_owned()));

    if !list.without_address.is_empty() {
        problems.push(format!(
            "no address is known of {}; name it or its DHCP pool with `ward route add --from`",
            list.without_address.join(", ")
        ));
    }
    if format == Format::Qualys && !list.only_ipv6.is_empty() {
        let ids = list.only_ipv6.join(", ");
        problems.push(format!(
            "Qualys's list takes no IPv6, so remove {ids} from its targets"
        ));
    }
    problems
}

fn print_notes(list: &Exclusions, former: &BTreeSet<IpNet>, networks: &BTreeSet<IpNet>) {
    let is_excluded = |network: &IpNet| {
        let mut larger = std::iter::successors(Some(*network), IpNet::supernet);
        larger.any(|larger| networks.contains(&larger))
    };
    let removed = former.iter().filter(|network| !is_excluded(network));
    let removed = Vec::from_iter(removed.map(ToString::to_string));

    print_plain(format!(
        "excluded: {}",
        counted(list.devices as u64, "device")
    ));
    if !removed.is_empty() {
        print_plain(format!(
            "no longer excluded: {}",
            first_of(&removed, NAMES_SHOWN)
        ));
    }
    if !list.only_observed.is_empty() {
        print_plain(format!(
            "warning: the address of {} was only observed; if DHCP can change it, name the pool in \
             the route's --from",
            first_of(&list.only_observed, NAMES_SHOWN)
        ));
    }
}

impl From<ScannerFormat> for Format {
    fn from(format: ScannerFormat) -> Self {
        match format {
            ScannerFormat::Nessus => Self::Nessus,
            ScannerFormat::Greenbone => Self::Greenbone,
            ScannerFormat::Qualys => Self::Qualys,
            ScannerFormat::Nmap => Self::Nmap,
        }
    }
}

const NAMES_SHOWN: usize = 20;
