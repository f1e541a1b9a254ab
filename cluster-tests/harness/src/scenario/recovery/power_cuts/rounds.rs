//! Three nodes, a backup target and a spare host, each with a disk; and one round of each
//! operation on them.

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::{Duration, Instant};

use envelope::context::EncryptionContext;
use futures::StreamExt;
use kms_client::Client;
use sys::clock::monotonic;
use tokio::runtime::Runtime;

use super::{CUTS_PER_CLUSTER, OPERATIONS, Operation, Outcome};
use crate::cluster::clock::Clock;
use crate::cluster::create_keys;
use crate::cluster::disk::Disk;
use crate::cluster::keys::{PREFIX, retry};
use crate::process::tool::{Tool, path_text, refusal};
use crate::process::{files, wait};
use crate::scenario::recovery::host::{Host, backup_section, mount_disk};
use crate::scenario::recovery::nodes::Nodes;
use crate::scenario::recovery::operator::{
    Sample, ShareCount, errors, save, strs, succeeded, with_clock,
};

/// When the power is cut, and where.
#[derive(Clone, Copy)]
pub(super) struct Cut {
    after: Duration,
    /// Only the leader's; else that of the whole site.
    leader_only: bool,
}

impl Cut {
    pub(super) fn random(random: &mut fastrand::Rng, operation: Operation, time: Duration) -> Self {
        let fraction = match operation {
            // These change the most at their beginning.
            Operation::Restore | Operation::ShareRotation => random.f64().powi(2),
            Operation::Save | Operation::Rewrap | Operation::Destruction => random.f64(),
        };
        Self {
            after: time.mul_f64(fraction * 1.1),
            leader_only: random.u8(..4) == 0 && operation != Operation::Restore,
        }
    }
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts = if self.leader_only { "leader" } else { "site" };
        write!(f, "{hosts} after {:.0?}", self.after)
    }
}

pub(super) struct Site {
    // Before the target's disk, which they use.
    nodes: Nodes,
    target: Disk,
    root: PathBuf,
    ward: PathBuf,
    clock: Clock,
    /// Made by the tool, for its checks.
    sample: Sample,
    /// How many the library has created.
    keys: usize,
    /// Made by the library, for its checks.
    samples: Vec<Sample>,
    /// Keys whose destruction is due an hour apart; the next one is last.
    doomed: Vec<Sample>,
    shares: Vec<String>,
    /// The newest backup that was saved by hand.
    backup: PathBuf,
    serial: usize,
    /// How long the last operation took, if it was not cut.
    time: Duration,
    runtime: Runtime,
}

impl Site {
    pub(super) fn start(ward: &Path, root: &Path, keys: usize) -> Option<Self> {
        files::create_private_folder(root);
        let (clock, program) = with_clock(ward, root)?;
        let target = mount_disk(root, "target")?;
        sys::file::create_dirs(&root.join("target/scheduled"), 0o700).expect("a folder");
        // The last destruction is due at the machine's time, so certificates are valid by that.
        let count = CUTS_PER_CLUSTER / OPERATIONS.len() + 1;
        clock.set(hours(7 * 24 + count), false);
        let mut hosts = Vec::new();
        for name in ["kms-1", "kms-2", "kms-3"] {
            let mut host = Host::new(&program, root, name).with_disk()?;
            host.sections = backup_section(&root.join("target/scheduled"), 1);
            hosts.push(host);
        }
        let nodes = Nodes::create(hosts, &program, &root.join("operator"));
        let doomed = (0..count).rev().map(|number| {
            let sample = nodes.operator.create_sample(&format!("doomed/{number}"));
            let wait = format!("{}m", (7 * 24 + number) * 60 + 30);
            let destroy = ["key", "destroy", &sample.name, "--force", "--in", &wait];
            nodes.operator.json(&destroy);
            sample
        });
        let doomed = doomed.collect();
        clock.set(hours(count), false);
        nodes.operator.wait_until_renewed();
        let mut site = Self {
            sample: nodes.operator.create_sample("sample"),
            shares: nodes.operator.new_shares("add", SHARES),
            nodes,
            target,
            root: root.to_owned(),
            ward: ward.to_owned(),
            clock,
            keys,
            samples: Vec::new(),
            doomed,
            backup: PathBuf::new(),
            serial: 0,
            time: Duration::ZERO,
            runtime: Runtime::new().expect("a runtime"),
        };
        let client = site.client(&site.nodes.operator);
        (site.samples, _) = site
            .runtime
            .block_on(create_keys(&client, keys, &mut |_| ()));
        Some(site)
    }

    /// Runs an operation without a cut.
    pub(super) fn time(&mut self, operation: Operation) -> Duration {
        assert_eq!(self.execute(operation, None), Outcome::New);
        self.time
    }

