//! Checks the evidence: who may sign for which node, then every log.

use std::collections::{BTreeMap, BTreeSet};

use common::status::Status;
use envelope::id::ClusterId;
use kms_server_audit::{
    AnchorsDocument, Expired, InvalidDocument, LogName, LogReport, LogVerifier, PublicKey,
    authority_sha256,
};

use crate::error::{Error, broken};
use crate::visitor::LogVisitor;

/// What is trusted before the evidence is looked at.
#[derive(Clone, Debug, Default)]
pub struct Trust {
    /// SHA-256 of the authority's public keys; if empty, those of the first document are trusted.
    pub ca_sha256: Vec<[u8; 32]>,
}

/// Which logs must be there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Every one that was ever anchored, but for those of removed nodes.
    All,
    /// That of this node, whoever else is missing.
    Node(u64),
    Named,
}

#[derive(Default)]
pub struct VerifyResult {
    pub cluster_id: String,
    /// SHA-256 of the public keys of the authority that everything was checked against.
    pub ca_sha256: Vec<String>,
    /// The same of further authorities that the evidence names.
    pub untrusted_sha256: Vec<String>,
    pub logs: Vec<LogReport>,
    /// What is wrong with the anchors documents.
    pub problems: Vec<String>,
    pub missing: Vec<(u64, Error)>,
    /// Nodes that were removed from the cluster, and whose logs are not in the evidence.
    pub removed: Vec<u64>,
    /// Other nodes that were anchored once, and whose logs are not in the evidence.
    pub absent: Vec<u64>,
    /// Copies that say that their beginning has expired.
    pub expired: BTreeMap<u64, Expired>,
}

/// Checks as it is handed the evidence.
pub struct Checker {
    trust: Trust,
    scope: Scope,
    documents: Vec<AnchorsDocument>,
    /// Made from all documents when the first node comes.
    ground: Option<VerifyContext>,
    log: Option<LogVerifier>,
    /// Nodes whose removal is recorded in a log that holds. An anchors document that is older does
    /// not know of it; the logs of those who stayed do, signed.
    removed: BTreeSet<u64>,
    in_file: bool,
    verdict: VerifyResult,
}

/// What all logs are checked against.
struct VerifyContext {
    cluster_id: ClusterId,
    ca: Vec<Vec<u8>>,
}

impl Checker {
    pub fn new(trust: Trust, scope: Scope) -> Self {
        Self {
            trust,
            scope,
            documents: Vec::new(),
            ground: None,
            log: None,
            removed: BTreeSet::new(),
            in_file: false,
            verdict: VerifyResult::default(),
        }
    }

    pub fn finish(self) -> VerifyResult {
        self.verdict
    }

    /// Settles the cluster and its authority, from the documents and what is trusted.
    fn ground(&mut self) -> Result<(), Error> {
        if self.ground.is_some() {
            return Ok(());
        }
        let Some(first) = self.documents.first() else {
            let sentence = "no node reports an anchor: there is nothing to check the logs \
                            against; look for anchors.json in copies of the nodes' directories";
            return Err(broken(sentence));
        };
        let malformed = |InvalidDocument| broken("an anchors document is malformed");
        let cluster_id = first.cluster_id().map_err(malformed)?;
        let mut listed = first.ca_der().map_err(malformed)?;
        if !self.trust.ca_sha256.is_empty() {
            // The first document may be older than a rotation of the authority.
            let later = self
                .documents
                .iter()
                .flat_map(|it| it.ca_der().unwrap_or_default());
            let later: BTreeSet<_> = later.filter(|der| !listed.contains(der)).collect();
            listed.extend(later);
        }
        let is_trusted = |der: &Vec<u8>| {
            self.trust.ca_sha256.is_empty()
                || authority_sha256(der).is_some_and(|hash| self.trust.ca_sha256.contains(&hash))
        };
        let (ca, others): (Vec<_>, Vec<_>) = listed.into_iter().partition(is_trusted);
        if ca.is_empty() {
            let sentence = "the anchors name another authority than the one that is trusted \
                            here: this is another cluster's evidence, or it is forged";
            return Err(broken(sentence));
        }
        for other in &self.documents[1..] {
            if other.cluster_id != first.cluster_id || !are_of_one_cluster(&other.ca, &first.ca) {
                let problem = format!(
                    "node {} and node {} name another cluster or authority",
                    first.node, other.node
                );
                self.verdict.problems.push(problem);
            }
        }
        self.verdict.cluster_id = cluster_id.to_string();
        let hashes = ca.iter().filter_map(|der| authority_sha256(der));
        self.verdict.ca_sha256 = hashes.map(hex::encode).collect();
        let hashes = others.iter().filter_map(|der| authority_sha256(der));
        self.verdict.untrusted_sha256 = hashes.map(hex::encode).collect();
        self.ground = Some(VerifyContext { cluster_id, ca });
        Ok(())
    }

    /// The keys that may sign for a node, by every document.
    fn keys(&mut self, ground: &VerifyContext, name: &LogName) -> Vec<PublicKey> {
        let mut keys = Vec::new();
        for document in &self.documents {
            let logs = document.logs.iter().filter(|log| log.node == name.node);
            for key in logs.flat_map(|log| &log.keys) {
                let checked = match key.to_bound_key() {
                    Ok(bound) => match bound.verify(name, &ground.ca) {
                        Ok(()) => Ok(bound.public_key),
                        Err(error) => Err(error.to_string()),
                    },
                    Err(error) => Err(error.to_string()),
                };
                match checked {
                    Ok(key) => keys.push(key),
                    Err(why) => self.verdict.problems.push(format!(
                        "a key that node {} reports for node {} is not valid: {why}",
                        document.node, name.node
                    )),
                }
            }
        }
        keys
    }

