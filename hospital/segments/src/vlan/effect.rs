//! What has become of a containment order, or of its release, at the switch.
//!
//! An acknowledgement of the switch means *requested*. Only a new session in the right VLAN means
//! *quarantined* or *released*, and only while all RADIUS hosts give the same answer.

use collector_api::v1::{RadiusHost, RadiusOrder, SwitchSession};
use common::text::first_of;
use kms_client::documents::RadiusSettings;
use kms_client::model::{ContainLevel, Containment};
use serde::Serialize;

use super::sessions::describe_port;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SwitchEffect {
    pub state: SwitchState,
    /// For people.
    pub message: String,
    /// Whether all RADIUS hosts give the new answer, and no switch has a session to end.
    #[serde(skip)]
    pub is_unplugged: bool,
    /// Whether the device is spared from the quarantine.
    #[serde(skip)]
    pub is_left_out: bool,
    /// Whether the device may be in the quarantine VLAN, although Ward should have moved it out.
    #[serde(skip)]
    pub may_be_stuck: bool,
}

/// The worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SwitchState {
    /// A RADIUS host is still working on it.
    Pending,
    /// The device is left out, or a server or switch refuses.
    NotApplied,
    /// A switch, a RADIUS host or the collector does not answer, or the device was not found.
    Unknown,
    /// A switch has acknowledged the request to end the session.
    Requested,
    /// A new session is in the quarantine VLAN.
    Quarantined,
    /// A new session is in another VLAN.
    Released,
}

impl SwitchEffect {
    fn pending(clause: impl std::fmt::Display) -> Self {
        Self::new(SwitchState::Pending, format!("pending: {clause}"))
    }

    fn new(state: SwitchState, message: impl Into<String>) -> Self {
        Self {
            state,
            message: message.into(),
            is_unplugged: false,
            is_left_out: false,
            may_be_stuck: false,
        }
    }

    fn of_failed_release(self) -> Self {
        Self {
            message: format!("{}. It may still be in the quarantine VLAN", self.message),
            may_be_stuck: true,
            ..self
        }
    }
}

/// `reports` is `None` if no collector answers. Returns `None` if the order is none for switches.
#[must_use]
pub fn switch_effect(
    settings: &RadiusSettings,
    reports: Option<&[RadiusHost]>,
    device_id: &str,
    order: &Containment,
) -> Option<SwitchEffect> {
    let mut effect = of_order(settings, reports, device_id, order)?;

    if order.level < ContainLevel::Isolate {
        let has_failed = effect.state < SwitchState::Requested && !effect.is_unplugged;
        if has_failed && !settings.hosts.is_empty() {
            effect = effect.of_failed_release();
        }
    } else if let Some(clause) = stuck_address(reports.unwrap_or_default(), device_id) {
        effect.message = format!("{}. {clause}", effect.message);
    }
    Some(effect)
}

/// What can be said of an order while the cluster does not say whether it has a quarantine VLAN.
#[must_use]
pub fn unread_switch_effect(order: &Containment) -> Option<SwitchEffect> {
    let effect = SwitchEffect::new(SwitchState::Unknown, NO_SETTINGS);

    if order.level >= ContainLevel::Isolate {
        return Some(effect);
    }
    may_concern_switches(order).then(|| effect.of_failed_release())
}

/// A device's first order has replaced no isolation.
#[must_use]
pub fn may_concern_switches(order: &Containment) -> bool {
    order.level >= ContainLevel::Isolate || order.epoch > 1
}

