//! The host of one KMS node: its folder or disk, its settings, and its process.

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Output};

use super::operator::{finish, strs};
use crate::cluster::Listen;
use crate::cluster::boot_id::BootId;
use crate::cluster::disk::Disk;
use crate::process::files;
use crate::process::ports::free_addresses;
use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};

/// See the module. Dropping it kills the node.
pub(super) struct Host {
    // Before the disk, which must not be in use when it is unmounted.
    running: Option<Running>,
    machine: Option<(Disk, BootId)>,
    name: String,
    root: PathBuf,
    /// `ward`, as it runs on this host, with the identity that `init` makes here.
    pub(super) tool: Tool,
    pub(super) listen: Listen,
    /// Sections that its `node.toml` has besides addresses and the file seal.
    pub(super) sections: String,
}

impl Host {
    /// A host with free ports of loopback.
    pub(super) fn new(program: &Path, root: &Path, name: &str) -> Self {
        Self::listening(program, root, name, free_addresses())
    }

    /// A host with its own address and the usual ports.
    pub(super) fn at(program: &Path, root: &Path, name: &str, address: IpAddr) -> Self {
        let addresses = [7100, 7101, 7102, 7103].map(|port| SocketAddr::new(address, port));
        Self::listening(program, root, name, addresses)
    }

    fn listening(program: &Path, root: &Path, name: &str, addresses: [SocketAddr; 4]) -> Self {
        files::create_private_folder(&root.join(name));
        let [api, peer, join, ops] = addresses;
        Self {
            running: None,
            machine: None,
            name: name.to_owned(),
            root: root.to_owned(),
            tool: Tool {
                program: program.to_owned(),
                operator: root.join(name).join("operator"),
            },
            listen: Listen {
                api,
                peer,
                join,
                ops,
            },
            sections: String::new(),
        }
    }

    /// Mounts a disk whose power can be cut. `None`, reported, where that is not possible.
    pub(super) fn with_disk(mut self) -> Option<Self> {
        let disk = mount_disk(&self.root, &self.name)?;
        self.machine = Some((disk, BootId::new(&self.root, &self.name)));
        Some(self)
    }

    /// Everything that is on this host.
    pub(super) fn folder(&self) -> PathBuf {
        self.root.join(&self.name)
    }

    pub(super) fn home(&self) -> PathBuf {
        self.folder().join("node")
    }

    pub(super) fn config(&self) -> String {
        path_text(&self.home().join("node.toml"))
    }

    pub(super) fn seal_file(&self) -> PathBuf {
        self.folder().join("seal")
    }

    /// The disk, which must exist.
    pub(super) fn disk(&self) -> &Disk {
        &self.machine.as_ref().expect("a disk of its own").0
    }

    /// The N of `node-N`.
    pub(super) fn node_id(&self) -> u64 {
        let identity = fs::read_to_string(self.home().join("identity.toml")).expect("a node");
        let mut lines = identity.lines();
        let id = lines.find_map(|line| line.strip_prefix("node_id = ")?.parse().ok());
        id.expect("a node's id")
    }

    /// Writes `node.toml`; a node that joins finds the others at `member`.
    pub(super) fn configure(&self, member: Option<&Self>) {
        let Listen {
            api,
            peer,
            join,
            ops,
        } = self.listen;
        let home = path_text(&self.home());
        let seal = path_text(&self.seal_file());
        let mut text = format!(
            "data_dir = \"{home}\"\n\
             [listen]\napi = \"{api}\"\npeer = \"{peer}\"\njoin = \"{join}\"\nops = \"{ops}\"\n\
             [seal.file]\npath = \"{seal}\"\n{}",
            self.sections
        );
        if let Some(member) = member {
            let id = member.node_id();
            let address = member.listen.peer;
            text += &format!("[[peers]]\nnode_id = {id}\naddress = \"{address}\"\n");
        }
        sys::file::create_dirs(&self.home(), 0o700).expect("a folder");
        sys::file::write_atomic(self.config().as_ref(), text.as_bytes(), 0o600).expect("a file");
    }

    /// Copies the file seal of another host, durably.
    pub(super) fn copy_seal(&self, from: &Path) {
        let secret = fs::read(from).expect("a seal file");
        sys::file::write_atomic(&self.seal_file(), &secret, 0o600).expect("a file");
    }

