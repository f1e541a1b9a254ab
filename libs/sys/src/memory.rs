//! How much memory this process has: the machine's, or less where a control group limits it.

use std::path::{Path, PathBuf};

/// In bytes; `None` where the kernel does not report it.
#[must_use]
pub fn available() -> Option<u64> {
    let read = |path: &Path| std::fs::read_to_string(path).ok();
    let machine = read(Path::new("/proc/meminfo")).and_then(|text| machine(&text))?;
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let limits = limits(&groups).into_iter().filter_map(|path| {
        // One without a limit has `max`.
        read(&path)?.trim().parse().ok()
    });
    Some(limits.fold(machine, u64::min))
}

fn machine(meminfo: &str) -> Option<u64> {
    let total = meminfo
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = total.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024)
}

/// The files that may hold a limit: of the process's own group, in either version of control
/// groups, and of all around it.
fn limits(groups: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for line in groups.lines() {
        let mut parts = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(group)) = (parts.next(), parts.next()) else {
            continue;
        };
        let (root, name) = match controllers {
            "" => ("/sys/fs/cgroup", "memory.max"),
            "memory" => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => continue,
        };
        let group = Path::new(group.trim_start_matches('/'));
        files.extend(
            group
                .ancestors()
                .map(|it| Path::new(root).join(it).join(name)),
        );
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_machine_s_memory_is_found() {
        let text = "MemFree:  1 kB\nMemTotal:       16303428 kB\nSwapTotal: 2 kB\n";
        assert_eq!(machine(text), Some(16_303_428 * 1024));
        assert_eq!(machine("MemTotal: much\n"), None);
        assert!(available().is_some_and(|bytes| bytes > 1 << 20));
    }

    // Mutation: the limit of a slice around the service is not seen.
    #[test]
    fn every_group_around_the_process_may_limit_it() {
        let files = limits("4:memory:/a\n3:cpu,cpuacct:/b\n0::/system.slice/ward.service\n");
        let expected = [
            "/sys/fs/cgroup/memory/a/memory.limit_in_bytes",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes",
            "/sys/fs/cgroup/system.slice/ward.service/memory.max",
            "/sys/fs/cgroup/system.slice/memory.max",
            "/sys/fs/cgroup/memory.max",
        ];
        assert_eq!(files, expected.map(PathBuf::from));
    }
}
