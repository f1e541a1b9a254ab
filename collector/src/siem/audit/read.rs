//! Reads the lines of a node's audit log that follow a cursor.
//!
//! It checks neither chain nor signatures; `ward audit verify` does. It does notice when the line
//! of the cursor has changed, because the numbers after it then mean other records.

use common::error::Error;
use kms_client::Client;
use kms_client::model::AuditFile;
use ring::digest::{SHA256, digest};

use crate::siem::entries::Entries;
use crate::siem::limits::AUDIT_TAIL_BYTES;
use crate::siem::record::Record;
use crate::store::{Cursor, LinePosition};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::siem) struct LogFile {
    name: String,
    /// The number of its first line.
    first: u64,
    /// What was durable when it was listed; no more is read.
    bytes: u64,
}

impl LogFile {
    pub(super) fn new(file: AuditFile) -> Option<Self> {
        let digits = file.name.strip_prefix("audit-")?.strip_suffix(".jsonl")?;
        Some(Self {
            first: u64::from_str_radix(digits, 16).ok().filter(|it| *it != 0)?,
            name: file.name,
            bytes: file.bytes,
        })
    }

    /// Up to 1 MiB from `offset` on, cut after its last line end; empty at the end.
    async fn read(&self, client: &Client, offset: u64) -> Result<Vec<u8>, Error> {
        if offset >= self.bytes {
            return Ok(Vec::new());
        }
        let mut data = client.read_audit_file(&self.name, offset).await?;
        data.truncate(usize::try_from(self.bytes - offset).unwrap_or(usize::MAX));
        if let Some(end) = data.iter().rposition(|byte| *byte == b'\n') {
            data.truncate(end + 1);
        }
        Ok(data)
    }

    /// The whole lines in data from `offset`, each with its position.
    fn lines<'a>(
        &self,
        data: &'a [u8],
        mut offset: u64,
    ) -> impl Iterator<Item = (&'a [u8], LinePosition)> + use<'a> {
        let file = self.first;
        let lines = data.split_inclusive(|byte| *byte == b'\n');
        lines.filter(|it| it.ends_with(b"\n")).map(move |line| {
            let hash = digest(&SHA256, line);
            let hash = hash.as_ref().first_chunk().copied().unwrap_or_default();
            let hash = u64::from_be_bytes(hash);
            let position = LinePosition { file, offset, hash };
            offset += line.len() as u64;
            (line, position)
        })
    }
}

/// The cursor at the last readable line of the newest file.
pub(super) async fn last_line(client: &Client, files: &[LogFile]) -> Result<Option<Cursor>, Error> {
    let Some(file) = files.last() else {
        return Ok(None);
    };
    let offset = file.bytes.saturating_sub(AUDIT_TAIL_BYTES);
    let data = file.read(client, offset).await?;
    let lines: Vec<_> = file.lines(&data, offset).collect();
    Ok(lines.into_iter().rev().find_map(|(line, position)| {
        Some(Cursor {
            number: Record::audit(0, line)?.number,
            line: Some(position),
            ..Cursor::default()
        })
    }))
}

/// Adds the next lines of the log of `node`, which ends with the number `last`, to `entries`.
pub(in crate::siem) async fn read_after(
    client: &Client,
    (node, files, last): (u64, &[LogFile], u64),
    entries: &mut Entries,
) -> Result<(), Error> {
    let cursor = entries.cursor();
    let holding = |number: u64| files.iter().rposition(|it| it.first <= number).unwrap_or(0);
    let of_cursor = |line: LinePosition| {
        let index = files.iter().position(|file| file.first == line.file)?;
        Some((index, line.offset, Some(line)))
    };
    let resumed = cursor.line.and_then(of_cursor);
    if resumed.is_none() && last < cursor.number {
        entries.rewind(files.get(holding(last)).map_or(0, |file| file.first - 1));
        return Ok(());
    }
    let (mut index, mut offset, mut expected) =
        resumed.unwrap_or((holding(cursor.number.saturating_add(1)), 0, None));
    // Each round reads on in a file, or goes to the next.
    while let Some(file) = files.get(index).filter(|_| entries.is_empty()) {
        let data = file.read(client, offset).await?;
        let mut lines = file.lines(&data, offset);
        if let Some(expected) = expected.take()
            && lines.next().map(|(_, position)| position) != Some(expected)
        {
            entries.rewind(file.first - 1);
            return Ok(());
        }
        // After a failed sync a file ends with lines whose numbers the next file uses again.
        let end = files.get(index + 1).map_or(u64::MAX, |next| next.first);
        for (line, position) in lines {
            if let Some(record) = Record::audit(node, line).filter(|it| it.number < end) {
                entries.push(record, Some(position));
            }
        }
        match data.len() as u64 {
            0 => (index, offset) = (index + 1, 0),
            read => offset += read,
        }
    }
    Ok(())
}
