//! `ward audit verify`: checks every node's log and prints where one was changed.

use std::path::PathBuf;

use audit_reader::{
    Checker, LogSource, LogVisitor, NO_RECORD, Scope, Trust, VerifyResult, status_of,
};
use clap::Args;
use common::status::Status;
use kms_server::audit::{Defect, LogReport};
use net::identity::IdentityDir;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::audit_logs::log_source;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::known_authorities;
use crate::node_names::NodeNames;
use crate::output::{Output, print, print_note};
use crate::sha256::Sha256;

/// Which logs.
#[derive(Args, Debug)]
pub(crate) struct VerifyArguments {
    /// Check the files in this node data directory, or in `audit/node-N` of a backup target,
    /// instead of querying nodes. May be repeated.
    #[arg(long, value_name = "DIR", conflicts_with = "export")]
    pub(crate) files: Vec<PathBuf>,
    /// Check an export; with --node N one that holds the log of that node alone.
    #[arg(long, value_name = "FILE")]
    pub(crate) export: Option<PathBuf>,
    /// Also require the anchors in this copy of a node's anchors.json. May be repeated. A forged
    /// export has forged anchors; anchors copied earlier, or from elsewhere, are independent of it.
    #[arg(long, value_name = "FILE")]
    pub(crate) anchors: Vec<PathBuf>,
    /// Trust only this authority: SHA-256 of its public key, hex. Repeat it for each one that the
    /// cluster has had [default: those of the identity's cluster, or what the evidence names].
    #[arg(long, value_name = "HEX")]
    pub(crate) ca_sha256: Vec<Sha256>,
}

/// Checks everything; what is found is shown, and a finding is a failure.
pub(crate) async fn run(global: &GlobalOptions, arguments: VerifyArguments) -> Result<(), Failure> {
    let source = match arguments.export {
        Some(path) => LogSource::Export(path),
        None => log_source(global, &arguments.files).await?,
    };
    let trust = Trust {
        ca_sha256: match arguments.ca_sha256.as_slice() {
            [] => own_authorities(global, &source).await,
            named => named.iter().map(|hash| hash.0).collect(),
        },
    };
    let names = NodeNames::load(&global.data_dir)?;
    let scope = match (&source, global.node) {
        (LogSource::Export(_), None) => Scope::All,
        (LogSource::Export(_), Some(node)) => Scope::Node(names.id_of(node)?),
        (LogSource::Cluster { .. } | LogSource::Folders(..), _) => Scope::Named,
    };
    let has_authority = !trust.ca_sha256.is_empty();
    let mut checker = Checker::new(trust, scope);
    // Before the evidence: what these say of the cluster and its authority is what it must fit.
    for path in &arguments.anchors {
        let json = std::fs::read(path).map_err(|error| {
            let what = format!("cannot read {}", path.display());
            Failure::io(&what, &error)
        })?;
        checker.document(&json)?;
    }
    source.read(&mut checker).await?;
    let verdict = checker.finish();
    let mut view = VerdictView::new(&verdict, &names);
    let records = verdict.logs.iter().map(|log| log.lines).sum();
    if !verdict.problems.is_empty() && !verdict.untrusted_sha256.is_empty() {
        print_note(format_args!(
            "the logs also name authorities that are not trusted here: {}. If `ward ca status` \
             lists them, give --ca-sha256 for each authority",
            verdict.untrusted_sha256.join(", ")
        ));
    }
    let fault = failure(verdict, &view, &names);
    let status = Status::checked(records, fault.as_ref().map(Failure::to_string), NO_RECORD);
    view.intact = status.is_good();
    print(global.format(), &view)?;
    fault.map_or_else(|| Failure::unless_good(Reason::AUDIT_BROKEN, &status), Err)?;
    if !has_authority {
        print_note(
            "warning: the logs were checked against the authority that they name themselves; \
             compare it with your cluster's, or give --ca-sha256",
        );
    }
    Ok(())
}

/// The authorities that the cluster of the identity in the data directory has and had.
async fn own_authorities(global: &GlobalOptions, source: &LogSource) -> Vec<[u8; 32]> {
    match source {
        // It may be another cluster's.
        LogSource::Export(_) => return Vec::new(),
        LogSource::Cluster { identity_dir, .. } => {
            // If no node answers, reading the logs reports that.
            if let Ok(client) = client(global)
                && let Ok(own) = client.identity_with_all_authorities().await
            {
                known_authorities::save(&IdentityDir::new(identity_dir), own.ca());
                return known_authorities::hashes(own.ca());
            }
        }
        LogSource::Folders(..) => {}
    }
    let dirs = [global.data_dir.clone(), global.data_dir.join("operator")];
    let load = |dir: PathBuf| known_authorities::load(&IdentityDir::new(dir)).ok();
    dirs.into_iter().find_map(load).unwrap_or_default()
}

/// The first finding, and how many more there are.
fn failure(verdict: VerifyResult, view: &VerdictView, names: &NodeNames) -> Option<Failure> {
    let mut messages = view.nodes.iter().flat_map(|node| {
        let describe = move |it: &DefectView| format!("{}: {}", node.node, it.text);
        node.findings.iter().map(describe)
    });
    let first = verdict
        .problems
        .first()
        .cloned()
        .or_else(|| messages.next());
    if let Some(first) = first {
        let more = match view.findings() {
            0 | 1 => String::new(),
            count => format!("; {count} findings in all"),
        };
        let sentence =
            format!("{first}{more}: keep these files as they are, and find out who changed them");
        return Some(Failure::new(Reason::AUDIT_BROKEN, sentence));
    }
    let (node, why) = verdict.missing.into_iter().next()?;
    Some(Failure::from(why).of(format!("{} was not checked", label(node, names))))
}

