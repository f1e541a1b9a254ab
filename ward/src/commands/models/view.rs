//! What `ward model` prints.

use common::text::{counted_ungrouped, first_of};
use inventory::Field;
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
    pub(super) dry_run: bool,
    pub(super) account: Account,
}

impl ModelList<'_> {
    pub(super) fn csv(&self) -> String {
        let header = columns().map(str::to_owned).collect();
        spreadsheet::write::table(std::iter::once(header).chain(self.0.iter().map(cells)))
    }

    fn table(&self) -> String {
        let heading = Vec::from_iter(columns().map(|name| name.replace('_', " ").to_uppercase()));
        let mut table = Table::new(&Vec::from_iter(heading.iter().map(String::as_str)));
        for model in &self.0 {
            table.row(cells(model));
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

        format!("{table}{account}{models} {verb}\n")
    }
}

fn columns() -> impl Iterator<Item = &'static str> {
    ["vendor", "model", "devices"]
        .into_iter()
        .chain(Field::OF_MODEL.map(Field::as_str))
}

fn cells(ListedModel { profile, devices }: &ListedModel<'_>) -> Vec<String> {
    let mut cells = vec![
        profile.vendor.clone(),
        profile.model.clone(),
        devices.len().to_string(),
    ];
    cells.extend(Field::OF_MODEL.map(|field| profile.get(field).to_owned()));
    cells
}

const DEVICES_SHOWN: usize = 10;
