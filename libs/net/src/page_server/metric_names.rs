//! Metrics that had another name in the first release. The page has each under both, so that
//! dashboards and alerts of that release still work. Only this table has the old names.

/// The name of the first release, and the name.
const RENAMED: [(&str, &str); 12] = [
    ("ward_archive_standing_still", "ward_archive_blocked_flows"),
    ("ward_archive_ledger_parted", "ward_archive_ledger_diverged"),
    (
        "ward_archive_unentered_segments",
        "ward_archive_unledgered_segments",
    ),
    (
        "ward_archive_keeper_failing",
        "ward_archive_retention_failing",
    ),
    (
        "ward_archive_store_moved_segments_total",
        "ward_archive_store_evicted_segments_total",
    ),
    ("ward_rewrap_left", "ward_rewrap_remaining_data_keys"),
    ("ward_rewrap_moved_total", "ward_rewrap_data_keys_total"),
    (
        "ward_observe_framing_errors_total",
        "ward_protocol_framing_errors_total",
    ),
    (
        "ward_observe_degraded_total",
        "ward_protocol_unparsed_streams_total",
    ),
    (
        "ward_observe_hl7_answers_out_of_turn_total",
        "ward_protocol_hl7_unexpected_acks_total",
    ),
    (
        "ward_segment_certificate_expires_seconds",
        "ward_tls_profile_certificate_expires_seconds",
    ),
    (
        "ward_state_given_up_total",
        "ward_state_store_failures_total",
    ),
];

/// Adds to a page of metrics those that have another name, once more under their former one.
#[must_use]
pub fn with_released_names(mut page: String) -> String {
    let mut added = String::new();
    for line in page.lines() {
        let (before, rest) = match line.strip_prefix("# ") {
            // `# TYPE name gauge`
            Some(comment) => match comment.split_once(' ') {
                Some((kind, rest)) => (&line[..2 + kind.len() + 1], rest),
                None => continue,
            },
            None => ("", line),
        };
        let end = rest.find(['{', ' ']).unwrap_or(rest.len());
        let (name, rest) = rest.split_at(end);
        if let Some((released, _)) = RENAMED.iter().find(|(_, renamed)| *renamed == name) {
            added.extend([before, released, rest, "\n"]);
        }
    }
    if !added.is_empty() {
        page.push_str(&added);
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renamed_metric_is_on_the_page_under_both_names() {
        let page = "# HELP ward_rewrap_data_keys_total Data keys\n\
                    # TYPE ward_rewrap_data_keys_total counter\n\
                    ward_rewrap_data_keys_total 3\n\
                    \n\
                    # TYPE ward_rewrap_data_keys_total_of_others gauge\n\
                    ward_rewrap_data_keys_total_of_others 1\n\
                    \n\
                    # TYPE ward_protocol_framing_errors_total counter\n\
                    ward_protocol_framing_errors_total{protocol=\"hl7\"} 7\n\
                    ward_protocol_framing_errors_total{protocol=\"mqtt\"} 0\n\
                    \n";
        let added = "# HELP ward_rewrap_moved_total Data keys\n\
                     # TYPE ward_rewrap_moved_total counter\n\
                     ward_rewrap_moved_total 3\n\
                     # TYPE ward_observe_framing_errors_total counter\n\
                     ward_observe_framing_errors_total{protocol=\"hl7\"} 7\n\
                     ward_observe_framing_errors_total{protocol=\"mqtt\"} 0\n";
        assert_eq!(
            with_released_names(page.to_owned()),
            format!("{page}{added}")
        );
    }

    #[test]
    fn each_name_is_in_the_table_once() {
        let names = RENAMED.iter().flat_map(|(released, name)| [released, name]);
        let names: std::collections::BTreeSet<_> = names.collect();
        assert_eq!(names.len(), 2 * RENAMED.len());
    }
}