fn of_order(
    settings: &RadiusSettings,
    reports: Option<&[RadiusHost]>,
    device_id: &str,
    order: &Containment,
) -> Option<SwitchEffect> {
    let is_release = order.level < ContainLevel::Isolate;
    let effect = |state, message: &str| Some(SwitchEffect::new(state, message));

    // A device may still be in the quarantine VLAN after that was switched off.
    if settings.quarantine_vlan == 0 && !(is_release && is_listed(reports, device_id)) {
        let is_expected = !is_release && !settings.hosts.is_empty();
        return effect(SwitchState::NotApplied, NO_QUARANTINE_VLAN).filter(|_| is_expected);
    }

    if !may_concern_switches(order) {
        return None;
    }
    if settings.hosts.is_empty() {
        let message = if is_release { CSV_RELEASE } else { CSV_ORDER };
        return effect(SwitchState::NotApplied, message);
    }
    let Some(reports) = reports else {
        return effect(SwitchState::Unknown, "not known: no collector answers");
    };

    let mut reporting = Vec::new();
    let mut silent = Vec::new();
    for id in &settings.hosts {
        match reports.iter().find(|host| host.id == *id && host.reporting) {
            Some(host) => reporting.push(host),
            None => silent.push(id),
        }
    }

    let known = of_hosts(&reporting, device_id, order.epoch, is_release);
    with_silent_hosts(known, &silent)
}

/// As [`switch_effect`], long after the order: a release counts while a host still lists it.
#[must_use]
pub fn lasting_switch_effect(
    settings: &RadiusSettings,
    reports: Option<&[RadiusHost]>,
    device_id: &str,
    order: &Containment,
) -> Option<SwitchEffect> {
    let matters = order.level >= ContainLevel::Isolate || is_listed(reports, device_id);

    switch_effect(settings, reports, device_id, order).filter(|_| matters)
}

/// Whether a session shows that the device is where the order wants it.
#[must_use]
pub fn has_arrived(order: &RadiusOrder, session: &SwitchSession) -> bool {
    let is_in_quarantine = session.vlan == order.vlan;

    !session.has_ended && session.vlan != 0 && is_in_quarantine != order.is_release
}

fn is_listed(reports: Option<&[RadiusHost]>, device_id: &str) -> bool {
    let mut orders = reports.into_iter().flatten().flat_map(|host| &host.orders);
    orders.any(|order| order.device_id == device_id)
}

/// The quarantine of an isolated device's address ends when life support joins its port, or when
/// the address is corrected. Returns a sentence if the switch has not followed.
fn stuck_address(hosts: &[RadiusHost], device_id: &str) -> Option<String> {
    let mut releases = Vec::new();
    for host in hosts {
        let own = host.orders.iter().filter(|it| it.device_id == device_id);
        releases.extend(own.filter(|it| it.is_release).map(|order| (host, order)));
    }

    by_mac(&mut releases).find_map(|(mac, effect)| {
        let has_failed = matches!(effect.state, SwitchState::NotApplied | SwitchState::Unknown);

        (has_failed && !effect.is_unplugged).then(|| {
            let why = effect.message;
            format!("{mac} is to leave the quarantine VLAN, and may still be there ({why})")
        })
    })
}

fn with_silent_hosts(known: Option<SwitchEffect>, silent: &[&String]) -> Option<SwitchEffect> {
    if silent.is_empty() {
        return known;
    }

    let ids = first_of(silent, NAMES_SHOWN);
    let gap = format!("{ids} does not report, and may give the former answer");
    Some(match known {
        Some(known) if known.state <= SwitchState::Unknown => {
            SwitchEffect::new(known.state, format!("{}; {gap}", known.message))
        }
        Some(known) => {
            let message = format!("not known: {gap}; otherwise {}", known.message);
            SwitchEffect::new(SwitchState::Unknown, message)
        }
        None => SwitchEffect::new(SwitchState::Unknown, format!("not known: {gap}")),
    })
}

fn of_hosts(
    hosts: &[&RadiusHost],
    device_id: &str,
    epoch: u64,
    is_release: bool,
) -> Option<SwitchEffect> {
    let mut orders = Vec::new();

    for host in hosts {
        let own = Vec::from_iter(host.orders.iter().filter(|it| it.device_id == device_id));
        let is_current = |it: &&RadiusOrder| it.epoch == epoch && it.is_release == is_release;

        // An isolated device may have releases too, of addresses that it no longer has.
        let has_missed = if is_release {
            !own.iter().all(is_current)
        } else {
            !own.iter().any(is_current)
        };
        if has_missed {
            return Some(pending(host));
        }
        orders.extend(own.into_iter().filter(is_current).map(|it| (*host, it)));
    }

    // A second interface that is not plugged in does not hide what became of the first.
    let effects = by_mac(&mut orders).map(|(_, effect)| effect);
    effects.min_by_key(|effect| (effect.is_unplugged, effect.state))
}

