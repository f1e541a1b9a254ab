//! How the kernel schedules a thread (sched(7)).

use std::io;
use std::time::Duration;

/// Longer than the kernel's default. Since Linux 6.12 a thread with a shorter slice preempts one
/// with a longer one when it wakes; older kernels ignore it.
const BATCH_SLICE: Duration = Duration::from_millis(10);

/// Gives the calling thread the policy `SCHED_BATCH`: when it wakes, it preempts no other thread.
/// Its share of a busy processor stays the same. It needs no privilege.
pub fn set_batch() -> io::Result<()> {
    let attributes = libc::sched_attr {
        size: size_of::<libc::sched_attr>() as u32,
        sched_policy: libc::SCHED_BATCH as u32,
        sched_flags: 0,
        sched_nice: rustix::process::getpriority_process(None)?,
        sched_priority: 0,
        sched_runtime: BATCH_SLICE.as_nanos() as u64,
        sched_deadline: 0,
        sched_period: 0,
    };
    let this_thread: libc::c_long = 0;
    let flags: libc::c_long = 0;
    #[expect(unsafe_code, reason = "no safe crate calls sched_setattr")]
    // SAFETY: the kernel reads `size` bytes of `attributes`, which is as long, and keeps nothing.
    let result = unsafe {
        libc::syscall(
            libc::SYS_sched_setattr,
            this_thread,
            &raw const attributes,
            flags,
        )
    };
    match result {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The fields `nice` and `policy` of proc_pid_stat(5).
    fn nice_and_policy() -> [i32; 2] {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        let from_third: Vec<&str> = stat.rsplit_once(") ").unwrap().1.split(' ').collect();
        [19, 41].map(|field| from_third[field - 3].parse().unwrap())
    }

    #[test]
    fn only_the_policy_of_the_calling_thread_changes() {
        let before = nice_and_policy();
        let thread = std::thread::spawn(|| {
            rustix::process::setpriority_process(None, 19).unwrap();
            set_batch().unwrap();
            nice_and_policy()
        });
        assert_eq!(thread.join().unwrap(), [19, libc::SCHED_BATCH]);
        assert_eq!(nice_and_policy(), before);
    }
}
