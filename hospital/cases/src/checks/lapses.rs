//! Finds what went wrong in any period of a case, and stores it while its evidence lasts.

use common::error::Error;
use kms_client::Client;

use super::facts::{Facts, Known, known};
use super::subject::{Subject, is_replaced};
use super::{contain, eradicate, watch};
use crate::case::Case;
use crate::lapse::Lapse;
use crate::step::{Check, State};
use crate::store;

impl Facts {
    /// Those that the facts show now, whether the case has them or not.
    pub(crate) fn lapses(&self, case: &Case) -> Vec<Lapse> {
        let Ok(sources) = &self.0 else {
            return Vec::new();
        };
        let mut all = Vec::new();
        for (id, member) in &case.devices {
            let row = sources.snapshot.row(id);
            if let Some(row) = row.filter(|row| is_replaced(row, member)) {
                let text = "it was retired and enrolled anew, which ends any order";
                all.push(Lapse::new(
                    row.history_start_ms,
                    id,
                    Check::Order.id(),
                    text,
                ));
            } else if let Ok(subject) = Subject::new(sources, case, id) {
                all.extend(of_device(&subject));
            }
        }
        all
    }

    /// Adds to a closed case the lapses of its own time that no entry has.
    pub(crate) fn add_late_lapses(&self, case: &mut Case) {
        let mut found = self.lapses(case);
        found.retain(|lapse| lapse.time_ms < case.closed_ms);
        case.add_lapses(found);
        for lapse in case.lapses.iter_mut().filter(|it| !it.is_stored) {
            lapse.text += " (found after the closing)";
        }
        if let Err(verdict) = self.require_evidence() {
            let why = verdict.detail;
            case.warnings.push(format!(
                "Lapses whose evidence came after the closing may be missing: {why}."
            ));
        }
    }

    fn require_evidence(&self) -> Known<()> {
        let sources = known(&self.0)?;
        for orders in sources.orders.values() {
            known(orders)?;
        }
        known(&sources.traffic)?;
        known(&sources.segments)?;
        known(&sources.findings)?;
        known(&sources.alarms).map(drop)
    }
}

/// Stores the lapses of an open case, before a change that may hide them.
pub(crate) async fn store_lapses(client: &Client, id: &str) -> Result<(), Error> {
    let case = store::load(client, id).await?;
    if case.is_closed() {
        return Ok(());
    }
    let found = Facts::load(client, &case).await.lapses(&case);
    Box::pin(store::record_lapses(client, &case, found)).await
}

fn of_device(subject: &Subject<'_>) -> Vec<Lapse> {
    let lapse = |time_ms: u64, check: Check, text: &str| {
        Lapse::new(time_ms, &subject.row.id, check.id(), text)
    };
    let periods = subject.periods().unwrap_or_default();
    let mut all = Vec::new();
    for (at, period) in periods.iter().enumerate() {
        // A drill cuts nothing.
        if !subject.case.is_drill {
            all.extend(contain::contacts(subject, period));
        }
        let Some(returned_ms) = period.returned_ms else {
            continue;
        };
        if period.is_unstaged {
            let text = "it was released without the staged return";
            all.push(lapse(returned_ms, Check::Order, text));
        }
        let end_ms = periods.get(at + 1).map_or(u64::MAX, |next| next.start_ms);
        if let Ok(Some((time_ms, what))) = watch::alarm(subject, returned_ms, end_ms) {
            let text = format!("watch failed after its return: {what}");
            all.push(lapse(time_ms, Check::Watch, &text));
        }
    }
    let returned_ms = periods.iter().filter_map(|it| it.returned_ms).max();
    if let Ok(verdict) = eradicate::firmware(subject, 0, Ok(returned_ms))
        && verdict.state == State::Failed
    {
        let now_ms = subject.sources.snapshot.now_ms;
        let detail = verdict.detail;
        let text = format!("firmware failed: {detail}");
        all.push(Lapse {
            evidence: verdict.evidence,
            ..lapse(now_ms, Check::Firmware, &text)
        });
    }
    all
}
