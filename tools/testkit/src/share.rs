//! A network share that can hang: a folder behind FUSE, whose server bindfs is stopped. Every call
//! then waits, as on an NFS mount with the default option `hard`.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, geteuid, kill_process, waitid};

use crate::wait::until;

/// Unmounted when dropped.
#[derive(Debug)]
pub struct Share {
    path: PathBuf,
    server: Child,
    /// Where the kernel's file system `fusectl` is mounted.
    control: PathBuf,
    /// The file there that counts the calls on this share.
    waiting: PathBuf,
}

impl Share {
    /// What [`is_possible`](Self::is_possible) tests, for a skip.
    pub const NEEDS: &str = "a share that hangs (needs root, FUSE and bindfs)";

    #[must_use]
    pub fn is_possible() -> bool {
        let has_bindfs = Command::new("bindfs").arg("--version").output().is_ok();
        geteuid().is_root() && has_bindfs && fs::File::open("/dev/fuse").is_ok()
    }

    /// Serves the folder `medium` at `path`, which is created.
    ///
    /// # Panics
    /// When that fails.
    #[must_use]
    pub fn mount(medium: &Path, path: &Path) -> Self {
        Self::mount_with(medium, path, &[])
    }

    /// As [`mount`](Self::mount), but closing a file is a call too, as with sshfs. No signal ends
    /// that call, so the exit of a process that has a file open there waits for the share.
    #[must_use]
    pub fn mount_with_flush(medium: &Path, path: &Path) -> Self {
        Self::mount_with(
            medium,
            path,
            &["--multithreaded", "--enable-lock-forwarding"],
        )
    }

    /// As [`mount`](Self::mount), but it refuses to change a mode, as an SMB share may.
    #[must_use]
    pub fn mount_with_fixed_modes(medium: &Path, path: &Path) -> Self {
        Self::mount_with(medium, path, &["--chmod-deny"])
    }

    fn mount_with(medium: &Path, path: &Path, options: &[&str]) -> Self {
        let device = || fs::metadata(path).expect("a mount point").dev();
        fs::create_dir_all(path).expect("a mount point");
        let below = device();

        let mut bindfs = Command::new("bindfs");
        bindfs.args(["-f", "-o", "attr_timeout=0,entry_timeout=0,nonempty"]);
        bindfs.args(options);
        let server = bindfs.args([medium, path]).stdin(Stdio::null()).spawn();
        let server = server.expect("bindfs starts");
        let mounted = until("the share", || Some(device()).filter(|it| *it != below));

        let control = medium.with_extension("fusectl");
        fs::create_dir_all(&control).expect("a mount point");
        let mut mount = Command::new("mount");
        let status = mount.args(["-t", "fusectl", "none"]).arg(&control).status();
        assert!(status.is_ok_and(|status| status.success()), "fusectl");

        Self {
            path: path.to_owned(),
            server,
            waiting: control.join(format!("{}/waiting", rustix::fs::minor(mounted))),
            control,
        }
    }

    /// Stops the server between two calls: no signal ends a process whose call it has begun.
    ///
    /// # Panics
    /// When the share is never idle.
    pub fn hang(&self) {
        let server = Pid::from_child(&self.server);
        until("an idle share", || {
            kill_process(server, Signal::STOP).expect("bindfs runs");
            waitid(WaitId::Pid(server), WaitIdOptions::STOPPED).expect("bindfs stops");

            let is_idle = fs::read_to_string(&self.waiting).expect("a count").trim() == "0";
            if !is_idle {
                self.resume();
            }
            is_idle.then_some(())
        });
    }

    /// Lets the server answer again, also the calls that have waited.
    ///
    /// # Panics
    /// When the server has ended.
    pub fn resume(&self) {
        kill_process(Pid::from_child(&self.server), Signal::CONT).expect("bindfs runs");
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        // First, so that calls fail instead of waiting.
        drop(self.server.kill());
        drop(self.server.wait());

        for path in [&self.path, &self.control] {
            drop(Command::new("umount").arg("--lazy").arg(path).output());
        }
    }
}
