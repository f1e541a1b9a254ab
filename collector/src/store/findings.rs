//! The tables of findings: their present state, their history, and the totals of each day.

use collector_api::v1::{
    FindingChange, FindingTotals, ListFindingChangesRequest, ListFindingChangesResponse, Occurrence,
};
use common::error::Error;
use common::time::DAY_MS;
use findings::evaluation::{Register, Update};
use prost::Message;
use rusqlite::types::Value;
use rusqlite::{OptionalExtension, Row, Transaction, params, params_from_iter};

use super::sql::{int, message, uint};
use super::{Reader, Store};
use crate::limits::{CHANGES_PAGE_BYTES_MAX, CHANGES_PAGE_MAX, EVENTS_PAGE_DEFAULT};

impl Store {
    pub(crate) fn load_findings(&mut self) -> Result<Register, Error> {
        self.write(|transaction| {
            let mut update = Update::default();
            let mut select = transaction.prepare("SELECT finding FROM findings")?;
            let all = select.query_map([], |row| Ok(message(row, 0)?.unwrap_or_default()))?;
            update.findings = all.collect::<Result<_, _>>()?;
            let mut select = transaction.prepare("SELECT number, occurrence FROM occurrences")?;
            let read = |row: &Row<'_>| Ok((uint(row, 0)?, message(row, 1)?.unwrap_or_default()));
            update.occurrences = select.query_map([], read)?.collect::<Result<_, _>>()?;
            let select = "SELECT seq FROM sqlite_sequence WHERE name = 'findings'";
            let last_number = transaction
                .query_row(select, [], |row| uint(row, 0))
                .optional()?;
            let select = "SELECT totals FROM finding_days ORDER BY day DESC LIMIT 1";
            let totals = transaction
                .query_row(select, [], |row| message(row, 0))
                .optional()?;
            let mut register = Register {
                last_number: last_number.unwrap_or(0),
                totals: totals.flatten().unwrap_or_default(),
                ..Register::default()
            };
            register.apply(update);
            Ok(register)
        })
    }

    /// Writes all of an update durably, or none.
    pub(crate) fn save_findings(&mut self, update: &Update, now_ms: u64) -> Result<(), Error> {
        self.write(|transaction| {
            let mut save =
                transaction.prepare_cached("REPLACE INTO findings VALUES (?, ?, ?, ?, ?)")?;
            for it in &update.findings {
                save.execute(params![
                    int(it.number),
                    it.rule,
                    it.subject,
                    it.title,
                    it.encode_to_vec()
                ])?;
            }
            let mut save =
                transaction.prepare_cached("REPLACE INTO occurrences VALUES (?, ?, ?, ?)")?;
            for (number, it) in &update.occurrences {
                save.execute(params![
                    int(*number),
                    it.device_id,
                    it.state,
                    it.encode_to_vec()
                ])?;
            }
            let insert = "INSERT INTO finding_changes VALUES (NULL, ?, ?, ?, ?, ?, ?)";
            let mut insert = transaction.prepare_cached(insert)?;
            for it in &update.changes {
                let (id, encoded) = (&it.occurrence.device_id, it.occurrence.encode_to_vec());
                insert.execute(params![
                    int(now_ms),
                    int(it.number),
                    id,
                    it.kind,
                    it.message,
                    encoded
                ])?;
            }
            delete_expired(transaction, &update.expired)
        })
    }

    /// Replaces the totals of their day.
    pub(crate) fn save_finding_totals(&mut self, totals: &FindingTotals) -> Result<(), Error> {
        let values = (int(totals.time_ms / DAY_MS), totals.encode_to_vec());
        self.write(|it| {
            it.execute("REPLACE INTO finding_days VALUES (?, ?)", values)
                .map(drop)
        })
    }
}

impl Reader {
    /// One page of changes, the newest first.
    pub(crate) fn finding_changes(
        &mut self,
        request: &ListFindingChangesRequest,
    ) -> Result<ListFindingChangesResponse, Error> {
        let limit = match request.limit {
            0 => EVENTS_PAGE_DEFAULT,
            limit => limit.min(CHANGES_PAGE_MAX),
        };
        let (filter, values) = filter(request);
        let (changes, more) = self.changes(
            &format!("{filter} ORDER BY id DESC"),
            values,
            limit as usize,
        )?;
        Ok(ListFindingChangesResponse { changes, more })
    }

