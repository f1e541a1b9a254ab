//! The results of nmap's scripts. Of their output only the verdict, the risk and CVE numbers are
//! read: the rest may have banners, file names and passwords. So may nmap's command line.

use collector_api::alert::AlertKind;
use findings::Severity;
use findings::host::Alert;

use super::values::{cves, printable};

/// The alert, if the output says that the host is or is likely vulnerable.
pub(super) fn vulnerability(id: &str, output: &str) -> Option<Alert> {
    let lines = || output.lines().map(str::trim);
    // One script may test several vulnerabilities. The state of each precedes its details.
    let mut is_vulnerable = false;
    let described = lines().filter(|line| {
        if let Some(state) = line.strip_prefix("State: ") {
            is_vulnerable = state.starts_with("VULNERABLE") || state.starts_with("LIKELY VULN");
        }
        is_vulnerable
    });
    let described: Vec<_> = described.collect();
    // Scripts that do not use nmap's library for this print a line of their own.
    let is_plain = id.contains("vuln")
        && !lines().any(|line| line.starts_with("State: "))
        && lines().any(|line| line.contains("VULNERABLE") && !line.contains("NOT VULNERABLE"));
    if described.is_empty() && !is_plain {
        return None;
    }
    let values = |key: &'static str| described.iter().filter_map(move |it| it.strip_prefix(key));
    let has_risk =
        |risk: &str| values("Risk factor: ").any(|it| it.to_lowercase().starts_with(risk));
    let mut risks = [
        Severity::Critical,
        Severity::High,
        Severity::Medium,
        Severity::Low,
    ]
    .into_iter();
    let severity = risks
        .find(|risk| has_risk(risk.as_str()))
        .unwrap_or(Severity::High);
    let ids: Vec<_> = values("IDs:").chain([id]).collect();
    Some(Alert {
        cves: cves(&ids.join(" ")),
        ..Alert::new(AlertKind::Vulnerability, id, severity)
    })
}

/// Whether the script has come to a verdict. Any other output may be the reason why it has not.
pub(super) fn has_worked(output: &str) -> bool {
    let failures = ["ERROR", "State: UNKNOWN", "Could not", "Couldn't"];
    let has_verdict =
        ["", "false"].contains(&output.trim()) || output.to_uppercase().contains("VULNERABLE");
    has_verdict && !failures.iter().any(|failure| output.contains(failure))
}

/// The scripts that a command line selects, or empty.
pub(super) fn selection(arguments: &str) -> String {
    let mut options = [" --script=", " --script "].into_iter();
    let Some((_, rest)) = options.find_map(|option| arguments.split_once(option)) else {
        let is_default = arguments.split(' ').any(|it| ["-sC", "-A"].contains(&it));
        return if is_default { "default" } else { "" }.to_owned();
    };
    let value = match rest.strip_prefix('"') {
        Some(quoted) => quoted.split('"').next(),
        None => rest.split(' ').next(),
    };
    printable(value.unwrap_or_default())
}
