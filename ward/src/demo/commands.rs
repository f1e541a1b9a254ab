//! Sets up the demo with the commands that an operator would type.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use tokio::time::sleep;

use super::broken;
use super::stack::ward;
use crate::error::{Failure, Reason};

/// Gives a server the name under which lists and the console show it.
pub(super) async fn add_service(
    dir: &Path,
    name: &str,
    protocol: &str,
    upstream: SocketAddr,
) -> Result<(), Failure> {
    let add = format!("service add {name} --protocol {protocol} --upstream {upstream}");
    run(dir, &add, &[]).await.map(drop)
}

/// Enrols a device with a route, and returns when that is in force. `options` name its service.
pub(super) async fn add_route(
    dir: &Path,
    device: &str,
    listen: SocketAddr,
    options: &str,
) -> Result<(), Failure> {
    let add = format!("route add {device} --listen {listen} --from 127.0.0.1 {options}");

    // An edge that has no certificate for the new device yet says that it cannot apply the route,
    // and tries again by itself. Repeating an `add` changes nothing.
    let begun = sys::clock::monotonic();
    loop {
        match run(dir, &add, &["--wait=20"]).await {
            Err(_) if begun.elapsed() < TIMEOUT => sleep(RETRY_INTERVAL).await,
            result => return result.map(drop),
        }
    }
}

/// Runs the tool with `line`, split at blanks, and `more`; returns its output. Retries after a
/// temporary error, such as a timeout on a busy machine.
pub(super) async fn run(dir: &Path, line: &str, more: &[&str]) -> Result<String, Failure> {
    let arguments: Vec<&str> = line.split(' ').chain(more.iter().copied()).collect();
    let begun = sys::clock::monotonic();

    loop {
        let output = ward(dir, &arguments).await?;
        if output.succeeded {
            return Ok(output.stdout);
        }

        if !is_temporary(&output.stderr) || begun.elapsed() > TIMEOUT {
            return Err(broken(format!("`ward {line}` failed: {}", output.stderr)));
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// Decides by the code in `error[CODE]`, which is stable, and not by the sentence.
fn is_temporary(stderr: &str) -> bool {
    stderr
        .lines()
        .filter_map(|line| line.strip_prefix("error[")?.split_once("]: "))
        .any(|(code, sentence)| Failure::new(Reason::parse(code), sentence).may_pass())
}

pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(250);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_temporary_errors_are_retried() {
        let stderr = |code| format!("a note\n{}", Failure::new(Reason::parse(code), "failed"));

        assert!(is_temporary(&stderr("UNAVAILABLE")));
        assert!(!is_temporary(&stderr("DENIED")));
        assert!(!is_temporary(""));
    }
}
