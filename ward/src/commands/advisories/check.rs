//! `ward advisory check`: matches a product with advisories in files, without a cluster.

use std::path::{Path, PathBuf};

use advisories::{
    Assessment, Catalog, CveRecord, Document, EntrySummary, Makers, Product, Reading, Scope,
    Status, Verdict,
};
use clap::Args;
use collector::{DOCUMENTS_MAX, FolderFile};
use common::text::counted;
use serde::Serialize;

use super::upload;
use crate::error::{Failure, Reason};
use crate::output::{self, Format, Output};

/// Which files, and which product.
#[derive(Args, Debug)]
pub(crate) struct CheckArguments {
    /// A folder or a file with CSAF or OSV advisories, CVE records or KEV; may be repeated.
    #[arg(long, alias = "from", value_name = "PATH", required = true)]
    file: Vec<PathBuf>,
    /// The product's manufacturer, also by a former name.
    #[arg(long, requires = "model")]
    vendor: Option<String>,
    /// The product's model.
    #[arg(long, value_parser = model)]
    model: Option<String>,
    /// Another name or an order number of the model; may be repeated.
    #[arg(long, value_name = "NAME", value_parser = model, requires = "model")]
    other_name: Vec<String>,
    /// Its software version, such as 3.06 or "Rev. B".
    #[arg(long = "version", value_name = "VERSION", requires = "model")]
    software_version: Option<String>,
    /// Its operating system, such as "Windows XP".
    #[arg(long, value_name = "SYSTEM", requires = "model")]
    operating_system: Option<String>,
    /// Answer for every advisory, also those of other vendors.
    #[arg(long, requires = "model")]
    all: bool,
}

/// The answer of one advisory.
#[derive(Serialize)]
struct Answer<'a> {
    advisory: String,
    verdict: Verdict,
    /// The product entry that decided, the nearest one, or `-`.
    branch: &'a str,
    reason: &'a str,
    title: &'a str,
    /// Those that affect the product, or may.
    vulnerabilities: Vec<&'a str>,
    known_exploited: bool,
    /// Whether the advisory names a fix of this product for any of them.
    fix_available: bool,
}

#[derive(Serialize)]
struct Entry {
    advisory: String,
    branch: String,
    reading: Reading,
    read_as: String,
    status: Status,
}

pub(super) fn run(format: Format, arguments: CheckArguments) -> Result<(), Failure> {
    let names = arguments.vendor.iter().chain(&arguments.model);
    let names = names.chain(&arguments.other_name);
    let is_selective = arguments.model.is_some() && !arguments.all;
    let names = is_selective.then(|| Makers::new(names.map(String::as_str)));
    let (catalog, refused) = read(&arguments.file, names.as_ref())?;
    let count = catalog.advisories().len();
    let noun = if count == 1 { "advisory" } else { "advisories" };
    let files = format!("{count} {noun} read, {refused} refused");
    let Some(model) = arguments.model else {
        return list_entries(format, &catalog, &files);
    };
    let product = Product {
        vendor: arguments.vendor.unwrap_or_default(),
        model,
        other_names: arguments.other_name,
        version: arguments.software_version.unwrap_or_default(),
        operating_system: arguments.operating_system.unwrap_or_default(),
    };
    let is_all = arguments.all || !arguments.file.iter().any(|path| path.is_dir());
    let mut assessments = catalog.check(&product, if is_all { Scope::All } else { Scope::Vendor });
    let order = [Verdict::Affected, Verdict::Ask, Verdict::NotAffected];
    assessments.sort_by_key(|it| order.iter().position(|verdict| *verdict == it.verdict));
    for assessment in &assessments {
        output::print(format, &Answer::new(assessment, &catalog))?;
    }
    let [affected, open, cleared] = order.map(|verdict| {
        assessments
            .iter()
            .filter(|it| it.verdict == verdict)
            .count()
    });
    output::print_note(if assessments.is_empty() {
        format!("{files}: none names this vendor or model; check their spelling")
    } else {
        format!("{files}: {affected} affected, {open} ask, {cleared} not affected")
    });
    Ok(())
}

