//! `ward firmware trust` and `ward firmware add`.

use std::collections::HashSet;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use collector_api::finding::ADVISORY;
use collector_api::v1::ListFindingsRequest;
use common::text::counted;
use findings::Findings;
use firmware::{
    Approved, Approver, Change, Entry, FirmwareImage, ImageFile, Signature, check_models,
    decode_checksums,
};
use inventory::software_version::same_version;
use inventory::{Row, Snapshot};
use kms_client::Client;
use serde::Serialize;
use sys::terminal::visible_value;

use super::feeds::warn_of_listed;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print, print_note};

/// Whose key, and its file.
#[derive(Args, Debug)]
pub(crate) struct TrustArguments {
    /// The vendor, as the inventory names it.
    vendor: String,
    /// Its public key, the certificate that signs its images, or that of its own CA; PEM or DER.
    file: PathBuf,
}

/// Which image, and why it is genuine.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("basis").required(true).args(["signature", "sha256", "baseline"])))]
pub(crate) struct AddArguments {
    /// The image.
    #[arg(required_unless_present = "baseline")]
    file: Option<PathBuf>,
    /// A model that it is for, as the inventory names it, such as 'Acme P3'; may be repeated.
    #[arg(long, required = true)]
    model: Vec<String>,
    /// Its version, as the devices state it.
    #[arg(long = "version", value_name = "VERSION")]
    software_version: String,
    /// The vendor's detached signature: CMS, or of `openssl dgst -sign` or `cosign sign-blob`.
    #[arg(long, value_name = "FILE")]
    signature: Option<PathBuf>,
    /// The SHA256SUMS that lists the image, if that is what the vendor has signed.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["sha256", "baseline"])]
    checksums: Option<PathBuf>,
    /// Without a signature that Ward can verify: the SHA-256 that the vendor has published.
    #[arg(long, value_name = "HEX", requires = "evidence")]
    sha256: Option<String>,
    /// Where that SHA-256 is from.
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["signature", "baseline"])]
    evidence: Option<String>,
    /// Approve a version that is installed already, without a file.
    #[arg(long, conflicts_with = "file")]
    baseline: bool,
}

#[derive(Serialize)]
struct Added {
    id: String,
    effects: Vec<String>,
    approver: Approver,
    advisories: Vec<OpenAdvisory>,
}

/// An advisory that is open on devices of the image's models.
#[derive(Serialize)]
struct OpenAdvisory {
    finding: u64,
    advisory: String,
    devices: u64,
    /// Whether its advice has the image's version. That is no proof of a fix.
    names_version: bool,
}

pub(super) async fn trust(
    client: &Client,
    format: Format,
    approved: &Approved,
    arguments: TrustArguments,
) -> Result<(), Failure> {
    let file = read_small(&arguments.file)?;
    let key = Entry::key(&arguments.vendor, &file);
    let key = key.map_err(|error| Failure::from(error).of(arguments.file.display()))?;
    print(format, &store(client, Change::new(approved, key)?).await?)
}

pub(super) async fn add(
    client: &Client,
    format: Format,
    approved: &Approved,
    arguments: AddArguments,
) -> Result<(), Failure> {
    let mut candidates = candidates(approved, &arguments)?;
    let rows = Snapshot::load(client).await?.rows;
    // One key may be trusted under several names of its vendor.
    let fitting = candidates
        .iter()
        .position(|it| check_models(it, &rows).is_ok());
    let image = candidates.swap_remove(fitting.unwrap_or(0));
    let warnings = check_models(&image, &rows)?;
    let change = Change::new(approved, Entry::Image(Box::new(image.clone())))?;
    for warning in warnings {
        print_note(visible_value(&warning));
    }
    if !arguments.baseline {
        warn_of_listed(client, std::slice::from_ref(&image.sha256)).await;
    }
    let mut added = store(client, change).await?;
    if !arguments.baseline {
        match open_advisories(client, &image, &rows).await {
            Ok(advisories) => added.advisories = advisories,
            Err(failure) => print_note(format_args!(
                "advisories were not read: {}",
                failure.sentence()
            )),
        }
    }
    print(format, &added)
}

