//! Ends on both sides the connections that a box's route cuts. A server that takes one connection
//! would otherwise wait on the old one, and never accept the core gateway's.
//!
//! ```text
//! device                  box                   server
//!    ◀──── probe ──────────┤   only for a new route, since the connection may be idle
//!    ───── any segment ───▶│   the route takes it, and nftables logs its headers
//!    ◀──── reset ──────────┼────── reset ─────────▶
//!       from the kernel       from here, as the device would send it
//! ```

mod packet_log;
mod segment;
mod table;

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};

use gateway_proxy::config::Inline;
use gateway_proxy::firewall::{Rule, RuleSet, Transport};
use sys::ethernet::FrameSender;

use self::packet_log::PacketLog;
use self::segment::{ACK, Endpoint, Segment};
use self::table::{LOG_GROUP, TABLE};
use super::kernel::{run_nft, shell};
use crate::error::{Failure, Reason};

#[derive(Default)]
pub(crate) struct Resets {
    /// The name of the bridge, which may change with the settings.
    bridge: Arc<Mutex<String>>,
    /// It waits for the kernel's log until the process ends.
    thread: Option<JoinHandle<()>>,
    /// What this process has loaded last, and what the kernel listed then.
    loaded: Option<(String, Vec<u8>)>,
    probed: RuleSet,
}

impl Resets {
    /// Call it before the rules of routes are loaded, so that no segment is missed.
    pub(crate) fn ensure(&mut self, inline: &Inline, is_isolated: bool) -> Result<(), Failure> {
        *self.bridge.lock().unwrap_or_else(PoisonError::into_inner) = inline.bridge.to_string();
        if self.thread.as_ref().is_none_or(JoinHandle::is_finished) {
            self.thread = Some(self.start().map_err(cannot_reset)?);
        }

        let script = table::script(&inline.device_port, is_isolated);
        // One chain, since nft would fetch the sets' elements with the table.
        let list = || shell(&format!("nft -t list chain {TABLE} taken\n")).map(|it| it.stdout);
        if let Some((loaded, listing)) = &self.loaded
            && *loaded == script
            && !listing.is_empty()
            && *listing == list()?
        {
            return Ok(());
        }

        run_nft(&script)?;
        self.loaded = Some((script, list()?));
        Ok(())
    }

    /// Whether its thread has ended, and [`Self::ensure`] must start another.
    pub(crate) fn has_stopped(&self) -> bool {
        self.thread.as_ref().is_some_and(JoinHandle::is_finished)
    }

    /// Makes the device send a segment on each connection that the new ones among `rules` have cut.
    pub(crate) fn probe(&mut self, inline: &Inline, rules: &RuleSet) -> Result<(), Failure> {
        // Without the thread, only the device's side would end.
        if self.thread.is_none() || self.probed == *rules {
            return Ok(());
        }
        let Some(mac) = bridge_mac(inline) else {
            return Ok(());
        };
        let sender = FrameSender::open().map_err(cannot_reset)?;

        let cut = table::bridged().into_iter().filter(|connection| {
            let rule = Rule::closed(Transport::Tcp, connection.server);
            rules.covers(&rule) && !self.probed.covers(&rule)
        });
        for connection in cut.take(PROBES_MAX) {
            // A segment outside the window is acknowledged, as a keepalive is (RFC 9293, 3.10.7.4).
            let probe = Segment {
                from: Endpoint {
                    mac,
                    address: connection.server,
                },
                to: connection.device,
                sequence: 0,
                acknowledgement: 0,
                flags: ACK,
            };
            sender
                .send(&inline.bridge, &probe.frame())
                .map_err(cannot_reset)?;
        }

        self.probed = rules.clone();
        Ok(())
    }

    fn start(&self) -> io::Result<JoinHandle<()>> {
        let sender = FrameSender::open()?;
        let log = PacketLog::bind(LOG_GROUP)?;
        let bridge = Arc::clone(&self.bridge);

        thread::Builder::new().name("resets".into()).spawn(move || {
            if let Err(error) = reset_loop(log, &sender, &bridge) {
                tracing::warn!("a connection may not be reset at its server: {error}");
            }
        })
    }
}

fn reset_loop(mut log: PacketLog, sender: &FrameSender, bridge: &Mutex<String>) -> io::Result<()> {
    loop {
        let logged = log.receive()?;
        let resets = if logged.is_marked {
            logged.segment.resets_for_receiver().to_vec()
        } else {
            // The server still has the connection, and names the sequence number that it expects.
            vec![logged.segment.reset_for_sender()]
        };

        let bridge = bridge.lock().unwrap_or_else(PoisonError::into_inner);
        for reset in resets {
            sender.send(&bridge, &reset.frame())?;
        }
    }
}

/// `None` until the bridge is up.
fn bridge_mac(inline: &Inline) -> Option<[u8; 6]> {
    let output = shell(&format!("ip -br link show dev {} up\n", inline.bridge)).ok()?;
    let listed = String::from_utf8_lossy(&output.stdout);
    table::parse_mac(listed.split_whitespace().nth(2)?)
}

fn cannot_reset(error: io::Error) -> Failure {
    let sentence = format!(
        "cannot reset at their servers the connections that a route cuts ({error}); install this \
         version's ward-gateway-rules-follow.service, which permits CAP_NET_RAW and AF_PACKET, \
         and run no second --follow"
    );
    Failure::new(Reason::NOT_APPLIED, sentence)
}

/// Devices have small network stacks. Further connections end with their next segment.
const PROBES_MAX: usize = 64;
