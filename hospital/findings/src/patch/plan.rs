//! Compares answers with the work list, and stores what they change.

use std::collections::HashMap;

use collector_api::finding::parse_number;
use common::error::Error;
use common::error_detail::ErrorDetail;
use common::reason::Reason;
use inventory::import::key_text;
use inventory::{Field, edit, version_change};
use kms_client::Client;
use serde::Serialize;
use spreadsheet::{cell, conversions};

use super::answer::{Answer, Reported};
use super::document::{PatchEntry, PatchState, record};
use super::work_list::{Status, WorkItem, WorkList};
use inventory::day::{DateOrder, Dates};
use inventory::documents::check_length;
use inventory::limits::{NAME_BYTES_MAX, TEXT_BYTES_MAX};
use inventory::software_version::same_version;

#[derive(Debug, Default, Serialize)]
pub struct Plan {
    pub changes: Vec<Change>,
    /// New versions; one for each device.
    pub installations: Vec<Installation>,
    /// How many answers change nothing.
    pub unchanged: usize,
    /// The answers that are left out, by line.
    pub refused: Vec<Problem>,
}

/// A new state of one fix on one device.
#[derive(Debug, Serialize)]
pub struct Change {
    pub line: usize,
    pub before: String,
    #[serde(flatten)]
    pub entry: PatchEntry,
}

/// A new declared version of a device.
#[derive(Debug, Serialize)]
pub struct Installation {
    pub line: usize,
    pub device: String,
    pub before: String,
    pub version: String,
    /// The state of the former version with a new work order. The resolved finding retains it.
    #[serde(skip)]
    entry: Option<PatchEntry>,
}

/// Why an answer is left out.
#[derive(Debug, Serialize)]
pub struct Problem {
    pub line: usize,
    /// What is wrong, and what to do.
    pub message: String,
}

/// The work list by what answers name, and the plan so far.
struct Planner<'a> {
    list: &'a WorkList,
    items: HashMap<&'a str, Vec<&'a WorkItem>>,
    by_key: HashMap<(Field, String), Vec<&'a str>>,
    dates: Dates,
    /// The version that the answers have installed on a device.
    installed: HashMap<&'a str, &'a str>,
    /// The line that has changed an advisory on a device, and the hash of the new status.
    changed: HashMap<(&'a str, &'a str), (usize, String)>,
    plan: Plan,
}

impl Plan {
    /// Compares; no I/O.
    #[must_use]
    pub fn new(list: &WorkList, answers: &[Answer], order: Option<DateOrder>) -> Self {
        let days = answers.iter().filter_map(|answer| answer.due.as_deref());
        let mut planner = Planner::new(list, Dates::new(days, order));
        // Installations first: the device's other answers apply to its new version.
        let is_installed = |it: &&Answer| matches!(reported(it), Ok(Some(Reported::Installed)));
        let (installed, others): (Vec<_>, Vec<_>) = answers.iter().partition(is_installed);
        for answer in installed {
            let outcome = planner.install(answer);
            planner.count(answer, outcome);
        }
        for answer in others {
            let outcome = planner.change(answer);
            planner.count(answer, outcome);
        }
        planner.plan.refused.sort_by_key(|it| it.line);
        planner.plan
    }

    /// The plan of one typed `answer` for all of these devices.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` if there is no device, or the answer is refused for one.
    pub fn for_devices(list: &WorkList, devices: &[&str], answer: &Answer) -> Result<Self, Error> {
        let advisory = &answer.advisory;
        let affected = list.items.iter().filter(|it| it.is_named(advisory));
        let versions: HashMap<_, _> = affected.map(|it| (&*it.device, &it.version)).collect();
        let answers = devices.iter().map(|id| Answer {
            device: (*id).to_owned(),
            version: versions.get(id).copied().cloned(),
            allows_any_version: true,
            ..answer.clone()
        });
        let plan = Self::new(list, &answers.collect::<Vec<_>>(), None);
        let none = || format!("{advisory} affects no device; see `ward patch list`");
        let problem = plan.refused.first().map(|it| it.message.clone());
        match problem.or_else(|| devices.is_empty().then(none)) {
            Some(problem) => Err(Error::invalid(problem)),
            None => Ok(plan),
        }
    }

