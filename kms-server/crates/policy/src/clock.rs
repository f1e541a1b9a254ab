//! The times at which a decision can change, from the dates and durations that policies name.

use std::collections::BTreeSet;

use cedar_policy::{ActionConstraint, EntityUid, Policy};
use common::time::{DAY_MS, HOUR_MS, MINUTE_MS, parse_rfc3339};
use routes::flow_policy::CONNECT;
use serde_json::Value;

use super::{Action, PolicySet};

impl PolicySet {
    /// The next seconds at which a decision of one of `actions` may change. Times of day are listed
    /// for two days, from now and from each date.
    #[must_use]
    pub fn clock_boundaries(&self, actions: &[Action], now_ms: u64) -> BTreeSet<u64> {
        let files = self.files.iter().filter(|file| file.relevance.clock);
        let policies = files.flat_map(|file| file.policies.policies());

        let names: Vec<_> = actions.iter().map(|action| action.name()).collect();
        boundaries(policies.filter(|policy| concerns(policy, &names)), now_ms)
    }

    /// The same for the flows of devices, with the ends of their policies.
    #[must_use]
    pub fn flow_boundaries(&self, now_ms: u64) -> BTreeSet<u64> {
        let parsed = self.flows.iter().filter_map(|text| text.parse().ok());
        let policies: Vec<Policy> = parsed.collect();

        let of_flows = policies.iter().filter(|it| concerns(it, &[CONNECT]));
        boundaries(of_flows, now_ms)
    }
}

fn boundaries<'a>(policies: impl Iterator<Item = &'a Policy>, now_ms: u64) -> BTreeSet<u64> {
    let mut times = BTreeSet::new();
    let mut times_of_day = BTreeSet::new();
    for policy in policies {
        let mut literals = Literals::default();
        literals.read(&policy.to_json().unwrap_or_default());
        let offsets = literals.offsets();

        for date in &literals.dates {
            times.extend(offsets.iter().map(|ms| date.saturating_add(*ms)));
            times.extend(offsets.iter().map(|ms| date.saturating_sub(*ms)));
        }
        if literals.is_daily {
            times_of_day.extend(offsets.iter().map(|ms| ms % DAY_MS));
            times_of_day.extend(offsets.iter().map(|ms| DAY_MS - ms % DAY_MS));
        }
    }
    times.retain(|ms| (now_ms..LAST_MS).contains(ms));

    let starts = times.iter().copied().take(TIMES_MAX).chain([now_ms]);
    let days: BTreeSet<u64> = starts.map(|ms| ms / DAY_MS).collect();
    for day in days.into_iter().flat_map(|day| [day, day + 1]) {
        times.extend(times_of_day.iter().map(|ms| day * DAY_MS + ms));
    }

    // A decision is cached for a second, and a strict comparison changes in the next one.
    let seconds = times.into_iter().map(|ms| ms - ms % SECOND_MS);
    let both = seconds.flat_map(|ms| [ms, ms + SECOND_MS]);
    both.filter(|ms| *ms > now_ms).take(TIMES_MAX).collect()
}

fn concerns(policy: &Policy, actions: &[&str]) -> bool {
    let is_listed = |uid: &EntityUid| actions.contains(&uid.id().unescaped());
    match policy.action_constraint() {
        ActionConstraint::Any => true,
        ActionConstraint::Eq(uid) => is_listed(&uid),
        ActionConstraint::In(uids) => uids.iter().any(is_listed),
    }
}

/// What one policy names, in milliseconds and without signs. A needless value only costs time.
#[derive(Default)]
struct Literals {
    dates: BTreeSet<u64>,
    durations: BTreeSet<u64>,
    numbers: BTreeSet<u64>,
    /// The units to which it converts durations, to compare them with numbers.
    units: BTreeSet<u64>,
    is_daily: bool,
}

impl Literals {
    fn read(&mut self, value: &Value) {
        match value {
            Value::String(text) => {
                self.dates.extend(parse_date(text));
                self.durations.extend(parse_duration(text));
            }
            Value::Number(number) => self.numbers.extend(number.as_i64().map(i64::unsigned_abs)),
            Value::Array(items) => items.iter().for_each(|item| self.read(item)),
            Value::Object(fields) => {
                for (name, field) in fields {
                    self.is_daily |= matches!(name.as_str(), "toTime" | "toDate");
                    self.units.extend(unit_ms(name));
                    self.read(field);
                }
            }
            Value::Null | Value::Bool(_) => {}
        }
    }

    /// Zero, each duration, and the sum and difference of any two, as for an hour in a time zone.
    fn offsets(&self) -> BTreeSet<u64> {
        let mut single = self.durations.clone();
        single.insert(0);
        for unit in &self.units {
            let counts = self.numbers.iter().flat_map(|count| [*count, count + 1]);
            single.extend(counts.map(|count| count.saturating_mul(*unit)));
        }

        let mut offsets = single.clone();
        for first in single.iter().take(COMBINED_MAX) {
            for second in single.range(..*first) {
                offsets.extend([first.saturating_add(*second), first - second]);
            }
        }
        offsets
    }
}

fn parse_date(text: &str) -> Option<u64> {
    parse_rfc3339(text).or_else(|| parse_rfc3339(&format!("{text}T00:00:00Z")))
}

/// Reads a text such as `-1d12h`, and drops the sign.
fn parse_duration(text: &str) -> Option<u64> {
    let mut rest = text.trim_start_matches('-');
    let mut total_ms = 0_u64;

    while !rest.is_empty() {
        let (count, tail) = rest.split_at(rest.find(char::is_alphabetic)?);
        let (unit, next) = tail.split_at(tail.find(char::is_numeric).unwrap_or(tail.len()));
        let part_ms = count.parse::<u64>().ok()?.checked_mul(unit_ms(unit)?)?;
        total_ms = total_ms.checked_add(part_ms)?;
        rest = next;
    }
    Some(total_ms)
}

/// By its suffix in a duration, or by the method that converts to it.
fn unit_ms(name: &str) -> Option<u64> {
    match name {
        "d" | "toDays" => Some(DAY_MS),
        "h" | "toHours" => Some(HOUR_MS),
        "m" | "toMinutes" => Some(MINUTE_MS),
        "s" | "toSeconds" => Some(SECOND_MS),
        "ms" | "toMilliseconds" => Some(1),
        _ => None,
    }
}

const SECOND_MS: u64 = 1_000;
/// Shortly before the year 9999, after which no request can be decided.
const LAST_MS: u64 = 8_030 * 365 * DAY_MS;
/// Each time costs the caller several decisions.
const TIMES_MAX: usize = 512;
const COMBINED_MAX: usize = 8;
