//! One device of a case: its entries, and when it was contained and returned.

use inventory::Row;
use kms_client::documents::StepResult;
use kms_client::model::{ContainLevel, Containment};

use super::facts::{Found, Known, Orders, Sources, known, unknown};
use crate::case::{Case, Member};
use crate::entry::{Action, Entry};
use crate::step::{Check, State};

pub(super) struct Subject<'a> {
    pub(super) case: &'a Case,
    pub(super) sources: &'a Sources,
    pub(super) row: &'a Row,
    member: Member,
}

/// A time during the case in which a device was contained without interruption.
#[derive(Default)]
pub(super) struct Period<'a> {
    /// The oldest first; empty if it was not contained.
    pub(super) orders: &'a [Containment],
    pub(super) start_ms: u64,
    /// From when traffic counts: its start, or the opening if it was another case's until then.
    pub(super) counted_ms: u64,
    /// The weaker order or the release that followed.
    pub(super) ended_by: Option<&'a Containment>,
    pub(super) returned_ms: Option<u64>,
    /// Whether it ended otherwise than by `ward case release`.
    pub(super) is_unstaged: bool,
    /// The other case that has ended it, if this one has not returned the device.
    pub(super) returned_by: Option<&'a str>,
}

impl<'a> Subject<'a> {
    pub(super) fn new(sources: &'a Sources, case: &'a Case, id: &str) -> Known<Self> {
        let (Some(row), Some(member)) = (sources.snapshot.row(id), case.devices.get(id)) else {
            return Err(unknown("it is not an enrolled device"));
        };
        if is_replaced(row, member) {
            return Err(unknown(
                "it was enrolled anew since it came into the case; remove it and add it again \
                 with `ward case edit`",
            ));
        }
        Ok(Self {
            case,
            sources,
            row,
            member: *member,
        })
    }

    /// The entries that name it since it came into the case, the oldest first. Those of orders and
    /// of firmware list their devices by id.
    pub(super) fn entries(&self, action: Action) -> Vec<&'a Entry> {
        let entries = self.case.entries_of(action);
        let later = entries.filter(|entry| entry.number > self.member.entry);
        let own = later.filter(|entry| entry.body.devices.binary_search(&self.row.id).is_ok());
        own.collect()
    }

    /// The result of a check at a return since this time, if it had this state.
    pub(super) fn recorded(
        &self,
        check: Check,
        state: State,
        since_ms: u64,
    ) -> Option<&'a StepResult> {
        let returns = self.entries(Action::Released).into_iter();
        let returns = returns.filter(|entry| entry.written_ms >= since_ms);
        let mut results = returns.flat_map(|entry| &entry.body.results);
        results.find(|result| result.step == check.id() && result.state == state.as_str())
    }

    pub(super) fn orders(&self) -> Known<Option<&'a Orders>> {
        self.sources.orders.get(&self.row.id).map(known).transpose()
    }

    /// The weakest level that counts as containment.
    pub(super) fn level_min(&self) -> ContainLevel {
        if self.case.is_drill {
            return ContainLevel::Observe;
        }
        ContainLevel::Restrict
    }

    /// The latest.
    pub(super) fn period(&self) -> Known<Period<'a>> {
        Ok(self.periods()?.pop().unwrap_or_default())
    }

    /// When it was last contained again after a return, or 0.
    pub(super) fn again_ms(&self) -> u64 {
        let periods = self.periods().unwrap_or_default();
        periods
            .iter()
            .skip(1)
            .next_back()
            .map_or(0, |it| it.start_ms)
    }

    /// Those with an order that names the case or was in force since the device came into it, the
    /// oldest first. Without any, there is one without orders.
    pub(super) fn periods(&self) -> Known<Vec<Period<'a>>> {
        let history = self.orders()?.map_or(&[][..], |it| &it.history[..]);
        let counts = |order: &Containment| {
            order.level >= self.level_min() && order.ordered_ms >= self.row.history_start_ms
        };
        let mut periods = Vec::new();
        let mut end = 0;
        for orders in history.chunk_by(|a, b| counts(a) == counts(b)) {
            end += orders.len();
            let ended_by = history.get(end);
            let is_own = orders.iter().any(|order| order.case_id == self.case.id)
                || ended_by.is_none_or(|next| next.ordered_ms >= self.member.added_ms);
            if is_own && counts(&orders[0]) {
                periods.push(self.period_of(orders, ended_by));
            }
        }
        if periods.is_empty() {
            periods.push(self.period_of(&[], None));
        }
        Ok(periods)
    }

    fn period_of(
        &self,
        orders: &'a [Containment],
        ended_by: Option<&'a Containment>,
    ) -> Period<'a> {
        let start_ms = orders.first().map_or(0, |first| first.ordered_ms);
        let ended_ms = ended_by.map(|next| next.ordered_ms);
        // Where nothing was cut, only the entry shows the return.
        let is_uncut = self.case.is_drill || orders.is_empty();
        let returns = self.entries(Action::Released).into_iter();
        let mut times = returns.map(|entry| entry.written_ms);
        let recorded_ms = times.find(|time_ms| is_uncut && *time_ms >= start_ms);
        let opened_ms = self.case.opened_ms;
        let at_opening = orders.iter().rfind(|order| order.ordered_ms < opened_ms);
        let other = at_opening.and_then(|order| other_case(self.case, order));
        let mut period = Period {
            orders,
            start_ms,
            counted_ms: other.map_or(start_ms, |_| opened_ms),
            ended_by,
            returned_ms: recorded_ms.or(ended_ms),
            ..Period::default()
        };
        if let (None, Some(last), Some(next)) = (recorded_ms, orders.last(), ended_by) {
            period.returned_by = returned_by(self.case, last, next);
            period.is_unstaged = period.returned_by.is_none() && !is_watched(next, &self.case.id);
        }
        period
    }

    pub(super) fn findings(&self) -> Known<&'a [Found]> {
        let own = known(&self.sources.findings)?.get(&self.row.id);
        Ok(own.map_or(&[][..], Vec::as_slice))
    }

    /// When it last sent through Ward, or 0.
    pub(super) fn sent_ms(&self) -> u64 {
        let peers = self.row.peers.iter();
        let through = peers.filter_map(|peer| peer.conversation.as_ref());
        let times = through.map(|it| it.answers.as_ref().map_or(it.last_seen_ms, |it| it.sent_ms));
        times.max().unwrap_or(0)
    }

    /// The command for a check that does not apply.
    pub(super) fn skip(&self, check: Check) -> String {
        let case = &self.case.id;
        let step = check.id();
        format!("`ward case skip {case} {step} --reason TEXT`")
    }
}

/// Whether its id is now that of another device than the one that came into the case.
pub(crate) fn is_replaced(row: &Row, member: &Member) -> bool {
    row.history_start_ms > member.added_ms
}

/// The other case whose staged return has replaced the order `last` with `next`.
pub(crate) fn returned_by<'a>(
    case: &Case,
    last: &'a Containment,
    next: &Containment,
) -> Option<&'a str> {
    other_case(case, last).filter(|other| is_watched(next, other) || is_watched(last, other))
}

fn other_case<'a>(case: &Case, order: &'a Containment) -> Option<&'a str> {
    Some(order.case_id.as_str()).filter(|id| !id.is_empty() && *id != case.id)
}

fn is_watched(order: &Containment, case_id: &str) -> bool {
    order.level == ContainLevel::Observe && order.case_id == case_id
}
