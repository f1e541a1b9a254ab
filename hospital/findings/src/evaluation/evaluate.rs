//! One evaluation: runs the rules, applies decisions, and compares the result with the register.

use std::collections::{BTreeMap, HashMap};

use advisories::Verdict;
use collector_api::finding::{ChangeKind, FindingState, QUESTION};
use collector_api::v1::{Finding, FindingAdvisory, Occurrence};
use common::confirmed_time::ClockReading;
use common::status::Status;
use common::time::{DAY_MS, date_and_minute};
use inventory::Row;
use inventory::phrases::make;

use super::capacity::Capacity;
use super::describe::describe;
use super::detection::{Detection, Detections, Input};
use super::inherited_patches::InheritedPatches;
use super::own_addresses::OwnAddresses;
use super::register::{Change, Entry, Register, Update};
use super::rule::Rule;
use super::rules::advisory::Successor;
use super::transition::{Detected, Step, advance, resolve};
use super::{identities, product, rating, released_questions, resolution, rules};
use crate::decision::Outcome;
use crate::limits::{OCCURRENCES_MAX, RESOLVED_RETENTION_MS};
use crate::patch::Patches;
use inventory::software_version::same_version;

/// Returns what has changed since `register` was stored.
pub fn evaluate(
    register: &Register,
    input: &Input<'_>,
    patches: &Patches,
    clock: &ClockReading,
) -> Update {
    let entries = register.entries.values();
    let stored: usize = entries.clone().map(|it| it.occurrences.len()).sum();
    let mut evaluation = Evaluation {
        input,
        patches,
        inherited_patches: InheritedPatches::new(register, patches),
        clock,
        rows: input
            .snapshot
            .rows
            .iter()
            .map(|row| (&*row.id, row))
            .collect(),
        own: OwnAddresses::of(input),
        retention_ms: if stored > OCCURRENCES_MAX / 10 * 9 || register.dropped > 0 {
            DAY_MS
        } else {
            RESOLVED_RETENTION_MS
        },
        free: OCCURRENCES_MAX.saturating_sub(stored),
        last_number: register.last_number,
        update: Update::default(),
    };
    let mut capacity = Capacity::new(register, evaluation.free);
    let mut detected = detect(input, &mut capacity);
    evaluation.update.dropped = capacity.dropped;
    released_questions::retain_numbers(register, input, &mut detected);
    for entry in entries {
        let key = (entry.finding.rule.clone(), entry.finding.subject.clone());
        let detections = detected.remove(&key).unwrap_or_default();
        evaluation.resolve_others(entry, &detections);
        evaluation.update(&key.0, entry, detections);
    }
    for ((rule, _), detections) in detected {
        evaluation.update(&rule, &Entry::default(), detections);
    }
    evaluation.update
}

/// The detections by rule and subject.
fn detect<'a>(
    input: &Input<'a>,
    capacity: &mut Capacity<'_>,
) -> BTreeMap<(String, String), Detections<'a>> {
    let mut detected = BTreeMap::<_, Detections<'a>>::new();
    let mut add = |rule: Rule, all: Vec<Detection<'a>>| {
        for detection in all {
            let is_question = detection.question().is_some();
            let rule = if is_question { Rule::Question } else { rule };
            let detections = detected
                .entry((rule.as_str().to_owned(), detection.subject.clone()))
                .or_default();
            let row = detection.row;
            if detections
                .get(&*row.id)
                .is_none_or(|it| it.severity < detection.severity)
            {
                detections.insert(&row.id, detection);
            }
        }
    };

    for rule in Rule::ALL {
        let detections = rules::detect(rule, input);
        if rule == Rule::Advisory {
            add(
                Rule::ScanVulnerability,
                rules::scanner_result::detect(input, &detections, capacity),
            );
        }
        add(rule, detections);
    }
    detected
}

struct Evaluation<'a> {
    input: &'a Input<'a>,
    patches: &'a Patches,
    inherited_patches: InheritedPatches<'a>,
    clock: &'a ClockReading,
    rows: HashMap<&'a str, &'a Row>,
    own: OwnAddresses,
    /// Of resolved occurrences; short if they could displace new ones.
    retention_ms: u64,
    /// How many more occurrences fit.
    free: usize,
    last_number: u64,
    update: Update,
}

