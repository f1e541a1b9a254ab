//! A report for people: its heading, and a page to print.

use inventory::export::time;
use sys::terminal::visible_value;

use super::{Kind, Report, SignedReport};
use crate::document::{Block, Column, Document, Section, Table, Text};

impl Report {
    /// The lines above the differences, each with its label. `show_time` gets RFC 3339, and
    /// `show_identity` a SPIFFE URI.
    #[must_use]
    pub fn heading(
        &self,
        signed: Option<&SignedReport>,
        show_time: fn(&str) -> String,
        show_identity: fn(&str) -> String,
    ) -> Vec<(&'static str, String)> {
        let from = show_time(&time(self.from_ms));
        let to = show_time(&time(self.to_ms));
        let previous = if self.previous.is_empty() {
            "none; this is the first"
        } else {
            &self.previous
        };
        let counts = Kind::ALL.map(|kind| {
            let title = kind.title().to_lowercase();
            format!("{} {title}", self.of(kind).count())
        });
        let mut lines = vec![
            ("report", self.name.clone()),
            ("period", format!("{from} to {to}")),
            ("previous", previous.to_owned()),
            ("compared with", self.against.clone()),
            ("devices", self.devices.to_string()),
            ("findings", counts.join(", ")),
            ("comment", self.comment.clone()),
        ];
        lines.extend(self.caveats.iter().map(|it| ("note", it.clone())));
        lines.push((
            "signed by",
            signed.map_or("nobody".to_owned(), |signed| {
                show_identity(&signed.signed_by)
            }),
        ));
        lines.extend(signed.map(|it| ("SHA-256", it.sha256.clone())));
        lines.retain(|(_, value)| !value.is_empty());
        lines
    }

    /// The page to print and sign.
    #[must_use]
    pub fn document(&self, signed: Option<&SignedReport>) -> Document {
        let fields = self
            .heading(signed, str::to_owned, str::to_owned)
            .into_iter();
        let fields = fields.map(|(label, value)| (label, visible(&value)));
        let untitled = |block| section(String::new(), vec![block]);
        let mut sections = vec![untitled(Block::Fields(fields.collect()))];
        sections.extend(Kind::ALL.map(|kind| self.section(kind)));
        sections.push(untitled(Block::Signature("Date, name and signature")));
        Document {
            title: "Device report".to_owned(),
            full_title: format!("Device report {}", visible(&self.name)),
            sections,
            ..Document::default()
        }
    }

    fn section(&self, kind: Kind) -> Section {
        let cell = |text| Text::plain(visible(text));
        let rows = self
            .of(kind)
            .map(|it| vec![cell(&it.id), cell(&it.what), cell(&it.detail)]);
        let rows: Vec<_> = rows.collect();
        let title = format!("{} ({})", kind.title(), rows.len());
        let columns = COLUMNS.to_vec();
        let table = (!rows.is_empty()).then_some(Block::Table(Table { columns, rows }));
        section(title, Vec::from_iter(table))
    }
}

fn section(title: String, blocks: Vec<Block>) -> Section {
    Section {
        title,
        period: String::new(),
        blocks,
    }
}

/// Devices choose some of the texts, and a document has no control characters.
fn visible(text: &str) -> String {
    visible_value(text).to_string()
}

const COLUMNS: [Column; 3] = [
    Column::new("Device", 22),
    Column::new("What it is", 39),
    Column::new("Finding", 39),
];
