//! The rows of what vulnerability scanners have found.

use std::sync::Arc;

use findings::host::scanned::{DeclaredAddress, ScannedHost, Scans};
use rusqlite::{Transaction, params};

use super::sql::{address, from_json, int, json, uint};

pub(super) fn load(transaction: &Transaction<'_>) -> rusqlite::Result<Scans> {
    let mut scans = Scans::default();

    let mut select = transaction.prepare("SELECT host FROM scanned_hosts")?;
    for host in select.query_map([], |row| from_json::<ScannedHost>(row, "host"))? {
        scans.insert(host?);
    }

    let mut select = transaction.prepare("SELECT name, description FROM scan_checks")?;
    let checks = select.query_map([], |row| {
        Ok((row.get("name")?, Arc::new(from_json(row, "description")?)))
    })?;
    scans.checks = checks.collect::<Result<_, _>>()?;

    let mut select = transaction
        .prepare("SELECT address, device_id, since_ms, until_ms FROM declared_addresses")?;
    let declared = select.query_map([], |row| {
        let until_ms: Option<i64> = row.get("until_ms")?;
        Ok(DeclaredAddress {
            address: address(row, "address")?,
            device_id: row.get("device_id")?,
            since_ms: uint(row, "since_ms")?,
            until_ms: until_ms.map(i64::unsigned_abs),
        })
    })?;
    let mut declared: Vec<_> = declared.collect::<Result<_, _>>()?;
    declared.sort();
    scans.declared = Arc::new(declared);
    Ok(scans)
}

/// Writes the differences.
pub(super) fn save(
    transaction: &Transaction<'_>,
    [stored, new]: &[Arc<Scans>; 2],
) -> rusqlite::Result<()> {
    save_hosts(transaction, stored, new)?;
    save_checks(transaction, stored, new)?;
    if stored.declared == new.declared {
        return Ok(());
    }

    transaction.execute("DELETE FROM declared_addresses", [])?;
    let mut insert = transaction.prepare_cached(
        "INSERT INTO declared_addresses (address, device_id, since_ms, until_ms)
         VALUES (?, ?, ?, ?)",
    )?;
    for period in new.declared.iter() {
        insert.execute(params![
            period.address.to_string(),
            period.device_id,
            int(period.since_ms),
            period.until_ms.map(int)
        ])?;
    }
    Ok(())
}

fn save_hosts(transaction: &Transaction<'_>, stored: &Scans, new: &Scans) -> rusqlite::Result<()> {
    let mut delete = transaction.prepare_cached(
        "DELETE FROM scanned_hosts WHERE device_id = ? AND scanner = ? AND address = ?",
    )?;
    for (device_id, scanner, address) in
        stored.hosts.keys().filter(|it| !new.hosts.contains_key(it))
    {
        delete.execute(params![device_id, scanner.as_str(), address.to_string()])?;
    }

    let mut replace = transaction.prepare_cached(
        "REPLACE INTO scanned_hosts (device_id, scanner, address, host) VALUES (?, ?, ?, ?)",
    )?;
    for (key, host) in &new.hosts {
        if stored.hosts.get(key) != Some(host) {
            let (device_id, scanner, address) = key;
            let address = address.to_string();
            replace.execute(params![
                device_id,
                scanner.as_str(),
                address,
                json(&**host)?
            ])?;
        }
    }
    Ok(())
}

fn save_checks(transaction: &Transaction<'_>, stored: &Scans, new: &Scans) -> rusqlite::Result<()> {
    let mut delete = transaction.prepare_cached("DELETE FROM scan_checks WHERE name = ?")?;
    for name in stored
        .checks
        .keys()
        .filter(|it| !new.checks.contains_key(*it))
    {
        delete.execute([name])?;
    }

    let mut replace =
        transaction.prepare_cached("REPLACE INTO scan_checks (name, description) VALUES (?, ?)")?;
    for (name, check) in &new.checks {
        if stored.checks.get(name) != Some(check) {
            replace.execute(params![name, json(&**check)?])?;
        }
    }
    Ok(())
}
