//! Collects every output in which a canary could appear, and searches it.

use std::fs;
use std::io::BufRead;
use std::net::SocketAddr;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::{Controls, ExpectedExit, Leak, Output, Report, Setup};
use crate::network::capture::contains;
use crate::peers::raw_http;
use crate::process::{files, wait};
use crate::scenario::canaries::log_copier::LogCopier;
use crate::scenario::canaries::search::{Canaries, Kind, Search};

/// What is made to hold a secret.
const SECRET_FILES: [&str; 3] = ["root", "key.pem", "audit-key.der"];

/// A line that only a library logs at level TRACE: h2 counts its streams.
const LIBRARY_TRACES: &[u8] = b" TRACE h2::proto::streams::counts";

/// Any line of that level: the last lines of a busy node may have none of h2.
const TRACES: &[u8] = b" TRACE ";

/// What a log contains when lines were dropped.
const DROPPED_LINES: &[u8] = b" log lines found no room";

/// The beginning of a log, and its end.
const PART_BYTES: usize = 1 << 20;

/// Every listener of the stack that is no device's, with its process.
pub(super) fn listeners(field: &Setup) -> Vec<(String, SocketAddr)> {
    let mut listeners = peers(field);
    for endpoint in &field.endpoints {
        let name = |what| format!("{} {what}", endpoint.node_id);
        listeners.push((name("api"), endpoint.api.clone()));
        listeners.extend(endpoint.join.clone().map(|join| (name("join"), join)));
    }
    let status = field.stack.json(&["cluster", "status"]);
    let gateways = status["gateways"].as_array().expect("an array").iter();
    let tunnel = gateways.filter_map(|gateway| gateway["address"].as_str());
    let tunnel = tunnel.filter(|address| !address.is_empty());
    listeners.extend(tunnel.map(|address| ("tunnel".to_owned(), address.to_owned())));
    let parsed = |(name, address): (String, String)| {
        let parsed = address.parse();
        (name, parsed.unwrap_or_else(|_| panic!("{address}")))
    };
    let listeners = listeners.into_iter().map(parsed);
    listeners.chain(pages(field)).collect()
}

/// The peer listeners of the nodes. They are not published; the settings have them.
fn peers(field: &Setup) -> Vec<(String, String)> {
    let peer = |number| {
        let file = field.stack.dir().join(format!("node-{number}/node.toml"));
        let text = fs::read_to_string(file).expect("the settings of a node");
        let line = text.lines().find_map(|line| line.strip_prefix("peer = "));
        let address = line.expect("a node has peers").trim_matches('"');
        (format!("{number} peer"), address.to_owned())
    };
    (1..=3).map(peer).collect()
}

/// The pages of health and metrics, whose addresses `ward up` prints.
fn pages(field: &Setup) -> Vec<(String, SocketAddr)> {
    let log = field.stack.dir().with_extension("stderr");
    let log = fs::read_to_string(log).expect("its talk");
    let page = |line: &str| {
        let (before, after) = line.split_once("metrics http://")?;
        let name = before.split_whitespace().next()?.to_owned();
        let address = after.split('/').next()?.parse().expect("an address");
        Some((format!("{name} ops"), address))
    };
    log.lines().filter_map(page).collect()
}

/// Collects what running processes return: pages, status, audit records.
pub(super) fn running(field: &mut Setup, key: &str) {
    let pages = pages(field);
    assert_eq!(pages.len(), 6, "each process has its pages");
    for (name, address) in pages {
        // Only a node has a verdict of health.
        let health = name.starts_with("node").then_some("health");
        for path in ["metrics", "live", "ready"].into_iter().chain(health) {
            let request = format!("GET /{path} HTTP/1.1\r\nhost: h\r\nconnection: close\r\n\r\n");
            // A busy node may not confirm its leader in time. That page is searched too.
            wait::until(&format!("{name} /{path} is good"), || {
                let output = raw_http::exchange_plaintext(address, request.as_bytes());
                let is_good = output.starts_with(b"HTTP/1.1 200 ");
                field.add_output("metrics", format!("{name} /{path}"), output);
                is_good.then_some(())
            });
        }
    }
    field.ward_all(ExpectedExit::Success, &["cluster", "status"], b"");
    field.ward_all(ExpectedExit::Success, &["audit", "verify"], b"");
    let list = ["key", "list", "--output", "json"];
    let listed = field.ward_all(ExpectedExit::Success, &list, b"");
    field.controls.listed = contains(&listed, key.as_bytes());
    let tail = ["audit", "tail", "--output", "json", "--lines", "10000"];
    let tail = field.ward(ExpectedExit::Success, &tail, b"");
    field.controls.audited.1 = contains(&tail, key.as_bytes());
    field.add_output("audit", "ward audit tail", tail);
    let export = field.stack.dir().with_extension("export");
    let out = export.display().to_string();
    field.ward_all(
        ExpectedExit::Success,
        &["audit", "export", "--out", &out],
        b"",
    );
    let export = fs::read(&export).expect("it was exported");
    field.controls.audited.2 = contains(&export, key.as_bytes());
    field.add_output("audit", "ward audit export", export);
}