    /// The changes that follow one, the oldest first. There may be more than it returns, even if
    /// those are fewer than `limit`.
    pub(crate) fn finding_changes_after(
        &mut self,
        after_id: u64,
        limit: usize,
    ) -> Result<Vec<FindingChange>, Error> {
        let after = vec![Value::Integer(int(after_id))];
        Ok(self.changes("id > ? ORDER BY id", after, limit)?.0)
    }

    /// The totals of each day, the oldest first.
    pub(crate) fn finding_trend(&mut self, since_ms: u64) -> Result<Vec<FindingTotals>, Error> {
        self.read(|transaction| {
            let select = "SELECT totals FROM finding_days WHERE day >= ? ORDER BY day";
            let mut select = transaction.prepare(select)?;
            let read = |row: &Row<'_>| Ok(message(row, 0)?.unwrap_or_default());
            select.query_map([int(since_ms / DAY_MS)], read)?.collect()
        })
    }

    /// A page of changes, and whether more follow.
    fn changes(
        &mut self,
        selection: &str,
        values: Vec<Value>,
        limit: usize,
    ) -> Result<(Vec<FindingChange>, bool), Error> {
        let select = format!(
            "SELECT id, time_ms, kind, message, finding, occurrence
             FROM finding_changes LEFT JOIN findings USING (number) WHERE {selection}"
        );
        self.read(|transaction| {
            let mut select = transaction.prepare(&select)?;
            let mut rows = select.query_map(params_from_iter(values), read_change)?;
            let (mut page, mut bytes) = (Vec::new(), 0);
            while page.len() < limit
                && bytes < CHANGES_PAGE_BYTES_MAX
                && let Some(change) = rows.next().transpose()?
            {
                bytes += change.encoded_len();
                page.push(change);
            }
            Ok((page, rows.next().is_some()))
        })
    }
}

/// Deletes occurrences, and with the last one its finding and what is left of its history.
fn delete_expired(
    transaction: &Transaction<'_>,
    expired: &[(u64, String)],
) -> rusqlite::Result<()> {
    for (number, device_id) in expired {
        let delete = "DELETE FROM occurrences WHERE number = ? AND device_id = ?";
        transaction
            .prepare_cached(delete)?
            .execute(params![int(*number), device_id])?;
        for table in ["findings", "finding_changes"] {
            let delete = format!(
                "DELETE FROM {table} WHERE NOT EXISTS (SELECT 1 FROM occurrences WHERE number = ?1)
                 AND number = ?1"
            );
            transaction
                .prepare_cached(&delete)?
                .execute([int(*number)])?;
        }
    }
    Ok(())
}

/// The condition, and the values that it binds.
fn filter(request: &ListFindingChangesRequest) -> (String, Vec<Value>) {
    let mut conditions = vec!["1".to_owned()];
    let mut values = Vec::new();
    for (condition, value) in [
        ("number = ?", request.number),
        ("+time_ms >= ?", request.since_ms),
        ("id < ?", request.before_id),
    ] {
        if value != 0 {
            conditions.push(condition.to_owned());
            values.push(Value::Integer(int(value)));
        }
    }
    if !request.device_id.is_empty() {
        conditions.push("device_id = ?".to_owned());
        values.push(Value::Text(request.device_id.clone()));
    }
    if !request.kinds.is_empty() {
        conditions.push(format!(
            "kind IN ({})",
            vec!["?"; request.kinds.len()].join(", ")
        ));
        values.extend(request.kinds.iter().cloned().map(Value::Text));
    }
    (conditions.join(" AND "), values)
}

fn read_change(row: &Row<'_>) -> rusqlite::Result<FindingChange> {
    Ok(FindingChange {
        id: uint(row, 0)?,
        time_ms: uint(row, 1)?,
        kind: row.get(2)?,
        message: row.get(3)?,
        finding: message(row, 4)?,
        occurrence: message::<Occurrence>(row, 5)?,
    })
}
