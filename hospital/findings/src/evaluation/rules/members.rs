//! The devices of segments, and their traffic: what the rules about segments read.

use std::net::IpAddr;

use inventory::Row;
use segments::{Crossing, Rules, addresses_of};

use crate::evaluation::detection::Input;

/// One address of a device in service, with the segment that has it.
#[derive(Clone, Copy)]
pub(in crate::evaluation) struct Member<'a> {
    pub(in crate::evaluation) row: &'a Row,
    pub(in crate::evaluation) rules: &'a Rules,
    pub(in crate::evaluation) address: IpAddr,
}

impl<'a> Member<'a> {
    pub(in crate::evaluation) fn all(input: &Input<'a>) -> Vec<Self> {
        let rows = input.devices();
        rows.flat_map(|row| Self::of(input, row)).collect()
    }

    pub(in crate::evaluation) fn of(input: &Input<'a>, row: &'a Row) -> Vec<Self> {
        let plan = input.controls.segments.as_ref();
        let Some(plan) = plan.filter(|plan| !plan.segments.is_empty()) else {
            return Vec::new();
        };
        let member = |address| {
            let rules = plan.segment_of(address)?;
            Some(Self {
                row,
                rules,
                address,
            })
        };
        addresses_of(plan, row)
            .into_iter()
            .filter_map(member)
            .collect()
    }

    pub(in crate::evaluation) fn crossings(&self, input: &Input<'_>) -> Vec<Crossing> {
        let traffic = input.hosts.traffic(self.address);
        traffic.map_or_else(Vec::new, |it| Crossing::all(self.rules, &it))
    }
}
