//! The logs of the generated hospital's gateways: their history, and then what happens now.

use std::ops::Range;
use std::time::Duration;

use collector_api::refusal::RefusalReason;
use collector_api::v1::record::Event;
use collector_api::v1::{self, Activity, ConversationCounter, ConversationSeen};
use common::time::{DAY_MS, HOUR_MS, MINUTE_MS};
use testkit::random::generator_for;

use super::catalogue::Service;
use super::devices::{Case, Device};
use super::gateway::SimulatedGateway;

/// A record that is due at a time, with its device.
type Scheduled = (u64, String, Event);

/// Logs and sends the history of an edge. What is older than 30 days is counted once a day.
pub(super) async fn of_edge(
    gateway: &mut SimulatedGateway,
    devices: &[Device],
    period_ms: Range<u64>,
) {
    let now_ms = period_ms.end;
    let mut scheduled = vec![started(period_ms.start)];
    scheduled.extend(
        devices
            .iter()
            .flat_map(|device| edge_events(device, now_ms)),
    );
    scheduled.extend(unknown_sources(devices, now_ms));
    scheduled.sort_by_key(|(time_ms, ..)| *time_ms);
    let mut scheduled = scheduled.into_iter().peekable();
    let mut start_ms = period_ms.start;
    while start_ms < now_ms {
        let step_ms = if now_ms - start_ms > 31 * DAY_MS {
            DAY_MS
        } else {
            HOUR_MS
        };
        let end_ms = (start_ms - start_ms % step_ms + step_ms).min(now_ms);
        while let Some((time_ms, device_id, event)) = scheduled.next_if(|it| it.0 <= end_ms) {
            gateway.log(time_ms, &device_id, event);
        }
        log_counters(gateway, devices, start_ms..end_ms);
        if gateway.has_full_report() {
            let more = (now_ms - end_ms) / HOUR_MS + 1;
            gateway
                .send_while(more, SimulatedGateway::has_full_report)
                .await;
        }
        start_ms = end_ms;
    }
    gateway.send_all().await;
}

/// Logs and sends the history of a core.
pub(super) async fn of_core(
    gateway: &mut SimulatedGateway,
    devices: &[Device],
    period_ms: Range<u64>,
) {
    let mut scheduled = vec![started(period_ms.start)];
    for device in devices {
        for service in device
            .services()
            .filter(|service| service.core == gateway.id)
        {
            let seen = ConversationSeen {
                conversation: device.conversation(service),
                address: service.upstream.to_owned(),
                tls: service.tls.to_owned(),
                ..ConversationSeen::default()
            };
            scheduled.push((
                device.period_ms.start,
                device.id.clone(),
                Event::Conversation(seen),
            ));
            if device.index % 2003 == 1 && service.name == "pacs" {
                let reason = "queue-full".to_owned();
                let bytes = 48_000_000;
                let gap = Event::ArchiveGap(v1::ArchiveGap { reason, bytes });
                scheduled.push((period_ms.end - 30 * HOUR_MS, device.id.clone(), gap));
            }
        }
    }
    scheduled.sort_by_key(|(time_ms, ..)| *time_ms);
    for (time_ms, device_id, event) in scheduled {
        gateway.log(time_ms, &device_id, event);
    }
    gateway.send_all().await;
}

