//! `ward device vex`.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use common::text::{counted, grouped};
use findings::vex::{self, Publisher, Subjects, Vex};
use kms_client::Client;
use serde::Serialize;

use crate::error::{Failure, Reason};
use crate::known_device::known;
use crate::output::{Format, Output, print, print_note, stored};
use crate::route::DeviceName;

/// Which devices, and where to.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("devices").required(true))]
pub(crate) struct VexArguments {
    /// The device.
    #[arg(group = "devices")]
    id: Option<DeviceName>,
    /// Every device that an advisory concerns.
    #[arg(long, group = "devices", requires = "out")]
    all: bool,
    /// Write a file for each device into this folder, in place of earlier ones.
    ///
    /// A document continues the version numbers of the file that it replaces. With --all, files
    /// that are out of date are named.
    #[arg(long, alias = "to", value_name = "DIR")]
    out: Option<PathBuf>,
    /// The hospital's name [default: made from the cluster's].
    #[arg(long, value_name = "NAME")]
    publisher: Option<String>,
    /// The address of its web site [default: the cluster's SPIFFE trust domain].
    #[arg(long, value_name = "URL")]
    namespace: Option<String>,
}

#[derive(Serialize)]
struct Written {
    folder: String,
    documents: Vec<Vex>,
    without_findings: usize,
    /// Documents in the folder that were not replaced, since nothing concerns their devices now.
    outdated: Vec<String>,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &VexArguments,
) -> Result<(), Failure> {
    let name = arguments.publisher.as_deref();
    let namespace = arguments.namespace.as_deref();
    let publisher = Publisher::new(client.id().trust_domain(), name, namespace)?;
    let id = arguments.id.as_ref().map(DeviceName::as_str);
    let loading = Box::pin(vex::load(client, id));
    let loaded = match id {
        Some(id) => known(client, id, loading).await?,
        None => loading.await?,
    };
    for warning in loaded.warnings.iter() {
        print_note(format_args!("warning: {warning}"));
    }
    let first = loaded
        .subjects
        .iter()
        .find_map(|it| Vex::new(it, &publisher));
    match (id, first, &arguments.out) {
        (Some(id), None, _) => Err(no_document(id, &loaded)),
        (_, _, Some(folder)) => print(format, &write(folder, &loaded, &publisher, arguments.all)?),
        (_, first, None) => first.map_or(Ok(()), |vex| match format {
            Format::Text => stored(&format!("{:#}\n", vex.document)),
            Format::Json => stored(&(crate::output::json(&vex.document)? + "\n")),
        }),
    }
}

fn no_document(id: &str, loaded: &Subjects) -> Failure {
    let sentence = match loaded.without_findings + loaded.subjects.len() {
        0 => format!("{id} is not in service, so it has no VEX document"),
        _ => format!(
            "no advisory is known to concern {id}, and a VEX document needs a vulnerability; \
             check its vendor and model with `ward device show`, and the feeds with `ward advisory \
             feeds`"
        ),
    };
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

/// The documents name devices, addresses and what is not mitigated, so only their owner reads them.
fn write(
    folder: &Path,
    loaded: &Subjects,
    publisher: &Publisher,
    is_all: bool,
) -> Result<Written, Failure> {
    let failed = |error| Failure::io(format!("cannot write to {}", folder.display()), &error);
    sys::file::create_dirs(folder, 0o700).map_err(failed)?;
    let mut outdated = std::collections::BTreeSet::new();
    for entry in std::fs::read_dir(folder)
        .map_err(failed)?
        .filter(|_| is_all)
    {
        let name = entry.map_err(failed)?.file_name().into_string();
        outdated.extend(name.ok().filter(|it| Vex::is_file_name(it)));
    }
    let mut documents = Vec::new();
    for mut vex in loaded
        .subjects
        .iter()
        .filter_map(|it| Vex::new(it, publisher))
    {
        let path = folder.join(&vex.file);
        if let Ok(former) = std::fs::read(&path) {
            let former = serde_json::from_slice(&former).unwrap_or_default();
            if findings::vex::continue_versions(&mut vex.document, &former).is_none() {
                print_note(format_args!(
                    "warning: {} was no earlier version of this document; it begins at 1 again",
                    vex.file
                ));
            }
        }
        let text = format!("{:#}\n", vex.document.take());
        sys::file::write_atomic(&path, text.as_bytes(), 0o600).map_err(failed)?;
        outdated.remove(&vex.file);
        documents.push(vex);
    }
    Ok(Written {
        folder: folder.display().to_string(),
        without_findings: loaded.without_findings + loaded.subjects.len() - documents.len(),
        documents,
        outdated: outdated.into_iter().collect(),
    })
}

impl Output for Written {
    fn text(&self) -> String {
        let sum = |count: fn(&Vex) -> usize| {
            grouped(self.documents.iter().map(count).sum::<usize>() as u64)
        };
        let mut text = format!(
            "{} in {}. Statements: {} affected, {} of them mitigated in part by Ward; {} under \
             investigation; {} not affected.\n",
            counted(self.documents.len() as u64, "document"),
            self.folder,
            sum(|it| it.affected),
            sum(|it| it.mitigated),
            sum(|it| it.under_investigation),
            sum(|it| it.not_affected),
        );
        if self.without_findings > 0 {
            let devices = counted(self.without_findings as u64, "device");
            text += &format!("No document for {devices} that no advisory is known to concern.\n");
        }
        for file in &self.outdated {
            text += &format!("{file} is out of date and was not replaced; delete it.\n");
        }
        text
    }
}
