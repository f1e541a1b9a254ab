//! Everything that was asked of the KMS is in its audit logs; they are checked, and so is an export
//! in which one letter was changed.

use std::path::Path;

use serde_json::Value;

use super::{DemoStack, MONITOR};
use crate::demo::broken;
use crate::demo::narration::Narration;
use crate::demo::stack::ward;
use crate::error::Failure;

pub(super) async fn run(narration: &mut Narration, stack: &DemoStack<'_>) -> Result<(), Failure> {
    narration.step("An auditor checks the logs");
    let dir = stack.home.dir();
    let checking = ward(dir, &["audit", "verify", "--output", "json"]);
    let checked = narration.during("checking", checking).await?;
    if !checked.succeeded {
        return Err(broken(format!(
            "the logs fail verification: {}",
            checked.stderr
        )));
    }
    let verdict = parsed(&checked.stdout)?;
    let nodes = nodes(&verdict)?;
    let sum = |what: &str| {
        nodes
            .iter()
            .filter_map(|node| node[what].as_u64())
            .sum::<u64>()
    };
    narration.report(
        "checked",
        format!(
            "{} records in the logs of {} nodes, chained and signed: {} signatures",
            sum("records"),
            nodes.len(),
            sum("checkpoints")
        ),
    );
    narration.report(
        "found",
        format!(
            "{} lines that were changed, cut or put in",
            sum("findings_count")
        ),
    );

    let whole = dir.join("demo/audit.ward");
    let changed = dir.join("demo/changed.ward");
    let whole_path = whole.display().to_string();
    let exported = ward(dir, &["audit", "export", "--out", &whole_path]).await?;
    if !exported.succeeded {
        return Err(broken(format!(
            "the logs were not exported: {}",
            exported.stderr
        )));
    }
    change(&whole, &changed).map_err(|error| Failure::io("the copy of the export", &error))?;
    let changed = changed.display().to_string();
    let verify = ["audit", "verify", "--export", &changed, "--output", "json"];
    let checked = ward(dir, &verify).await?;
    let verdict = parsed(&checked.stdout)?;
    let Some((node, line)) = finding(&verdict).filter(|_| !checked.succeeded) else {
        return Err(broken("a changed log was not detected"));
    };
    let changed = format!("one letter of an exported copy: found, in line {line} of {node}");
    narration.report("changed", changed);
    Ok(())
}

/// The first line that does not hold, and whose log it is of.
fn finding(verdict: &Value) -> Option<(&str, u64)> {
    let nodes = verdict["nodes"].as_array()?;
    let has_findings = |node: &&Value| node["findings_count"] != 0;
    let node = nodes.iter().find(has_findings)?;
    let line = node["findings"][0]["line"].as_u64()?;
    Some((node["node"].as_str()?, line))
}

fn parsed(stdout: &str) -> Result<Value, Failure> {
    serde_json::from_str(stdout).map_err(|_| broken("the verdict is no JSON"))
}

fn nodes(verdict: &Value) -> Result<&Vec<Value>, Failure> {
    let nodes = verdict["nodes"].as_array();
    nodes.ok_or_else(|| broken("the verdict names no node"))
}

/// Copies an export and changes one letter of the monitor's name in it.
fn change(whole: &Path, changed: &Path) -> std::io::Result<()> {
    let mut bytes = std::fs::read(whole)?;
    if let Some(at) = memchr::memmem::find(&bytes, MONITOR.as_bytes()) {
        bytes[at] ^= 1;
    }
    std::fs::write(changed, bytes)
}