/// Each address of `orders`, with its effect.
fn by_mac<'a>(
    orders: &mut [(&'a RadiusHost, &'a RadiusOrder)],
) -> impl Iterator<Item = (&'a str, SwitchEffect)> {
    orders.sort_by_key(|(_, order)| &order.mac);

    let chunks = orders.chunk_by(|(_, one), (_, next)| one.mac == next.mac);
    chunks.map(|orders| (orders[0].1.mac.as_str(), of_mac(orders)))
}

/// `orders` has what each host reports of one address, and is not empty.
fn of_mac(orders: &[(&RadiusHost, &RadiusOrder)]) -> SwitchEffect {
    let is_spared = orders.iter().any(|(_, order)| !order.left_out.is_empty());
    if let Some((host, _)) = orders
        .iter()
        .find(|(_, order)| is_spared && order.left_out.is_empty())
    {
        let message = format!(
            "{} gives it the quarantine VLAN, and another host does not",
            host.id
        );
        return SwitchEffect::pending(message);
    }

    for (host, order) in orders {
        if !order.left_out.is_empty() {
            let message = format!("not quarantined: {}", order.left_out);
            return SwitchEffect {
                is_left_out: true,
                ..SwitchEffect::new(SwitchState::NotApplied, message)
            };
        }
        if !order.wrong_answer.is_empty() {
            let message = format!(
                "not moved: FreeRADIUS on {} {}",
                host.id, order.wrong_answer
            );
            return SwitchEffect::new(SwitchState::NotApplied, message);
        }
    }
    if let Some((host, _)) = orders.iter().find(|(_, order)| !order.is_answered) {
        return pending(host);
    }

    let order = orders[0].1;
    let sessions = orders
        .iter()
        .filter_map(|(_, order)| order.session.as_ref());
    let session = sessions.max_by_key(|session| (session.seen_ms, !session.has_ended));

    match session {
        Some(session) if has_arrived(order, session) => arrived(order, session),
        Some(_) | None => of_requests(orders, session.filter(|it| !it.has_ended)),
    }
}

fn arrived(order: &RadiusOrder, session: &SwitchSession) -> SwitchEffect {
    let position = format!("in VLAN {} at {}", session.vlan, describe_port(session));

    if order.is_release {
        SwitchEffect::new(SwitchState::Released, format!("released: it is {position}"))
    } else {
        SwitchEffect::new(
            SwitchState::Quarantined,
            format!("quarantined: it is {position}"),
        )
    }
}

fn of_requests(
    orders: &[(&RadiusHost, &RadiusOrder)],
    session: Option<&SwitchSession>,
) -> SwitchEffect {
    let first = |list: fn(&RadiusOrder) -> &Vec<String>| {
        let mut lists = orders.iter().map(|(_, order)| list(order));
        lists
            .find(|list| !list.is_empty())
            .map(|list| list.join(", "))
    };
    let acknowledged = first(|order| &order.acknowledged);

    if acknowledged.is_none() && orders.iter().any(|(_, order)| order.untried > 0) {
        return SwitchEffect::pending("a switch has not answered yet");
    }
    if let Some(refusal) = first(|order| &order.refused).filter(|_| acknowledged.is_none()) {
        return SwitchEffect::new(SwitchState::NotApplied, format!("not moved: {refusal}"));
    }
    if let Some(session) = session.filter(|session| session.vlan != 0) {
        let port = describe_port(session);
        let message = format!("not moved: it is still in VLAN {} at {port}", session.vlan);
        return SwitchEffect::new(SwitchState::NotApplied, message);
    }

    if let Some(switches) = acknowledged {
        let rest = match session {
            Some(_) => {
                "its accounting does not state the VLAN of the new one; check the port, since a \
                        login by 802.1X gets no VLAN from Ward"
            }
            None => "no new one was seen yet",
        };
        let message = format!("requested: {switches} has agreed to end its session, and {rest}");
        return SwitchEffect::new(SwitchState::Requested, message);
    }
    if let Some(switches) = first(|order| &order.silent) {
        let message = format!(
            "not known: {switches} does not answer, or has another secret; Ward tries again"
        );
        return SwitchEffect::new(SwitchState::Unknown, message);
    }
    if orders.iter().all(|(host, _)| host.switches == 0) {
        return SwitchEffect::new(SwitchState::NotApplied, NO_SWITCH);
    }

    SwitchEffect {
        is_unplugged: session.is_none(),
        ..SwitchEffect::new(SwitchState::Unknown, NO_SESSION)
    }
}

