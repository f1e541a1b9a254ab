//! The rows of hosts that do not pass Ward.

use std::collections::BTreeMap;
use std::net::IpAddr;

use findings::host::Host;
use rusqlite::{Transaction, params};

use super::sql::{address, from_json, json};
use crate::model::Changes;

pub(super) fn load(transaction: &Transaction<'_>) -> rusqlite::Result<BTreeMap<IpAddr, Host>> {
    let mut select = transaction.prepare("SELECT address, host FROM hosts")?;
    let rows = select.query_map([], |row| {
        Ok((address(row, "address")?, from_json(row, "host")?))
    })?;
    rows.collect()
}

pub(super) fn save(transaction: &Transaction<'_>, changes: &Changes) -> rusqlite::Result<()> {
    for (address, host) in &changes.hosts {
        let mut replace =
            transaction.prepare_cached("REPLACE INTO hosts (address, host) VALUES (?, ?)")?;
        replace.execute(params![address.to_string(), json(host)?])?;
    }
    for address in &changes.removed_hosts {
        let mut delete = transaction.prepare_cached("DELETE FROM hosts WHERE address = ?")?;
        delete.execute([address.to_string()])?;
    }
    Ok(())
}