    /// Stores the versions, then the states: no work order is stored for a refused version.
    ///
    /// # Errors
    ///
    /// As [`edit::update_device`] and [`record`]. The message says which versions are stored.
    pub async fn store(&self, client: &Client) -> Result<(), Error> {
        let mut entries = Vec::new();
        for (index, it) in self.installations.iter().enumerate() {
            let changes = edit::Changes::from([(Field::SoftwareVersion, it.version.clone())]);
            if let Err(error) = edit::update_device(client, &it.device, &changes, None).await {
                // A second attempt skips the devices that have their version.
                let failed = match record(client, &entries).await {
                    Ok(_) => "the other changes",
                    Err(_) => "work orders and the other changes",
                };
                return Err(partly_stored(&self.installations[..index], failed, error));
            }
            entries.extend(it.entry.clone());
        }
        entries.extend(self.changes.iter().map(|it| it.entry.clone()));
        let recorded = record(client, &entries).await.map(drop);
        recorded.map_err(|error| {
            partly_stored(&self.installations, "work orders and patch states", error)
        })
    }
}

/// Adds to an error what was stored before it.
fn partly_stored(stored: &[Installation], failed: &str, error: Error) -> Error {
    let devices = match stored {
        [] => return error,
        [only] => only.device.clone(),
        [.., last] => format!("{} devices, up to {}", stored.len(), last.device),
    };
    let text = format!("the new version is stored for {devices}, but storing {failed} failed");
    let error = error.reworded(format!("{text}: {error}"));

    // The console shows its own text for a request that only waits, which would hide this one.
    if error.reason() == Reason::ApprovalRequired {
        return error.with_detail(Some(ErrorDetail::PartlyStored));
    }
    error
}

impl<'a> Planner<'a> {
    fn new(list: &'a WorkList, dates: Dates) -> Self {
        let mut items = HashMap::<_, Vec<_>>::new();
        for item in &list.items {
            items.entry(&*item.device).or_default().push(item);
        }
        let mut by_key = HashMap::<_, Vec<_>>::new();
        for (id, fields) in &list.devices {
            for field in [Field::AssetNumber, Field::Serial] {
                by_key
                    .entry(key(field, fields.get(field)))
                    .or_default()
                    .push(&**id);
            }
        }
        by_key.retain(|(_, text), _| !text.is_empty());
        Self {
            list,
            items,
            by_key,
            dates,
            installed: HashMap::new(),
            changed: HashMap::new(),
            plan: Plan::default(),
        }
    }

    /// `outcome` says whether the answer changes something.
    fn count(&mut self, answer: &Answer, outcome: Result<bool, Error>) {
        let line = answer.line;
        match outcome {
            Ok(changes) => self.plan.unchanged += usize::from(!changes),
            Err(error) => self.plan.refused.push(Problem {
                line,
                message: error.to_string(),
            }),
        }
    }

