//! The page of metrics and alerts, from the HELP texts and the rules for Prometheus.

use std::error::Error;

use crate::source;

pub(crate) fn page() -> Result<String, Box<dyn Error>> {
    let mut text = INTRODUCTION.to_owned();

    let rules = source::read("deploy/monitoring/ward.rules.yml")?;
    text += "\n## Alerts\n\n| Alert | Severity | After | Meaning |\n|---|---|---|---|\n";
    for rule in rules.split("- alert: ").skip(1) {
        text += &alert(rule).ok_or_else(|| format!("no severity or summary in {rule}"))?;
    }

    for (process, path) in HELP_TEXTS {
        text += &format!("\n## Metrics of {process}\n\n| Metric | Meaning |\n|---|---|\n");
        let help = source::read(path)?;
        let metrics = help.lines().filter(|line| line.starts_with("ward_"));
        for (name, meaning) in metrics.filter_map(|line| line.split_once(' ')) {
            text += &format!("| `{name}` | {meaning} |\n");
        }
    }
    Ok(text)
}

/// The row of a rule, whose text begins with its name.
fn alert(rule: &str) -> Option<String> {
    let value = |key: &str| rule.split_once(key)?.1.lines().next();

    let name = rule.lines().next()?;
    let severity = value("{severity: ")?.split([',', '}']).next()?;
    let delay = value(" for: ").unwrap_or_default();
    let summary = without_templates(&summary(rule)?.replace(DRILL, ""));
    Some(format!("| `{name}` | {severity} | {delay} | {summary} |\n"))
}

/// The summary is in quotes, or folded over the lines that are indented below its key.
fn summary(rule: &str) -> Option<String> {
    let mut lines = rule.lines();
    let (indentation, first) = lines.find_map(|line| line.split_once("summary: "))?;
    if first != ">-" {
        return Some(first.trim_matches(['"', '\'']).to_owned());
    }

    let deeper = format!("{indentation} ");
    let folded = lines.map_while(|line| line.strip_prefix(&deeper));
    Some(folded.map(str::trim).collect::<Vec<_>>().join(" "))
}

/// Puts the name of a label, as in `CASE`, where Prometheus puts its value.
fn without_templates(summary: &str) -> String {
    let mut parts = summary.split("{{");
    let mut text = parts.next().unwrap_or_default().to_owned();

    for (template, rest) in parts.filter_map(|part| part.split_once("}}")) {
        let label = template.trim().strip_prefix("$labels.").unwrap_or("n");
        text += &label.to_uppercase();
        text += rest;
    }
    text
}

/// What the alerts about a case begin with.
const DRILL: &str = r#"{{ if eq $labels.drill "true" }}DRILL: {{ end }}"#;

const HELP_TEXTS: [(&str, &str); 3] = [
    ("nodes", "kms-server/src/node/pages/metrics.txt"),
    ("gateways", "gateway-proxy/src/process/metrics.txt"),
    ("the collector", "collector/src/process/metrics.txt"),
];

const INTRODUCTION: &str = "\
# Metrics and alerts

<!-- Generated from the HELP texts and the alert rules by `just generate`. -->

[The rules](../../deploy/monitoring/ward.rules.yml) have each alert's threshold. Every node reports
the cluster's health, so group alerts by `alertname`. With several clusters, give each a label such
as `site`.
";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_becomes_a_row() {
        let rule = "Low\n  expr: x\n  for: 5m\n  labels: {severity: warning, team: a}\n  \
                    annotations:\n    summary: \"The {{ $labels.folder }} has {{ $value }}.\"\n";
        let row = "| `Low` | warning | 5m | The FOLDER has N. |\n";
        assert_eq!(alert(rule).as_deref(), Some(row));
        assert_eq!(alert("Low\n  expr: x\n"), None);
    }
}