    /// Runs an operation with a cut, and checks the state after it.
    pub(super) fn round(&mut self, operation: Operation, cut: Cut) -> Outcome {
        let outcome = self.execute(operation, Some(cut));
        if operation != Operation::Restore {
            self.check(&self.nodes.operator);
        }
        outcome
    }

    pub(super) fn print_logs(&self) {
        self.nodes.hosts.iter().for_each(Host::print_end_of_log);
    }

    fn execute(&mut self, operation: Operation, cut: Option<Cut>) -> Outcome {
        self.serial += 1;
        match operation {
            Operation::Save => self.save(cut),
            Operation::Restore => self.restore(cut),
            Operation::Rewrap => self.rewrap(cut),
            Operation::ShareRotation => self.rotate_shares(cut),
            Operation::Destruction => self.destroy(cut),
        }
    }

    /// The file is whole or missing; the former one and the newest scheduled one are whole.
    fn save(&mut self, cut: Option<Cut>) -> Outcome {
        let file = self.root.join(format!("target/{}.wbk", self.serial));
        let arguments = ["backup", "save", &path_text(&file)];
        let has_succeeded = self.interrupt(cut, |it| Some(it.nodes.operator.spawn(&arguments)));
        assert!(file.exists() || !has_succeeded, "a saved backup is lost");
        let outcome = if file.exists() {
            Outcome::New
        } else {
            Outcome::Former
        };
        if outcome == Outcome::New {
            self.backup = file;
        }
        let seal = path_text(&self.nodes.hosts[0].seal_file());
        let operator = &self.nodes.operator;
        let saved = path_text(&self.backup);
        operator.json(&["backup", "verify", &saved, "--seal", &seal]);
        // The leader removes a file whose completion the cut has kept out of its log.
        wait::until("a scheduled backup stays until it is verified", || {
            let files = files::below(&self.root.join("target/scheduled")).into_iter();
            let files = files.filter(|file| file.extension().is_some_and(|it| it == "wbk"));
            let newest = files.max_by_key(|file| file.metadata().and_then(|it| it.modified()).ok());
            let newest = newest.expect("a scheduled backup");
            let verify = ["backup", "verify", &path_text(&newest), "--seal", &seal];
            let output = operator.attempt(&verify, &[]);
            let is_whole = output.status.success();
            assert!(is_whole || !newest.exists(), "{}", errors(&output));
            is_whole.then_some(())
        });
        outcome
    }

    /// The same command completes a restore, wherever it or the node's first start was cut.
    fn restore(&mut self, cut: Option<Cut>) -> Outcome {
        let name = format!("spare-{}", self.serial);
        let host = Host::new(&self.ward, &self.root, &name).with_disk();
        let mut host = host.expect("the nodes have disks");
        host.copy_seal(&self.nodes.hosts[0].seal_file());
        let mut command = host.begin_restore(&self.backup, false);
        let begun = monotonic();
        let limit = cut.map_or(wait::DEADLINE, |cut| cut.after);
        let has_succeeded = wait_for_success(&mut command, begun + limit);
        if has_succeeded {
            host.start();
        }
        if cut.is_some() {
            std::thread::sleep(limit.saturating_sub(begun.elapsed()));
            kill(command);
            host.cut_power();
        }
        if !has_succeeded {
            let output = host.restore(&self.backup, &[]);
            let is_done = refusal(&output).as_deref() == Some("ALREADY_INITIALISED");
            assert!(output.status.success() || is_done, "{}", errors(&output));
        }
        host.start_ready();
        self.time = begun.elapsed();
        self.check(&host.tool);
        let image = host.disk().image().to_owned();
        drop(host);
        files::remove(&image);
        if has_succeeded {
            Outcome::New
        } else {
            Outcome::Former
        }
    }

    fn rewrap(&mut self, cut: Option<Cut>) -> Outcome {
        let term = self.nodes.operator.wait_rotated();
        let subject = ["term", "root"][self.serial % 2];
        let rotate = |site: &Self| Some(site.nodes.operator.spawn(&["seal", "rotate", subject]));
        let has_succeeded = self.interrupt(cut, rotate);
        outcome(self.nodes.operator.wait_rotated() > term, has_succeeded)
    }

    /// Exactly one of the two sets opens a backup that is saved afterwards.
    fn rotate_shares(&mut self, cut: Option<Cut>) -> Outcome {
        let former = self.nodes.operator.seals("shares");
        let mut holders = None;
        let has_succeeded = self.interrupt(cut, |site| {
            let (command, thread) = site.nodes.operator.begin_shares("rotate", SHARES);
            holders = Some(thread);
            Some(command)
        });
        let mut other = holders.expect("it began").join().expect("the holders");
        let operator = &self.nodes.operator;
        operator.wait_rotated();
        let seals = operator.seals("shares");
        assert_eq!(seals.len(), 1, "one set of shares");
        if seals != former {
            std::mem::swap(&mut self.shares, &mut other);
        }
        let file = self.root.join("shares.wbk");
        save(operator, &file);
        let verify = ["backup", "verify", &path_text(&file), "--shares"];
        succeeded("the shares", operator.attempt(&verify, &strs(&self.shares)));
        assert!(!operator.attempt(&verify, &strs(&other)).status.success());
        files::remove(&file);
        outcome(seals != former, has_succeeded)
    }