fn pending(host: &RadiusHost) -> SwitchEffect {
    let message = match host.error.as_str() {
        "" => format!("{} does not give the new answer yet", host.id),
        error => format!("{} does not give the new answer: {error}", host.id),
    };

    SwitchEffect::pending(message)
}

const NO_QUARANTINE_VLAN: &str = "not quarantined: no VLAN is set with `ward vlan quarantine`";
const NO_SETTINGS: &str = "not known: the cluster did not say whether there is a quarantine VLAN";
const CSV_ORDER: &str = "the switch was not told: load `ward vlan export` into your RADIUS server, \
                         and end the device's session there";
const CSV_RELEASE: &str = "the switch was not told: if the device is in quarantine, load `ward vlan \
                           export` into your RADIUS server, and end its session there";
const NO_SWITCH: &str = "the switch was not told, since no RADIUS host has a [[switch]] in its \
                         ward.toml; the device moves at its next authentication";
const NO_SESSION: &str = "not known: no declared switch finds a session of its MAC address; the \
                          device moves at its next authentication";

const NAMES_SHOWN: usize = 3;

#[cfg(test)]
mod tests {
    use super::SwitchState::{NotApplied, Pending, Quarantined, Released, Requested, Unknown};
    use super::*;

    /// A host whose FreeRADIUS gives the answer, and whose switch has no session of the device.
    fn host(id: &str, change: impl FnOnce(&mut RadiusOrder)) -> RadiusHost {
        let mut order = RadiusOrder {
            device_id: "pc".to_owned(),
            epoch: 2,
            vlan: 666,
            is_answered: true,
            ..RadiusOrder::default()
        };
        change(&mut order);

        RadiusHost {
            id: id.to_owned(),
            reporting: true,
            switches: 1,
            orders: vec![order],
            ..RadiusHost::default()
        }
    }

    fn acknowledged_in(vlan: u32) -> impl Fn(&mut RadiusOrder) {
        move |order| {
            order.acknowledged = vec!["icu-1".to_owned()];
            order.session = Some(SwitchSession {
                vlan,
                ..SwitchSession::default()
            });
        }
    }

    fn state(level: ContainLevel, ids: &[&str], reports: &[RadiusHost]) -> Option<SwitchState> {
        let settings = RadiusSettings {
            quarantine_vlan: 666,
            hosts: ids.iter().map(|id| (*id).to_owned()).collect(),
            ..RadiusSettings::default()
        };

        switch_effect(&settings, Some(reports), "pc", &order(level)).map(|effect| effect.state)
    }

    fn order(level: ContainLevel) -> Containment {
        Containment {
            level,
            epoch: 2,
            ..Containment::default()
        }
    }

    fn of_isolation(change: impl FnOnce(&mut RadiusOrder)) -> SwitchState {
        state(ContainLevel::Isolate, &["a"], &[host("a", change)]).unwrap()
    }