    pub(super) fn init(&self) {
        self.configure(None);
        self.tool.run(&strs(&self.init_arguments()));
    }

    /// Starts `ward init --restore`; with shares, it then waits for them on standard input.
    pub(super) fn begin_restore(&self, backup: &Path, by_shares: bool) -> Child {
        self.configure(None);
        let mut arguments = self.init_arguments();
        arguments.extend(["--restore".to_owned(), path_text(backup)]);
        // That operator gets a new key; the others must be able to continue with theirs.
        arguments.extend(["--operator", "restorer"].map(String::from));
        arguments.extend(by_shares.then(|| "--shares".to_owned()));
        self.tool.spawn(&strs(&arguments))
    }

    /// Restores by these shares; without any, by the host's seal file.
    pub(super) fn restore(&self, backup: &Path, shares: &[&str]) -> Output {
        let input: String = shares.iter().map(|share| format!("{share}\n")).collect();
        let command = self.begin_restore(backup, !shares.is_empty());
        finish(command, input.as_bytes())
    }

    /// Joins the cluster of `member`, with its seal file.
    pub(super) fn join(&self, operator: &Tool, member: &Self) {
        self.configure(Some(member));
        self.copy_seal(&member.seal_file());
        let mut arguments = operator.invite(&["--role", "node"]).to_vec();
        arguments.extend(["--out".to_owned(), path_text(&self.home())]);
        arguments.extend(["--seal".to_owned(), path_text(&self.seal_file())]);
        self.tool.run(&strs(&arguments));
    }

    /// Starts the node unless it runs; it need not be ready yet.
    pub(super) fn start(&mut self) {
        if self.running.is_none() {
            self.running = Some(self.service().start());
        }
    }

    /// Starts the node, and waits until it reports that it is ready.
    pub(super) fn start_ready(&mut self) {
        self.start();
        self.running.as_mut().expect("it runs").wait_ready();
    }

    /// Fails with the node's log if it has ended by itself.
    pub(super) fn assert_running(&mut self) {
        let ended = self.running.as_mut().and_then(Running::exit_status);
        assert!(ended.is_none(), "{} has ended", self.name);
    }

    pub(super) fn kill(&mut self) {
        drop(self.running.take());
    }

    /// Kills the node; its disk loses what was not synced.
    pub(super) fn cut_power(&mut self) {
        self.kill();
        let (disk, boot) = self.machine.as_mut().expect("a disk of its own");
        disk.cut_power();
        boot.reboot();
    }

    pub(super) fn print_end_of_log(&self) {
        self.service().print_end_of_log();
    }

    fn init_arguments(&self) -> Vec<String> {
        let paths = [
            ("--out", self.home()),
            ("--seal", self.seal_file()),
            ("--operator-out", self.tool.operator.clone()),
        ];
        let options = paths.map(|(name, path)| [name.to_owned(), path_text(&path)]);
        [&["init".to_owned()], options.as_flattened()].concat()
    }

    fn service(&self) -> Service {
        let arguments = ["node", "--config", &self.config()].map(String::from);
        let (program, arguments) = match &self.machine {
            Some((_, boot)) => boot.command(&self.tool.program, &arguments),
            None => (self.tool.program.clone(), arguments.into()),
        };
        Service {
            name: self.name.clone(),
            program,
            arguments,
            environment: Vec::new(),
            folder: self.root.clone(),
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.print_end_of_log();
        }
    }
}

/// Mounts a disk at the folder `name` of `root`. `None`, reported, where that is not possible.
pub(super) fn mount_disk(root: &Path, name: &str) -> Option<Disk> {
    let disk = Disk::new(root, name, &root.join(name), DISK_BYTES);
    if disk.is_none() {
        testkit::skip("disks of their own (only root can mount one; needs e2fsprogs)");
    }
    disk
}

/// The `[backup]` section for a schedule to `folder`.
pub(super) fn backup_section(folder: &Path, increment_s: u32) -> String {
    let folder = folder.display();
    format!("[backup]\nfolder = \"{folder}\"\nincrement_seconds = {increment_s}\n")
}

const DISK_BYTES: u64 = 256 << 20;
