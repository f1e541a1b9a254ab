//! How many policies a cluster stores: each node decrypts them all at its start and at each change.
//! Each kind has limits of its own, so that routine grants block no order in an emergency.

use routes::flow_policy::PLAIN_ORDER_PREFIX;

use super::PolicyText;

/// Checks that `new` fits with the `stored` policies, of which it may replace one.
///
/// # Errors
/// The limit that is reached. What does not grow always fits, so that it can be deleted.
pub fn check_capacity(new: PolicyText<'_>, stored: &[PolicyText<'_>]) -> Result<(), CapacityError> {
    if stored
        .iter()
        .any(|it| it.name == new.name && it.text.len() >= new.text.len())
    {
        return Ok(());
    }
    let limits = Limits::of(new.name);
    let others = stored
        .iter()
        .filter(|it| it.name != new.name && Limits::of(it.name) == limits);
    let bytes: usize = others.clone().map(|it| it.text.len()).sum();
    if others.count() < limits.count_max && bytes + new.text.len() <= limits.kib_max * 1_024 {
        return Ok(());
    }
    Err(CapacityError(limits))
}

/// A kind of policy has reached one of its limits.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a cluster has at most {} {}, of {} KiB together; delete one that `ward policy list` shows",
    .0.count_max, .0.kind, .0.kib_max
)]
pub struct CapacityError(Limits);

#[derive(Debug, PartialEq, Eq)]
struct Limits {
    kind: &'static str,
    count_max: usize,
    kib_max: usize,
}

impl Limits {
    fn of(policy_id: &str) -> Self {
        let (kind, count_max, kib_max) = if policy_id.starts_with(PLAIN_ORDER_PREFIX) {
            ("orders for plain text", 512, 512)
        } else if GRANT_PREFIXES.iter().any(|it| policy_id.starts_with(it)) {
            ("grants", 512, 256)
        } else {
            ("policies other than grants and orders", 64, 128)
        };
        Self {
            kind,
            count_max,
            kib_max,
        }
    }
}

/// Of the ids that `ward policy grant` and `ward secret grant` make.
const GRANT_PREFIXES: [&str; 2] = ["grant-", "secrets-"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_that_is_full_by_count_or_bytes_blocks_no_other_kind() {
        for (full, count, bytes) in [
            ("secrets", 512, 1),
            ("secrets", 8, 32 << 10),
            ("plain", 512, 1),
            ("lab", 64, 1),
            ("lab", 4, 32 << 10),
        ] {
            let text = &*"x".repeat(bytes);
            let names = Vec::from_iter((0..count).map(|number| format!("{full}-{number}")));
            let stored = Vec::from_iter(names.iter().map(|name| PolicyText { name, text }));
            for kind in ["secrets", "plain", "lab"] {
                let name = &format!("{kind}-new");
                let new = PolicyText { name, text };
                assert_eq!(
                    check_capacity(new, &stored).is_ok(),
                    kind != full,
                    "{full} {kind}"
                );
                assert_eq!(check_capacity(new, &stored[1..]), Ok(()));
            }
            assert_eq!(check_capacity(stored[0], &stored), Ok(()));
        }
    }
}
