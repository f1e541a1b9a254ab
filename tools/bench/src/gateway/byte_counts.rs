//! How often processes copy, wipe and read back a byte of bulk, from the arguments of their calls.
//! The figures include rustls, and not the kernel.

use std::io;
use std::path::Path;
use std::process::Command;

use rustix::process::Pid;

use super::perf;

/// Bytes for each byte that was sent.
#[derive(Clone, Copy, Debug)]
pub struct ByteCounts {
    /// By `memcpy` and `memmove`, which are one function.
    pub copied: f64,
    /// By `memset`.
    pub wiped: f64,
    /// By `pread`, as segments are.
    pub read_back: f64,
}

/// Adds the probes; returns whether that works on this machine.
pub fn is_available() -> bool {
    [(COPY, "memmove"), (WIPE, "memset")]
        .into_iter()
        .all(|(name, function)| add_probe(name, function).is_some())
}

/// Counts what `pids` do while `send` sends so many bytes.
///
/// # Errors
/// When `perf` does not record, or `send` fails.
pub fn count(
    pids: &[Pid],
    dir: &Path,
    bytes: u64,
    send: impl FnOnce() -> io::Result<()>,
) -> io::Result<ByteCounts> {
    let mut record = Command::new("perf");
    record.args(["record", "--mmap-pages", "8M", "--event", READ]);
    for name in [COPY, WIPE] {
        record.args(["--event", &perf::event(name), "--filter", "size >= 1024"]);
    }
    let (output, ()) = perf::observe(&mut record, pids, dir, send)?;

    let mut script = Command::new("perf");
    script.args(["script", "--fields", "event,trace", "--input"]);
    let lines = String::from_utf8(script.arg(output).output()?.stdout).map_err(io::Error::other)?;

    let per_byte = |event: &str| {
        let calls = lines.lines().filter(|line| line.contains(event));
        calls.filter_map(last_number).sum::<u64>() as f64 / bytes as f64
    };
    Ok(ByteCounts {
        copied: per_byte(COPY),
        wiped: per_byte(WIPE),
        read_back: per_byte(READ),
    })
}

/// A probe prints `size=16384`, and a system call returns `0x4000`. An error is no length.
fn last_number(line: &str) -> Option<u64> {
    let text = line.trim_end().rsplit([' ', '=']).next()?;
    let number = match text.strip_prefix("0x") {
        Some(digits) => u32::from_str_radix(digits, 16),
        None => text.parse(),
    };
    number.ok().map(u64::from)
}

/// The loader chooses one of several versions of the function, so a process has to say which.
fn add_probe(name: &str, function: &str) -> Option<()> {
    let mut python = Command::new("python3");
    let printed = python.args(["-c", ADDRESS_OF, function]).output().ok()?;
    let address = String::from_utf8(printed.stdout).ok()?;

    let definition = format!("{name}={} size=%dx:u64", address.trim());
    perf::add_probe(name, &definition).then_some(())
}

const ADDRESS_OF: &str = "\
import ctypes, sys
function = ctypes.cast(getattr(ctypes.CDLL(None), sys.argv[1]), ctypes.c_void_p).value
base = next(line for line in open('/proc/self/maps') if '/libc.so' in line).split('-')[0]
print(hex(function - int(base, 16)))
";

const COPY: &str = "bench_copy";
const WIPE: &str = "bench_wipe";
const READ: &str = "syscalls:sys_exit_pread64";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_read_from_probes_and_system_calls() {
        for (line, length) in [
            ("probe_libc:bench_copy: (7f3a) size=16384", Some(16_384)),
            ("syscalls:sys_exit_pread64: 0x4000", Some(16_384)),
            ("syscalls:sys_exit_pread64: 0xfffffffffffffff5", None),
        ] {
            assert_eq!(last_number(line), length);
        }
    }
}
