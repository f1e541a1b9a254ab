//! Instructions that the data threads of both gateways execute for an HL7 message and its answer,
//! counted by callgrind (Debian's valgrind). The kernel's are not among them.

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use super::load;
use crate::process::files;
use crate::stack::Plan;

/// Messages of the shorter run and of the longer one. Starts and handshakes are the same in both.
const MESSAGES: [usize; 2] = [200, 5_200];

/// Runs `ward up` twice under callgrind, and divides the difference by that of the messages.
///
/// # Errors
/// When a flow is cut, or callgrind has written no counts.
pub fn per_message(ward: &Path, dir: &Path, server: SocketAddr) -> io::Result<u64> {
    let [few, many] = MESSAGES.map(|it| count(ward, &dir.join(it.to_string()), server, it));
    Ok(many?.saturating_sub(few?) / (MESSAGES[1] - MESSAGES[0]) as u64)
}

fn count(ward: &Path, dir: &Path, server: SocketAddr, messages: usize) -> io::Result<u64> {
    let (counts, wrapper) = (dir.join("counts"), dir.join("ward"));
    fs::create_dir_all(&counts)?;
    let script = format!(
        "#!/bin/sh\nexec valgrind --quiet --tool=callgrind --separate-threads=yes \
         --trace-children=yes --trace-children-skip-by-arg=node \
         --callgrind-out-file='{}/%p' '{}' \"$@\"\n",
        counts.display(),
        fs::canonicalize(ward)?.display(),
    );
    fs::write(&wrapper, script)?;
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o700))?;
    let plan = Plan::new(wrapper, dir.join("data")).nodes(1);
    let mut plan = plan.start_timeout(Duration::from_secs(120));
    (plan.archive, plan.collector) = (false, false);
    let device = plan.route("mon-1", "hl7", server);
    let stack = plan.start();
    load::hl7(device, messages)?;
    stack.stop();
    let mut all = 0;
    for path in files::below(&counts) {
        let text = fs::read_to_string(path)?;
        if text.contains(FLOW_MODULE) {
            let total = text.lines().find_map(|it| it.strip_prefix("totals: "));
            all += total.and_then(|it| it.parse::<u64>().ok()).unwrap_or(0);
        }
    }
    match all {
        0 => Err(io::Error::other(
            "callgrind saw no flow: use a build with symbols, such as `--profile profiling`",
        )),
        _ => Ok(all),
    }
}

/// In the names of functions that only data threads call.
const FLOW_MODULE: &str = "gateway_proxy::flow::send";
