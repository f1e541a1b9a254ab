//! Reads a file of answers, and accounts for its rows.

use common::error::Error;
use inventory::day::{DateOrder, Dates};
use spreadsheet::{
    Account, Columns, Options, Origin, Outcome, Row, Sheet, cell, conversions, line_list,
};

use super::answer::{Answer, Reported};
use super::columns::{self, Field};
use super::plan::{Plan, Problem};
use super::work_list::WorkList;
use crate::limits::ANSWER_ROWS_MAX;

/// What the answers in a CSV file or workbook change, and what became of each row.
///
/// # Errors
///
/// Why nothing of the file can be read, and what to do.
pub fn read_answers(
    list: &WorkList,
    bytes: &[u8],
    options: &Options,
    order: Option<DateOrder>,
) -> Result<(Plan, Account), Error> {
    let unreadable = |error: spreadsheet::Error| Error::invalid(error.to_string());
    let sheet = Sheet::read(
        bytes,
        options,
        Origin::Foreign,
        &columns::is_known,
        ANSWER_ROWS_MAX,
    );
    let sheet = sheet.map_err(unreadable)?.ok_or_else(|| {
        Error::invalid("it has no table: import what `ward patch export` has written")
    })?;
    let columns = columns::find(&sheet.header)?;
    sheet.check_not_empty().map_err(unreadable)?;
    let doubles = columns::doubles(&columns, &sheet.header);
    let mut answers = Vec::new();
    let mut damaged = Vec::new();
    for row in &sheet.rows {
        let line = row.line;
        let answer = columns::answer(&columns, row);
        let mut conflicts = doubles
            .iter()
            .filter_map(|pair| conflict(&sheet.header, &columns, row, *pair));
        match damage(row, &answer).or_else(|| conflicts.next()) {
            Some(message) => damaged.push(Problem { line, message }),
            None => answers.push(answer),
        }
    }
    let mut plan = Plan::new(list, &answers, order);
    plan.refused.extend(damaged);
    plan.refused.sort_by_key(|problem| problem.line);

    let taken = answers
        .iter()
        .map(|answer| Outcome::Taken.at(answer.line, ""));
    let refused = plan
        .refused
        .iter()
        .map(|problem| Outcome::Refused.at(problem.line, &problem.message));
    let field_of = |column| columns.field(column).map(|it| it.as_str().to_owned());
    let mut account = sheet.account(taken.chain(refused), field_of);
    let days = answers
        .iter()
        .filter_map(|it| Some((it.line, it.due.as_deref()?)));
    Dates::new(days.clone().map(|(_, text)| text), order).add_to(&mut account, days);
    account.assumed.notes.extend(
        columns
            .position(Field::NewVersion)
            .and_then(|column| sheet.note_on_versions(column)),
    );
    let notes = doubles
        .iter()
        .filter_map(|pair| note_on_double(&sheet, *pair));
    account.assumed.notes.extend(notes);
    Ok((plan, account))
}

/// Whether the ignored one of two columns of one meaning has a value of its own.
fn differs(row: &Row, (read, ignored): (usize, usize)) -> bool {
    !cell::is_placeholder(row.cell(ignored)) && row.cell(ignored) != row.cell(read)
}

/// Refuses two states or two new versions. A `Status` such as `Open` is the work order's.
fn conflict(
    header: &Row,
    columns: &Columns<Field>,
    row: &Row,
    (read, ignored): (usize, usize),
) -> Option<String> {
    let state = |column| Reported::parse(row.cell(column)).ok();
    let is_other_state = columns.field(read) == Some(Field::State)
        && state(ignored).is_some()
        && state(ignored) != state(read);
    let is_other_version =
        columns.field(read) == Some(Field::NewVersion) && differs(row, (read, ignored));
    (is_other_state || is_other_version).then(|| {
        let describe = |at| format!("{} is {}", header.cell(at), cell::quoted(row.cell(at)));
        let one = describe(read);
        let other = describe(ignored);
        format!("{one}, but {other}: remove one of these columns")
    })
}

fn note_on_double(sheet: &Sheet, pair: (usize, usize)) -> Option<String> {
    let rows = sheet.rows.iter().filter(|row| differs(row, pair));
    let lines: Vec<_> = rows.map(|row| row.line).collect();
    let read = sheet.header.cell(pair.0);
    let ignored = sheet.header.cell(pair.1);
    (!lines.is_empty()).then(|| {
        format!(
            "{read} is read instead of {ignored}, which differs in {}",
            line_list(&lines)
        )
    })
}

