//! `ward segment list` and `show`.

use std::collections::BTreeMap;

use common::text::first_of;
use inventory::Stored;
use kms_client::Client;
use segments::{Check, Segment, SegmentEntry, Subnet, describe_entry, subnets_without_segment};
use serde::Serialize;

use super::port::filtered_ports;
use super::site::{Site, rules, sentences};
use crate::duration;
use crate::error::Failure;
use crate::listing::count_line;
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;
use crate::time::shown;

pub(super) async fn list(client: &Client, format: Format) -> Result<(), Failure> {
    let site = Site::load(client, format).await?;
    let plan = site.plan()?;
    let hosts = site
        .traffic(client, &Vec::from_iter(&plan.segments))
        .await?;
    let mut boxes = boxes_by_segment(client).await;
    let checks = Check::all(&plan, &site.snapshot, &hosts).into_iter();
    let segments = checks
        .zip(&plan.segments)
        .map(|(check, rules)| SegmentView {
            stored: &rules.document,
            boxes: boxes.remove(&rules.name).unwrap_or_default(),
            check,
            now_ms: site.snapshot.now_ms,
        });
    let list = SegmentList {
        segments: segments.collect(),
        without_segment: subnets_without_segment(&plan, &site.snapshot),
    };
    print(format, &list)
}

pub(super) async fn show(client: &Client, format: Format, name: &str) -> Result<(), Failure> {
    let site = Site::load(client, format).await?;
    let plan = site.plan()?;
    let mut boxes = boxes_by_segment(client).await;
    let view = SegmentView {
        boxes: boxes.remove(name).unwrap_or_default(),
        stored: &rules(&plan, name)?.document,
        check: site.check(client, name).await?,
        now_ms: site.snapshot.now_ms,
    };
    print(format, &view)
}

async fn boxes_by_segment(client: &Client) -> BTreeMap<String, Vec<String>> {
    let mut boxes = BTreeMap::<_, Vec<_>>::new();
    match Box::pin(filtered_ports(client)).await {
        Ok(ports) => {
            for (edge, port) in ports {
                boxes.entry(port.segment).or_default().push(edge);
            }
        }
        Err(failure) => print_note(format!("without boxes: {}", failure.sentence())),
    }
    boxes
}

#[derive(Serialize)]
struct SegmentList<'a> {
    segments: Vec<SegmentView<'a>>,
    without_segment: Vec<Subnet>,
}

#[derive(Serialize)]
struct SegmentView<'a> {
    #[serde(flatten)]
    stored: &'a Stored<Segment>,
    check: Check,
    /// Those that are to enforce it on their ports, whatever its mode.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    boxes: Vec<String>,
    #[serde(skip)]
    now_ms: u64,
}

impl Output for SegmentList<'_> {
    fn text(&self) -> String {
        let mut table = Table::new(&[
            "SEGMENT",
            "NETWORKS",
            "VLAN",
            "MODE",
            "DEVICES",
            "FORBIDDEN",
            "FIREWALL",
        ]);
        for view in &self.segments {
            let SegmentView { stored, check, .. } = view;
            let mut devices = check.devices.len().to_string();
            if !check.left_out.is_empty() {
                devices += &format!(", {} left out", check.left_out.len());
            }
            let is_unseen = check.blocked.is_empty() && check.unseen.len() == check.devices.len();
            table.row([
                check.name.clone(),
                stored.value.networks.join(", "),
                vlan(&stored.value),
                view.with_boxes(check.mode, 2),
                devices,
                if is_unseen {
                    "not observed".to_owned()
                } else {
                    check.blocked.len().to_string()
                },
                check.firewall.to_owned(),
            ]);
        }
        let count = self.segments.len();
        let mut text = table.text() + &count_line(count, count, "segment");
        if !self.without_segment.is_empty() {
            let mut table = Table::new(&["WITHOUT A SEGMENT", "DEVICES", "MODELS"]);
            for Subnet {
                network,
                devices,
                models,
            } in &self.without_segment
            {
                let name = |(model, count): (&String, _)| match &**model {
                    "" => format!("{count} of no known model"),
                    model => format!("{count} {model}"),
                };
                let models = first_of(&Vec::from_iter(models.iter().map(name)), 5);
                table.row([network.clone(), devices.to_string(), models]);
            }
            text += &format!("\n{}", table.text());
        }
        text
    }
}

impl Output for SegmentView<'_> {
    fn text(&self) -> String {
        let segment = &self.stored.value;
        let check = &self.check;
        let mode = match segment.enforced_ms {
            0 => "audit".to_owned(),
            time_ms => format!("enforce, since {}", shown(time_ms)),
        };
        let scan_every = std::time::Duration::from_millis(segment.scan_every_ms);
        let rows = [
            ("segment", check.name.clone()),
            ("networks", segment.networks.join(", ")),
            ("vlan", vlan(segment)),
            ("gateways", segment.gateways.join(", ")),
            ("models", segment.models.join(", ")),
            ("mode", self.with_boxes(&mode, 20)),
            ("devices", first_of(&check.devices, 20)),
            ("left out", check.left_out.join(", ")),
            ("scan every", duration::written(scan_every, "dh")),
            (
                "changed",
                format!(
                    "{} by {}",
                    shown(self.stored.written_ms),
                    self.stored.author
                ),
            ),
        ];
        let rows = rows.into_iter().filter(|(_, value)| !value.is_empty());
        let mut text = sentences(rows.map(|(name, value)| format!("{name:12}{value}")));
        text += &sentences(&check.evidence);
        let mut table = Table::new(&["ENTRY", "PERMITS", "FOR", "UNTIL", "REASON"]);
        segment
            .entries
            .iter()
            .for_each(|it| table.row(self.cells(it)));
        text + "\n" + &table.text() + "Routes and gateways need no entry.\n"
    }
}

impl SegmentView<'_> {
    fn with_boxes(&self, mode: &str, named_max: usize) -> String {
        if self.boxes.is_empty() {
            return mode.to_owned();
        }
        format!("{mode}; enforce at {}", first_of(&self.boxes, named_max))
    }

    fn cells(&self, entry: &SegmentEntry) -> [String; 5] {
        let until = match entry.until_ms {
            0 => String::new(),
            time_ms if time_ms <= self.now_ms => format!("ended {}", shown(time_ms)),
            time_ms => shown(time_ms),
        };
        let devices = match &entry.devices[..] {
            [] => "all".to_owned(),
            ids => ids.join(", "),
        };
        [
            entry.number.to_string(),
            describe_entry(entry),
            devices,
            until,
            entry.reason.clone(),
        ]
    }
}

fn vlan(segment: &Segment) -> String {
    Some(segment.vlan)
        .filter(|it| *it != 0)
        .map_or(String::new(), |it| it.to_string())
}
