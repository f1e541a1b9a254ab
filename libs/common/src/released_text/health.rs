//! The sentences about Ward's own health that 0.3.0 sends in place of a fact.

/// The status of seals of which none opens by itself. Nodes still send it, because the console of
/// 0.3.0 compares the status with it.
pub const NO_AUTOMATIC_SEAL: &str = "none is automatic: after a restart, people must enter shares";

/// How a collector's warning of a lost store begins. It still does, because the tool and the
/// console of 0.3.0 find the warning by it.
pub const STORE_LOST: &str = "The collector's store was lost or restored";

/// Whether a node's status of the seals says that none is automatic.
#[must_use]
pub fn lacks_automatic_seal(seal_status: &str) -> bool {
    seal_status == NO_AUTOMATIC_SEAL
}

/// The one of a collector's warnings that is about a lost store.
#[must_use]
pub fn loss_warning(warnings: &[String]) -> Option<&String> {
    warnings.iter().find(|text| text.starts_with(STORE_LOST))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seals_that_need_people_differ_from_seals_that_were_not_tried() {
        let by_people = "none is automatic: after a restart, people must enter shares";
        let not_tried = "not every node has reported whether it can open one";

        assert!(lacks_automatic_seal(by_people));
        assert!(!lacks_automatic_seal(not_tried));
    }

    #[test]
    fn the_warning_of_a_lost_store_is_found_among_others() {
        let warnings = [
            "edge has not reported for 5 minutes.",
            "The collector's store was lost or restored (noticed 3 seconds ago), so observations \
             and findings may be missing. Gateways report their active devices again. Add what \
             `ward advisory feeds` lacks, and import scans again.",
        ]
        .map(str::to_owned);

        assert_eq!(loss_warning(&warnings), Some(&warnings[1]));
        assert_eq!(loss_warning(&warnings[..1]), None);
    }
}
