//! Describes a device's connections, routes and policies in sentences.

use collector_api::tls::TlsVersion;
use collector_api::v1::Conversation;
use inventory::Peer;
use inventory::limits::PEER_CURRENT_MS;
use kms_client::model::{EntryStatus, Route};

use super::subject::{Policies, ServiceDecision, Subject, time};

impl Subject {
    /// Its peers of the 30 days before it was last seen, the latest first.
    pub(super) fn current_peers(&self) -> impl Iterator<Item = &Peer> + Clone {
        let oldest_ms = self.row.last_seen_ms.saturating_sub(PEER_CURRENT_MS);
        let peers = self.row.peers.iter();
        peers.filter(move |it| it.last_seen_ms >= oldest_ms)
    }

    /// What the gateways have observed, a line for each peer.
    pub(super) fn observations(&self) -> String {
        let lines: Vec<_> = self.current_peers().map(observation).collect();
        if lines.is_empty() {
            "No traffic of the device was observed.".to_owned()
        } else {
            lines.join("\n")
        }
    }

    /// The routes and policies in force, a line each.
    pub(super) fn rules(&self) -> String {
        let mut lines: Vec<_> = self.routes.iter().map(route).collect();
        if lines.is_empty() {
            let text = "The cluster has no route of the device; those of a gateway's own settings \
                        are not known here.";
            lines.push(text.to_owned());
        }
        match &self.policies {
            Some(policies) => lines.extend(policy_lines(policies)),
            None => lines.push(
                "Policies and orders for plain text are not named: the author of this document may \
                 not read them."
                    .to_owned(),
            ),
        }
        lines.join("\n")
    }

    /// What the tunnel does not cover, a sentence for each conversation.
    pub(super) fn last_metres(&self) -> String {
        let peers = self.current_peers();
        let each = peers.filter_map(|peer| Some(last_metre(peer, peer.conversation.as_ref()?)));
        each.collect::<Vec<_>>().join(" ")
    }
}

/// Whether it did not pass the tunnel.
pub(super) fn bypasses_tunnel(peer: &Peer) -> bool {
    let conversation = peer.conversation.as_ref();
    conversation.is_none_or(|it| it.plaintext_fallback)
}

fn observation(peer: &Peer) -> String {
    let name = &peer.name;
    let protocol = &peer.protocol;
    let seen = time(peer.last_seen_ms);
    let Some(it) = &peer.conversation else {
        return format!("{name} ({protocol}): past Ward, last seen {seen}.");
    };
    let middle = if it.plaintext_fallback {
        "past the tunnel in plain text"
    } else {
        "tunnel with mutual TLS 1.3"
    };
    format!(
        "{name} ({protocol}): device to {}: {}; from there to {}: {middle}; from there to {}: {}. \
         Last seen {seen}; flows in the last 24 hours: {}.",
        named("edge gateway", &it.edge),
        encryption(peer, &it.device_tls),
        named("core gateway", &it.core),
        named("server", &it.server),
        encryption(peer, &it.server_tls),
        it.flows_24h
    )
}

fn last_metre(peer: &Peer, it: &Conversation) -> String {
    let name = &peer.name;
    let edge = named("edge gateway", &it.edge);
    if peer.protocol == "tls" {
        return format!(
            "For {name}, the last metre to {edge} and the link to the server have only the \
             device's own TLS, which Ward does not check."
        );
    }
    let state = |tls: &str| {
        if tls.starts_with("TLS") {
            format!("has only its own {tls}")
        } else {
            "stays in clear".to_owned()
        }
    };
    format!(
        "For {name}, the last metre between the device and {edge} {}, and the link between {} and \
         the server {}.",
        state(&it.device_tls),
        named("core gateway", &it.core),
        state(&it.server_tls)
    )
}

fn encryption<'a>(peer: &Peer, tls: &'a str) -> &'a str {
    match tls {
        _ if peer.protocol == "tls" => "the device's own TLS",
        "" => "not reported",
        _ if tls == TlsVersion::Plaintext.as_str() => "in clear",
        version => version,
    }
}

fn named(kind: &str, name: &str) -> String {
    match name {
        "" => format!("the {kind}"),
        name => format!("the {kind} \"{name}\""),
    }
}

fn route((route, status): &(Route, EntryStatus)) -> String {
    // Rules in audit mode refuse nothing.
    let rules = route.rules().filter(|_| route.is_enforced());
    let rules: Vec<_> = rules
        .map(|(rule, values)| format!("{rule} = {}", values.join(", ")))
        .collect();
    format!(
        "Route to {} ({}), revision {}, {}: the edge gateway \"{}\" accepts the device at {} from \
         {}, and allows {}.",
        route.service,
        route.protocol,
        status.revision,
        if status.is_in_force() {
            "in force"
        } else {
            "not in force at every gateway"
        },
        route.edge,
        route.listen,
        if route.is_from_any() {
            "any address".to_owned()
        } else {
            route.from.join(", ")
        },
        if rules.is_empty() {
            "any content".to_owned()
        } else {
            format!("only {}", rules.join("; "))
        }
    )
}

fn policy_lines(policies: &Policies) -> Vec<String> {
    let mut lines: Vec<_> = policies.services.iter().map(decision).collect();
    let own = policies.own.iter();
    let own: Vec<_> = own
        .map(|it| format!("{} (revision {})", it.id, it.revision))
        .collect();
    lines.push(if own.is_empty() {
        "Only the built-in policies decide connections.".to_owned()
    } else {
        format!("Policies on connections in force: {}.", own.join(", "))
    });
    lines
}

fn decision(it: &ServiceDecision) -> String {
    let service = &it.service;
    let deciding = it.deciding.join(", ");
    let mut text = match (it.is_allowed, deciding.is_empty()) {
        (true, _) => format!("Connections to {service} are permitted by {deciding}."),
        (false, false) => format!("Connections to {service} are forbidden by {deciding}."),
        (false, true) => format!("No policy permits connections to {service}."),
    };
    if !it.plaintext_orders.is_empty() {
        let orders = it.plaintext_orders.join(", ");
        text += &format!(" They may go past the tunnel in plain text, by {orders}.");
    }
    text
}
