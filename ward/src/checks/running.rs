//! For `ward doctor`: asks the process that runs by a settings file whether it does its job, and
//! which program it runs.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::path::Path;
use std::time::Duration;

use common::status::Status;
use common::version::{RESTART_REMEDY, VERSION, from_metrics};
use sys::terminal::visible_value;

use crate::report::Report;

pub(crate) fn gateway(config: &Path) -> Report {
    match gateway_proxy::config::file::ConfigFile::load(config) {
        Ok(file) if gateway_proxy::is_running(&file.state_dir) => query("gateway", file.ops.listen),
        Ok(_) | Err(_) => unknown(NOT_RUNNING),
    }
}

pub(crate) fn node(config: &Path) -> Report {
    match kms_server::config::ConfigFile::load(config) {
        Ok(file) if super::node::is_running(&file.data_dir) => query("node", &file.listen.ops),
        Ok(_) | Err(_) => unknown(NOT_RUNNING),
    }
}

pub(crate) fn collector(config: &Path) -> Report {
    match collector::Config::load(config) {
        Ok(file) if sys::file::Lock::is_held(&file.data_dir.join(collector::LOCK_FILE)) => {
            match file.ops {
                Some(address) => query("collector", address),
                None => unknown("it runs, and cannot be asked without `[ops] listen`"),
            }
        }
        Ok(_) | Err(_) => unknown(NOT_RUNNING),
    }
}

fn unknown(missing: &str) -> Report {
    let mut report = Report::default();
    report.status("process", Status::unknown(missing));
    report
}

fn query(process: &str, address: impl ToSocketAddrs) -> Report {
    let mut report = Report::default();
    match request(&address, "/ready") {
        Ok(response) => report.status("process", status_of(&response)),
        Err(error) => return unknown(&format!("it runs, and its /ready does not answer: {error}")),
    }

    match request(&address, "/metrics") {
        Ok(page) => programs(&mut report, process, &page),
        Err(error) => {
            let missing = format!("its /metrics does not answer: {error}");
            report.status("program", Status::unknown(missing));
        }
    }
    report
}

/// Compares what runs with this tool, which is the installed program.
fn programs(report: &mut Report, process: &str, page: &str) {
    // Releases before 0.4.0 list no program.
    let own = from_metrics(page, process).unwrap_or_default();
    let mut running = vec![(process, own, RESTART_REMEDY)];
    if let Some(rules) = from_metrics(page, "rules") {
        running.push(("rules process", rules, "restart ward-gateway-rules-follow"));
    }

    for (name, program, remedy) in running {
        let finding = format!("the {name} runs {program}");
        if program.is_current() {
            report.ok("program", finding);
        } else {
            report.warn(
                "program",
                format!("{finding}; this tool is {VERSION}"),
                remedy,
            );
        }
    }
}

/// Returns the beginning of the response, which is where a page of metrics has the programs.
fn request(address: &impl ToSocketAddrs, path: &str) -> io::Result<String> {
    let address = address.to_socket_addrs()?.next();
    let mut tcp = TcpStream::connect_timeout(&address.ok_or(io::ErrorKind::NotFound)?, TIMEOUT)?;
    tcp.set_read_timeout(Some(TIMEOUT))?;
    tcp.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?;

    let mut response = Vec::new();
    tcp.take(RESPONSE_BYTES_MAX).read_to_end(&mut response)?;
    Ok(String::from_utf8_lossy(&response).into_owned())
}

/// A gateway that is ready names its faults in further lines.
fn status_of(response: &str) -> Status {
    let (_, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    let lines: Vec<_> = body.lines().collect();
    let answer = format!("it runs, and answers: {}", visible_value(&lines.join("; ")));
    match lines[..] {
        ["ready"] => Status::observed_now(answer),
        ["ready", ..] => Status::unknown(answer),
        _ => Status::bad(answer, ""),
    }
}

const NOT_RUNNING: &str = "none runs by these settings, so nothing shows that it reaches its peers";
const TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: u64 = 16 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_ready_process_without_faults_is_good() {
        let status = |body| status_of(&format!("HTTP/1.0 200 OK\r\n\r\n{body}"));
        assert!(status("ready\n").is_good());
        assert!(!status("ready\nNO_LEASE: 1 of 2 devices\n").is_good());
        assert!(status("not ready: sealed\n").is_bad() && status("").is_bad());
    }
}
