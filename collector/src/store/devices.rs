//! The rows of devices, with their conversations, facts and certificates.

use std::collections::BTreeMap;

use collector_api::v1::{CertificateSeen, ObservedCertificate, ObservedFact};
use prost::Message;
use rusqlite::{Row, Transaction, params};

use super::sql::{from_json, int, json, message, uint};
use crate::model::{ActiveHours, Changes, Conversation, Device};

pub(super) fn load(transaction: &Transaction<'_>) -> rusqlite::Result<BTreeMap<String, Device>> {
    let mut select = transaction.prepare("SELECT * FROM devices")?;
    let rows = select.query_map([], |row| Ok((row.get(0)?, read_device(row)?)))?;
    let mut devices = rows.collect::<rusqlite::Result<BTreeMap<String, Device>>>()?;
    let details: [(&str, AddRow); 3] = [
        (
            "SELECT * FROM conversations ORDER BY 1, 2",
            add_conversation,
        ),
        ("SELECT * FROM facts ORDER BY 1, 2, 3", add_fact),
        ("SELECT * FROM certificates ORDER BY 1, 2", add_certificate),
    ];
    for (select, add) in details {
        let mut select = transaction.prepare(select)?;
        let mut rows = select.query([])?;
        while let Some(row) = rows.next()? {
            if let Some(device) = devices.get_mut(&row.get::<_, String>(0)?) {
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
    Ok(Device {
        first_seen_ms: uint(row, 1)?,
        last_seen_ms: uint(row, 2)?,
        gateway: row.get(3)?,
        active_hours: ActiveHours::from_stored(uint(row, 4)?, &row.get::<_, Vec<u8>>(5)?),
        silent_since_ms: uint(row, 6)?,
        last_refusal: message(row, 7)?.map(Box::new),
        last_archive_gap_ms: uint(row, 8)?,
        ..Device::default()
    })
}

fn save_device(transaction: &Transaction<'_>, id: &str, device: &Device) -> rusqlite::Result<()> {
    let (latest_hour, active_hours) = device.active_hours.to_stored();
    let replace = "REPLACE INTO devices VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)";
    transaction.prepare_cached(replace)?.execute(params![
        id,
        int(device.first_seen_ms),
        int(device.last_seen_ms),
        device.gateway,
        int(latest_hour),
        active_hours,
        int(device.silent_since_ms),
        device.last_refusal.as_ref().map(|it| it.encode_to_vec()),
        int(device.last_archive_gap_ms),
    ])?;
    Ok(())
}

fn add_conversation(device: &mut Device, row: &Row<'_>) -> rusqlite::Result<()> {
    device.conversations.push(Conversation {
        number: uint(row, 1)?,
        service: row.get(2)?,
        protocol: row.get(3)?,
        reverse: row.get(4)?,
        first_seen_ms: uint(row, 5)?,
        last_seen_ms: uint(row, 6)?,
        edge: row.get(7)?,
        core: row.get(8)?,
        server: row.get(9)?,
        device_tls: row.get(10)?,
        server_tls: row.get(11)?,
        plaintext_fallback: row.get(12)?,
        message_kinds: from_json(row, 13)?,
        server_facts: from_json(row, 14)?,
        listen: row.get(15)?,
        passwords: from_json(row, 16)?,
        answers: message(row, 17)?,
        recent: Vec::new(),
    });
    Ok(())
}

fn save_conversation(
    transaction: &Transaction<'_>,
    device_id: &str,
    conversation: &Conversation,
) -> rusqlite::Result<()> {
    let replace =
        "REPLACE INTO conversations VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
    transaction.prepare_cached(replace)?.execute(params![
        device_id,
        int(conversation.number),
        conversation.service,
        conversation.protocol,
        conversation.reverse,
        int(conversation.first_seen_ms),
        int(conversation.last_seen_ms),
        conversation.edge,
        conversation.core,
        conversation.server,
        conversation.device_tls,
        conversation.server_tls,
        conversation.plaintext_fallback,
        json(&conversation.message_kinds)?,
        json(&conversation.server_facts)?,
        conversation.listen,
        json(&conversation.passwords)?,
        conversation.answers.as_ref().map(Message::encode_to_vec),
    ])?;
    Ok(())
}

fn add_fact(device: &mut Device, row: &Row<'_>) -> rusqlite::Result<()> {
    device.facts.push(ObservedFact {
        name: row.get(1)?,
        value: row.get(3)?,
        source: row.get(4)?,
        first_seen_ms: uint(row, 5)?,
        last_seen_ms: uint(row, 6)?,
    });
    Ok(())
}

fn save_facts(
    transaction: &Transaction<'_>,
    device_id: &str,
    facts: &[ObservedFact],
) -> rusqlite::Result<()> {
    let mut insert =
        transaction.prepare_cached("INSERT INTO facts VALUES (?, ?, ?, ?, ?, ?, ?)")?;
    let by_name = facts.chunk_by(|one, next| one.name == next.name);
    for (position, fact) in by_name.flat_map(|values| (0_i64..).zip(values)) {
        insert.execute(params![
            device_id,
            fact.name,
            position,
            fact.value,
            fact.source,
            int(fact.first_seen_ms),
            int(fact.last_seen_ms),
        ])?;
    }
    Ok(())
}

fn add_certificate(device: &mut Device, row: &Row<'_>) -> rusqlite::Result<()> {
    device.certificates.push(ObservedCertificate {
        certificate: Some(CertificateSeen {
            usage: row.get(2)?,
            subject: row.get(3)?,
            sha256: row.get(4)?,
            not_after_ms: uint(row, 5)?,
        }),
        source: row.get(6)?,
        last_seen_ms: uint(row, 7)?,
    });
    Ok(())
}

fn save_certificates(
    transaction: &Transaction<'_>,
    device_id: &str,
    certificates: &[ObservedCertificate],
) -> rusqlite::Result<()> {
    let insert = "INSERT INTO certificates VALUES (?, ?, ?, ?, ?, ?, ?, ?)";
    let mut insert = transaction.prepare_cached(insert)?;
    for (position, observed) in (0_i64..).zip(certificates) {
        let Some(certificate) = &observed.certificate else {
            continue;
        };
        insert.execute(params![
            device_id,
            position,
            certificate.usage,
            certificate.subject,
            certificate.sha256,
            int(certificate.not_after_ms),
            observed.source,
            int(observed.last_seen_ms),
        ])?;
    }
    Ok(())
}
