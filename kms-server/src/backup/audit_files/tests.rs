//! Copies of a real log are verified as `ward audit verify` does it.

use envelope::id::ClusterId;
use tempfile::TempDir;

use super::*;
use crate::audit::{
    AnchorView, Audit, AuditConfig, AuditRecord, LogAnchors, LogName, LogVerifier, Problem,
};
use crate::backup::audit_removals::STEPS_PER_ROUND_MAX;
use crate::backup::target::TargetSettings;
use crate::backup::{Diverged, download_audit_logs};

struct Node {
    dir: TempDir,
    name: LogName,
    audit: Audit,
}

impl Node {
    fn new(node: u64) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let cluster_id = ClusterId::from_bytes([9; 16]);
        let name = LogName { cluster_id, node };
        let audit = Audit::open_for_tests(&AuditConfig {
            dir: dir.path().join("audit"),
            key: dir.path().join("key"),
            name,
        });
        Self { dir, name, audit }
    }

    fn files(&self) -> usize {
        audit::list(&self.dir.path().join("audit")).unwrap().len()
    }

    /// Records until `count` more files are closed. The cluster then knows only the new anchors.
    /// Returns a time after that, and before all later lines.
    async fn close_files(&self, count: usize) -> u64 {
        let files = self.files() + count;
        let mut anchors = Vec::new();
        while self.files() < files {
            let record = AuditRecord::new(sys::clock::wall_ms(), "me", "Decrypt", "key");
            self.audit.record(record).await.unwrap();
            self.audit.checkpoint().await.unwrap();
            let head = self.audit.newest_checkpoint().unwrap();
            anchors.push(AnchorView {
                sequence: head.sequence,
                hash: head.hash.to_hex(),
                time_ms: 1,
                fork: false,
            });
        }
        let cluster_id = self.name.cluster_id;
        let node = self.name.node;
        let mut document = AnchorsDocument::of(cluster_id, node, &[], std::iter::empty());
        document.logs.push(LogAnchors {
            node,
            removed: false,
            keys: Vec::new(),
            anchors,
        });
        fs::write(self.dir.path().join(ANCHORS), document.to_json()).unwrap();
        let later_ms = sys::clock::wall_ms() + 1;
        while sys::clock::wall_ms() < later_ms {
            std::thread::yield_now();
        }
        later_ms
    }

    fn copier(&self) -> AuditCopier {
        let node = NodeId(self.name.node);
        let dir = self.dir.path();
        AuditCopier::new(node, dir.join("audit"), dir.join(ANCHORS))
    }

    /// The first round after a start.
    fn upload(&self, target: &Target, cutoff_ms: u64) {
        let open = self.audit.open_file();
        self.copier()
            .upload(target, &open, &|date_ms| date_ms < cutoff_ms)
            .unwrap();
    }

    fn copy(&self, target: &Target) -> Target {
        let folder = format!("audit/node-{}", self.name.node);
        target.child(&folder).unwrap()
    }

    /// How many files the copy has, and what is wrong with it.
    fn verify(&self, target: &Target) -> (u64, Vec<Problem>) {
        let copy = self.copy(target);
        let document = AnchorsDocument::parse(&read(&copy, ANCHORS).unwrap().unwrap()).unwrap();
        let mut verifier = LogVerifier::new(self.name, vec![*self.audit.public_key()]);
        verifier.expect(&document.logs[0]).unwrap();
        let before_sequence = read_expired(&copy).unwrap();
        verifier.accept_expired(Expired { before_sequence });
        for (_, name) in log_files(copy.names().unwrap().into_iter()) {
            verifier.begin_file(&name);
            verifier.feed(&read(&copy, &name).unwrap().unwrap());
            verifier.end_file();
        }
        let report = verifier.finish();
        let problems = report.findings.into_iter().map(|finding| finding.problem);
        (report.files, problems.collect())
    }
}

fn folder() -> (TempDir, Target) {
    let dir = tempfile::tempdir().unwrap();
    let target = Target::open(&TargetSettings::Folder(dir.path().to_owned())).unwrap();
    (dir, target)
}

async fn copies_expire_and_the_rest_is_verified(target: &Target) {
    let node = Node::new(1);
    let former = Node::new(2);
    node.upload(target, 0);
    assert_eq!(
        log_files(node.copy(target).names().unwrap().into_iter()),
        []
    );
    former.close_files(2).await;
    former.upload(target, 0);
    let cutoff_ms = node.close_files(2).await;
    node.upload(target, 0);
    assert_eq!(node.verify(target), (2, vec![]));
    node.close_files(1).await;
    node.upload(target, 0);
    assert_eq!(node.verify(target), (3, vec![]));
    assert_eq!(former.verify(target), (2, vec![]));

    // What has expired is not copied again, even with a longer retention.
    for cutoff_ms in [cutoff_ms, cutoff_ms, 0] {
        node.upload(target, cutoff_ms);
        assert_eq!(node.verify(target), (1, vec![]));
        assert_eq!(former.copy(target).names().unwrap(), [Expired::FILE]);
    }
}