    /// The destruction is completed, and destroys no other key.
    fn destroy(&mut self, cut: Option<Cut>) -> Outcome {
        let doomed = self.doomed.pop().expect("one for each round");
        self.interrupt(cut, |site| {
            site.clock.set(hours(site.doomed.len()), false);
            // The time of the cut counts from the deletion, which begins the work.
            site.nodes.operator.confirm_time_until_deleted(&doomed.name);
            None
        });
        let operator = &self.nodes.operator;
        let begun = monotonic();
        let stage = operator.destruction(&doomed.name)["stage"].take();
        operator.wait_erased(&doomed.name);
        self.time = begun.elapsed();
        assert_eq!(operator.decrypt(&doomed, None), Err("KEY_DISABLED".into()));
        if let Some(next) = self.doomed.last() {
            assert_eq!(operator.destruction(&next.name)["stage"], "scheduled");
        }
        match stage.as_str().filter(|_| cut.is_some()) {
            Some("scheduled") => panic!("a deletion that was reported is undone"),
            Some("material_deleted" | "term_retired") => Outcome::Resumed,
            Some(_) | None => Outcome::New,
        }
    }

    /// Begins an operation, cuts the power, and starts everything again. The operator's machine
    /// loses power too. Returns whether the command had succeeded before.
    fn interrupt(&mut self, cut: Option<Cut>, begin: impl FnOnce(&Self) -> Option<Child>) -> bool {
        let leader = self.nodes.leader();
        let mut command = begin(self);
        let begun = monotonic();
        let Some(cut) = cut else {
            if let Some(command) = command {
                succeeded(
                    "without a cut",
                    command.wait_with_output().expect("a child"),
                );
            }
            self.time = begun.elapsed();
            return true;
        };
        std::thread::sleep(cut.after.saturating_sub(begun.elapsed()));
        let has_succeeded = command
            .as_mut()
            .is_some_and(|it| wait_for_success(it, begun));
        let hosts = if cut.leader_only {
            &mut self.nodes.hosts[leader..=leader]
        } else {
            &mut self.nodes.hosts[..]
        };
        hosts.iter_mut().for_each(Host::kill);
        command.into_iter().for_each(kill);
        hosts.iter_mut().for_each(Host::cut_power);
        if !cut.leader_only {
            self.target.cut_power();
        }
        self.nodes.start();
        self.nodes.wait_serving(&self.sample);
        has_succeeded
    }

    /// Every key encrypts, earlier ciphertexts decrypt, and a write is accepted.
    fn check(&self, operator: &Tool) {
        operator.create_sample(&format!("after/{}", self.serial));
        let client = self.client(operator);
        let context = EncryptionContext::new();
        self.runtime.block_on(async {
            let keys = retry("the keys", || client.list_keys(PREFIX)).await;
            assert_eq!(keys.len(), self.keys);
            let keys = futures::stream::iter(&keys);
            keys.for_each_concurrent(32, async |key| {
                let encrypt = || client.encrypt(key.name.as_str(), b"", &context);
                retry(&key.name, encrypt).await;
            })
            .await;
            for sample in &self.samples {
                let opened = retry(&sample.name, || client.decrypt(&sample.blob, &context)).await;
                assert_eq!(opened.plaintext.expose(), sample.name.as_bytes());
            }
        });
    }

    fn client(&self, operator: &Tool) -> Client {
        let _inside = self.runtime.enter();
        Client::open(&operator.operator).expect("the operator's identity")
    }
}

fn outcome(has_changed: bool, has_succeeded: bool) -> Outcome {
    match (has_changed, has_succeeded) {
        (false, true) => panic!("a change that was acknowledged is lost"),
        (false, false) => Outcome::Former,
        (true, false) => Outcome::Resumed,
        (true, true) => Outcome::New,
    }
}

/// Whether the command ends before the deadline; it must not fail.
fn wait_for_success(command: &mut Child, deadline: Instant) -> bool {
    let time = deadline.saturating_duration_since(monotonic());
    let status = wait::within(time, || command.try_wait().expect("our own child"));
    if status.is_some_and(|status| !status.success()) {
        let errors = command.stderr.take().map(std::io::read_to_string);
        panic!("the command failed before the cut: {errors:?}");
    }
    status.is_some()
}

fn kill(mut command: Child) {
    command.kill().expect("our own child");
    command.wait().expect("our own child");
}

fn hours(count: usize) -> Duration {
    Duration::from_secs(count as u64 * 3_600)
}

const SHARES: ShareCount = ShareCount {
    threshold: 3,
    count: 5,
};