/// The catalog, and how many files were refused. Without any advisory there is no answer.
///
/// With `names`, the CVE records of a folder that have none of them are only counted.
fn read(paths: &[PathBuf], names: Option<&Makers>) -> Result<(Catalog, usize), Failure> {
    let mut documents = Vec::new();
    let mut refused = 0;
    let mut left_out = 0;
    for path in paths {
        let names = names.filter(|_| path.is_dir());
        for (shown, file) in files(path)? {
            let content = file.read();
            if let (Some(names), Ok(content)) = (names, &content)
                && CveRecord::of_file(content).is_some_and(|record| !record.names_any(names))
            {
                left_out += 1;
                continue;
            }
            if documents.len() > DOCUMENTS_MAX {
                let sentence = "there are too many files; name a part, or --model without --all";
                return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
            }

            let parse = |content: Vec<u8>| advisories::parse(&content).map_err(|it| it.to_string());
            match content.map_err(|it| it.to_string()).and_then(parse) {
                Ok(document) => {
                    if matches!(&document, Document::Advisory(advisory) if advisory.is_partial) {
                        let notes = document.notes().join("; ");
                        output::print_note(format!("note: {}: {notes}", shown.display()));
                    }
                    documents.push(document);
                }
                Err(problem) => {
                    refused += 1;
                    output::print_note(format!("refused {}: {problem}", shown.display()));
                }
            }
        }
    }
    let catalog = Catalog::new(documents);
    if left_out > 0 {
        let records = counted(left_out, "CVE record");
        output::print_note(format!("skipped {records} without this vendor or model"));
    } else if catalog.advisories().is_empty() {
        let sentence = "no advisory was read; name files in CSAF, OSV or CVE 5 with --file";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok((catalog, refused))
}

fn files(path: &Path) -> Result<Vec<(PathBuf, FolderFile)>, Failure> {
    let failed = |error| Failure::io(format!("cannot read {}", path.display()), &error);
    if !path.metadata().map_err(failed)?.is_dir() {
        return Ok(vec![(path.to_owned(), FolderFile::single(path))]);
    }
    let files = upload::list(path, |_, _| {})?.into_iter();
    Ok(files.map(|file| (path.join(&file.name), file)).collect())
}

fn list_entries(format: Format, catalog: &Catalog, files: &str) -> Result<(), Failure> {
    let mut decided = 0_usize;
    let mut by_model = 0;
    let mut open = 0;
    for advisory in catalog.advisories().iter().filter(|it| !it.withdrawn) {
        for EntrySummary {
            entry,
            status,
            reading,
            read_as,
        } in advisory.entries()
        {
            *match reading {
                Reading::Decided => &mut decided,
                Reading::ByModel => &mut by_model,
                Reading::Ask => &mut open,
            } += 1;
            let advisory = advisory.id.to_lowercase();
            let branch = entry;
            output::print(
                format,
                &Entry {
                    advisory,
                    branch,
                    reading,
                    read_as,
                    status,
                },
            )?;
        }
    }
    let total = decided + by_model + open;
    let percent = (100 * (decided + by_model)).checked_div(total).unwrap_or(0);
    output::print_note(format!(
        "{files}: {total} product entries, {decided} decided, {by_model} by model, {open} ask; \
         {percent} % need no person"
    ));
    Ok(())
}

impl<'a> Answer<'a> {
    fn new(assessment: &'a Assessment, catalog: &Catalog) -> Self {
        let advisory = &assessment.advisory;
        let positions = assessment.vulnerabilities.iter();
        let positions = positions.filter(|_| assessment.verdict != Verdict::NotAffected);
        let ids: Vec<&str> = positions
            .map(|at| &*advisory.vulnerabilities[*at].id)
            .collect();
        Self {
            advisory: advisory.id.to_lowercase(),
            verdict: assessment.verdict,
            branch: &assessment.entry,
            reason: &assessment.reason,
            title: &advisory.title,
            known_exploited: ids.iter().any(|id| catalog.is_known_exploited(id)),
            fix_available: !assessment.remedy().fixable.is_empty(),
            vulnerabilities: ids,
        }
    }
}

impl Output for Answer<'_> {
    fn text(&self) -> String {
        let Self {
            advisory, reason, ..
        } = self;
        let branch = match self.branch {
            "-" => "-".to_owned(),
            entry => format!("\"{entry}\""),
        };
        let exploited = if self.known_exploited {
            "; known exploited"
        } else {
            ""
        };
        format!(
            "{advisory}  {}  {branch}  {reason}{exploited}\n",
            self.verdict.as_str()
        )
    }
}

impl Output for Entry {
    fn text(&self) -> String {
        let Self {
            advisory,
            branch,
            read_as,
            ..
        } = self;
        let reading = match self.reading {
            Reading::Decided => "decided",
            Reading::ByModel => "by model",
            Reading::Ask => "ask",
        };
        let status = match self.status {
            Status::Affected => "",
            Status::UnderInvestigation => " (under investigation)",
            Status::NotAffected => " (not affected)",
            Status::Fixed => " (fixed)",
        };
        format!("{advisory}  {reading:8}  \"{branch}\"  {read_as}{status}\n")
    }
}

/// An empty model, as from a script's unset variable, would be answered with "not affected".
fn model(text: &str) -> Result<String, &'static str> {
    if text.contains(char::is_alphanumeric) {
        Ok(text.to_owned())
    } else {
        Err("name the product's model")
    }
}
