//! The tables of findings: their present state, their history, and the totals of each day.

use collector_api::v1::{
    Finding, FindingChange, FindingTotals, ListFindingChangesRequest, ListFindingChangesResponse,
    Occurrence,
};
use common::error::Error;
use common::time::DAY_MS;
use findings::evaluation::{Change, Entry, Register, Update};
use prost::Message;
use rusqlite::{OptionalExtension, Row, Transaction, named_params, params, params_from_iter};

use super::sql::{Filter, int, message, uint};
use super::{Reader, Store};
use crate::limits::{CHANGES_PAGE_BYTES_MAX, CHANGES_PAGE_MAX, EVENTS_PAGE_DEFAULT};

impl Store {
    pub(crate) fn load_findings(&mut self) -> Result<Register, Error> {
        self.write(|transaction| {
            let mut update = Update::default();
            let mut select = transaction.prepare("SELECT finding FROM findings")?;
            let all =
                select.query_map([], |row| Ok(message(row, "finding")?.unwrap_or_default()))?;
            update.findings = all.collect::<Result<_, _>>()?;
            let mut select = transaction.prepare("SELECT number, occurrence FROM occurrences")?;
            let read = |row: &Row<'_>| {
                let occurrence = message(row, "occurrence")?.unwrap_or_default();
                Ok((uint(row, "number")?, occurrence))
            };
            update.occurrences = select.query_map([], read)?.collect::<Result<_, _>>()?;
            let select = "SELECT seq FROM sqlite_sequence WHERE name = 'findings'";
            let last_number = transaction
                .query_row(select, [], |row| uint(row, "seq"))
                .optional()?;
            let select = "SELECT totals FROM finding_days ORDER BY day DESC LIMIT 1";
            let totals = transaction
                .query_row(select, [], |row| message(row, "totals"))
                .optional()?;
            let mut register = Register {
                last_number: last_number.unwrap_or(0),
                totals: totals.flatten().unwrap_or_default(),
                ..Register::default()
            };
            register.apply(update);

            for Entry {
                finding,
                occurrences,
            } in register.entries.values_mut()
            {
                for occurrence in occurrences.values_mut() {
                    occurrence.add_released_evidence(&finding.rule, &finding.subject);
                }
            }
            Ok(register)
        })
    }

    /// Writes all of an update durably, or none.
    pub(crate) fn save_findings(&mut self, update: &Update, now_ms: u64) -> Result<(), Error> {
        self.write(|transaction| {
            for finding in &update.findings {
                save_finding(transaction, finding)?;
            }
            for (number, occurrence) in &update.occurrences {
                save_occurrence(transaction, *number, occurrence)?;
            }
            for change in &update.changes {
                insert_change(transaction, change, now_ms)?;
            }
            delete_expired(transaction, &update.expired)
        })
    }

    /// Replaces the totals of their day.
    pub(crate) fn save_finding_totals(&mut self, totals: &FindingTotals) -> Result<(), Error> {
        let values = (int(totals.time_ms / DAY_MS), totals.encode_to_vec());
        let replace = "REPLACE INTO finding_days (day, totals) VALUES (?, ?)";
        self.write(|transaction| transaction.execute(replace, values).map(drop))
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
        let mut filter = Filter::default();
        filter.number("number = ?", request.number);
        filter.number("+time_ms >= ?", request.since_ms);
        filter.number("id < ?", request.before_id);
        filter.text("device_id = ?", &request.device_id);
        filter.one_of("kind", &request.kinds);
        let (changes, more) = self.changes(filter, "id DESC", limit as usize)?;
        Ok(ListFindingChangesResponse { changes, more })
    }

    /// The changes that follow one, the oldest first. There may be more than it returns, even if
    /// those are fewer than `limit`.
    pub(crate) fn finding_changes_after(
        &mut self,
        after_id: u64,
        limit: usize,
    ) -> Result<Vec<FindingChange>, Error> {
        let mut filter = Filter::default();
        filter.number("id > ?", after_id);
        Ok(self.changes(filter, "id", limit)?.0)
    }

    /// The totals of each day, the oldest first.
    pub(crate) fn finding_trend(&mut self, since_ms: u64) -> Result<Vec<FindingTotals>, Error> {
        self.read(|transaction| {
            let select = "SELECT totals FROM finding_days WHERE day >= ? ORDER BY day";
            let mut select = transaction.prepare(select)?;
            let read = |row: &Row<'_>| Ok(message(row, "totals")?.unwrap_or_default());
            select.query_map([int(since_ms / DAY_MS)], read)?.collect()
        })
    }

    /// A page of changes, and whether more follow.
    fn changes(
        &mut self,
        filter: Filter,
        order: &str,
        limit: usize,
    ) -> Result<(Vec<FindingChange>, bool), Error> {
        let condition = filter.condition();
        let select = format!(
            "SELECT id, time_ms, kind, message, finding, occurrence
             FROM finding_changes LEFT JOIN findings USING (number) WHERE {condition} ORDER BY {order}"
        );
        self.read(|transaction| {
            let mut select = transaction.prepare(&select)?;
            let mut rows = select.query_map(params_from_iter(filter.values), read_change)?;
            let mut page = Vec::new();
            let mut bytes = 0;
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

fn save_finding(transaction: &Transaction<'_>, finding: &Finding) -> rusqlite::Result<()> {
    let mut replace = transaction.prepare_cached(
        "REPLACE INTO findings (number, rule, subject, title, finding)
         VALUES (:number, :rule, :subject, :title, :finding)",
    )?;
    replace.execute(named_params! {
        ":number": int(finding.number),
        ":rule": finding.rule,
        ":subject": finding.subject,
        ":title": finding.title,
        ":finding": finding.encode_to_vec(),
    })?;
    Ok(())
}

fn save_occurrence(
    transaction: &Transaction<'_>,
    number: u64,
    occurrence: &Occurrence,
) -> rusqlite::Result<()> {
    let mut replace = transaction.prepare_cached(
        "REPLACE INTO occurrences (number, device_id, state, occurrence)
         VALUES (:number, :device_id, :state, :occurrence)",
    )?;
    replace.execute(named_params! {
        ":number": int(number),
        ":device_id": occurrence.device_id,
        ":state": occurrence.state,
        ":occurrence": occurrence.encode_to_vec(),
    })?;
    Ok(())
}

fn insert_change(
    transaction: &Transaction<'_>,
    change: &Change,
    now_ms: u64,
) -> rusqlite::Result<()> {
    let mut insert = transaction.prepare_cached(
        "INSERT INTO finding_changes (time_ms, number, device_id, kind, message, occurrence)
         VALUES (:time_ms, :number, :device_id, :kind, :message, :occurrence)",
    )?;
    insert.execute(named_params! {
        ":time_ms": int(now_ms),
        ":number": int(change.number),
        ":device_id": change.occurrence.device_id,
        ":kind": change.kind.as_str(),
        ":message": change.message,
        ":occurrence": change.occurrence.encode_to_vec(),
    })?;
    Ok(())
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

fn read_change(row: &Row<'_>) -> rusqlite::Result<FindingChange> {
    Ok(FindingChange {
        id: uint(row, "id")?,
        time_ms: uint(row, "time_ms")?,
        kind: row.get("kind")?,
        message: row.get("message")?,
        finding: message(row, "finding")?,
        occurrence: message::<Occurrence>(row, "occurrence")?,
    })
}
