//! All nodes start at once under each kind of seal. With shares, every order of enough of them
//! unseals the cluster, and nothing else does.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use sys::clock::monotonic;

use super::Progress;
use super::host::Host;
use super::nodes::Nodes;
pub use super::operator::ShareCount;
use super::operator::{Sample, errors, launcher, list, succeeded};
use crate::process::tool::refusal;
use crate::process::{files, wait};
use crate::statistics::percentile;

/// Runs it.
///
/// # Panics
/// When the cluster stays sealed although it should not, or the reverse.
pub fn run(ward: &Path, dir: &Path, size: ShareCount, progress: Progress<'_>) {
    let token = Token::create(ward, dir);
    let program = token.as_ref().map_or(ward, |token| &token.program);
    let mut hosts = Vec::from(["kms-1", "kms-2", "kms-3"].map(|it| Host::new(program, dir, it)));
    for host in &mut hosts {
        host.sections = token.iter().map(Token::section).collect();
    }
    let nodes = Nodes::create(hosts, ward, &dir.join("operator"));
    let sample = nodes.operator.create_sample("sample");
    let mut site = Site { nodes, sample };
    progress(&format!(
        "file seal: all serve after {:.2?}",
        site.restart()
    ));

    let old = site.nodes.operator.new_shares("add", size);
    let shares = site.nodes.operator.new_shares("rotate", size);
    if let Some(token) = &token {
        site.start_with_token(token, progress);
    }
    // The nodes still have their files: a removed seal must not open anything.
    site.remove_seals("file");
    site.remove_seals("pkcs11");

    let foreign = vec![Host::new(ward, dir, "foreign")];
    let foreign = Nodes::create(foreign, ward, &dir.join("foreign-operator"));
    let foreign_shares = foreign.operator.new_shares("add", size);
    drop(foreign);
    site.refuse_wrong_shares(&shares[..size.threshold], &old, &foreign_shares, progress);
    site.accept_every_order(&shares, size, progress);
}

struct Site {
    nodes: Nodes,
    sample: Sample,
}

impl Site {
    /// Kills and starts all nodes; returns the time until each decrypts.
    fn restart(&mut self) -> Duration {
        self.nodes.kill();
        let begun = monotonic();
        self.nodes.start();
        self.nodes.wait_serving(&self.sample);
        begun.elapsed()
    }

    /// Kills and starts all nodes; returns what they report once they have a leader.
    fn restart_sealed(&mut self) -> String {
        self.nodes.kill();
        self.nodes.start();
        wait::until("sealed nodes report what they need", || {
            let status = self.nodes.status();
            let nodes = list(&status["nodes"]);
            let hints = nodes.iter().filter_map(|node| node["seal_hint"].as_str());
            let hints: Vec<_> = hints.filter(|hint| !hint.is_empty()).collect();
            let is_settled = !status["leader"].is_null() && hints.len() == nodes.len();
            is_settled.then(|| hints[0].to_owned())
        })
    }

    fn assert_sealed(&self, after: &str) {
        let status = self.nodes.status();
        let is_sealed = list(&status["nodes"]).iter().all(|it| it["sealed"] == true);
        assert!(is_sealed, "a node is unsealed after {after}: {status}");
    }

    fn remove_seals(&self, kind: &str) {
        let operator = &self.nodes.operator;
        for name in operator.seals(kind) {
            operator.json(&["seal", "remove", &name, "--force"]);
        }
        operator.wait_rotated();
    }

    fn start_with_token(&mut self, token: &Token, progress: Progress<'_>) {
        let add = ["seal", "add", "pkcs11", "--key-label", "ward-seal"];
        self.nodes.operator.json(&add);
        self.remove_seals("file");
        progress(&format!("PKCS#11: all serve after {:.2?}", self.restart()));

        let present = token.dir.join("tokens");
        let away = token.dir.join("away");
        fs::rename(&present, &away).expect("the token's folder");
        files::create_private_folder(&present);
        progress(&format!("PKCS#11, token away: {}", self.restart_sealed()));
        self.assert_sealed("a start without the token");
        fs::rename(&away, &present).expect("the token's folder");
        let begun = monotonic();
        self.nodes.wait_serving(&self.sample);
        let time = begun.elapsed();
        progress(&format!("PKCS#11, token back: all serve after {time:.2?}"));
    }

    /// One holder enters a share on the host at `position`, for the node on the host at `to`.
    fn enter(&self, share: &str, position: usize, to: usize) -> Output {
        let hosts = &self.nodes.hosts;
        let host = &hosts[position % hosts.len()];
        let to = hosts[to % hosts.len()].node_id().to_string();
        let unseal = [
            "unseal",
            "--shares",
            "--config",
            &host.config(),
            "--at",
            &to,
        ];
        host.tool.attempt(&unseal, &[share])
    }