impl Evaluation<'_> {
    /// Updates a finding and its detected devices. A new finding has the number 0.
    fn update(&mut self, rule: &str, entry: &Entry, mut detections: Detections<'_>) {
        detections.retain(|id, _| entry.occurrences.contains_key(*id) || self.reserve());
        let Some(mut finding) = describe(rule, &detections) else {
            return;
        };
        finding.number = entry.finding.number;
        if finding.number == 0 {
            self.last_number += 1;
            finding.number = self.last_number;
        }
        let has_changed = finding != entry.finding;
        for (id, detection) in detections {
            let former = entry.occurrences.get(id);
            let detected = self.decide(&finding, detection, former);
            let (occurrence, mut steps) = advance(former, detected, self.input.now_ms);
            if let Some(former) = former.filter(|it| !it.is(FindingState::Resolved))
                && (has_changed || former.vulnerability_ids != occurrence.vulnerability_ids)
            {
                let before = rating::worst_on(&entry.finding, former);
                let after = rating::worst_on(&finding, &occurrence);
                let text = format!("The rating has changed from {before} to {after}.");
                steps.extend((before != after).then_some((ChangeKind::Updated, text)));
            }
            if former != Some(&occurrence) || !steps.is_empty() {
                self.push(finding.number, occurrence, steps);
            }
        }
        if has_changed {
            self.update.findings.push(finding);
        }
    }

    fn reserve(&mut self) -> bool {
        let fits = self.free > 0;
        if fits {
            self.free -= 1;
        } else {
            self.update.dropped += 1;
        }
        fits
    }

    /// Adds what people have decided and recorded.
    fn decide(
        &self,
        finding: &Finding,
        detection: Detection<'_>,
        former: Option<&Occurrence>,
    ) -> Detected {
        let subject = finding.decision_subject();
        let bound = detection.bound_occurrence(former);
        let latest = |on: &Occurrence| self.input.decisions.latest(&finding.rule, subject, on);

        // A decision must name all CVEs of a check, although the occurrence does not.
        let mut decision = latest(&bound);
        if decision.is_some() && detection.is_whole_check() {
            decision = latest(&Occurrence {
                vulnerability_ids: detection.vulnerability_ids(),
                ..bound.clone()
            });
        }

        let mut occurrence = Occurrence {
            since_ms: detection.since_ms,
            why: detection.why,
            evidence: detection.evidence.map(Box::new),
            remedy: Some(detection.remedy)
                .filter(|it| *it != finding.remedy)
                .unwrap_or_default(),
            ..bound
        };
        let mut answer = None;
        if let Some(matched) = detection.advisory {
            occurrence.unfixed_vulnerability_ids = matched.unfixed;
            let advised = || {
                self.patches
                    .with_work_order(subject, &occurrence, matched.patch)
            };
            let recorded = || {
                let own = self.patches.status(subject, &occurrence);
                own.or_else(|| self.inherited_patches.status(&occurrence))
            };
            let is_affected = matched.question.is_none();
            occurrence.patch = is_affected.then(|| recorded().cloned().unwrap_or_else(advised));
            (occurrence.entry, answer) = (matched.entry, matched.answer);
        }
        Detected {
            decision,
            occurrence,
            answer,
        }
    }

    /// Handles the devices on which the stored security finding `entry` was detected earlier, but
    /// which are missing from the current `detections`. The changes are added to `self.update`.
    ///
    /// Not being detected is not enough, since a device may only be switched off. The finding is
    /// resolved on a device only with evidence that the problem has ended. Records that were
    /// resolved longer ago than the retention period are deleted.
    fn resolve_others(&mut self, entry: &Entry, detections: &Detections<'_>) {
        let finding = &entry.finding;
        let now_ms = self.input.now_ms;

        for (device_id, former) in &entry.occurrences {
            let is_still_detected = detections.contains_key(&**device_id);
            if is_still_detected {
                continue;
            }

            if !former.is(FindingState::Resolved) {
                match self.has_ended(finding, former) {
                    Status::Good(evidence) => {
                        let history_line = (ChangeKind::Resolved, evidence.seen().to_owned());
                        let mut resolved = resolve(former, now_ms);

                        // A technician may have recorded the patch together with the new version.
                        let recorded = self
                            .patches
                            .status(finding.decision_subject(), former)
                            .cloned();
                        resolved.patch = resolved.patch.map(|patch| recorded.unwrap_or(patch));
                        self.push(finding.number, resolved, vec![history_line]);
                    }
                    Status::Unknown { missing } | Status::Bad { cause: missing, .. } => {
                        self.leave_unresolved(finding, former, missing);
                    }
                }
            } else if self.clock.has_passed(former.changed_ms, self.retention_ms) {
                self.update
                    .expired
                    .push((finding.number, device_id.clone()));
            } else if let Some(patch) = &former.patch
                && let Some(recorded) = self.patches.status(finding.decision_subject(), former)
                && recorded.work_order != patch.work_order
            {
                // The patch's work order (its maintenance ticket) was recorded after the
                // resolution. It is added without a line in the history.
                let mut resolved = former.clone();
                resolved.patch = Some(recorded.clone());
                self.push(finding.number, resolved, Vec::new());
            }
        }
    }

    /// Decisions apply to it, and end, as if it were detected.
    fn leave_unresolved(&mut self, finding: &Finding, former: &Occurrence, missing: String) {
        let row = self.rows.get(&*former.device_id);
        let mut occurrence = Occurrence {
            entry: former.entry.clone(),
            match_digest: former.match_digest.clone(),
            released_match_digest: former.released_match_digest.clone(),
            products: former.products.clone(),
            vulnerability_ids: former.vulnerability_ids.clone(),
            unfixed_vulnerability_ids: former.unfixed_vulnerability_ids.clone(),
            why: former.why.clone(),
            evidence: former.evidence.clone(),
            remedy: former.remedy.clone(),
            missing_evidence: missing,
            ..row.map_or_else(|| former.clone(), |row| product::occurrence(row))
        };
        let subject = finding.decision_subject();
        let recorded = self.patches.status(subject, &occurrence);
        occurrence.patch = former
            .patch
            .as_ref()
            .map(|patch| recorded.unwrap_or(patch).clone());
        let decision = self
            .input
            .decisions
            .latest(&finding.rule, subject, &occurrence);
        let detected = Detected {
            occurrence,
            decision,
            answer: None,
        };
        let (occurrence, steps) = advance(Some(former), detected, self.input.now_ms);
        if occurrence != *former || !steps.is_empty() {
            self.push(finding.number, occurrence, steps);
        }
    }

    /// Decides whether a security finding that is no longer detected has really ended. `former` is
    /// its stored record for one device or host.
    ///
    /// A good status, as `Status::observed_now` makes it, resolves the finding there, and has the
    /// sentence for its history. Any other status leaves it unresolved, and names the missing
    /// evidence.
    fn has_ended(&self, finding: &Finding, former: &Occurrence) -> Status {
        let rule = Rule::of(finding);

        // The KMS nodes report calls with refused certificates. That they report none is evidence
        // only while they answer.
        if rule == Some(Rule::RefusedIdentity) {
            if !self.input.is_refused_current {
                return Status::unknown("the nodes do not answer");
            }
            return Status::observed_now("No node has reported a call for a week.");
        }

        if rule == Some(Rule::DestroyedKey) {
            return rules::destroyed_key::has_ended(self.input);
        }

        let case = resolution::Case {
            input: self.input,
            rows: &self.rows,
            own: &self.own,
            subject: &finding.subject,
            former,
        };
        if rule == Some(Rule::DiskSpace) {
            return resolution::of_disks(&case);
        }

        // Such a host was seen on the network, but is no enrolled device.
        let is_unknown_host = former.device_id.starts_with('?');
        if is_unknown_host {
            if rule == Some(Rule::WrongSegment) {
                return resolution::of_host_in_segment(&case);
            }
            if rule == Some(Rule::Indicator) {
                return resolution::of_indicator(&case);
            }
            return resolution::of_unknown_host(&case);
        }

        let inventory_row = self.rows.get(&*former.device_id);
        let Some(row) = inventory_row.filter(|row| row.is_in_service()) else {
            return Status::observed_now("It is no longer in service.");
        };

        // A finding from an advisory ends when the advisory no longer matches the device, unless
        // the cause is lost information. Other findings need the evidence that their rule demands.
        let was_enrolled_again = row.enrolled_ms != former.enrolled_ms;
        match &finding.advisory {
            Some(advisory) if self.is_unread(finding, advisory, former, row) => {
                Status::unknown("its advisory was not read whole; see `ward advisory feeds`")
            }
            // Only a part number from the maker's catalogue is left, which the advisory lacks.
            Some(advisory) if self.has_lost_name(advisory, row) => {
                Status::unknown("only the order number of its model is known")
            }
            Some(advisory) => {
                Status::observed_now(self.why_resolved(finding, advisory, former, row))
            }
            None if was_enrolled_again => {
                Status::observed_now("Its id is now that of another device.")
            }
            None => resolution::of_device(rule, &case, row),
        }
    }

    /// Returns `true` if a finding may have disappeared from a device only because the file of its
    /// security advisory is now unreadable or incomplete. The finding must then stay unresolved.
    ///
    /// `stored` is the advisory as the finding remembers it, `former` the finding's last record for
    /// the device, and `row` the device as the inventory has it now.
    fn is_unread(
        &self,
        finding: &Finding,
        stored: &FindingAdvisory,
        former: &Occurrence,
        row: &Row,
    ) -> bool {
        let catalog = self.input.catalog;

        // A changed vendor or model explains by itself why the advisory no longer matches.
        let current = product::occurrence(row);
        let is_same_product = former.vendor == current.vendor && former.model == current.model;
        if !is_same_product {
            return false;
        }

        // An advisory that the catalog lacks was either removed or could not be read.
        let Some(advisory) = identities::find(catalog, stored) else {
            return self.input.identities.is_unreadable(stored);
        };
        if !advisory.is_partial || advisory.withdrawn {
            return false;
        }

        // The readable part may still have a verdict on this device. The uncertain verdict `Ask` is
        // enough only if the finding was itself just a question.
        let was_question = finding.rule == QUESTION;
        let has_verdict = product::products(row)
            .into_iter()
            .flat_map(|product| catalog.assess(&product))
            .filter(|assessment| assessment.advisory.is_same(advisory))
            .any(|assessment| was_question || assessment.verdict != Verdict::Ask);
        !has_verdict
    }

    /// Whether it is no longer detected only because its model has no name any more.
    fn has_lost_name(&self, stored: &FindingAdvisory, row: &Row) -> bool {
        let catalog = self.input.catalog;
        let Some(advisory) = identities::find(catalog, stored) else {
            return false;
        };

        let mut assessments = product::possible(row).flat_map(|product| catalog.assess(&product));
        !advisory.withdrawn
            && product::needs_name(row)
            && !assessments.any(|found| found.advisory.is_same(advisory) && !found.needs_name)
    }

    fn why_resolved(
        &self,
        finding: &Finding,
        advisory: &FindingAdvisory,
        former: &Occurrence,
        row: &Row,
    ) -> String {
        let occurrence = product::occurrence(row);
        let answer = self
            .input
            .decisions
            .latest(&finding.rule, advisory.subject(), &occurrence);
        let is_confirmed = || rules::confirmations::has_any(self.input, row, former);
        match (identities::find(self.input.catalog, advisory), answer) {
            (None, _) => "The advisory was removed from the collector.".to_owned(),
            (Some(it), _) if it.withdrawn => "The advisory was withdrawn.".to_owned(),
            _ if !same_version(&former.version, &occurrence.version) => {
                let before = &former.version;
                let after = &occurrence.version;
                format!("The version has changed to \"{after}\" from \"{before}\".")
            }
            _ if (&former.vendor, &former.model) != (&occurrence.vendor, &occurrence.model) => {
                let [before, after] = [former, &occurrence].map(|it| make(&it.vendor, &it.model));
                format!("The model has changed to \"{after}\" from \"{before}\".")
            }
            (_, Some(it)) if Outcome::Affected.is_of(&it) => {
                format!("Affected, says {}: {}", it.author, it.reason)
            }
            (Some(current), _) => match rules::advisory::successor(self.input, row, current) {
                Some(Successor::Other(id)) => format!("It is now listed under {id}."),
                Some(Successor::Question) if finding.rule == QUESTION && is_confirmed() => {
                    "A scanner has found one of its CVEs, so it is now a finding.".to_owned()
                }
                Some(Successor::Question) => {
                    format!("It is now in the one question about {}.", current.id)
                }
                None => format!(
                    "The advisory, an answer or Ward's matching has changed; {} is now that of {}.",
                    current.id,
                    date_and_minute(current.updated_ms)
                ),
            },
        }
    }

    fn push(&mut self, number: u64, occurrence: Occurrence, steps: Vec<Step>) {
        let changes = steps.into_iter().map(|(kind, message)| Change {
            number,
            kind,
            message,
            occurrence: occurrence.clone(),
        });
        self.update.changes.extend(changes);
        self.update.occurrences.push((number, occurrence));
    }
}