    fn close_log(&mut self) {
        self.close_file();
        if let Some(log) = self.log.take() {
            let report = log.finish();
            if status_of(&report).is_good() {
                self.removed.extend(&report.removed);
            }
            self.verdict.logs.push(report);
        }
    }

    fn close_file(&mut self) {
        if std::mem::take(&mut self.in_file)
            && let Some(log) = &mut self.log
        {
            log.end_file();
        }
    }
}

/// Whether a log is sound.
pub fn status_of(log: &LogReport) -> Status {
    let fault = (log.findings_count > 0).then(|| "it has findings".to_owned());
    Status::checked(log.lines, fault, NO_RECORD)
}

/// Whether one list of authorities has all of the other: a rotation only adds to it.
fn are_of_one_cluster(one: &[String], other: &[String]) -> bool {
    let one: BTreeSet<_> = one.iter().collect();
    let other: BTreeSet<_> = other.iter().collect();
    !one.is_disjoint(&other) && (one.is_subset(&other) || other.is_subset(&one))
}

fn cut_out() -> Error {
    broken(
        "its log is not in this export, and the anchors do not say that it was removed from the \
         cluster: the export was made of one node only, which --node checks, or somebody took the \
         log out",
    )
}

impl LogVisitor for Checker {
    fn document(&mut self, json: &[u8]) -> Result<(), Error> {
        match AnchorsDocument::parse(json) {
            Ok(document) => self.documents.push(document),
            Err(error) => self.verdict.problems.push(error.to_string()),
        }
        Ok(())
    }

    fn node(&mut self, node: u64) -> Result<(), Error> {
        self.close_log();
        self.ground()?;
        let Some(ground) = self.ground.take() else {
            return Ok(());
        };
        let name = LogName {
            cluster_id: ground.cluster_id,
            node,
        };
        let mut log = LogVerifier::new(name, self.keys(&ground, &name));
        for document in &self.documents {
            for listed in document.logs.iter().filter(|log| log.node == node) {
                if log.expect(listed).is_err() {
                    let problem =
                        format!("an anchor that node {} reports is malformed", document.node);
                    self.verdict.problems.push(problem);
                }
            }
        }
        self.ground = Some(ground);
        self.log = Some(log);
        Ok(())
    }

    fn expired(&mut self, node: u64, expired: Expired) {
        if let Some(log) = &mut self.log {
            log.accept_expired(expired);
            self.verdict.expired.insert(node, expired);
        }
    }

    fn file(&mut self, name: &str, _bytes: u64) -> Result<(), Error> {
        self.close_file();
        if let Some(log) = &mut self.log {
            log.begin_file(name);
            self.in_file = true;
        }
        Ok(())
    }

    fn data(&mut self, data: &[u8]) -> Result<(), Error> {
        if let Some(log) = &mut self.log {
            log.feed(data);
        }
        Ok(())
    }

    fn missing(&mut self, node: u64, why: Error) -> Result<(), Error> {
        self.verdict.missing.push((node, why));
        Ok(())
    }

    fn end(&mut self) -> Result<(), Error> {
        self.close_log();
        let read = self.verdict.logs.iter().map(|log| log.node);
        let missing = self.verdict.missing.iter().map(|(node, _)| *node);
        let seen: BTreeSet<u64> = read.chain(missing).collect();
        if seen.is_empty() {
            let problem = "the evidence holds no log at all".to_owned();
            self.verdict.problems.push(problem);
        }
        let anchored = self.documents.iter().flat_map(|it| &it.logs);
        let not_seen = anchored.filter(|log| !seen.contains(&log.node));
        let (removed, stayed): (Vec<_>, Vec<_>) = not_seen.partition(|log| log.removed);
        let removed: BTreeSet<u64> = removed.into_iter().map(|log| log.node).collect();
        // Whoever made up one document has not made up those of the others. One that is older than
        // the removal is outvoted by a log that records it.
        let is_settled = |node: &u64| removed.contains(node) && self.removed.contains(node);
        let stayed = stayed.into_iter().map(|log| log.node);
        let stayed: BTreeSet<u64> = stayed.filter(|node| !is_settled(node)).collect();
        self.verdict.removed = removed.difference(&stayed).copied().collect();
        let is_demanded = |node: &u64| match self.scope {
            Scope::All => true,
            Scope::Node(demanded) => *node == demanded,
            Scope::Named => false,
        };
        let (missing, absent): (Vec<_>, _) = stayed.into_iter().partition(is_demanded);
        let missing = missing.into_iter().map(|node| (node, cut_out()));
        self.verdict.missing.extend(missing);
        self.verdict.absent = absent;
        Ok(())
    }
}

/// Why an empty log is not sound.
pub const NO_RECORD: &str = "its log has no record; check the folder, or find a copy";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_authorities_may_differ_only_by_rotations() {
        let list = |names: &str| names.chars().map(String::from).collect::<Vec<_>>();
        for (one, other, expected) in [
            ("a", "a", true),
            ("a", "ba", true),
            ("ab", "ba", true),
            ("a", "b", false),
            ("ba", "ca", false),
            ("", "a", false),
        ] {
            assert_eq!(
                are_of_one_cluster(&list(one), &list(other)),
                expected,
                "{one} {other}"
            );
        }
    }

    #[test]
    fn an_empty_log_that_was_never_anchored_is_not_sound() {
        let mut checker = Checker::new(Trust::default(), Scope::Named);
        checker.ground = Some(VerifyContext {
            cluster_id: ClusterId::from_bytes([1; 16]),
            ca: Vec::new(),
        });
        checker.node(1).unwrap();
        checker.end().unwrap();
        assert!(status_of(&checker.finish().logs[0]).is_bad());
    }
}