    /// Each wrong share follows right ones, of which one is lacking.
    fn refuse_wrong_shares(
        &mut self,
        enough: &[String],
        old: &[String],
        foreign: &[String],
        progress: Progress<'_>,
    ) {
        let (last, too_few) = enough.split_last().expect("shares");
        let at = too_few.len();
        let cases = [
            ("a doubled share", too_few[0].clone()),
            ("a mistyped share", mistype(last)),
            ("a share of another cluster", foreign[at].clone()),
            ("a share of the former set", old[at].clone()),
        ];
        for (case, wrong) in cases {
            let hint = self.restart_sealed();
            for (position, share) in too_few.iter().enumerate() {
                succeeded("a right share", self.enter(share, position, 0));
            }
            let output = self.enter(&wrong, at, 0);
            assert!(refusal(&output).is_some(), "{case} is accepted; {hint}");
            self.assert_sealed(case);
            progress(&format!("{case}: {}", errors(&output)));
        }
        progress(&format!("shares only: {}", self.restart_sealed()));
        for (case, set) in [("the former set", old), ("another cluster's set", foreign)] {
            let mut shares = set[..enough.len()].iter().enumerate();
            let is_refused = shares.any(|(at, it)| !self.enter(it, at, 1).status.success());
            assert!(is_refused, "{case} is accepted");
            self.assert_sealed(case);
        }
        // As many shares as are needed, but no node has them all.
        for (position, share) in enough.iter().enumerate() {
            succeeded(
                "a right share",
                self.enter(share, position, position % 2 * 2),
            );
        }
        self.assert_sealed("shares for different nodes");
        progress("whole former and foreign sets, and shares for different nodes, unseal nothing");
    }

    fn accept_every_order(&mut self, shares: &[String], size: ShareCount, progress: Progress<'_>) {
        let mut from_start = Vec::new();
        let mut from_share = Vec::new();
        for (round, order) in orders(size.count, size.threshold).iter().enumerate() {
            let begun = monotonic();
            self.restart_sealed();
            let mut entered = begun;
            for (position, share) in order.iter().enumerate() {
                self.assert_sealed(&format!("{position} shares of {order:?}"));
                entered = monotonic();
                succeeded(
                    "a right share",
                    self.enter(&shares[*share], position, round),
                );
            }
            self.nodes.wait_serving(&self.sample);
            from_start.push(begun.elapsed());
            from_share.push(entered.elapsed());
        }
        let ShareCount { threshold, count } = size;
        let rounds = from_start.len();
        progress(&format!(
            "{threshold} of {count} shares: all {rounds} orders unseal, and none with a share less"
        ));
        for (since, mut times) in [("the start", from_start), ("the last share", from_share)] {
            times.sort();
            let [median, longest] = [50, 100].map(|it| percentile(&times, it).unwrap_or_default());
            progress(&format!(
                "  all serve after {since}: median {median:.2?}, longest {longest:.2?}"
            ));
        }
    }
}

/// A SoftHSM token that all nodes use, as they would an HSM on the network.
struct Token {
    dir: PathBuf,
    /// `ward`, with SoftHSM's settings.
    program: PathBuf,
}

impl Token {
    /// `None`, reported, where SoftHSM is not installed.
    fn create(ward: &Path, root: &Path) -> Option<Self> {
        if !Path::new(SOFTHSM).exists() {
            testkit::skip("a cold start with PKCS#11 (install softhsm2)");
            return None;
        }
        let dir = root.join("softhsm");
        files::create_private_folder(&dir.join("tokens"));
        let conf = dir.join("conf");
        let tokens = dir.join("tokens");
        fs::write(
            &conf,
            format!("directories.tokendir = {}\n", tokens.display()),
        )
        .expect("a file");
        sys::file::write_atomic(&dir.join("pin"), PIN.as_bytes(), 0o600).expect("a file");
        let mut init = Command::new("softhsm2-util");
        init.args(["--init-token", "--free", "--label", "ward"]);
        init.args(["--pin", PIN, "--so-pin", PIN]);
        let output = init.env("SOFTHSM2_CONF", &conf).output();
        succeeded("a token", output.expect("softhsm2-util"));
        let program = launcher(
            dir.join("ward"),
            Command::new(ward).env("SOFTHSM2_CONF", conf),
        );
        Some(Self { dir, program })
    }

    fn section(&self) -> String {
        let pin = self.dir.join("pin");
        let pin = pin.display();
        format!("[seal.pkcs11]\nmodule = \"{SOFTHSM}\"\ntoken = \"ward\"\npin_file = \"{pin}\"\n")
    }
}

/// Every sequence of `length` different numbers below `count`.
fn orders(count: usize, length: usize) -> Vec<Vec<usize>> {
    let Some(shorter) = length.checked_sub(1) else {
        return vec![Vec::new()];
    };
    let mut all = Vec::new();
    for order in orders(count, shorter) {
        let unused = (0..count).filter(|next| !order.contains(next));
        all.extend(unused.map(|next| [&order[..], &[next]].concat()));
    }
    all
}

/// Replaces one character in the second half.
fn mistype(share: &str) -> String {
    let mut bytes = share.as_bytes().to_vec();
    let mut second_half = bytes[share.len() / 2..].iter_mut();
    let typed = second_half.find(|byte| byte.is_ascii_alphanumeric());
    let typed = typed.expect("a letter or digit");
    *typed = if *typed == b'3' { b'4' } else { b'3' };
    String::from_utf8(bytes).expect("ASCII replaces ASCII")
}

const SOFTHSM: &str = "/usr/lib/softhsm/libsofthsm2.so";
const PIN: &str = "471108";
