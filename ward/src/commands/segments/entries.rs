//! `ward segment allow` and `disallow`.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use clap::Args;
use common::networks::parse_network;
use common::text::{first_of, nearest};
use inventory::limits::FIELD_BYTES_MAX;
use ipnet::IpNet;
use kms_client::Client;
use segments::{Check, Direction, Permit, Plan, Rules, SegmentEntry, Transport, describe_entry};

use super::port;
use super::site::{Site, TO_BE_LOADED, accept_losses, find, invalid, rules};
use crate::duration;
use crate::error::Failure;
use crate::notices::print_plain;
use crate::output::Format;
use crate::time::shown;

#[derive(Args, Debug)]
pub(crate) struct AllowArguments {
    /// The segment's name.
    name: String,
    /// Who connects: `out` for its members, `in` for the peer. Answers always pass.
    #[arg(value_name = "out|in", value_parser = direction)]
    direction: Direction,
    /// The protocol.
    #[arg(value_name = "tcp|udp|icmp", value_parser = transport)]
    transport: Transport,
    /// The peer's address or network; for `out` also ADDRESS:PORT.
    #[arg(value_parser = peer)]
    peer: (IpNet, Option<u16>),
    /// A port that is connected to, or a range such as 5900-5910; may be repeated [default: all].
    #[arg(long, value_delimiter = ',')]
    port: Vec<String>,
    /// Permit it only for this device; may be repeated [default: all members].
    #[arg(long)]
    device: Vec<String>,
    /// End the entry, and its open connections, after this time, such as 8h.
    #[arg(long = "for", value_name = "DURATION", value_parser = duration::span)]
    period: Option<Duration>,
    /// Why it is needed.
    #[arg(long, value_parser = reason)]
    reason: String,
}

#[derive(Args, Debug)]
pub(crate) struct DisallowArguments {
    /// The segment's name.
    name: String,
    /// The entry's number, as `ward segment show` has it.
    entry: u32,
    /// End it although that blocks traffic of life support or unknown criticality.
    #[arg(long)]
    anyway: bool,
}

pub(super) async fn allow(
    client: &Client,
    format: Format,
    arguments: AllowArguments,
) -> Result<(), Failure> {
    let mut site = Site::load(client, format).await?;
    let name = &*arguments.name;
    let plan = site.plan()?;
    let now_ms = sys::clock::wall_ms();
    let mut entry = arguments.entry(now_ms)?;
    check_entry(&site, &plan, rules(&plan, name)?, &entry)?;
    let segment = find(&mut site.segments, name)?;
    let is_same = |known: &&mut SegmentEntry| {
        (known.until_ms == 0 || known.until_ms > now_ms)
            && known.devices == entry.devices
            && describe_entry(known) == describe_entry(&entry)
    };
    let next = segment
        .entries
        .iter()
        .map(|it| it.number)
        .max()
        .unwrap_or(0)
        + 1;
    match segment.entries.iter_mut().find(is_same) {
        Some(known) if known.until_ms == 0 && entry.until_ms != 0 => {
            let number = known.number;
            return Err(invalid(format!(
                "entry {number} permits this without an end; to end it, run `ward segment disallow \
                 {name} {number}`"
            )));
        }
        Some(known) => {
            (entry.number, entry.added_ms) = (known.number, known.added_ms);
            known.clone_from(&entry);
        }
        None => {
            entry.number = next;
            segment.entries.push(entry.clone());
        }
    }
    let mut message = format!(
        "Entry {} of {name} permits {}",
        entry.number,
        describe_entry(&entry)
    );
    if !entry.devices.is_empty() {
        message += &format!(" for {}", first_of(&entry.devices, NAMES_SHOWN));
    }
    if entry.until_ms != 0 {
        message += &format!(" until {}", shown(entry.until_ms));
    }
    message += ".\n";
    message.extend((segment.enforced_ms != 0).then_some(TO_BE_LOADED));
    let review = site.review(client, name).await?;
    site.save(client, format, review, (name, message)).await
}

impl AllowArguments {
    fn entry(&self, now_ms: u64) -> Result<SegmentEntry, Failure> {
        let (peer, port) = self.peer;
        if port.is_some() && self.direction == Direction::In {
            return Err(invalid(
                "for `in`, write the peer without a port, and the device's as --port",
            ));
        }
        let is_single = peer.prefix_len() == peer.max_prefix_len();
        let period_ms = self.period.map(|it| it.as_secs().saturating_mul(1000));
        let mut entry = SegmentEntry {
            number: 0,
            direction: self.direction.to_string(),
            transport: self.transport.to_string(),
            peer: if is_single {
                peer.addr().to_string()
            } else {
                peer.to_string()
            },
            ports: port
                .iter()
                .map(u16::to_string)
                .chain(self.port.clone())
                .collect(),
            devices: self.device.clone(),
            until_ms: period_ms.map_or(0, |it| now_ms.saturating_add(it)),
            reason: self.reason.clone(),
            added_ms: now_ms,
        };
        if self.period > Some(PERIOD_MAX) {
            return Err(invalid(
                "--for is at most 1y; without it the entry has no end",
            ));
        }
        entry.ports = Permit::parse(&entry, Vec::new())?.port_names();
        entry.devices.sort();
        entry.devices.dedup();
        Ok(entry)
    }
}

