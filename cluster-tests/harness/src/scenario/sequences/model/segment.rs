//! What people have permitted and chosen in the segment.

use std::collections::BTreeSet;

use crate::scenario::sequences::layout::Flow;
use crate::scenario::sequences::step::Step;

#[derive(Clone, Debug, Default)]
pub(crate) struct Segment {
    pub(crate) is_enforced: bool,
    /// The devices that were named when it was enforced.
    pub(crate) included: BTreeSet<String>,
    /// In the order of their numbers, which begin at 1. An ended entry is `None`.
    pub(crate) entries: Vec<Option<Entry>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) port: Option<u16>,
    /// `None` for all members.
    pub(crate) device: Option<String>,
}

impl Segment {
    pub(crate) fn permits(&self, flow: &Flow) -> bool {
        self.entries.iter().flatten().any(|entry| {
            let is_for_device = entry.device.as_ref().is_none_or(|id| id == flow.device.id);

            is_for_device && entry.port == Some(flow.traffic.port())
        })
    }

    pub(super) fn allow(&mut self, step: &Step) {
        let entry = Some(Entry {
            port: step.value("--port").and_then(|port| port.parse().ok()),
            device: step.value("--device").map(str::to_owned),
        });

        if !self.entries.contains(&entry) {
            self.entries.push(entry);
        }
    }

    pub(super) fn disallow(&mut self, step: &Step) {
        for (number, entry) in (1_usize..).zip(&mut self.entries) {
            if step.argument(1).parse() == Ok(number) {
                *entry = None;
            }
        }
    }

    pub(super) fn enforce(&mut self, step: &Step) {
        self.is_enforced = true;
        self.included
            .extend(step.values("--include").map(str::to_owned));
    }

    pub(super) fn audit(&mut self) {
        self.is_enforced = false;
        self.included.clear();
    }
}
