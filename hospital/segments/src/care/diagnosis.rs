//! Adds the firewalls' rules to the diagnosis of a critical device: its routes can work while its
//! alarms are dropped.

use common::error::Error;
use inventory::{Detail, Diagnosis, Row, Snapshot};
use kms_client::Client;

use super::guard::lacking;
use super::loss::Loss;
use super::losses::cut_off;
use crate::plan::Plan;

/// Reads the rules that concern this device.
pub async fn diagnose(client: &Client, detail: &mut Detail) {
    if is_critical(&detail.row) {
        let losses = lacking(client, &detail.row.id).await;
        amend(
            &mut detail.diagnosis,
            losses.as_ref().map(|all| all.first()),
        );
    }
}

/// For a caller that has read the plan, or has failed to.
pub fn diagnose_by_plan(plan: Result<&Plan, &Error>, snapshot: &Snapshot, detail: &mut Detail) {
    if is_critical(&detail.row) {
        let losses = plan.map(|plan| cut_off(plan, snapshot)).unwrap_or_default();
        let own = losses.iter().find(|loss| loss.device == detail.row.id);
        amend(&mut detail.diagnosis, plan.map(|_| own));
    }
}

fn is_critical(row: &Row) -> bool {
    row.is_in_service() && row.needs_naming()
}

fn amend(diagnosis: &mut Diagnosis, loss: Result<Option<&Loss>, &Error>) {
    match loss {
        Ok(None) => {}
        Ok(Some(loss)) => {
            *diagnosis = Diagnosis::cut_off(format!("cut off: {loss}."), loss.remedy());
        }
        Err(error) => diagnosis.add_unknown(
            &format!(
                "Whether a firewall cuts it off is not known: {}.",
                error.message()
            ),
            "Check that `ward segment list` can read the segments.",
        ),
    }
}

#[cfg(test)]
mod tests {
    use common::status::Status;
    use inventory::testing::Site;
    use inventory::{Cause, Diagnosis};

    use super::{Error, amend};

    #[test]
    fn unreadable_segments_make_good_news_unknown_and_hide_no_bad_news() {
        let mut site = Site::new();
        site.enroll("vent", &[]);
        site.route("vent");
        site.see("vent", "VENTILATOR");
        let error = Error::invalid("no segments");

        let mut good = site.snapshot().diagnose(&site.row("vent"));
        amend(&mut good, Ok(None));
        assert!(matches!(good.status, Status::Good(_)), "{good:?}");

        amend(&mut good, Err(&error));
        assert_eq!(good.status, Status::unknown(&good.why));
        assert_eq!(good.cause, Cause::Unconfirmed);

        let mut bad = Diagnosis::cut_off("cut off.".into(), String::new());
        amend(&mut bad, Err(&error));
        assert_eq!(bad.cause, Cause::CutOff);
        assert!(bad.why.contains("not known: no segments"));
    }
}
