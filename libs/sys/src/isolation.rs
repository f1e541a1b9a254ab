//! Isolates a service from the other processes of its user (ADR 0106).
//!
//! `/proc/PID/root` of such a process, a shell for example, would show the folders that the
//! service's unit hides. The kernel denies that, and ptrace, across the border of any Landlock
//! domain. So the service enters one that restricts no path; see landlock(7).

use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};

use libc::c_long;

/// Isolates this thread and all that it starts, if the unit requests that. Under a unit of an
/// earlier release, these system calls would end the process.
pub(crate) fn enter_if_requested() -> io::Result<()> {
    #[expect(clippy::disallowed_methods, reason = "the unit sets it")]
    let requested = std::env::var_os("WARD_ISOLATE");

    if requested.is_some_and(|value| value == "1") {
        enter()?;
    }
    Ok(())
}

#[expect(unsafe_code, reason = "rustix has no calls for Landlock")]
fn enter() -> io::Result<()> {
    let ruleset = create_ruleset()?;
    let fd = c_long::from(ruleset.as_raw_fd());
    let root = File::open("/")?;
    let rule = PathBeneath {
        allowed_access: ACCESS_REFER,
        parent_fd: root.as_raw_fd(),
    };

    let call = libc::SYS_landlock_add_rule;
    // SAFETY: the kernel only reads `rule`, which has the layout of this type of rule.
    let added = unsafe { libc::syscall(call, fd, RULE_PATH_BENEATH, &raw const rule, NO_FLAGS) };
    checked(added)?;

    rustix::thread::set_no_new_privs(true)?;
    // SAFETY: the call takes no pointer.
    let entered = unsafe { libc::syscall(libc::SYS_landlock_restrict_self, fd, NO_FLAGS) };
    checked(entered).map(drop)
}

#[expect(unsafe_code, reason = "rustix has no calls for Landlock")]
fn create_ruleset() -> io::Result<OwnedFd> {
    let handled = ACCESS_REFER;
    let call = libc::SYS_landlock_create_ruleset;
    // SAFETY: the kernel only reads `handled`, the first field of `landlock_ruleset_attr`.
    let created = unsafe { libc::syscall(call, &raw const handled, size_of::<u64>(), NO_FLAGS) };
    let fd = checked(created)?;

    // SAFETY: the descriptor is new, and nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}

fn checked(result: c_long) -> io::Result<RawFd> {
    if result < 0 {
        return Err(io::Error::last_os_error());
    }
    RawFd::try_from(result).map_err(io::Error::other)
}

/// The kernel's `landlock_path_beneath_attr`.
#[repr(C, packed)]
struct PathBeneath {
    allowed_access: u64,
    parent_fd: RawFd,
}

/// Moving a file to another folder, which every domain denies unless a rule permits it. Linux
/// before 5.19 has no such rule, and refuses the ruleset.
const ACCESS_REFER: u64 = 1 << 13;
const RULE_PATH_BENEATH: c_long = 1;
const NO_FLAGS: c_long = 0;

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn an_isolated_thread_moves_files_and_cannot_read_the_root_of_another_process() {
        if create_ruleset().is_err() {
            return testkit::skip("isolation (needs Landlock)");
        }
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(dir.path().join("a/b")).unwrap();
        let mut other = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        let root = format!("/proc/{}/root", other.id());
        testkit::wait::until("the other process is readable", || fs::read_dir(&root).ok());

        let isolated = std::thread::spawn(move || {
            enter().unwrap();
            fs::rename(dir.path().join("a/b"), dir.path().join("b")).unwrap();
            fs::read_dir(root).unwrap_err().kind()
        });
        let refusal = isolated.join();
        other.wait().unwrap();

        assert_eq!(refusal.unwrap(), io::ErrorKind::PermissionDenied);
    }
}
