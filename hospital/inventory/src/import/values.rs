//! The distinct values in the interpreted columns of a list: what each means, and which of them
//! need an answer.

use std::collections::HashMap;

use common::text::first_of;
use serde::Serialize;
use spreadsheet::cell::quoted;
use spreadsheet::{Row, Sheet};

use super::mapping::{Mapping, Target};
use super::meaning::{Meaning, value_key};
use super::record::{Record, is_placeholder};
use super::topic::Topic;

/// A value of a column, in any case.
#[derive(Debug, Clone, Serialize)]
pub struct ListedValue {
    pub column: String,
    pub value: String,
    pub first_line: usize,
    /// How many rows have it.
    pub rows: usize,
    pub meaning: Meaning,
    pub question: &'static str,
    /// The possible answers.
    pub meanings: &'static [Meaning],
    #[serde(skip)]
    is_answered: bool,
}

/// One interpreted column.
#[derive(Debug)]
pub(super) struct ColumnValues<'a> {
    index: usize,
    name: &'a str,
    topic: Topic,
    /// In the order of the file.
    values: Vec<ListedValue>,
    /// The position in `values`, by [`value_key`].
    positions: HashMap<String, usize>,
}

impl<'a> ColumnValues<'a> {
    /// `None` if the column is not interpreted.
    pub(super) fn read(sheet: &Sheet, mapping: &'a Mapping, index: usize) -> Option<Self> {
        let (name, target) = mapping.columns().get(index)?;
        let topic = mapping.topic(index)?;
        let mut values = Vec::new();
        let mut positions = HashMap::new();

        for row in sheet.rows.iter().filter(|row| !row.cell(index).is_empty()) {
            let cell = row.cell(index);
            let position = *positions.entry(value_key(cell)).or_insert(values.len());
            if let Some(ListedValue { rows, .. }) = values.get_mut(position) {
                *rows += 1;
                continue;
            }

            // `?` as a mark of life support is no empty cell: that would let the category decide.
            let is_empty = matches!(target, Target::Field(_)) && is_placeholder(*target, cell);
            let known = if is_empty {
                Meaning::Ignore
            } else {
                topic.read(cell)
            };
            let answer = mapping.meaning_of(name, cell);
            let answer = answer.filter(|meaning| topic.meanings().contains(meaning));

            values.push(ListedValue {
                column: name.clone(),
                value: cell.to_owned(),
                first_line: row.line,
                rows: 1,
                meaning: answer.unwrap_or(known),
                question: topic.question(),
                meanings: topic.meanings(),
                is_answered: answer.is_some(),
            });
        }

        Some(Self {
            index,
            name,
            topic,
            values,
            positions,
        })
    }

    /// Marks overrule the category, so they are applied after it.
    pub(super) fn is_mark(&self) -> bool {
        matches!(self.topic, Topic::LifeSupport { .. })
    }

    /// Gives a record the meaning of its row's cell.
    pub(super) fn apply(&self, row: &Row, record: &mut Record) {
        let cell = row.cell(self.index);
        let position = self.positions.get(&value_key(cell));

        if let Some(value) = position.and_then(|position| self.values.get(*position)) {
            record.interpret(self.topic, self.name, cell, value.meaning);
        }
    }

    /// The values that a person has explained, and the first of those that are unknown.
    pub(super) fn questions(&self) -> impl Iterator<Item = &ListedValue> {
        let mut unknown_count = 0;

        self.values.iter().filter(move |value| {
            let is_unknown = value.meaning == Meaning::Unknown;
            unknown_count += usize::from(is_unknown);

            value.is_answered || (is_unknown && unknown_count <= LISTED_VALUES_MAX)
        })
    }

    /// Names what is unknown, and what rests on an answer.
    pub(super) fn notes(&self) -> Vec<String> {
        let name = self.name;
        let mut notes = Vec::new();

        let assumed = self.values.iter();
        let assumed: Vec<_> = assumed
            .filter(|value| value.is_answered || value.meaning == Meaning::InService)
            .map(|value| format!("{} as {}", quoted(&value.value), value.meaning.as_str()))
            .collect();
        if !assumed.is_empty() {
            let assumed = first_of(&assumed, LISTED_VALUES_MAX);
            notes.push(format!("under {name}, Ward reads {assumed}"));
        }

        let unknown = self.values.iter();
        let unknown: Vec<_> = unknown
            .filter(|value| value.meaning == Meaning::Unknown)
            .map(|value| format!("{} (line {})", quoted(&value.value), value.first_line))
            .collect();
        if !unknown.is_empty() {
            notes.push(format!(
                "under {name}, Ward does not know {}. Such a value {}. {} Answer {} with \
                 --value '{name}:VALUE=ANSWER'",
                first_of(&unknown, LISTED_VALUES_MAX),
                self.topic.fallback(),
                self.topic.question(),
                Meaning::alternatives(self.topic.meanings()),
            ));
        }

        notes
    }
}

/// A column with more is free text, about which nobody would answer.
const LISTED_VALUES_MAX: usize = 100;
