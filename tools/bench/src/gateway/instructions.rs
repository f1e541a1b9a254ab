//! Instructions that both gateways execute for an HL7 message and its answer, counted by
//! callgrind (Debian's valgrind). The kernel's are not among them.

use std::net::SocketAddr;
use std::path::Path;
use std::{fs, io};

use super::load;
use cluster_harness::process::files;
use cluster_harness::process::programs::script;
use cluster_harness::process::service::{Running, Service};
use cluster_harness::stack::Plan;

/// Messages of the shorter run and of the longer one. Starts and handshakes are the same in both.
const MESSAGES: [usize; 2] = [200, 5_200];

/// Runs both gateways twice under callgrind, and divides the difference by that of the messages.
///
/// # Errors
/// When a flow is cut, or callgrind has written no counts.
pub fn per_message(ward: &Path, dir: &Path, server: SocketAddr) -> io::Result<u64> {
    let [few, many] = MESSAGES.map(|it| count(ward, &dir.join(it.to_string()), server, it));
    Ok(many?.saturating_sub(few?) / (MESSAGES[1] - MESSAGES[0]) as u64)
}

fn count(ward: &Path, dir: &Path, server: SocketAddr, messages: usize) -> io::Result<u64> {
    let counts = dir.join("counts");
    fs::create_dir_all(&counts)?;
    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    (plan.archive, plan.collector) = (false, false);
    let device = plan.route("mon-1", "hl7", server);
    // Only for its settings: it cannot start its children under callgrind.
    plan.start().stop();
    let callgrind = [
        "python3".to_owned(),
        script("without_auxv.py").display().to_string(),
        "valgrind".to_owned(),
        "--tool=callgrind".to_owned(),
        "--separate-threads=yes".to_owned(),
        format!("--callgrind-out-file={}/%p", counts.display()),
    ];
    let running = [
        start(&plan, &[], "node-1", "node"),
        start(&plan, &callgrind, "core", "gateway"),
        start(&plan, &callgrind, "edge", "gateway"),
    ];
    load::hl7(device, messages)?;
    running.into_iter().rev().for_each(Running::stop);
    let mut all = 0;
    for path in files::below(&counts) {
        let text = fs::read_to_string(path)?;
        let total = text.lines().find_map(|it| it.strip_prefix("totals: "));
        all += total.and_then(|it| it.parse::<u64>().ok()).unwrap_or(0);
    }
    match all {
        0 => Err(io::Error::other("callgrind has written no counts")),
        _ => Ok(all),
    }
}

/// Starts one process of `ward up` by itself, as an argument of `wrapper`.
fn start(plan: &Plan, wrapper: &[String], name: &str, command: &str) -> Running {
    let settings = plan.dir.join(name).join(format!("{command}.toml"));
    let [ward, settings] = [&plan.ward, &settings].map(|it| it.display().to_string());
    let mut arguments = wrapper.to_vec();
    arguments.extend([ward, command.to_owned(), "--config".to_owned(), settings]);
    let service = Service {
        name: name.to_owned(),
        program: arguments.remove(0).into(),
        arguments,
        environment: Vec::new(),
        folder: plan.dir.clone(),
    };
    let mut running = service.start();
    running.wait_ready();
    running
}
