//! For `ward doctor`: asks the process that runs by a settings file whether it does its job.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::path::Path;
use std::time::Duration;

use common::status::Status;
use sys::terminal::visible_value;

pub(crate) fn gateway(config: &Path) -> Status {
    match gateway_proxy::config::file::ConfigFile::load(config) {
        Ok(file) if gateway_proxy::is_running(&file.state_dir) => readiness(file.ops.listen),
        Ok(_) | Err(_) => Status::unknown(NOT_RUNNING),
    }
}

pub(crate) fn node(config: &Path) -> Status {
    match kms_server::config::ConfigFile::load(config) {
        Ok(file) if super::node::is_running(&file.data_dir) => readiness(&file.listen.ops),
        Ok(_) | Err(_) => Status::unknown(NOT_RUNNING),
    }
}

pub(crate) fn collector(config: &Path) -> Status {
    match collector::Config::load(config) {
        Ok(file) if sys::file::Lock::is_held(&file.data_dir.join(collector::LOCK_FILE)) => {
            let no_page = || Status::unknown("it runs, and cannot be asked without `[ops] listen`");
            file.ops.map_or_else(no_page, readiness)
        }
        Ok(_) | Err(_) => Status::unknown(NOT_RUNNING),
    }
}

fn readiness(address: impl ToSocketAddrs) -> Status {
    match request_ready(address) {
        Ok(response) => status_of(&response),
        Err(error) => Status::unknown(format!("it runs, and its /ready does not answer: {error}")),
    }
}

fn request_ready(address: impl ToSocketAddrs) -> io::Result<String> {
    let address = address.to_socket_addrs()?.next();
    let mut tcp = TcpStream::connect_timeout(&address.ok_or(io::ErrorKind::NotFound)?, TIMEOUT)?;
    tcp.set_read_timeout(Some(TIMEOUT))?;
    tcp.write_all(b"GET /ready HTTP/1.0\r\n\r\n")?;
    io::read_to_string(tcp.take(RESPONSE_BYTES_MAX))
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