/// The image, once for each trusted key that has signed it; at least one.
fn candidates(
    approved: &Approved,
    arguments: &AddArguments,
) -> Result<Vec<FirmwareImage>, Failure> {
    let mut image = FirmwareImage {
        models: arguments
            .model
            .iter()
            .map(|it| it.trim().to_owned())
            .collect(),
        version: arguments.software_version.trim().to_owned(),
        evidence: arguments.evidence.clone().unwrap_or_default(),
        ..FirmwareImage::default()
    };
    let Some(path) = &arguments.file else {
        return Ok(vec![image]);
    };
    let file = ImageFile::open(path)?;
    (image.sha256, image.size_bytes) = (file.sha256(), file.size_bytes);
    let Some(signature_path) = &arguments.signature else {
        let published = arguments.sha256.as_deref().unwrap_or_default();
        if published.trim().eq_ignore_ascii_case(&image.sha256) {
            return Ok(vec![image]);
        }
        let sentence = "its SHA-256 is not that of --sha256, so it is changed, truncated or \
                        another file; compare the 64 digits, or download it again";
        return Err(Failure::new(Reason::CHECK_FAILED, sentence).of(path.display()));
    };
    let checksums = arguments.checksums.as_deref().map(read_small).transpose()?;
    let checksums = decode_checksums(&checksums.unwrap_or_default())?;
    let signature = Signature::parse(&read_small(signature_path)?, checksums);
    let signature = signature.map_err(|error| Failure::from(error).of(signature_path.display()))?;
    Ok(approved.signed(&file, &signature, &image)?)
}

async fn store(client: &Client, change: Change) -> Result<Added, Failure> {
    let stored = change.store(client).await;
    let approver = stored.inspect_err(|_| {
        print_note("not stored yet; the request:");
        for effect in &change.effects {
            print_note(format_args!("  {}", visible_value(effect)));
        }
    })?;
    Ok(Added {
        id: change.id,
        effects: change.effects,
        approver,
        advisories: Vec::new(),
    })
}

async fn open_advisories(
    client: &Client,
    image: &FirmwareImage,
    rows: &[Row],
) -> Result<Vec<OpenAdvisory>, Failure> {
    let rows = rows
        .iter()
        .filter(|row| image.models.iter().any(|model| row.is_of_model(model)));
    let ids: HashSet<_> = rows.map(|row| row.id.as_str()).collect();
    let request = ListFindingsRequest {
        rules: vec![ADVISORY.to_owned()],
        states: vec!["open".to_owned(), "accepted".to_owned()],
        with_occurrences: true,
        ..ListFindingsRequest::default()
    };
    let collector = Findings::connect(client).await?.collector;
    let listed = collector.list_findings(request).await?.findings;
    let open = listed.iter().filter_map(|finding| {
        let devices = finding
            .occurrences
            .iter()
            .map(|device| device.device_id.as_str());
        let devices = devices.filter(|id| ids.contains(id)).count() as u64;
        let terms = finding.remedy.split_whitespace();
        let mut terms = terms.map(|term| term.trim_matches(|sign: char| !sign.is_alphanumeric()));
        Some(OpenAdvisory {
            finding: finding.number,
            advisory: finding.advisory.as_ref()?.id.clone(),
            devices,
            names_version: terms.any(|term| same_version(term, &image.version)),
        })
    });
    Ok(open.filter(|it| it.devices > 0).collect())
}

/// Reads a key, a signature or a list of checksums.
fn read_small(path: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(SMALL_BYTES_MAX + 1).read_to_end(&mut bytes));
    let count =
        read.map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))?;
    if count == 0 || count as u64 > SMALL_BYTES_MAX {
        let sentence = "it is empty, or too large for a key, checksums or a detached signature (as \
                        `openssl cms -sign -binary -outform DER` writes it)";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence).of(path.display()));
    }
    Ok(bytes)
}

impl Output for Added {
    fn text(&self) -> String {
        let how = match &self.approver {
            Approver::Operator(id) => format!("is stored, with the approval of operator {id}"),
            Approver::Nobody => {
                "is stored without a second operator, as under `ward up`".to_owned()
            }
            Approver::Unknown => "is stored".to_owned(),
            Approver::Unchanged => "was stored already".to_owned(),
        };
        let mut text = format!("{} {how}\n", self.id);
        for effect in &self.effects {
            text += &format!("  {}\n", visible_value(effect));
        }
        for open in &self.advisories {
            let advisory = visible_value(&open.advisory);
            let devices = counted(open.devices, "device");
            let advice = if open.names_version {
                "names"
            } else {
                "does not name"
            };
            text += &format!(
                "{advisory} (F-{}) affects {devices} of this model; its advice {advice} this \
                 version\n",
                open.finding
            );
        }
        text
    }
}

const SMALL_BYTES_MAX: u64 = 64 << 10;
