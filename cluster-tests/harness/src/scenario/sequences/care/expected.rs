//! Which flows must arrive after a step. It reads only the model, and uses no code of Ward.

use strum::IntoEnumIterator;

use crate::scenario::sequences::layout::{Flow, Traffic};
use crate::scenario::sequences::model::{DeviceState, Model, Order};
use crate::scenario::sequences::step::{Kind, Step};

/// The flows that are worth a probe: no chosen order forbids them, and they lack no route.
pub(super) fn possible_flows(model: &Model) -> Vec<Flow> {
    let mut flows = Vec::new();

    for state in model.in_service() {
        let possible = Traffic::iter().filter(|traffic| is_possible(state, *traffic));
        flows.extend(possible.map(|traffic| state.flow(traffic)));
    }
    flows
}

fn is_possible(state: &DeviceState, traffic: Traffic) -> bool {
    let has_path = !traffic.is_routed() || state.has_usable_route(traffic);
    let is_forbidden = match &state.order {
        None => false,
        Some(Order::Isolate) => true,
        Some(Order::Restrict(open)) => traffic.is_routed() && !open.contains(&traffic),
    };

    has_path && !is_forbidden
}

/// A step, with the model on both sides of it.
pub(crate) struct Change<'a> {
    pub(crate) before: &'a Model,
    pub(crate) step: &'a Step,
    pub(crate) after: &'a Model,
}

impl Change<'_> {
    /// Whether a possible flow must still arrive, if it did before the step.
    pub(super) fn must_continue(&self, flow: &Flow) -> bool {
        let (before, after) = self.states(flow);

        // Ward cannot spare a device at an address that nobody has declared or observed.
        let is_located = before.is_observed || before.declares(flow.address);
        let is_known = is_located || flow.traffic.is_routed();
        let has_new_address = before.address != after.address;

        self.after.is_critical(after) && is_known && !has_new_address && !self.is_chosen(flow)
    }

    /// Whether a possible flow must arrive even if it did not before: its device has turned out to
    /// be life support, and only the segment can have blocked it.
    pub(super) fn must_resume(&self, flow: &Flow) -> bool {
        let (before, after) = self.states(flow);
        let is_corrected = !self.before.is_critical(before) && self.after.is_most_critical(after);

        // No later change weakens an order, also not one for another owner of the address.
        let is_contained = self.after.contained_addresses.contains(&flow.address);

        is_corrected
            && !flow.traffic.is_routed()
            && after.declares(flow.address)
            && !is_contained
            && !self.after.is_included_in_order(flow.device.id)
            && !self.is_filtered_by_choice(after)
    }

    /// Whether a person has chosen for this device that the flow may stop.
    fn is_chosen(&self, flow: &Flow) -> bool {
        let step = self.step;
        let is_named = step.has_argument(flow.device.id);

        if self.after.is_included_in_order(flow.device.id) {
            return true;
        }

        if flow.traffic.is_routed() {
            let enforces_rules = step.value("--allow-mode") == Some("enforce");
            let allows_results = step.value("--allow") == Some("hl7=ORU^*");

            return is_named && flow.traffic == Traffic::Lab && enforces_rules && !allows_results;
        }

        // Who lets a device be filtered relies on the entries, and has not chosen that they end.
        let (_, after) = self.states(flow);
        let segment = self.before.segment.as_ref();
        let was_permitted = segment.is_some_and(|segment| segment.permits(flow));
        let is_chosen_now = is_named && FILTERING_KINDS.contains(&step.kind);

        let is_permitted = self
            .after
            .segment
            .as_ref()
            .is_some_and(|segment| segment.permits(flow));
        let is_ended_anyway = step.has_argument("--anyway") && !is_permitted;

        self.is_filtered_by_choice(after) && (is_chosen_now || is_ended_anyway || !was_permitted)
    }

    fn is_filtered_by_choice(&self, state: &DeviceState) -> bool {
        let segment = self.after.segment.as_ref();
        let is_included = segment.is_some_and(|segment| segment.included.contains(state.device.id));

        is_included || state.order.is_some()
    }

    fn states(&self, flow: &Flow) -> (&DeviceState, &DeviceState) {
        let id = flow.device.id;

        self.before
            .device(id)
            .zip(self.after.device(id))
            .expect("each model has all devices")
    }
}