    fn install(&mut self, answer: &'a Answer) -> Result<bool, Error> {
        let device = self.device(answer)?;
        let version = answer.new_version.as_deref().map(str::trim);
        let version = version.filter(|it| !it.is_empty());
        let version = version
            .ok_or_else(|| Error::invalid("`installed` needs the new version, in `new_version`"))?;
        check_length("version", version, NAME_BYTES_MAX)?;
        if !version_change::is_version(version) {
            return Err(Error::invalid(format!(
                "{version:?} is no version: write the one that the device shows"
            )));
        }
        if let Some(other) = self.installed.get(device) {
            if same_version(other, version) {
                return Ok(false);
            }
            return Err(Error::invalid(format!(
                "another row installs {other:?} on {device}: correct one"
            )));
        }
        let before = self.list.devices[device].get(Field::SoftwareVersion);
        let item = self.item(device, answer);
        let is_current = item.is_some_and(|it| is_about(answer, it));
        if same_version(before, version) {
            if is_current {
                return Err(Error::invalid(format!(
                    "{device} has {version:?} already: if the fix leaves the version as it is, \
                     record `mitigated` with a note"
                )));
            }
            self.installed.insert(device, version);
            return Ok(false);
        }
        let item = item.ok_or_else(|| not_affected(device, answer))?;
        if !is_current {
            return Err(version_changed(item));
        }
        if !answer.allows_any_version {
            let known = if before.is_empty() {
                &item.version
            } else {
                before
            };
            let checked = version_change::check(known, version)
                .and_then(|()| version_change::check_form(known, version));
            checked.map_err(|problem| {
                Error::invalid(format!(
                    "{problem}: correct it, or record it with `ward patch edit`"
                ))
            })?;
        }
        let entry = with_work_order(item, answer)?;
        self.installed.insert(device, version);
        self.plan.installations.push(Installation {
            line: answer.line,
            device: device.to_owned(),
            before: item.version.clone(),
            version: version.to_owned(),
            entry,
        });
        Ok(true)
    }

    fn change(&mut self, answer: &Answer) -> Result<bool, Error> {
        let device = self.device(answer)?;
        let state = reported(answer)?;
        if answer.new_version.is_some() {
            return Err(Error::invalid("a new version needs the state `installed`"));
        }
        let item = self.item(device, answer);
        let installed = self.installed.get(device);
        let current = item.map(|it| it.status.clone()).unwrap_or_default();
        let typed = self.typed(answer, state, &current)?;
        // A row that nobody has edited must not undo what was recorded since the export.
        let exported = answer.reference.as_ref().and_then(|it| it.split_once("-s"));
        let is_untouched = exported.is_some_and(|(_, hash)| hash == typed.hash());
        let Some(item) = item else {
            if is_untouched || installed.is_some() {
                return Ok(false);
            }
            return Err(not_affected(device, answer));
        };
        if installed.is_none() && !is_about(answer, item) {
            return Err(version_changed(item));
        }
        let after = merged(answer, typed, &current);
        if is_untouched || after.hash() == current.hash() {
            return Ok(false);
        }
        let Reported::State(state) = Reported::parse(&after.state)? else {
            return Ok(false);
        };
        let version = installed.map_or(&*item.version, |it| it).to_owned();
        self.push(answer.line, item, (state, after), version)
    }

    fn push(
        &mut self,
        line: usize,
        item: &'a WorkItem,
        (state, status): (PatchState, Status),
        version: String,
    ) -> Result<bool, Error> {
        check_length("work order", &status.work_order, NAME_BYTES_MAX)?;
        check_length("note", &status.note, TEXT_BYTES_MAX)?;
        let key = (&*item.advisory, &*item.device);
        if let Some((first, hash)) = self.changed.get(&key) {
            if *hash == status.hash() {
                return Ok(false);
            }
            return Err(Error::invalid(format!(
                "line {first} has another answer for this: remove one"
            )));
        }
        self.changed.insert(key, (line, status.hash()));
        let entry = PatchEntry {
            advisory: item.advisory.clone(),
            device: item.device.clone(),
            version,
            state,
            due: status.due,
            work_order: status.work_order,
            note: status.note,
        };
        let before = item.status.state.clone();
        self.plan.changes.push(Change {
            line,
            before,
            entry,
        });
        Ok(true)
    }

    /// The cells in their normal form; empty where the answer has none.
    fn typed(
        &self,
        answer: &Answer,
        state: Option<Reported>,
        current: &Status,
    ) -> Result<Status, Error> {
        let due = answer.due.as_deref().filter(|it| !it.is_empty());
        let due = due.map(|text| self.dates.parse(text, &current.due));
        Ok(Status {
            state: match state {
                Some(Reported::State(state)) => state.as_str().to_owned(),
                Some(Reported::Installed) | None => String::new(),
            },
            due: due.transpose()?.unwrap_or_default(),
            work_order: answer.work_order.clone().unwrap_or_default(),
            note: answer.note.clone().unwrap_or_default(),
        })
    }

