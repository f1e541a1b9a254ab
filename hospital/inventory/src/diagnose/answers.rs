//! Whether one conversation gets through, by the answers of its server (ADR 0071).

use std::time::Duration;

use collector_api::tls::TlsVersion;
use collector_api::v1;
use common::status::Status;
use common::text::counted_ungrouped;
use common::time::{DAY_MS, age, rounded};
use protocols::exchange::Rejection;

use super::diagnosis::{Cause, Diagnosis};
use crate::limits::{
    ANSWER_WAIT, CHANGE_OVER_MS, LATELY_MAX, LATELY_MIN, LATELY_WITHOUT_PAUSE, REPORT_DELAY_MS,
};
use crate::phrases;
use crate::row::{Peer, Row, RowRoute};

/// One conversation of a device.
pub(super) struct Exchange<'a> {
    pub(super) row: &'a Row,
    pub(super) peer: &'a Peer,
    pub(super) conversation: &'a v1::Conversation,
    pub(super) now_ms: u64,
}

impl Exchange<'_> {
    pub(super) fn diagnose(&self) -> Diagnosis {
        let known = self.conversation.answers.as_ref().and_then(|answers| {
            self.unexpected_tls(answers)
                .or_else(|| self.rejected(answers))
                .or_else(|| self.unanswered(answers))
                .or_else(|| self.accepted(answers))
        });
        known
            .or_else(|| self.idle())
            .unwrap_or_else(|| self.unconfirmed())
    }

    /// Whether it came by a route of the cluster that no longer exists.
    pub(super) fn has_lost_route(&self) -> bool {
        let answers = self.conversation.answers.as_ref();
        answers.is_some_and(|answers| answers.cluster_route) && self.route().is_none()
    }

    /// Whether it has recent traffic, from after the last change of the device's routes.
    pub(super) fn is_still_used(&self) -> bool {
        let last_ms = self.peer.last_seen_ms;
        self.elapsed(last_ms)
            .is_some_and(|pause| pause <= self.lately())
            && self
                .row
                .routes
                .iter()
                .all(|route| route.changed_ms + CHANGE_OVER_MS < last_ms)
    }

    /// Whether the device is known to pause for as long as it has now.
    pub(super) fn is_in_usual_pause(&self) -> bool {
        let pause = self.elapsed(self.peer.last_seen_ms).zip(self.usual_pause());
        pause.is_some_and(|(pause, usual)| {
            pause <= 2 * usual + Duration::from_millis(REPORT_DELAY_MS)
        })
    }

    /// The latest connection began with TLS, where its route expects the bare protocol.
    fn unexpected_tls(&self, answers: &v1::Answers) -> Option<Diagnosis> {
        let Peer { name, protocol, .. } = self.peer;
        let is_latest = self.conversation.device_tls == TlsVersion::Undecrypted.as_str()
            && answers.accepted_ms <= answers.opened_ms;
        if !is_latest || self.idle().is_some() {
            return None;
        }

        let why = format!(
            "its latest connection with {name} began with a TLS handshake, but its {protocol} \
             route is not set up for TLS"
        );
        let advice = "Switch TLS off at the sender. Or set the route up for it: see \
                      docs/guides/tls.md.";

        let is_unanswered = answers.closed && answers.received_ms < answers.opened_ms;
        let is_rejected = answers.rejecting && answers.rejected_ms >= answers.opened_ms;
        if is_unanswered || is_rejected {
            let why = format!("{why}, and {} did not accept it.", self.receiver());
            return Some(Diagnosis::bad(Cause::Unanswered, why, advice));
        }

        // The server may speak TLS too.
        let why = format!("not confirmed: {why}, so Ward cannot read the answers.");
        let advice = format!("Check at the server that the data arrives. If not: {advice}");
        Some(Diagnosis::unknown(Cause::Unconfirmed, why, advice))
    }

    fn rejected(&self, answers: &v1::Answers) -> Option<Diagnosis> {
        if !answers.rejecting {
            return None;
        }
        if answers.rejects_only_probes
            && self.has_delivered(answers)
            && !self.is_unaccepted(answers)
        {
            let why = format!(
                "{} accepted its data {} ago, but rejects reads, logins or connection tests: {}.",
                self.receiver(),
                age(answers.delivered_ms, self.now_ms),
                self.rejections(answers)
            );
            let advice = "Check in the receiver's log whether the device needs those requests.";
            let advice = self.with_seen_address(advice, answers);
            return Some(Diagnosis::bad(Cause::Rejected, why, advice));
        }
        let why = format!(
            "{} rejects messages: {}.",
            self.receiver(),
            self.rejections(answers)
        );
        let advice = "Ward has delivered them. Read the reason in the receiver's log, and correct \
                      its settings or the sender's.";
        let advice = self.with_seen_address(advice, answers);
        Some(Diagnosis::bad(Cause::Rejected, why, advice))
    }

    /// Adds which address the receiver sees, if it may have rejected the sender for its address.
    fn with_seen_address(&self, advice: &str, answers: &v1::Answers) -> String {
        let mut codes = UNKNOWN_SENDER.iter().map(ToString::to_string);
        if !codes.any(|code| code == answers.rejection) {
            return advice.to_owned();
        }

        let named = |role: &str, id: &str| match id {
            "" => format!("the {role} gateway"),
            id => format!("the {role} gateway ({id})"),
        };
        if self.conversation.id.as_ref().is_some_and(|id| id.reverse) {
            let edge = named("edge", &self.conversation.edge);
            return format!(
                "{advice} A device may also check the sender's address. It sees that of {edge}, \
                 not the server's."
            );
        }

        let core = named("core", &self.conversation.core);
        format!(
            "{advice} Many PACS also check the sender's address. Unless the service has \
             `keep_source`, the server sees the address of {core}, not the device's: register the \
             device's AE title there with that address."
        )
    }

    /// Without a former answer it may be a device that reads none.
    fn unanswered(&self, answers: &v1::Answers) -> Option<Diagnosis> {
        let waited = self.elapsed(answers.waiting_since_ms)?;
        if waited < ANSWER_WAIT || answers.accepted_ms == 0 {
            return None;
        }
        let why = format!(
            "a request has had no answer of {} for {}; its last positive answer came {} ago.",
            self.receiver(),
            rounded(waited),
            age(answers.accepted_ms, self.now_ms),
        );
        let advice = format!(
            "Check that the server's program works, and that it speaks {} at that address. If a \
             gateway or the network has failed meanwhile, the request may not have reached it.",
            self.peer.protocol
        );
        Some(Diagnosis::bad(Cause::Unanswered, why, advice))
    }

    fn accepted(&self, answers: &v1::Answers) -> Option<Diagnosis> {
        if self.changed_ms() > answers.accepted_ms
            || self.has_left_former_path(answers)
            || self.is_unaccepted(answers)
        {
            return None;
        }
        let mut seen = format!("{} answered positively", self.receiver());
        if !self.has_delivered(answers) {
            seen += " (only a login, a connection test or a read)";
        }
        let Status::Good(evidence) =
            Status::observed(seen, self.elapsed(answers.accepted_ms), self.lately())
        else {
            return None;
        };
        let mut diagnosis = Diagnosis::gets_through(evidence, &self.row.gateway);
        if !self.has_delivered(answers) {
            diagnosis =
                diagnosis.with_advice("If it has sent data, check at the server that it arrived.");
        }
        if self.changed_ms() > answers.opened_ms {
            let note = "Its connection is older than the last change of its route or service, \
                        which is not tried yet.";
            diagnosis = diagnosis.with_note(note, "Let it connect again while somebody watches.");
        }
        if self.now_ms.saturating_sub(answers.rejected_ms) >= DAY_MS {
            return Some(diagnosis);
        }
        let note = format!("Before that: {}.", self.rejections(answers));
        Some(diagnosis.with_note(&note, "Check that those messages were sent again."))
    }

    /// Whether the connection that was answered is older than a change, and has ended.
    fn has_left_former_path(&self, answers: &v1::Answers) -> bool {
        answers.closed && self.changed_ms() > answers.opened_ms
    }

    fn has_delivered(&self, answers: &v1::Answers) -> bool {
        self.elapsed(answers.delivered_ms)
            .is_some_and(|age| age <= self.lately())
    }

    /// Whether its last delivery was seen and not accepted, whatever became of its probes.
    fn is_unaccepted(&self, answers: &v1::Answers) -> bool {
        self.unaccepted(answers).is_some()
    }

    /// A sentence about that delivery.
    fn unaccepted(&self, answers: &v1::Answers) -> Option<String> {
        if answers.unaccepted_ms > answers.delivered_ms
            && let Some(age) = self.elapsed(answers.unaccepted_ms)
        {
            let example = if self.peer.protocol == "http" {
                ", such as a redirection (HTTP 3xx)"
            } else {
                ""
            };
            return Some(format!(
                "Its last data, {} ago, got no answer, or one that is not positive{example}.",
                rounded(age)
            ));
        }

        // Kinds are those of both directions, and the server answers a C-GET with C-STOREs. One of
        // the device's own would have been answered, or would still wait.
        let kinds = &self.conversation.message_kinds;
        let is_retrieving = kinds.iter().any(|kind| kind == "C-GET")
            && answers.waiting_since_ms == 0
            && (!answers.rejecting || answers.rejects_only_probes);
        if answers.delivered_ms > 0 || is_retrieving {
            return None;
        }

        let kind = kinds.iter().find(|it| DELIVERIES.contains(&it.as_str()))?;
        Some(format!("No {kind} was seen to be accepted."))
    }

    fn idle(&self) -> Option<Diagnosis> {
        let service = &self.peer.name;
        let last_ms = self.peer.last_seen_ms;
        let is_recent = self
            .elapsed(last_ms)
            .is_some_and(|pause| pause <= self.lately());
        let changed_ms = self.changed_ms();
        if is_recent && changed_ms <= last_ms {
            return None;
        }
        let ago = age(last_ms, self.now_ms);
        let gateway = &self.row.gateway;
        let mut why =
            format!("not known: nothing of it for {service} has reached {gateway} for {ago}");
        if let Some(pause) = self.usual_pause() {
            why += &format!("; its usual pause was {}", rounded(pause));
        }
        if changed_ms + CHANGE_OVER_MS > last_ms {
            let time = phrases::clock(changed_ms, self.now_ms);
            why += &format!(". Its route or service was changed at {time}");
        }
        let target = match (self.route(), &*self.conversation.listen) {
            (Some(route), _) => format!("it connects to {}", route.listen),
            (None, "") => format!("{gateway} still has its route"),
            (None, listen) => format!("{gateway} still has its route at {listen}"),
        };
        let advice =
            format!("If it should be sending, check its power and its network, and that {target}.");
        Some(Diagnosis::unknown(Cause::Idle, why + ".", advice))
    }

    /// Says what was seen, and no more.
    fn unconfirmed(&self) -> Diagnosis {
        let Peer { name, protocol, .. } = self.peer;
        let ago = |time_ms| age(time_ms, self.now_ms);
        let Some(answers) = &self.conversation.answers else {
            let gateway = &self.row.gateway;
            let why = format!(
                "not confirmed: it talked to {name} {} ago, and {gateway} may not have reported \
                 the answer yet.",
                ago(self.peer.last_seen_ms)
            );
            let advice = format!(
                "Ask again in a few seconds. If this stays, {gateway} may be too old to report \
                 answers: compare the versions (ward cluster status)."
            );
            return Diagnosis::unknown(Cause::Unconfirmed, why, advice);
        };
        // One direction alone is no fault: FTP's data connections and many devices use only one.
        let sent = ago(answers.sent_ms);
        let received = ago(answers.received_ms);
        let seen = match (answers.sent_ms, answers.received_ms) {
            (0, 0) => format!("it connected to {name} and sent nothing"),
            (_, 0) => format!("it sent bytes to {name} {sent} ago (one-way traffic)"),
            (0, _) => format!("it received bytes from {name} {received} ago (one-way traffic)"),
            _ => format!("it sent bytes to {name} {sent} ago, and received some {received} ago"),
        };
        let missing = match (&**protocol, answers.accepted_ms) {
            ("tcp" | "tls" | "udp", _) => {
                format!("Ward cannot read the answers on a {protocol} route")
            }
            (_, 0) => format!("No positive {protocol} answer was seen"),
            (_, accepted_ms) => format!(
                "The last positive {protocol} answer came {} ago",
                ago(accepted_ms)
            ),
        };
        let former_path = self.has_left_former_path(answers).then(|| {
            "That connection has ended, and none was made since its route or service was changed."
                .to_owned()
        });
        let why = match former_path.or_else(|| self.unaccepted(answers)) {
            Some(delivery) => format!("not confirmed: {seen}. {missing}. {delivery}"),
            None => format!("not confirmed: {seen}. {missing}."),
        };
        let advice = if protocol == "udp" {
            "Check at the receiver that the data arrives. Each gateway counts its drops in \
             ward_datagrams_dropped_total, and logs `datagrams dropped` with the reason."
        } else {
            "Check at the server that the data arrives."
        };
        Diagnosis::unknown(Cause::Unconfirmed, why, advice)
    }

    /// Such as `3 rejections, the last 4 s ago (HTTP 503)`.
    fn rejections(&self, answers: &v1::Answers) -> String {
        let count = counted_ungrouped(answers.rejections.max(1) as usize, "rejection");
        let ago = age(answers.rejected_ms, self.now_ms);
        format!(
            "{count} reported, the last {ago} ago ({})",
            answers.rejection
        )
    }

    fn receiver(&self) -> String {
        let service = &self.peer.name;
        if self.conversation.id.as_ref().is_some_and(|id| id.reverse) {
            return format!("the receiver on the connection from {service}");
        }
        match &*self.conversation.server {
            "" => format!("the server of {service}"),
            server => format!("the server of {service} ({server})"),
        }
    }

    pub(super) fn route(&self) -> Option<&RowRoute> {
        let mut routes = self.row.routes.iter();
        routes.find(|route| route.service == self.peer.name && route.protocol == self.peer.protocol)
    }

    /// What came before the last change of the route or its service is no evidence for them.
    fn changed_ms(&self) -> u64 {
        let changes = self
            .route()
            .into_iter()
            .flat_map(|route| [route.changed_ms, route.service_changed_ms]);
        changes
            .filter(|changed_ms| *changed_ms <= self.now_ms)
            .max()
            .unwrap_or(0)
    }

    fn usual_pause(&self) -> Option<Duration> {
        let pause_ms = self.conversation.answers.as_ref()?.usual_pause_ms;
        (pause_ms > 0).then(|| Duration::from_millis(pause_ms).max(Duration::from_secs(1)))
    }

    /// For how long traffic and answers are evidence.
    fn lately(&self) -> Duration {
        let pause = self.usual_pause();
        pause.map_or(LATELY_WITHOUT_PAUSE, |pause| {
            (3 * pause).clamp(LATELY_MIN, LATELY_MAX)
        })
    }

    /// `None` for never, and for a time from before the collector's clock was set back.
    fn elapsed(&self, time_ms: u64) -> Option<Duration> {
        let is_known = (1..=self.now_ms + REPORT_DELAY_MS).contains(&time_ms);
        is_known.then(|| Duration::from_millis(self.now_ms.saturating_sub(time_ms)))
    }
}

/// The kinds of message that carry data, in the protocols that also have probes. A PUBLISH need
/// not be answered.
const DELIVERIES: [&str; 4] = ["POST", "PUT", "PATCH", "C-STORE"];

/// How DICOM's servers reject a sender that they do not know: for its calling AE title, without a
/// reason, or as not authorized.
const UNKNOWN_SENDER: [Rejection; 3] = [
    Rejection::DicomAssociation(1, 3),
    Rejection::DicomAssociation(1, 1),
    Rejection::DicomStatus(0x0124),
];