#[tokio::test]
async fn copies_in_a_folder_expire_and_the_rest_is_verified() {
    copies_expire_and_the_rest_is_verified(&folder().1).await;
}

#[tokio::test]
#[ignore = "ci: needs another program"]
async fn copies_in_a_store_expire_and_the_rest_is_verified() {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = s3_test_server::S3Server::start(dir.path()) else {
        return;
    };
    let target = Target::open(&TargetSettings::Store(server.settings("backups"))).unwrap();
    copies_expire_and_the_rest_is_verified(&target).await;
}

#[tokio::test]
async fn files_that_expired_before_the_first_copy_are_left_out() {
    let node = Node::new(1);
    let (_dir, target) = folder();
    let cutoff_ms = node.close_files(2).await;
    node.close_files(2).await;
    node.upload(&target, cutoff_ms);
    assert_eq!(node.verify(&target), (2, vec![]));
}

#[tokio::test]
async fn a_removed_copy_is_a_finding_until_it_is_copied_again() {
    let node = Node::new(1);
    let (_dir, target) = folder();
    let cutoff_ms = node.close_files(1).await;
    node.close_files(3).await;
    node.upload(&target, cutoff_ms);
    let copy = node.copy(&target);
    let files = log_files(copy.names().unwrap().into_iter());
    copy.remove(&files[0].1).unwrap();
    assert_eq!(node.verify(&target).1, [Problem::Beginning(files[1].0)]);
    node.upload(&target, cutoff_ms);
    copy.remove(&files[2].1).unwrap();
    assert!(matches!(
        node.verify(&target).1[..],
        [Problem::Truncated { .. }]
    ));
    node.upload(&target, cutoff_ms);
    assert_eq!(node.verify(&target), (3, vec![]));
}

#[tokio::test]
async fn each_round_copies_the_new_lines_and_the_closed_file_replaces_its_parts() {
    let node = Node::new(1);
    let (dir, target) = folder();
    let copy = node.copy(&target);
    let mut copier = node.copier();
    let first = node.audit.open_file().name;
    let parts = || {
        Part::among(&copy.names().unwrap())
            .filter(|it| it.file == first)
            .count()
    };
    let assert_whole = |root: &Path| {
        let name = node.audit.open_file().name;
        let bytes = fs::read(node.dir.path().join("audit").join(&name)).unwrap();
        assert_eq!(
            audit::join_parts(&root.join("audit/node-1")).unwrap(),
            [(name, bytes)]
        );
    };
    let mut round = || {
        copier
            .upload(&target, &node.audit.open_file(), &|_| false)
            .unwrap()
    };
    for count in 1..=3 {
        let record = AuditRecord::new(sys::clock::wall_ms(), "me", "ReadSecret", "secret/a");
        node.audit.record(record).await.unwrap();
        round();
        round();
        assert_eq!(parts(), count);
        assert_whole(dir.path());
    }
    // Only the hourly round notices a missing part before the last.
    copy.remove(&copy.names().unwrap()[1]).unwrap();
    round();
    assert_eq!(parts(), 2);
    node.upload(&target, 0);
    assert_whole(dir.path());

    node.close_files(1).await;
    round();
    assert_eq!(node.verify(&target), (1, vec![]));
    assert_whole(dir.path());
    for (since_ms, whole_files) in [(0, 1), (u64::MAX, 0)] {
        let from = TargetSettings::Folder(dir.path().to_owned());
        let out = folder().0;
        download_audit_logs(&from, out.path(), since_ms).unwrap();
        assert_whole(out.path());
        assert_eq!(
            audit::list(&out.path().join("audit/node-1")).unwrap().len(),
            whole_files
        );
    }
    node.upload(&target, 0);
    assert_eq!(parts(), 0);
}

#[tokio::test]
async fn a_log_that_was_put_back_adds_nothing_to_its_copy() {
    let (dir, target) = folder();
    let lost = Node::new(1);
    lost.close_files(1).await;
    lost.upload(&target, 0);
    let names = lost.copy(&target).names().unwrap();

    // It is shorter than the copy at first, and then longer.
    let node = Node::new(1);
    for files in [0, 1, 2] {
        node.close_files(files).await;
        let open = node.audit.open_file();
        let error = node
            .copier()
            .upload(&target, &open, &|_| false)
            .unwrap_err();
        assert!(Diverged::within(&error).is_some(), "{error}");
    }
    assert_eq!(lost.verify(&target), (1, vec![]));
    assert_eq!(lost.copy(&target).names().unwrap(), names);

    fs::rename(dir.path().join("audit/node-1"), dir.path().join("kept")).unwrap();
    node.upload(&target, 0);
    assert_eq!(node.verify(&target), (3, vec![]));
}