fn label(node: u64, names: &NodeNames) -> String {
    match names.number_of(node) {
        Some(number) => format!("node-{number}"),
        None => format!("former node {node}"),
    }
}

/// What was found, as shown.
#[derive(Serialize)]
struct VerdictView {
    #[serde(rename = "sound")]
    intact: bool,
    cluster_id: String,
    /// Compare it with what the cluster's operators know.
    ca_sha256: Vec<String>,
    nodes: Vec<LogView>,
    problems: Vec<String>,
    not_checked: Vec<MissingView>,
    /// Left the cluster, as the anchors say; their logs are where they were.
    removed_nodes: Vec<u64>,
    /// Present or former members whose logs were not checked.
    not_in_this_evidence: Vec<u64>,
}

#[derive(Serialize)]
struct LogView {
    node: String,
    node_id: u64,
    #[serde(rename = "sound")]
    intact: bool,
    files: u64,
    records: u64,
    checkpoints: u64,
    signed_to: u64,
    anchored_to: u64,
    torn_bytes: u64,
    /// For a copy in a backup target: the records before this one need not be there.
    #[serde(skip_serializing_if = "Option::is_none")]
    expired_before: Option<u64>,
    findings_count: u64,
    findings: Vec<DefectView>,
}

#[derive(Serialize)]
struct DefectView {
    file: String,
    line: u64,
    sequence: u64,
    what: String,
    #[serde(skip)]
    text: String,
}

/// A log that was not read, as shown.
#[derive(Serialize)]
struct MissingView {
    node: String,
    why: String,
}

impl VerdictView {
    fn new(verdict: &VerifyResult, names: &NodeNames) -> Self {
        let log = |log: &LogReport| LogView {
            expired_before: verdict.expired.get(&log.node).map(|it| it.before_sequence),
            ..LogView::new(log, label(log.node, names))
        };
        let nodes: Vec<_> = verdict.logs.iter().map(log).collect();
        let missing = |(node, why): &(u64, audit_reader::Error)| MissingView {
            node: label(*node, names),
            why: why.line(),
        };
        Self {
            intact: false,
            cluster_id: verdict.cluster_id.clone(),
            ca_sha256: verdict.ca_sha256.clone(),
            nodes,
            problems: verdict.problems.clone(),
            not_checked: verdict.missing.iter().map(missing).collect(),
            removed_nodes: verdict.removed.clone(),
            not_in_this_evidence: verdict.absent.clone(),
        }
    }

    fn findings(&self) -> u64 {
        let of_logs = self.nodes.iter().map(|node| node.findings_count);
        of_logs.sum::<u64>() + self.problems.len() as u64
    }
}

impl LogView {
    fn new(log: &LogReport, node: String) -> Self {
        Self {
            node,
            node_id: log.node,
            intact: status_of(log).is_good(),
            files: log.files,
            records: log.lines,
            checkpoints: log.checkpoints,
            signed_to: log.signed_to,
            anchored_to: log.anchored_to,
            torn_bytes: log.torn_bytes,
            expired_before: None,
            findings_count: log.findings_count,
            findings: log.findings.iter().map(DefectView::from).collect(),
        }
    }
}

impl From<&Defect> for DefectView {
    fn from(finding: &Defect) -> Self {
        Self {
            file: finding.file.clone(),
            line: finding.line,
            sequence: finding.sequence,
            what: finding.problem.to_string(),
            text: finding.to_string(),
        }
    }
}

impl Output for VerdictView {
    fn text(&self) -> String {
        let mut table = crate::text::Table::new(&[
            "NODE",
            "SOUND",
            "FILES",
            "RECORDS",
            "CHECKPOINTS",
            "SIGNED TO",
            "ANCHORED TO",
        ]);
        for node in &self.nodes {
            table.row([
                node.node.clone(),
                if node.intact { "yes" } else { "no" }.to_owned(),
                node.files.to_string(),
                node.records.to_string(),
                node.checkpoints.to_string(),
                node.signed_to.to_string(),
                node.anchored_to.to_string(),
            ]);
        }
        let mut text = table.text();
        for ca in &self.ca_sha256 {
            text.push_str(&format!("authority {ca}\n"));
        }
        for node in &self.nodes {
            if let Some(before) = node.expired_before {
                text.push_str(&format!(
                    "{}: the records before {before} have expired, as expired.json says; that \
                     file is not signed\n",
                    node.node
                ));
            }
            for finding in &node.findings {
                text.push_str(&format!("{}: {}\n", node.node, finding.text));
            }
        }
        for problem in &self.problems {
            text.push_str(&format!("{problem}\n"));
        }
        for missing in &self.not_checked {
            text.push_str(&format!(
                "{} was not checked: {}\n",
                missing.node, missing.why
            ));
        }
        for node in &self.removed_nodes {
            text.push_str(&format!(
                "node {node} was removed from the cluster, as the anchors say; its log is not here\n"
            ));
        }
        for node in &self.not_in_this_evidence {
            text.push_str(&format!("node {node} is not in this evidence\n"));
        }
        text
    }
}