    /// The device of an answer whose identifiers agree.
    fn device(&self, answer: &Answer) -> Result<&'a str, Error> {
        let device = self.find_device(answer)?;
        for (field, text) in [
            (Field::AssetNumber, &answer.asset_number),
            (Field::Serial, &answer.serial),
        ] {
            let name = field.as_str();
            let own = self.list.devices[device].get(field);
            if cell::is_placeholder(text) || key(field, text) == key(field, own) {
                continue;
            }
            if let Some([other, ..]) = self.by_key.get(&key(field, text)).map(Vec::as_slice) {
                return Err(Error::invalid(format!(
                    "{name} {text:?} is that of {other}, not of {device}: correct one"
                )));
            }
            // A reference confirms the device, whatever a spreadsheet has made of its numbers.
            if !own.is_empty() && answer.reference.is_none() && conversions::of_id(text).is_none() {
                return Err(Error::invalid(format!(
                    "{device} has the {name} {own:?}, not {text:?}: correct one"
                )));
            }
        }
        Ok(device)
    }

    fn find_device(&self, answer: &Answer) -> Result<&'a str, Error> {
        let id = &answer.device;
        let asset = &answer.asset_number;
        if !id.is_empty() {
            let known = self.list.devices.get_key_value(id).map(|(id, _)| &**id);
            return known.ok_or_else(|| Error::invalid(format!("there is no device {id:?}")));
        }
        match self
            .by_key
            .get(&key(Field::AssetNumber, asset))
            .map(Vec::as_slice)
        {
            Some(&[only]) => Ok(only),
            Some(_) => Err(Error::invalid(format!(
                "several devices have the asset number {asset:?}"
            ))),
            None if asset.is_empty() => Err(Error::invalid("it names no device")),
            None => Err(Error::invalid(format!(
                "no device has the asset number {asset:?}"
            ))),
        }
    }

    fn item(&self, device: &str, answer: &Answer) -> Option<&'a WorkItem> {
        let mut items = self.items.get(device)?.iter().copied();
        items.find(|it| it.is_named(&answer.advisory))
    }
}

impl WorkItem {
    /// Whether this is the id of its advisory or the number of its finding.
    #[must_use]
    pub fn is_named(&self, name: &str) -> bool {
        let is_finding = name.starts_with(['F', 'f']) && parse_number(name).is_some();
        self.advisory.eq_ignore_ascii_case(name)
            || (is_finding && parse_number(name) == parse_number(&self.finding))
    }
}

fn reported(answer: &Answer) -> Result<Option<Reported>, Error> {
    answer.state.as_deref().map(Reported::parse).transpose()
}

/// The item's state with the answer's work order, if that is a new one.
fn with_work_order(item: &WorkItem, answer: &Answer) -> Result<Option<PatchEntry>, Error> {
    let status = &item.status;
    let order = answer.work_order.as_deref().unwrap_or_default().trim();
    check_length("work order", order, NAME_BYTES_MAX)?;
    // Spreadsheets drop leading zeros.
    let known = [
        "",
        &*status.work_order,
        status.work_order.trim_start_matches('0'),
    ];
    if known.contains(&order) {
        return Ok(None);
    }
    let state = match Reported::parse(&status.state) {
        Ok(Reported::State(state)) => state,
        Ok(Reported::Installed) | Err(_) => PatchState::None,
    };
    Ok(Some(PatchEntry {
        advisory: item.advisory.clone(),
        device: item.device.clone(),
        version: item.version.clone(),
        state,
        due: status.due.clone(),
        work_order: order.to_owned(),
        note: status.note.clone(),
    }))
}

/// Whether the answer was given for the version that the device has now.
fn is_about(answer: &Answer, item: &WorkItem) -> bool {
    match &answer.reference {
        Some(reference) => reference.starts_with(&format!("w{}-", item.subject_hash())),
        None => (answer.version.as_ref()).is_some_and(|it| same_version(it, &item.version)),
    }
}