/// Reports as often as a real gateway does, for ever. A core has no devices here.
pub(super) async fn live(mut gateway: SimulatedGateway, devices: Vec<Device>, mut counted_ms: u64) {
    // Real gateways have started at different times, so their minutes differ.
    let offset_ms = gateway.random.u64(..MINUTE_MS);
    let mut due_ms = (counted_ms + MINUTE_MS).max(sys::clock::wall_ms() + offset_ms);
    loop {
        let now_ms = sys::clock::wall_ms();
        if now_ms >= due_ms {
            log_counters(&mut gateway, &devices, counted_ms..now_ms);
            (counted_ms, due_ms) = (now_ms, now_ms + MINUTE_MS);
        }
        let active = devices.iter().filter(|device| device.is_active(now_ms));
        let activity = active.flat_map(|device| {
            device.services().map(|service| Activity {
                kinds: Vec::new(),
                conversation: device.conversation(service),
                age_ms: generator_for((&device.id, service.name)).u64(..2_000),
                answers: Some(v1::AnswerAges {
                    accepted_age_ms: Some(0),
                    delivered_age_ms: Some(0),
                    opened_age_ms: Some(0),
                    ..v1::AnswerAges::default()
                }),
            })
        });
        // What fails is repeated in the next round.
        drop(gateway.report(0, activity.collect()).await);
        if gateway.client.is_renewal_due() {
            drop(gateway.client.renew_certificate().await);
        }
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
}

fn started(time_ms: u64) -> Scheduled {
    let started = v1::GatewayStarted {
        version: common::version::VERSION.to_owned(),
        after_crash: false,
    };
    (time_ms, String::new(), Event::Started(started))
}

fn edge_events(device: &Device, now_ms: u64) -> Vec<Scheduled> {
    let first_ms = device.period_ms.start;
    let model = device.model;
    let facts = |version| {
        Event::Facts(v1::FactsSeen {
            facts: device.facts(version),
        })
    };
    let conversation = |service: &Service, plaintext_fallback| {
        let mut routes = (0..2).filter_map(|position| device.route(position));
        let route = routes.find(|route| route.service == service.name);
        Event::Conversation(ConversationSeen {
            conversation: device.conversation(service),
            address: device.address(),
            tls: model.tls.to_owned(),
            plaintext_fallback,
            message_kinds: service
                .message_kinds
                .iter()
                .map(ToString::to_string)
                .collect(),
            server_facts: Vec::new(),
            passwords: Vec::new(),
            audited_rules: String::new(),
            listen: route.map(|it| it.listen.to_string()).unwrap_or_default(),
        })
    };
    let mut events: Vec<_> = device
        .services()
        .map(|it| (first_ms, conversation(it, false)))
        .collect();
    events.push((first_ms, facts(model.versions[0])));
    events.push((
        first_ms,
        certificate(device, "tunnel", now_ms + 20 * HOUR_MS),
    ));
    if model.tls != "none" {
        let days = 90 + device.index as u64 % 600;
        events.push((
            first_ms,
            certificate(device, "device", now_ms + days * DAY_MS),
        ));
    }
    match device.case {
        Case::Updated => {
            let age_ms = ((1 + device.index as u64 % 40) * DAY_MS).min((now_ms - first_ms) / 2);
            events.push((now_ms - age_ms, facts(model.versions[1])));
        }
        Case::Plaintext => {
            let main = device.services().take(1);
            events.extend(main.map(|it| (now_ms - 20 * MINUTE_MS, conversation(it, true))));
        }
        Case::Refused => {
            let times_ms = [31, 19, 6].map(|minutes| now_ms - minutes * MINUTE_MS);
            events.extend(times_ms.map(|time_ms| (time_ms, refused(device, time_ms))));
        }
        Case::Usual | Case::New | Case::Silent | Case::Duplicate => {}
    }
    let scheduled = |(time_ms, event)| (time_ms, device.id.clone(), event);
    events.into_iter().map(scheduled).collect()
}

fn certificate(device: &Device, usage: &str, not_after_ms: u64) -> Event {
    let mut random = generator_for((&device.id, usage, not_after_ms));
    Event::Certificate(v1::CertificateSeen {
        usage: usage.to_owned(),
        subject: match usage {
            "tunnel" => format!("spiffe://ward.local/device/{}", device.id),
            _ => format!("CN={}", device.id),
        },
        sha256: hex::encode([(); 32].map(|()| random.u8(..))),
        not_after_ms,
    })
}

fn refused(device: &Device, time_ms: u64) -> Event {
    let route = device.route(0).expect("each model has a service");
    Event::Refused(v1::Refused {
        reason: RefusalReason::SourceNotPermitted.to_string(),
        count: 1,
        first_ms: time_ms,
        source: "10.3.0.88".to_owned(),
        listen: route.listen.to_string(),
        service: route.service,
        permitted: route.from,
        detail: String::new(),
        source_mac: device.mac(),
    })
}

/// Pumps that nobody has enrolled try the listener of their siblings.
fn unknown_sources(devices: &[Device], now_ms: u64) -> impl Iterator<Item = Scheduled> {
    let siblings = devices.iter().filter(|device| device.index % 401 == 8);
    siblings.filter_map(move |device| {
        let number = 9 + device.index / 401;
        let high = number / 256;
        let low = number % 256;
        let refused = v1::Refused {
            reason: RefusalReason::SourceNotPermitted.to_string(),
            count: 14,
            first_ms: now_ms - 90 * MINUTE_MS,
            source: format!("10.7.{high}.{low}"),
            listen: device.route(0)?.listen.to_string(),
            source_mac: format!("00:03:b1:7e:{high:02x}:{low:02x}"),
            ..v1::Refused::default()
        };
        Some((
            now_ms - 2 * MINUTE_MS,
            String::new(),
            Event::Refused(refused),
        ))
    })
}

/// Logs the traffic of a period, as that of the hour in which it begins.
fn log_counters(gateway: &mut SimulatedGateway, devices: &[Device], period_ms: Range<u64>) {
    let hours = period_ms.start / HOUR_MS..period_ms.end.div_ceil(HOUR_MS);
    let mut counters = Vec::new();
    for device in devices {
        let mut active_ms = 0;
        let mut last_ms = 0;
        for hour in hours
            .clone()
            .filter(|hour| device.model.rhythm.is_active(*hour))
        {
            let start_ms = (hour * HOUR_MS)
                .max(period_ms.start)
                .max(device.period_ms.start);
            let end_ms = ((hour + 1) * HOUR_MS)
                .min(period_ms.end)
                .min(device.period_ms.end);
            if start_ms < end_ms {
                (active_ms, last_ms) = (active_ms + end_ms - start_ms, end_ms - 1);
            }
        }
        for service in device.services().filter(|_| active_ms != 0) {
            let bytes = service.bytes / 100 * gateway.random.u64(70..130) * active_ms / HOUR_MS + 1;
            counters.push(ConversationCounter {
                conversation: device.conversation(service),
                flows: service.flows * active_ms / HOUR_MS,
                bytes_sent: bytes,
                bytes_received: bytes / 40,
                last_ms,
            });
        }
    }
    let mut counters = counters.into_iter().peekable();
    while counters.peek().is_some() {
        let record = v1::Counters {
            hour_ms: hours.start * HOUR_MS,
            conversations: counters.by_ref().take(1_000).collect(),
        };
        gateway.log(period_ms.end, "", Event::Counters(record));
    }
}