/// Collects what remains when all are stopped: logs, audit logs, files. Then it searches.
pub(super) fn stopped(field: Setup, follower: LogCopier, key: &str) -> Report {
    let Setup {
        stack,
        mut canaries,
        mut outputs,
        mut controls,
        ..
    } = field;
    let plan = stack.stop();
    for path in files::below(&follower.stop()) {
        let bytes = fs::read(&path).expect("a copy of a log");
        trace(&path, &bytes, &mut controls);
        outputs.push(output("logs", &path, bytes));
    }
    let log = fs::read(plan.log_file()).expect("its talk");
    outputs.push(output("logs", &plan.log_file(), log));
    let mut homes = Vec::new();
    let reader = plan.dir.with_extension("reader");
    let below = |folder: &Path| files::below(folder);
    for path in below(&plan.dir).into_iter().chain(below(&reader)) {
        let bytes = fs::read(&path).expect("a file of ours");
        let is_of = |name: &&&str| path.file_name().is_some_and(|file| file == **name);
        if let Some(name) = SECRET_FILES.iter().find(is_of) {
            canaries.bytes(&path.display().to_string(), Kind::Secret, &secret(&bytes));
            homes.push((*name, bytes));
        } else if path.components().any(|part| part.as_os_str() == "audit") {
            controls.audited.0 |= contains(&bytes, key.as_bytes());
            outputs.push(output("audit", &path, bytes));
        } else if !path.starts_with(plan.dir.join("log")) {
            outputs.push(output("files", &path, bytes));
        }
    }
    let secrets = canaries.search(&[Kind::Secret]);
    for (name, bytes) in &homes {
        let (all, found) = controls.secret_files.entry(name).or_default();
        *all += 1;
        *found += usize::from(!secrets.find(bytes).is_empty());
    }
    search(&canaries, &outputs, controls)
}

/// Whether a log was written at level TRACE from its beginning to its end, with every line.
fn trace(path: &Path, log: &[u8], controls: &mut Controls) {
    // Unlike that of slices, this `split` is fast in a debug build too.
    let lines = BufRead::split(log, b'\n').map(|line| line.expect("memory can be read"));
    controls.dropped_lines += lines.filter(|line| line.ends_with(DROPPED_LINES)).count();

    let part = log.len().min(PART_BYTES);
    controls.logs += 1;
    for (what, part, line) in [
        ("beginning", &log[..part], LIBRARY_TRACES),
        ("end", &log[log.len() - part..], TRACES),
    ] {
        if !contains(part, line) {
            controls
                .without_trace
                .push(format!("{}: {what}", path.display()));
        }
    }
}

/// Searches each output for the canaries that it must not contain.
fn search(canaries: &Canaries, outputs: &[Output], controls: Controls) -> Report {
    let everything = canaries.search(&[Kind::Secret, Kind::Unlogged, Kind::Name, Kind::Key]);
    let keyless = canaries.search(&[Kind::Secret, Kind::Unlogged, Kind::Name]);
    let nameless = canaries.search(&[Kind::Secret, Kind::Unlogged]);
    let secrets = canaries.search(&[Kind::Secret]);
    let mut report = Report {
        planted: (canaries.count(), everything.needles()),
        controls,
        ..Report::default()
    };
    for output in outputs {
        let search = match output.kind {
            "logs" | "metrics" => &everything,
            "verbs" | "answers" => &keyless,
            "audit" => &nameless,
            "files" | "sealed" => &secrets,
            other => panic!("no rule for outputs of the kind {other}"),
        };
        search_output(search, output, &mut report);
    }
    report
}

fn search_output(search: &Search<'_>, output: &Output, report: &mut Report) {
    let Output {
        kind,
        source,
        bytes,
    } = output;
    for ((what, form), count) in search.find(bytes) {
        report.leaks.push(Leak {
            source: source.clone(),
            what: what.to_owned(),
            form,
            count,
        });
    }
    match report.searched.iter_mut().find(|(known, ..)| known == kind) {
        Some((_, count, total)) => {
            *count += 1;
            *total += bytes.len();
        }
        None => report.searched.push((kind, 1, bytes.len())),
    }
}

/// The secret itself in a file: a key's number is behind its structure, and before what is public.
fn secret(file: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(file);
    let base64: String = text
        .lines()
        .filter(|line| !line.starts_with("--"))
        .collect();
    let der = if text.starts_with("-----BEGIN") {
        STANDARD.decode(base64).expect("PEM")
    } else {
        file.to_vec()
    };
    // An octet string of 32 bytes: ECPrivateKey (RFC 5915) or CurvePrivateKey (RFC 8410).
    let marks: [&[u8]; 2] = [&[2, 1, 1, 4, 32], &[4, 34, 4, 32]];
    let begins =
        |mark: &[u8]| Some(der.windows(mark.len()).position(|at| at == mark)? + mark.len());
    match marks.into_iter().find_map(begins) {
        Some(start) => der[start..start + 32].to_vec(),
        None => der,
    }
}

fn output(kind: &'static str, path: &Path, bytes: Vec<u8>) -> Output {
    Output {
        kind,
        source: path.display().to_string(),
        bytes,
    }
}