#[tokio::test]
async fn a_process_that_was_reverted_with_its_memory_adds_nothing_either() {
    let node = Node::new(1);
    let (_dir, target) = folder();
    let copy = node.copy(&target);
    let mut copier = node.copier();
    let mut round = async || {
        let record = AuditRecord::new(sys::clock::wall_ms(), "me", "ReadSecret", "secret/a");
        node.audit.record(record).await.unwrap();
        copier.upload(&target, &node.audit.open_file(), &|_| false)
    };
    round().await.unwrap();

    let AuditFile { name, bytes } = node.audit.open_file();
    let lost = Part {
        file: name,
        start: bytes,
        end: bytes + 4,
    };
    write(&copy, &lost.to_string(), b"lost").unwrap();

    let names = copy.names().unwrap();
    assert!(Diverged::within(&round().await.unwrap_err()).is_some());
    assert_eq!(copy.names().unwrap(), names);
}

#[tokio::test]
async fn what_expires_is_deleted_in_the_next_round() {
    let node = Node::new(1);
    let (_dir, target) = folder();
    let cutoff_ms = node.close_files(1).await;
    let mut copier = node.copier();
    node.close_files(1).await;
    for (cutoff_ms, files) in [(0, 2), (cutoff_ms, 1)] {
        copier
            .upload(&target, &node.audit.open_file(), &|date_ms| {
                date_ms < cutoff_ms
            })
            .unwrap();
        assert_eq!(node.verify(&target), (files, vec![]));
    }
}

#[tokio::test]
async fn a_round_removes_only_some_parts() {
    let node = Node::new(1);
    let (_dir, target) = folder();
    let copy = node.copy(&target);
    let mut copier = node.copier();
    let first = node.audit.open_file().name;
    node.close_files(1).await;
    let bytes = fs::read(node.dir.path().join("audit").join(&first)).unwrap();
    for (start, byte) in (0..=STEPS_PER_ROUND_MAX as u64).zip(bytes) {
        let file = first.clone();
        let end = start + 1;
        write(&copy, &Part { file, start, end }.to_string(), &[byte]).unwrap();
    }
    for left in [1, 0] {
        let open = node.audit.open_file();
        copier.upload(&target, &open, &|_| false).unwrap();
        let names = copy.names().unwrap();
        assert_eq!(
            Part::among(&names).filter(|it| it.file == first).count(),
            left
        );
    }
}

#[tokio::test]
#[ignore = "ci: needs another program"]
async fn hidden_parts_are_removed_and_a_locked_file_is_no_failure() {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = s3_test_server::S3Server::start(dir.path()) else {
        return;
    };
    let open = |locked| {
        let settings = server.versioned_settings("backups", locked);
        Target::open(&TargetSettings::Store(settings)).unwrap()
    };
    let node = Node::new(1);
    let file = node.audit.open_file().name;
    let cutoff_ms = node.close_files(1).await;
    node.close_files(1).await;

    let target = open(false);
    let start = 0;
    let end = 1;
    let copy = node.copy(&target);
    let part = Part { file, start, end }.to_string();
    write(&copy, &part, b"x").unwrap();
    server.answers(s3_test_server::Answers::Retain);
    copy.remove(&part).unwrap_err();
    server.answers(s3_test_server::Answers::Well);
    assert_eq!(copy.versioned_names(&part).unwrap().len(), 1);
    node.upload(&target, 0);
    assert!(copy.versioned_names(&part).unwrap().is_empty());

    let locked = open(true);
    let mut copier = node.copier();
    for (cutoff_ms, is_retained) in [(0, false), (cutoff_ms, true)] {
        let is_expired = |date_ms: u64| date_ms < cutoff_ms;
        copier
            .upload(&locked, &node.audit.open_file(), &is_expired)
            .unwrap();
        assert_eq!(copier.refusal().is_some(), is_retained);
    }
}

#[tokio::test]
async fn an_accepted_or_emptied_target_gets_the_whole_log() {
    let node = Node::new(1);
    node.close_files(2).await;
    let mut copier = node.copier();

    for (epoch, has_new_line) in [(0, true), (7, false), (7, true)] {
        if has_new_line {
            let record = AuditRecord::new(sys::clock::wall_ms(), "me", "Decrypt", "key");
            node.audit.record(record).await.unwrap();
        }

        let (_dir, target) = folder();
        copier.set_epoch(epoch);
        copier
            .upload(&target, &node.audit.open_file(), &|_| false)
            .unwrap();

        let (files, problems) = node.verify(&target);
        assert!(files >= 2 && problems.is_empty(), "{files} {problems:?}");
    }
}
