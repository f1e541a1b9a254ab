//! What `ward model` prints.

use common::text::{counted_ungrouped, first_of};
use inventory::Field;
use inventory::import::{Change, Replaced};
use inventory::model::{ListedModel, title};
use serde::Serialize;
use spreadsheet::Account;
use sys::terminal::visible_value;

use crate::listing::count_line;
use crate::output::Output;
use crate::table_file::account_text;
use crate::text::Table;

#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct ModelList<'a>(pub(super) Vec<ListedModel<'a>>);

#[derive(Serialize)]
pub(super) struct Imported<'a> {
    pub(super) changed: ModelList<'a>,
    pub(super) replaced: Vec<Replaced>,
    pub(super) dry_run: bool,
    pub(super) account: Account,
}

impl ModelList<'_> {
    fn table(&self) -> String {
        let heading = Vec::from_iter(
            ListedModel::columns().map(|name| name.replace('_', " ").to_uppercase()),
        );
        let mut table = Table::new(&Vec::from_iter(heading.iter().map(String::as_str)));
        for model in &self.0 {
            table.row(model.cells());
        }
        table.text()
    }
}

impl Output for ModelList<'_> {
    fn text(&self) -> String {
        self.table() + &count_line(self.0.len(), self.0.len(), "model")
    }
}

impl Output for ListedModel<'_> {
    fn text(&self) -> String {
        let line = |name: &str, value: &str| {
            let value = if value.is_empty() { "-" } else { value };
            format!("{name:<19} {}\n", visible_value(value))
        };

        let mut text = line("model", &title(&self.profile));
        for field in Field::OF_MODEL {
            text += &line(field.spaced_name(), self.profile.get(field));
        }
        text + &line("devices", &first_of(&self.devices, DEVICES_SHOWN))
    }
}

impl Output for Imported<'_> {
    fn text(&self) -> String {
        let table = self.changed.table();
        let account = account_text(&self.account, |_| false);
        let models = counted_ungrouped(self.changed.0.len(), "model");
        let verb = if self.dry_run {
            "would change"
        } else {
            "changed"
        };

        let replaced = String::from_iter(self.replaced.iter().map(|value| {
            let Change {
                field,
                before,
                after,
            } = &value.change;
            let field = field.spaced_name();
            let line = format!("{}: the {field} {after} replaces {before}", value.model);
            format!("{}\n", visible_value(&line))
        }));

        format!("{table}{replaced}{account}{models} {verb}\n")
    }
}

const DEVICES_SHOWN: usize = 10;