/// The commands by which a person lets the router filter a named device.
const FILTERING_KINDS: [Kind; 3] = [Kind::SegmentEnforce, Kind::DeviceContain, Kind::CaseContain];

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: &str = "lab vitals alarms waveforms polls";
    const RESTRICT: &str = "device contain mon-1 --level restrict --service vitals";
    const ALLOW: &str = "segment allow icu out tcp 10.30.0.7 --port 24000";
    const ISOLATE_CASE: &str = "case contain CASE --level isolate";
    const LOWER_CLASS: &str = "class edit mon-2 --criticality diagnostic";
    const RAISE_CLASS: &str = "class edit mon-2 --criticality life-support";

    /// The traffic of mon-1 that `is_required` demands after the last line.
    fn required(lines: &[&str], is_required: fn(&Change<'_>, &Flow) -> bool) -> String {
        let start = [
            "route add mon-1 --service lab --from 10.21.0.21",
            "route add mon-1 --service vitals --from 10.21.0.0/24",
            "route add mon-2 --service lab --from 10.21.0.22",
            "segment add icu",
            "case open incident --device mon-1 --device mon-2",
        ];
        let steps = Step::parse_all(&[&start, lines].concat().join("\n")).unwrap();
        let (step, earlier) = steps.split_last().unwrap();

        let mut before = Model::new();
        earlier.iter().for_each(|step| before.apply(step));
        let mut after = before.clone();
        after.apply(step);

        let change = Change {
            before: &before,
            step,
            after: &after,
        };
        let mut flows = possible_flows(&after);
        flows.retain(|flow| flow.device.id == "mon-1" && is_required(&change, flow));

        Vec::from_iter(flows.iter().map(|flow| flow.traffic.to_string())).join(" ")
    }

    #[track_caller]
    fn check(lines: &[&str], expected: &str) {
        assert_eq!(
            required(lines, |change, flow| change.must_continue(flow)),
            expected
        );
    }

    #[test]
    fn a_step_that_does_not_name_a_device_may_stop_nothing_of_it() {
        check(&["segment enforce icu --anyway"], ALL);
        check(&["device contain mon-2 --level isolate"], ALL);
        check(&[ISOLATE_CASE], ALL);
    }

    #[test]
    fn a_step_that_names_a_device_may_stop_only_what_it_states() {
        check(&["device retire mon-1"], "");
        check(&["case contain CASE --level isolate --include mon-1"], "");
        check(&[RESTRICT], "vitals");
        check(&["segment enforce icu --include mon-1"], "lab vitals");
        check(
            &["route remove mon-1 --service lab"],
            "vitals alarms waveforms polls",
        );
        check(&["route edit mon-1 --service lab --from 10.21.0.0/24"], ALL);
        check(&["device move mon-1 --gateway edge-2"], ALL);
    }

    #[test]
    fn rules_may_stop_a_route_only_if_they_are_enforced_and_forbid_its_messages() {
        let rules = |rest: &str| format!("route edit mon-1 --service lab --allow hl7={rest}");

        check(
            &[&rules("ADT^* --allow-mode enforce")],
            "vitals alarms waveforms polls",
        );
        check(&[&rules("ADT^* --allow-mode audit")], ALL);
        check(&[&rules("ORU^* --allow-mode enforce")], ALL);
    }

    #[test]
    fn a_choice_covers_neither_the_end_of_an_entry_nor_the_time_after_a_release() {
        check(
            &[ALLOW, RESTRICT, "segment disallow icu 1"],
            "vitals alarms",
        );
        check(
            &[
                ALLOW,
                "segment disallow icu 1",
                RESTRICT,
                "segment edit icu",
            ],
            "vitals",
        );
        check(&[RESTRICT, "device release mon-1", "segment edit icu"], ALL);
    }

    #[test]
    fn the_options_that_state_an_intent_count_as_a_choice() {
        let include = "device contain mon-2 --level isolate --include mon-1";

        check(&[include], "");
        check(&[include, "device release mon-2"], ALL);
        check(
            &[ALLOW, RESTRICT, "segment disallow icu 1 --anyway"],
            "vitals",
        );
        check(&[ALLOW, "segment disallow icu 1 --anyway"], ALL);
    }

    #[test]
    fn a_declared_criticality_comes_before_that_of_the_class() {
        let declare = "device edit mon-1 --criticality life-support";

        check(&[LOWER_CLASS, ISOLATE_CASE], "");
        check(&[declare, LOWER_CLASS, ISOLATE_CASE], ALL);
    }

    #[test]
    fn only_a_negative_mark_lowers_a_criticality() {
        check(
            &["device import < header; mon-1,Diagnostic,No", ISOLATE_CASE],
            "",
        );
        check(
            &["device import < header; mon-1,Diagnostic,oui", ISOLATE_CASE],
            ALL,
        );
    }

    #[test]
    fn at_an_unknown_address_only_a_route_for_the_network_counts() {
        let swap = "address mon-2 10.21.0.21";

        check(&[swap], "");
        check(&[swap, "segment enforce icu"], "vitals");
    }

    #[test]
    fn a_correction_to_life_support_ends_filtering_but_no_order() {
        let resumed = |lines: &[&str]| required(lines, |change, flow| change.must_resume(flow));

        assert_eq!(
            resumed(&[LOWER_CLASS, RAISE_CLASS]),
            "alarms waveforms polls"
        );
        assert_eq!(resumed(&[LOWER_CLASS, RESTRICT, RAISE_CLASS]), "");
        assert_eq!(resumed(&[RAISE_CLASS]), "");
    }
}
