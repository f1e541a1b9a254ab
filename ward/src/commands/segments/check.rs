//! `ward segment check`.

use std::net::SocketAddr;

use common::text::{counted_ungrouped, first_of};
use common::time::age;
use kms_client::Client;
use segments::{Blocked, Check, Direction, NOT_SEEN};
use serde::Serialize;

use super::port::note_boxes;
use super::site::{Site, sentences};
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print};
use crate::text::Table;

pub(super) async fn run(client: &Client, format: Format, name: &str) -> Result<(), Failure> {
    let site = Site::load(client, format).await?;
    let check = site.check(client, name).await?;
    if !site.snapshot.is_observed {
        let sentence = "what a segment blocks is known only from the collector, which was not read";
        return Err(Failure::new(Reason::UNAVAILABLE, sentence));
    }
    print(
        format,
        &CheckView {
            check: &check,
            now_ms: site.snapshot.now_ms,
        },
    )?;
    note_boxes(&site, name)?;
    if check.blocked.iter().any(|it| it.passed_firewall) {
        return Err(Failure::new(
            Reason::CHECK_FAILED,
            "forbidden traffic has passed the firewall",
        ));
    }
    Ok(())
}

#[derive(Serialize)]
pub(super) struct CheckView<'a> {
    #[serde(flatten)]
    pub(super) check: &'a Check,
    pub(super) now_ms: u64,
}

impl Output for CheckView<'_> {
    fn text(&self) -> String {
        let check = self.check;
        let (mode, lead) = match check.mode {
            "enforce" => ("enforced", "It forbids"),
            _ => ("audit mode", "Enforcing would block"),
        };
        let devices = counted_ungrouped(check.devices.len(), "device");
        let days = counted_ungrouped(check.observed_days as usize, "day");
        let mut text = format!("{}: {mode}, {devices}, observed for {days}. ", check.name);
        if check.blocked.is_empty() {
            text += &format!("{lead} nothing that was seen.\n");
        } else {
            let mut table = Table::new(&["", "PEER", "DEVICES", "LAST", "ANSWERED"]);
            check
                .blocked
                .iter()
                .for_each(|it| table.row(self.cells(it)));
            text += &format!("{lead}:\n{}", table.text());
        }
        let listed = [
            (
                "Not filtered, until `ward segment enforce` includes them",
                &check.left_out,
            ),
            ("No sensor has seen", &check.unseen),
        ];
        let listed = listed.into_iter().filter(|(_, ids)| !ids.is_empty());
        text += &sentences(listed.map(|(lead, ids)| format!("{lead}: {}.", first_of(ids, 10))));
        text += &sentences(
            check
                .errors
                .iter()
                .chain(&check.warnings)
                .chain(&check.evidence),
        );
        text + NOT_SEEN + "\n"
    }
}

impl CheckView<'_> {
    fn cells(&self, blocked: &Blocked) -> [String; 5] {
        let Blocked {
            transport,
            peer,
            port,
            ..
        } = blocked;
        let peer = match blocked.direction {
            Direction::Out => format!("{transport} {}", SocketAddr::new(*peer, *port)),
            Direction::In => format!("{transport} {peer} to port {port}"),
        };
        let ids = Vec::from_iter(&blocked.devices);
        let mut devices = format!("{} ({})", ids.len(), first_of(&ids, 2));
        if let count @ 1.. = blocked.life_support.len() {
            devices += &format!(", {count} life support");
        }
        devices.extend(blocked.is_left_out.then_some(", left out"));
        let answered = match blocked.answered {
            _ if blocked.passed_firewall => "yes, through the firewall",
            Some(true) => "yes",
            Some(false) => "no",
            None => "",
        };
        let last = age(blocked.last_seen_ms, self.now_ms);
        [
            blocked.direction.to_string(),
            peer,
            devices,
            last,
            answered.to_owned(),
        ]
    }
}
