//! The rows of devices, with their conversations, facts and certificates.

use std::collections::BTreeMap;

use collector_api::v1::{CertificateSeen, ObservedCertificate, ObservedDevice, ObservedFact};
use prost::Message;
use rusqlite::{Row, Transaction, named_params};

use super::sql::{from_json, int, json, message, uint};
use crate::model::{ActiveHours, Changes, Conversation, Device};

pub(super) fn load(transaction: &Transaction<'_>) -> rusqlite::Result<BTreeMap<String, Device>> {
    let mut select = transaction.prepare(SELECT_DEVICES)?;
    let rows = select.query_map([], |row| Ok((row.get("device_id")?, read_device(row)?)))?;
    let mut devices = rows.collect::<rusqlite::Result<BTreeMap<String, Device>>>()?;
    let details: [(&str, AddRow); 3] = [
        (SELECT_CONVERSATIONS, add_conversation),
        (SELECT_FACTS, add_fact),
        (SELECT_CERTIFICATES, add_certificate),
    ];
    for (select, add) in details {
        let mut select = transaction.prepare(select)?;
        let mut rows = select.query([])?;
        while let Some(row) = rows.next()? {
            if let Some(device) = devices.get_mut(&row.get::<_, String>("device_id")?) {
                add(device, row)?;
            }
        }
    }
    Ok(devices)
}

/// Writes the devices that have changed, and deletes those that were removed.
pub(super) fn save(transaction: &Transaction<'_>, changes: &Changes) -> rusqlite::Result<()> {
    for id in changes.details.iter().chain(&changes.removed_devices) {
        for delete in [
            "DELETE FROM devices WHERE device_id = ?",
            "DELETE FROM conversations WHERE device_id = ?",
            "DELETE FROM facts WHERE device_id = ?",
            "DELETE FROM certificates WHERE device_id = ?",
        ] {
            transaction.prepare_cached(delete)?.execute([id])?;
        }
    }
    for (id, device) in &changes.devices {
        save_device(transaction, id, device)?;
        for conversation in &device.conversations {
            save_conversation(transaction, id, conversation)?;
        }
        if changes.details.contains(id) {
            save_facts(transaction, id, &device.facts)?;
            save_certificates(transaction, id, &device.certificates)?;
        }
    }
    Ok(())
}

