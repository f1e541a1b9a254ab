//! `ward vlan sessions`.

use clap::Args;
use collector_api::v1::SwitchSession;
use kms_client::Client;
use segments::vlan::{Assignments, Observations, VlanSite};
use serde::Serialize;

use super::results::cell;
use crate::error::Failure;
use crate::listing::count_line;
use crate::notices::print_plain;
use crate::output::{Format, Output, print};
use crate::text::Table;
use crate::time::shown;

#[derive(Args, Debug)]
pub(crate) struct SessionsArguments {
    /// Only the MAC addresses that no device is declared with.
    #[arg(long)]
    unknown: bool,
    /// Only the sessions in this VLAN.
    #[arg(long, value_name = "NUMBER")]
    vlan: Option<u32>,
}

#[derive(Serialize)]
#[serde(transparent)]
struct SessionList<'a> {
    sessions: Vec<SessionView<'a>>,
    #[serde(skip)]
    count: usize,
}

#[derive(Serialize)]
struct SessionView<'a> {
    #[serde(flatten)]
    session: &'a SwitchSession,
    /// Those that are declared with its MAC address.
    devices: Vec<&'a str>,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &SessionsArguments,
) -> Result<(), Failure> {
    let site = VlanSite::load(client).await?;
    let assignments = Assignments::new(&site.documents, &site.declared);
    let observations = Observations::load_sessions(client, &site).await?;

    let all = observations
        .sessions
        .0
        .iter()
        .map(|(mac, session)| SessionView {
            session,
            devices: assignments
                .users(mac)
                .map(|user| user.device.as_str())
                .collect(),
        });
    let mut sessions = Vec::from_iter(all.filter(|view| {
        let is_in_vlan = arguments.vlan.is_none_or(|vlan| vlan == view.session.vlan);
        is_in_vlan && (view.devices.is_empty() || !arguments.unknown)
    }));
    sessions.sort_by_key(|view| (&view.session.switch, &view.session.port));

    let count = observations.sessions.0.len();
    print(format, &SessionList { sessions, count })?;

    if let Some(gap) = &observations.gap {
        print_plain(format!("warning: sessions may be missing: {gap}"));
    } else if count == 0 {
        print_plain(
            "Sessions need a collector, a RADIUS host with `ward` in its section `accounting`, and \
             switches that send accounting to it.",
        );
    }
    Ok(())
}

impl Output for SessionList<'_> {
    fn text(&self) -> String {
        let heading = [
            "SWITCH",
            "PORT",
            "VLAN",
            "MAC",
            "DEVICE",
            "ADDRESS",
            "LAST REPORT",
        ];
        let mut table = Table::new(&heading);

        for SessionView { session, devices } in &self.sessions {
            let ended = if session.has_ended { ", ended" } else { "" };
            let device = match devices.as_slice() {
                [] => "unknown".to_owned(),
                ids => ids.join(", "),
            };

            table.row([
                session.switch.clone(),
                session.port.clone(),
                cell(session.vlan),
                session.mac.clone(),
                device,
                session.address.clone(),
                format!("{}{ended}", shown(session.seen_ms)),
            ]);
        }
        table.text() + &count_line(self.sessions.len(), self.count, "session")
    }
}
