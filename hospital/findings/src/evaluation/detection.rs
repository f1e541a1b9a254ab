//! What a rule gets, and what it returns.

use std::collections::BTreeMap;
use std::sync::Arc;

use advisories::Catalog;
use collector_api::v1::{
    DecisionInForce, Evidence, ExploitedFamily, FindingAdvisory, FindingVulnerability,
    ListedProduct, Occurrence,
};
use inventory::{Row, Snapshot};
use kms_client::model::Secret;
use segments::Plan;
use segments::vlan::Sessions;

use super::identities::Identities;
use super::kmip::DestroyedObjects;
use super::process_disks::ProcessDisks;
use super::product;
use super::refused::Refused;
use super::vlans::Vlans;
use crate::host::StoredHosts;
use crate::in_force::Decisions;
use crate::patch::PatchState;
use crate::severity::Severity;

pub struct Input<'a> {
    pub snapshot: &'a Snapshot,
    pub catalog: &'a Catalog,
    pub identities: &'a Identities,
    pub decisions: &'a Decisions,
    pub refused: &'a [Refused],
    /// Whether `refused` has a recent answer of the nodes.
    pub is_refused_current: bool,
    pub disks: &'a ProcessDisks,
    pub hosts: &'a StoredHosts,
    /// Where switches have seen MAC addresses.
    pub sessions: &'a Sessions,
    pub controls: &'a Controls,
    pub now_ms: u64,
}

/// What a collector reads only if the nodes have it, and its policy was written by this version.
/// `None` means that it could not be read: its rules then find nothing, and resolve nothing.
#[derive(Default)]
pub struct Controls {
    pub segments: Option<Plan>,
    pub vlans: Option<Vlans>,
    pub firmware: Option<firmware::Approved>,
    /// The secrets of devices, without their values.
    pub secrets: Option<Vec<Secret>>,
    pub kmip: Option<DestroyedObjects>,
    /// Whether the rows have the fields that devices' documents store.
    pub has_device_documents: bool,
    /// The name and the upstream of each service, also of those without a route.
    pub upstreams: Vec<(String, String)>,
}

/// One finding on one device or host. Of several with one subject and row, the worst counts.
#[derive(Clone, Debug)]
pub(crate) struct Detection<'a> {
    pub(crate) row: &'a Row,
    /// Detections of a rule with the same subject are one finding. Decisions name it.
    pub(crate) subject: String,
    pub(crate) title: String,
    pub(crate) severity: Severity,
    /// The evidence in a few words. It is stored when it changes, so it has no relative times.
    pub(crate) why: String,
    /// The facts of `why` that its resolution needs, when the rule no longer detects it.
    pub(crate) evidence: Option<Evidence>,
    /// What to do; whole sentences.
    pub(crate) remedy: String,
    /// Since when it is so; 0 if that is not known.
    pub(crate) since_ms: u64,
    /// Only from the rule for advisories.
    pub(crate) advisory: Option<AdvisoryDetection>,
    /// Only from the rule for the end of support.
    pub(crate) exploited_family: Option<Arc<ExploitedFamily>>,
    /// Only from a scanner's check: its CVEs that no advisory's finding has for this device.
    pub(crate) scanned: Option<ScannedCves>,
}

#[derive(Clone, Debug)]
pub(crate) struct ScannedCves {
    pub(crate) vulnerabilities: Arc<[FindingVulnerability]>,
    /// Whether they are all of the check. The occurrence then does not repeat them.
    pub(crate) is_whole: bool,
}

/// The detections of one finding, by device id.
pub(crate) type Detections<'a> = BTreeMap<&'a str, Detection<'a>>;

#[derive(Clone, Debug)]
pub(crate) struct AdvisoryDetection {
    /// With the vulnerabilities that concern this device.
    pub(crate) advisory: Arc<FindingAdvisory>,
    pub(crate) entry: String,
    pub(crate) patch: PatchState,
    pub(crate) unfixed: Vec<String>,
    /// `None` if the device is affected.
    pub(crate) question: Option<Question>,
    /// The answer that has turned a question into a finding.
    pub(crate) answer: Option<DecisionInForce>,
}

/// What an answer is about, as in [`Occurrence`].
#[derive(Clone, Debug)]
pub(crate) struct Question {
    /// As it was matched.
    pub(crate) model: String,
    pub(crate) match_digest: String,
    pub(crate) released_match_digest: String,
    pub(crate) products: Vec<ListedProduct>,
}

impl Detection<'_> {
    pub(crate) fn question(&self) -> Option<&Question> {
        self.advisory.as_ref()?.question.as_ref()
    }

    pub(crate) fn vulnerabilities(&self) -> &[FindingVulnerability] {
        match &self.advisory {
            Some(matched) => &matched.advisory.vulnerabilities,
            None => self.scanned.as_ref().map_or(&[], |it| &it.vulnerabilities),
        }
    }

    pub(crate) fn vulnerability_ids(&self) -> Vec<String> {
        self.vulnerabilities()
            .iter()
            .map(|it| it.id.clone())
            .collect()
    }

    pub(crate) fn is_whole_check(&self) -> bool {
        self.scanned.as_ref().is_some_and(|it| it.is_whole)
    }

    /// The device with all that decisions are bound to. `former` is its stored occurrence.
    pub(crate) fn bound_occurrence(&self, former: Option<&Occurrence>) -> Occurrence {
        let mut occurrence = product::occurrence(self.row);
        if !self.is_whole_check() {
            occurrence.vulnerability_ids = self.vulnerability_ids();
        }

        if let Some(question) = self.question() {
            // That of 0.4.0 changes with the file. Its answers last as long as the present ones.
            let unchanged = former.filter(|it| it.match_digest == question.match_digest);
            let released = unchanged.map_or(&question.released_match_digest, |stored| {
                &stored.released_match_digest
            });
            occurrence.released_match_digest.clone_from(released);
            occurrence.match_digest.clone_from(&question.match_digest);
            occurrence.products.clone_from(&question.products);
        }
        occurrence
    }
}

impl<'a> Input<'a> {
    /// The devices that are neither revoked nor retired.
    pub(crate) fn devices(&self) -> impl Iterator<Item = &'a Row> + use<'a> {
        self.snapshot.rows.iter().filter(|row| row.is_in_service())
    }
}
