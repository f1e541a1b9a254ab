//! What is printed of routes in the cluster.

use std::path::Path;

use cluster_tests::scenario::routes::{TOOLS, run};

pub(super) fn print(ward: &Path, dir: &Path, routes: usize) {
    let Some(report) = run(ward, dir, routes) else {
        return sys::skip::skip(TOOLS);
    };
    let changes = &report.changes;
    println!(
        "{routes} routes imported into 3 edges and 2 cores: all in force after {:.2?}; {} devices \
         answered at their first try",
        changes.import_took, changes.answered
    );
    for (change, took) in ["a new device", "its move", "its move back"]
        .iter()
        .zip(changes.single)
    {
        match took {
            Some(took) => println!("{change}: in force after {took:.0?}"),
            None => println!("{change}: NOT ANSWERED"),
        }
    }
    let (clients, answers, cut) = (changes.clients, changes.answers, changes.cut);
    println!("{clients} HL7 and DICOM clients got {answers} answers meanwhile; flows cut: {cut}");
    println!("an operator's identity, outside the bounds:");
    for attempt in &report.attempts {
        let obeyed = if attempt.was_obeyed {
            "OBEYED"
        } else {
            "refused"
        };
        let why = attempt.refusal.as_deref().unwrap_or("IN FORCE");
        println!(
            "  {} {:<24} {obeyed}: {why}",
            attempt.gateway, attempt.address
        );
    }
    let refused = report
        .gateway_refused
        .map_or("ALLOWED", |reason| reason.as_str());
    println!("a gateway's identity changes a route: {refused}");
    println!(
        "a change while its edge is away: pending at {}; answered when it is back: {}",
        report.pending_while_away.join(", "),
        report.answered_when_back
    );
    println!(
        "KMS gone, all gateways killed and started: {} of {routes} devices answered",
        report.answered_without_kms
    );
}