/// Why a row cannot be trusted to be what somebody typed.
fn damage(row: &Row, answer: &Answer) -> Option<String> {
    let version = answer
        .new_version
        .as_deref()
        .and_then(conversions::of_version);
    let version = version.map(|problem| format!("new_version: {problem}"));
    let is_lost =
        |text: &&str| text.to_uppercase().contains("E+") || conversions::is_formula_error(text);
    let order = answer
        .work_order
        .as_deref()
        .filter(is_lost)
        .and_then(conversions::of_id);
    let order = order.map(|problem| format!("work_order: {problem}"));
    row.problem.clone().or(version).or(order)
}

#[cfg(test)]
mod tests {
    use inventory::{Field, Fields};
    use spreadsheet::testing::{saved_forms, table};

    use super::*;
    use crate::patch::WorkItem;

    /// Three pumps with the version 2.4. Returns what is stored.
    fn import(bytes: &[u8], order: Option<DateOrder>) -> (Vec<String>, Account) {
        let mut list = WorkList::default();
        for number in 1..=3 {
            let device = format!("pump-{number}");
            let mut fields = Fields::default();
            fields.set(Field::SoftwareVersion, "2.4");
            fields.set(Field::AssetNumber, format!("010{number}"));
            fields.set(Field::Serial, format!("S{number}"));
            list.devices.insert(device.clone(), fields);
            list.items.push(WorkItem {
                device,
                advisory: "A-1".into(),
                version: "2.4".into(),
                ..WorkItem::default()
            });
        }
        let (plan, account) = read_answers(&list, bytes, &Options::default(), order).unwrap();
        let entries = plan.changes.iter().map(|change| &change.entry);
        let entries = entries.map(|entry| format!("{} {}{}", entry.device, entry.due, entry.note));
        let versions = plan
            .installations
            .iter()
            .map(|new| format!("{} {}", new.device, new.version));
        (entries.chain(versions).collect(), account)
    }

    const HEADER: &str = "Asset No|Advisory|Version|Status|Due|Note|New version";

    #[test]
    fn answers_mean_the_same_in_every_saved_form() {
        let answers = table(&format!(
            "{HEADER}\n0101|A-1|2.4|planned|05.03.2027||n/a\n\
             102|A-1|2.4|forbidden||Dräger, Brief|\n\
             103.0|A-1|2.4|done|||2.10"
        ));
        for (form, bytes) in saved_forms(&answers) {
            let (stored, account) = import(&bytes, None);
            assert_eq!(
                stored,
                ["pump-1 2027-03-05", "pump-2 Dräger, Brief", "pump-3 2.10"],
                "{form}"
            );
            assert_eq!((account.taken, account.refused), (3, 0), "{form}");
            assert_eq!(account.assumed.date_order, Some("dmy"));
        }
    }

    #[test]
    fn only_a_later_version_is_installed() {
        for version in [
            "n/a",
            "latest",
            "-",
            "2.1",
            "2,12",
            "02. Dez",
            "46358",
            "WO 4711",
            "2.12 failed",
            "2.7999999999999998",
        ] {
            let text = format!("{HEADER}\n101|A-1|2.4|done|||{version}");
            let (stored, account) = import(text.as_bytes(), None);
            assert_eq!((stored.len(), account.refused), (0, 1), "{version}");
        }
    }

    #[test]
    fn dots_do_not_mean_day_first_against_the_option_or_another_row() {
        let text =
            format!("{HEADER}\n101|A-1|2.4|planned|03.05.2027\n102|A-1|2.4|planned|03.14.2027");
        let (stored, account) = import(text.as_bytes(), None);
        assert_eq!(stored, ["pump-2 2027-03-14"]);
        assert!(account.rows[0].reason.contains("--date-order"));
        assert_eq!(
            import(text.as_bytes(), Some(DateOrder::MonthFirst)).0[0],
            "pump-1 2027-03-05"
        );
    }

    #[test]
    fn a_row_that_contradicts_itself_is_refused() {
        for (columns, cells, refused, remark) in [
            ("Asset No|Serial", "101|s1", 0, ""),
            ("Serial", "1.2E+11", 0, ""),
            ("Asset No", "102", 1, "that of pump-2"),
            ("Serial", "S9", 1, "has the serial"),
            ("Status", "done", 1, "but Status is"),
            ("Status", "Scheduled", 0, ""),
            ("Status", "Open", 0, "instead of Status"),
            ("new_version|Installed Version", "|2.12", 1, "but Installed"),
        ] {
            let text =
                format!("device|advisory|version|state|{columns}\npump-1|A-1|2.4|planned|{cells}");
            let (stored, account) = import(text.as_bytes(), None);
            assert_eq!(
                (stored.len(), account.refused),
                (1 - refused, refused),
                "{text}"
            );
            assert!(account.lines(|_| false).concat().contains(remark), "{text}");
        }
    }
}
