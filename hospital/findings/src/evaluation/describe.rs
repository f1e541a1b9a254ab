//! Makes one finding of its detections on several devices.

use std::collections::{BTreeSet, HashSet};

use collector_api::v1::{Finding, FindingVulnerability};
use common::text::first_of;

use super::detection::{Detection, Detections};
use super::rating;

/// The finding as its worst detection describes it, with the vulnerabilities of all.
pub(super) fn describe(rule: &str, detections: &Detections<'_>) -> Option<Finding> {
    let worst = detections.values().rev().max_by_key(|it| it.severity)?;
    let mut advisory = worst.advisory.as_ref().map(|it| (*it.advisory).clone());
    let mut scanned_vulnerabilities = Vec::new();
    match &mut advisory {
        Some(advisory) => advisory.vulnerabilities = vulnerabilities(detections),
        None => scanned_vulnerabilities = vulnerabilities(detections),
    }

    let mut finding = Finding {
        rule: rule.to_owned(),
        subject: worst.subject.clone(),
        title: title_of_models(detections).unwrap_or_else(|| worst.title.clone()),
        severity: worst.severity.as_str().to_owned(),
        remedy: worst.remedy.clone(),
        advisory,
        scanned_vulnerabilities,
        exploited_family: worst.exploited_family.as_deref().cloned(),
        ..Finding::default()
    };
    rating::rate(&mut finding);
    rating::raise(
        &mut finding,
        detections.values().filter_map(|it| it.evidence.as_ref()),
    );
    Some(finding)
}

/// Those of all devices, each once. Most devices share one list.
fn vulnerabilities(detections: &Detections<'_>) -> Vec<FindingVulnerability> {
    let mut seen_lists = HashSet::new();
    let lists = detections.values().map(Detection::vulnerabilities);
    let all = lists
        .filter(|list| seen_lists.insert(list.as_ptr()))
        .flatten();

    let mut seen = HashSet::new();
    all.filter(|it| seen.insert(&it.id)).cloned().collect()
}

/// The title of a question that is about more than one model and version.
fn title_of_models(detections: &Detections<'_>) -> Option<String> {
    let first = detections.values().next()?;
    let advisory = &first.advisory.as_ref()?.advisory;
    if detections.values().all(|it| it.title == first.title) {
        return None;
    }

    let questions = detections.values().filter_map(|it| it.question());
    let models = BTreeSet::from_iter(questions.map(|question| &*question.model));
    let models = first_of(&Vec::from_iter(models), MODELS_SHOWN);
    Some(format!("{models}? ({})", advisory.id))
}

const MODELS_SHOWN: usize = 2;