fn check_entry(
    site: &Site,
    plan: &Plan,
    rules: &Rules,
    entry: &SegmentEntry,
) -> Result<(), Failure> {
    let permit = Permit::parse(entry, Vec::new())?;
    let name = &rules.name;
    let is_ipv4 = permit.peer.addr().is_ipv4();
    if !rules
        .networks
        .iter()
        .any(|it| it.addr().is_ipv4() == is_ipv4)
    {
        return Err(invalid(format!(
            "{name} has no network of the peer's version of IP"
        )));
    }
    let boxed = port::boxed_members(site, rules);
    if boxed.is_empty() && rules.networks.iter().any(|it| it.contains(&permit.peer)) {
        return Err(invalid(format!(
            "the peer is in {name} itself; name the other end of the connection, and a member with \
             --device"
        )));
    }
    let rows = || site.snapshot.rows.iter().filter(|row| row.is_in_service());
    for id in &entry.devices {
        if !rows().any(|row| row.id == *id) {
            let meant = nearest(id, rows().map(|row| &*row.id));
            let meant = meant.map_or(String::new(), |it| format!("; did you mean {it}?"));
            return Err(invalid(format!(
                "--device names no device in service{meant}"
            )));
        }
        let is_member = |it: IpAddr| rules.contains(it) && it.is_ipv4() == is_ipv4;
        let needs_no_address = rules.is_only_for_boxes(&permit) && boxed.contains(id.as_str());
        if !needs_no_address && !plan.addresses(id).any(is_member) {
            return Err(invalid(format!(
                "no route of {id} has a single address in {name}, so a firewall cannot know the \
                 device; set one with `ward route edit {id} --from ADDRESS`"
            )));
        }
    }
    let is_tcp = permit.transport == Transport::Tcp;
    if !permit.ports.is_empty() && permit.has_port(if is_tcp { 21 } else { 69 }) {
        print_plain(
            "FTP and TFTP send files on other ports. Unless the firewall has a helper for them, \
             permit this peer in both directions, without --port.",
        );
    }
    let others = plan.segments.iter().filter(|it| it.name != *name);
    for other in others.filter(|it| it.networks.iter().any(|own| own.contains(&permit.peer))) {
        print_plain(format!(
            "The peer is in {}, which must permit this too.",
            other.name
        ));
    }
    Ok(())
}

pub(super) async fn disallow(
    client: &Client,
    format: Format,
    arguments: &DisallowArguments,
) -> Result<(), Failure> {
    let mut site = Site::load(client, format).await?;
    let name = &*arguments.name;
    let before = site.check(client, name).await?;
    // The check decides at the collector's time.
    let now_ms = sys::clock::wall_ms().min(site.snapshot.now_ms);
    let segment = find(&mut site.segments, name)?;
    let mut in_force = segment
        .entries
        .iter_mut()
        .filter(|it| it.until_ms == 0 || it.until_ms > now_ms);
    let entry = in_force.find(|it| it.number == arguments.entry);
    let entry = entry.ok_or_else(|| {
        invalid(format!(
            "no such entry is in force; see `ward segment show {name}`"
        ))
    })?;
    entry.until_ms = now_ms;
    let mut message = format!(
        "Entry {} of {name} is ended: {}.\n",
        entry.number,
        describe_entry(entry)
    );
    if segment.enforced_ms != 0 {
        let cut = newly_blocked(&before, &site.check(client, name).await?);
        if !cut.is_empty() {
            message += &format!("It was used by {}.\n", first_of(&cut, NAMES_SHOWN));
        }
        message += TO_BE_LOADED;
    }
    let mut review = site.review(client, name).await?;
    accept_losses(&mut review, arguments.anyway)?;
    site.save(client, format, review, (name, message)).await
}

/// The devices with traffic that is blocked only afterwards.
fn newly_blocked(before: &Check, after: &Check) -> Vec<String> {
    let connections = |check: &Check| {
        let each = check.blocked.iter().flat_map(|group| {
            let peer = (group.direction, group.transport, group.peer, group.port);
            group.devices.iter().map(move |id| (id.clone(), peer))
        });
        each.collect::<std::collections::BTreeSet<_>>()
    };
    let known = connections(before);
    let all = connections(after);
    let mut cut: Vec<_> = all.difference(&known).map(|(id, _)| id.clone()).collect();
    cut.dedup();
    cut.retain(|id| !after.left_out.contains(id));
    cut
}

fn direction(text: &str) -> Result<Direction, &'static str> {
    text.to_lowercase().parse().map_err(|_| "write out or in")
}

fn transport(text: &str) -> Result<Transport, &'static str> {
    text.to_lowercase()
        .parse()
        .map_err(|_| "write tcp, udp or icmp")
}

fn peer(text: &str) -> Result<(IpNet, Option<u16>), common::error::Error> {
    if let Ok(address) = text.parse::<SocketAddr>() {
        return Ok((address.ip().into(), Some(address.port())));
    }
    let is_name = text.contains('.') && text.starts_with(|it: char| it.is_ascii_alphabetic());
    if is_name {
        return Err(common::error::Error::invalid(
            "a firewall does not know host names: write an address, such as 10.8.0.1:443",
        ));
    }
    Ok((parse_network(text)?, None))
}

fn reason(text: &str) -> Result<String, &'static str> {
    let is_reason = (1..=FIELD_BYTES_MAX).contains(&text.trim().len());
    is_reason
        .then(|| text.trim().to_owned())
        .ok_or("write a reason of at most 256 bytes")
}

const PERIOD_MAX: Duration = Duration::from_hours(365 * 24);
const NAMES_SHOWN: usize = 5;