/// What the answer leaves out stays, except the day of a state that has ended.
fn merged(answer: &Answer, typed: Status, current: &Status) -> Status {
    let choose = |given: &Option<String>, typed: String, current: &str| match given {
        Some(_) => typed,
        None => current.to_owned(),
    };
    let state = choose(&answer.state, typed.state, &current.state);
    let due = if state == current.state {
        &*current.due
    } else {
        ""
    };
    let has_lost_zeros = current.work_order.trim_start_matches('0') == typed.work_order;
    Status {
        due: choose(&answer.due, typed.due, due),
        work_order: if has_lost_zeros {
            current.work_order.clone()
        } else {
            choose(&answer.work_order, typed.work_order, &current.work_order)
        },
        note: choose(&answer.note, typed.note, &current.note),
        state,
    }
}

/// Spreadsheets drop leading zeros.
fn key(field: Field, number: &str) -> (Field, String) {
    (
        field,
        key_text(field, number).trim_start_matches('0').to_owned(),
    )
}

fn not_affected(device: &str, answer: &Answer) -> Error {
    let advisory = &answer.advisory;
    Error::invalid(format!(
        "{advisory:?} does not affect {device} now; see `ward patch list`"
    ))
}

fn version_changed(item: &WorkItem) -> Error {
    let device = &item.device;
    let version = &item.version;
    Error::invalid(format!(
        "the row is not for the version that {device} has now, {version:?}: export it again"
    ))
}

#[cfg(test)]
mod tests {
    use inventory::Fields;

    use super::*;

    #[test]
    fn a_change_has_the_version_as_the_work_list_shows_it() {
        let version = "2.1 (the device says 9.0)";
        let item = WorkItem {
            advisory: "A".to_owned(),
            device: "ct-1".to_owned(),
            version: version.to_owned(),
            ..WorkItem::default()
        };
        let list = WorkList {
            items: vec![item],
            devices: HashMap::from([("ct-1".to_owned(), Fields::default())]),
            warnings: Vec::new(),
        };
        let answer = Answer {
            device: "ct-1".to_owned(),
            advisory: "A".to_owned(),
            version: Some(version.to_owned()),
            state: Some("available".to_owned()),
            ..Answer::default()
        };
        let plan = serde_json::to_value(Plan::new(&list, &[answer], None)).unwrap();
        assert_eq!(plan["changes"][0]["version"], version, "{plan}");
    }

    #[test]
    fn a_failure_names_the_versions_that_are_stored() {
        let stored = [Installation {
            line: 1,
            device: "ct-1".to_owned(),
            before: String::new(),
            version: "2".to_owned(),
            entry: None,
        }];
        let failure = |count: usize| partly_stored(&stored[..count], "it", Error::invalid("no"));
        assert_eq!(failure(0).message(), "no");
        let expected = "the new version is stored for ct-1, but storing it failed: no";
        assert_eq!(failure(1).message(), expected);

        let waiting = partly_stored(&stored, "it", Error::new(Reason::ApprovalRequired, "no"));
        assert_eq!(waiting.detail(), Some(ErrorDetail::PartlyStored));
    }

    #[test]
    fn only_a_new_work_order_is_recorded_with_an_installation() {
        let mut item = WorkItem::default();
        item.status.state.push_str("planned");
        item.status.work_order.push_str("0815");
        let recorded = |order: &str| {
            let answer = Answer {
                work_order: Some(order.to_owned()),
                ..Answer::default()
            };
            let entry = with_work_order(&item, &answer).unwrap();
            entry.map(|it| (it.state, it.work_order))
        };
        assert_eq!(["", "0815", "815"].map(recorded), [None, None, None]);
        let expected = (PatchState::Planned, "WO-8".to_owned());
        assert_eq!(recorded(" WO-8 "), Some(expected));
    }
}