type AddRow = fn(&mut Device, &Row<'_>) -> rusqlite::Result<()>;

fn read_device(row: &Row<'_>) -> rusqlite::Result<Device> {
    let active_hours: Vec<u8> = row.get("active_hours")?;
    let with_alarms: Option<ObservedDevice> = message(row, "alarms")?;
    Ok(Device {
        first_seen_ms: uint(row, "first_seen_ms")?,
        last_seen_ms: uint(row, "last_seen_ms")?,
        gateway: row.get("gateway")?,
        active_hours: ActiveHours::from_stored(uint(row, "latest_hour")?, &active_hours),
        silent_since_ms: uint(row, "silent_since_ms")?,
        last_refusal: message(row, "last_refusal")?.map(Box::new),
        last_archive_gap_ms: uint(row, "last_archive_gap_ms")?,
        alarms: with_alarms.map(|it| it.alarms).unwrap_or_default(),
        ..Device::default()
    })
}

fn save_device(transaction: &Transaction<'_>, id: &str, device: &Device) -> rusqlite::Result<()> {
    let (latest_hour, active_hours) = device.active_hours.to_stored();
    let with_alarms = ObservedDevice {
        alarms: device.alarms.clone(),
        ..ObservedDevice::default()
    };
    let mut replace = transaction.prepare_cached(
        "REPLACE INTO devices
             (device_id, first_seen_ms, last_seen_ms, gateway, latest_hour, active_hours,
              silent_since_ms, last_refusal, last_archive_gap_ms, alarms)
         VALUES
             (:device_id, :first_seen_ms, :last_seen_ms, :gateway, :latest_hour, :active_hours,
              :silent_since_ms, :last_refusal, :last_archive_gap_ms, :alarms)",
    )?;
    replace.execute(named_params! {
        ":device_id": id,
        ":first_seen_ms": int(device.first_seen_ms),
        ":last_seen_ms": int(device.last_seen_ms),
        ":gateway": device.gateway,
        ":latest_hour": int(latest_hour),
        ":active_hours": active_hours,
        ":silent_since_ms": int(device.silent_since_ms),
        ":last_refusal": device.last_refusal.as_ref().map(|it| it.encode_to_vec()),
        ":last_archive_gap_ms": int(device.last_archive_gap_ms),
        ":alarms": with_alarms.encode_to_vec(),
    })?;
    Ok(())
}

fn add_conversation(device: &mut Device, row: &Row<'_>) -> rusqlite::Result<()> {
    device.conversations.push(Conversation {
        number: uint(row, "number")?,
        service: row.get("service")?,
        protocol: row.get("protocol")?,
        reverse: row.get("reverse")?,
        first_seen_ms: uint(row, "first_seen_ms")?,
        last_seen_ms: uint(row, "last_seen_ms")?,
        edge: row.get("edge")?,
        core: row.get("core")?,
        server: row.get("server")?,
        device_tls: row.get("device_tls")?,
        server_tls: row.get("server_tls")?,
        plaintext_fallback: row.get("plaintext_fallback")?,
        message_kinds: from_json(row, "message_kinds")?,
        server_facts: from_json(row, "server_facts")?,
        listen: row.get("listen")?,
        passwords: from_json(row, "passwords")?,
        answers: message(row, "answers")?,
        audit: message(row, "audit")?.map(Box::new),
        kinds_first_seen_ms: from_json(row, "kinds_first_seen_ms")?,
        other_audit: None,
        volume_limits: None,
        later_volume: None,
        recent: Vec::new(),
    });
    Ok(())
}

fn save_conversation(
    transaction: &Transaction<'_>,
    device_id: &str,
    conversation: &Conversation,
) -> rusqlite::Result<()> {
    let mut replace = transaction.prepare_cached(
        "REPLACE INTO conversations
             (device_id, number, service, protocol, reverse, first_seen_ms, last_seen_ms, edge,
              core, server, device_tls, server_tls, plaintext_fallback, message_kinds,
              server_facts, listen, passwords, answers, audit, kinds_first_seen_ms)
         VALUES
             (:device_id, :number, :service, :protocol, :reverse, :first_seen_ms, :last_seen_ms,
              :edge, :core, :server, :device_tls, :server_tls, :plaintext_fallback,
              :message_kinds, :server_facts, :listen, :passwords, :answers, :audit,
              :kinds_first_seen_ms)",
    )?;
    replace.execute(named_params! {
        ":device_id": device_id,
        ":number": int(conversation.number),
        ":service": conversation.service,
        ":protocol": conversation.protocol,
        ":reverse": conversation.reverse,
        ":first_seen_ms": int(conversation.first_seen_ms),
        ":last_seen_ms": int(conversation.last_seen_ms),
        ":edge": conversation.edge,
        ":core": conversation.core,
        ":server": conversation.server,
        ":device_tls": conversation.device_tls,
        ":server_tls": conversation.server_tls,
        ":plaintext_fallback": conversation.plaintext_fallback,
        ":message_kinds": json(&conversation.message_kinds)?,
        ":server_facts": json(&conversation.server_facts)?,
        ":listen": conversation.listen,
        ":passwords": json(&conversation.passwords)?,
        ":answers": conversation.answers.as_ref().map(Message::encode_to_vec),
        ":audit": conversation.audit.as_deref().map(Message::encode_to_vec),
        ":kinds_first_seen_ms": json(&conversation.kinds_first_seen_ms)?,
    })?;
    Ok(())
}

fn add_fact(device: &mut Device, row: &Row<'_>) -> rusqlite::Result<()> {
    device.facts.push(ObservedFact {
        name: row.get("name")?,
        value: row.get("value")?,
        source: row.get("source")?,
        first_seen_ms: uint(row, "first_seen_ms")?,
        last_seen_ms: uint(row, "last_seen_ms")?,
    });
    Ok(())
}

fn save_facts(
    transaction: &Transaction<'_>,
    device_id: &str,
    facts: &[ObservedFact],
) -> rusqlite::Result<()> {
    let mut insert = transaction.prepare_cached(
        "INSERT INTO facts
             (device_id, name, position, value, source, first_seen_ms, last_seen_ms)
         VALUES
             (:device_id, :name, :position, :value, :source, :first_seen_ms, :last_seen_ms)",
    )?;
    let by_name = facts.chunk_by(|one, next| one.name == next.name);
    for (position, fact) in by_name.flat_map(|values| (0_i64..).zip(values)) {
        insert.execute(named_params! {
            ":device_id": device_id,
            ":name": fact.name,
            ":position": position,
            ":value": fact.value,
            ":source": fact.source,
            ":first_seen_ms": int(fact.first_seen_ms),
            ":last_seen_ms": int(fact.last_seen_ms),
        })?;
    }
    Ok(())
}

fn add_certificate(device: &mut Device, row: &Row<'_>) -> rusqlite::Result<()> {
    device.certificates.push(ObservedCertificate {
        certificate: Some(CertificateSeen {
            usage: row.get("usage")?,
            subject: row.get("subject")?,
            sha256: row.get("sha256")?,
            not_after_ms: uint(row, "not_after_ms")?,
        }),
        source: row.get("source")?,
        last_seen_ms: uint(row, "last_seen_ms")?,
    });
    Ok(())
}

fn save_certificates(
    transaction: &Transaction<'_>,
    device_id: &str,
    certificates: &[ObservedCertificate],
) -> rusqlite::Result<()> {
    let mut insert = transaction.prepare_cached(
        "INSERT INTO certificates
             (device_id, position, usage, subject, sha256, not_after_ms, source, last_seen_ms)
         VALUES
             (:device_id, :position, :usage, :subject, :sha256, :not_after_ms, :source,
              :last_seen_ms)",
    )?;
    for (position, observed) in (0_i64..).zip(certificates) {
        let Some(certificate) = &observed.certificate else {
            continue;
        };
        insert.execute(named_params! {
            ":device_id": device_id,
            ":position": position,
            ":usage": certificate.usage,
            ":subject": certificate.subject,
            ":sha256": certificate.sha256,
            ":not_after_ms": int(certificate.not_after_ms),
            ":source": observed.source,
            ":last_seen_ms": int(observed.last_seen_ms),
        })?;
    }
    Ok(())
}

const SELECT_DEVICES: &str = "
    SELECT device_id, first_seen_ms, last_seen_ms, gateway, latest_hour, active_hours,
           silent_since_ms, last_refusal, last_archive_gap_ms, alarms
    FROM devices";
const SELECT_CONVERSATIONS: &str = "
    SELECT device_id, number, service, protocol, reverse, first_seen_ms, last_seen_ms, edge,
           core, server, device_tls, server_tls, plaintext_fallback, message_kinds, server_facts,
           listen, passwords, answers, audit, kinds_first_seen_ms
    FROM conversations ORDER BY device_id, number";
const SELECT_FACTS: &str = "
    SELECT device_id, name, value, source, first_seen_ms, last_seen_ms
    FROM facts ORDER BY device_id, name, position";
const SELECT_CERTIFICATES: &str = "
    SELECT device_id, usage, subject, sha256, not_after_ms, source, last_seen_ms
    FROM certificates ORDER BY device_id, position";