    #[test]
    fn only_a_new_session_in_the_vlan_means_quarantined() {
        let switch = || vec!["icu-1".to_owned()];

        assert_eq!(of_isolation(acknowledged_in(666)), Quarantined);
        assert_eq!(of_isolation(acknowledged_in(0)), Requested);
        assert_eq!(of_isolation(acknowledged_in(30)), NotApplied);
        assert_eq!(of_isolation(|it| it.acknowledged = switch()), Requested);
        assert_eq!(of_isolation(|it| it.refused = switch()), NotApplied);
        assert_eq!(of_isolation(|it| it.silent = switch()), Unknown);
        assert_eq!(of_isolation(|_| {}), Unknown);
        assert_eq!(of_isolation(|it| it.untried = 1), Pending);
        assert_eq!(of_isolation(|it| it.is_answered = false), Pending);
        assert_eq!(of_isolation(|it| it.epoch = 1), Pending);
    }

    #[test]
    fn each_registered_host_must_give_the_answer() {
        let first = host("a", acknowledged_in(666));
        let with_second =
            |second| state(ContainLevel::Isolate, &["a", "b"], &[first.clone(), second]);

        assert_eq!(with_second(host("b", |_| {})), Some(Quarantined));
        assert_eq!(
            with_second(host("b", |it| it.left_out = "x".to_owned())),
            Some(Pending)
        );
        assert_eq!(
            with_second(host("b", |it| it.is_answered = false)),
            Some(Pending)
        );
        assert_eq!(with_second(host("unregistered", |_| {})), Some(Unknown));
    }

    #[test]
    fn a_release_needs_a_session_outside_of_the_quarantine() {
        let of_release = |vlan| {
            let report = host("a", |order| {
                acknowledged_in(vlan)(order);
                order.is_release = true;
            });
            state(ContainLevel::None, &["a"], &[report])
        };

        assert_eq!(of_release(30), Some(Released));
        assert_eq!(of_release(666), Some(NotApplied));

        let unaware = host("a", |order| order.epoch = 1);
        assert_eq!(state(ContainLevel::None, &["a"], &[unaware]), Some(Pending));
        let of_another = host("a", |order| order.device_id = "other".to_owned());
        assert_eq!(state(ContainLevel::None, &["a"], &[of_another]), None);
    }

    #[test]
    fn a_quarantine_that_the_switch_has_not_ended_is_named() {
        let mut report = host("a", |order| {
            order.mac = "02:00:00:00:00:03".to_owned();
            order.is_release = true;
            order.refused = vec!["icu-1 refuses".to_owned()];
        });
        let effect = |report: &RadiusHost, quarantine_vlan, level| {
            let settings = RadiusSettings {
                quarantine_vlan,
                hosts: vec!["a".to_owned()],
                ..RadiusSettings::default()
            };
            let reports = std::slice::from_ref(report);
            switch_effect(&settings, Some(reports), "pc", &order(level)).unwrap()
        };
        let warning = "02:00:00:00:00:03 is to leave the quarantine VLAN, and may still be there";

        // The quarantine VLAN was switched off.
        assert!(effect(&report, 0, ContainLevel::None).may_be_stuck);
        assert!(
            effect(&report, 0, ContainLevel::Isolate)
                .message
                .contains(warning)
        );

        // Life support has joined its port.
        let spared = host("a", |order| order.left_out = "it shares a port".to_owned());
        report.orders.extend(spared.orders);
        assert!(
            effect(&report, 666, ContainLevel::Isolate)
                .message
                .contains(warning)
        );

        acknowledged_in(120)(&mut report.orders[0]);
        let message = effect(&report, 666, ContainLevel::Isolate).message;
        assert_eq!(message, "not quarantined: it shares a port");
    }

    #[test]
    fn without_the_settings_a_release_is_unknown() {
        let mut order = order(ContainLevel::None);
        assert!(unread_switch_effect(&order).unwrap().may_be_stuck);

        order.epoch = 1;
        assert_eq!(unread_switch_effect(&order), None);
    }

    #[test]
    fn without_a_host_the_switch_is_not_told() {
        assert_eq!(state(ContainLevel::Isolate, &[], &[]), Some(NotApplied));
    }
}
