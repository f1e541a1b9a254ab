//! Makes the same change to one or several findings.

use collector_api::v1::Finding;
use findings::Findings;

use crate::error::Failure;
use crate::output::print_note;

/// Calls `change` for each, and then has the collector apply the changes. All are tried, so that
/// all can be approved at once. Returns the findings afterwards, if the collector answers.
pub(super) async fn change(
    collector: &Findings,
    numbers: &[u64],
    change: impl AsyncFn(&Finding) -> Result<(), Failure>,
) -> Result<Option<Vec<Finding>>, Failure> {
    let mut read = collector.several(numbers).await?;
    read.sort_by_key(|finding| numbers.iter().position(|it| *it == finding.number));

    let mut failed = Vec::new();
    for finding in &read {
        if let Err(failure) = change(finding).await {
            failed.push((finding.id(), failure));
        }
    }

    let mut after = None;
    if failed.len() < read.len() {
        match collector.several(numbers).await {
            Ok(findings) => after = Some(findings),
            Err(error) => print_note(format_args!(
                "It is stored, and applies when the collector is back ({error})."
            )),
        }
    }

    let Some((_, first)) = failed.first() else {
        return Ok(after);
    };
    if read.len() == 1 {
        return Err(first.clone());
    }

    for (id, failure) in &failed {
        print_note(format_args!("{id}: {}", failure.sentence()));
    }
    let ids = Vec::from_iter(failed.iter().map(|(id, _)| id.as_str())).join(",");
    let sentence = format!("nothing is recorded, for the reasons above, of: {ids}");
    Err(Failure::new(first.reason().clone(), sentence))
}
