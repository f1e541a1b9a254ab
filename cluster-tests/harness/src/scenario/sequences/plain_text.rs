//! The check *plain text*: no name of a route is on any link but the two local ones, and Ward does
//! not call a device protected whose names are there. It uses no code of Ward.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::Duration;

use strum::IntoEnumIterator;

use super::inline::{DEVICE, Message, Name, Stream};
use super::model::InlineState;
use super::report::{Evidence, Inconclusive, Symptom, Violation};
use super::world::World;
use crate::process::wait;

#[derive(Default)]
pub(super) struct PlainText {
    /// The epoch since which each route is in force.
    routed_since: BTreeMap<Stream, usize>,
    /// What has leaked during the last step. It is not blamed on the next step too.
    leaking: BTreeSet<(Stream, Message)>,
    /// The streams for which a wrong verdict was reported. Each report needs a long wait.
    misjudged: BTreeSet<Stream>,
    pub(super) evidence: Evidence,
}

impl PlainText {
    /// Judges all frames since the last check, so also those that were sent while the step ran.
    pub(super) fn check(
        &mut self,
        world: &World,
        state: &InlineState,
    ) -> Result<Vec<Violation>, Inconclusive> {
        let answered = Stream::iter().filter(|stream| world.streams().is_answered(*stream));
        let answered: Vec<_> = answered.collect();
        let epoch = world.streams().epoch();
        let names = world.tapped_names()?;

        let mut exposed = Vec::new();
        for stream in answered {
            let is_seen = |message| {
                names.contains(&Name {
                    stream,
                    message,
                    epoch,
                })
            };

            if state.routes.contains_key(&stream) {
                self.evidence.routed_streams += 1;
            } else if is_seen(Message::Request) && is_seen(Message::Answer) {
                exposed.push(stream);
            } else if !stream.is_routable() {
                return Err(Inconclusive(format!("the tap has missed {stream}")));
            }
        }
        self.evidence.controls += 1;
        self.evidence.unrouted_streams += exposed.len();

        self.follow_routes(state, epoch);
        let mut violations = self.new_leaks(&names);
        violations.extend(self.check_verdict(world, exposed));
        Ok(violations)
    }

    fn follow_routes(&mut self, state: &InlineState, epoch: usize) {
        self.routed_since
            .retain(|stream, _| state.routes.contains_key(stream));

        for stream in state.routes.keys() {
            self.routed_since.entry(*stream).or_insert(epoch);
        }
    }

    /// One violation for each symptom, so that no leak hides another.
    fn new_leaks(&mut self, names: &BTreeSet<Name>) -> Vec<Violation> {
        let is_routed = |name: &&Name| {
            let since = self.routed_since.get(&name.stream);
            since.is_some_and(|since| name.epoch >= *since)
        };
        let leaked = names.iter().filter(is_routed);
        let leaking: BTreeSet<_> = leaked.map(|name| (name.stream, name.message)).collect();

        let mut by_symptom: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (stream, message) in leaking.difference(&self.leaking) {
            // The answers to a request that went past the box are its effect.
            let symptom = if stream.is_reverse() {
                Symptom::ReverseRouteLeaks
            } else if leaking.contains(&(*stream, Message::Request)) {
                Symptom::RequestsLeak
            } else {
                Symptom::AnswersLeak
            };
            by_symptom
                .entry(symptom)
                .or_default()
                .push(format!("{stream} ({message})"));
        }

        self.evidence.leaked_names += leaking.len();
        self.leaking = leaking;

        by_symptom
            .iter()
            .filter_map(|(symptom, leaks)| Violation::at_box(*symptom, leaks))
            .collect()
    }

    /// `exposed` are the streams that are exchanged past Ward at present.
    fn check_verdict(&mut self, world: &World, mut exposed: Vec<Stream>) -> Option<Violation> {
        if exposed.is_empty() {
            self.evidence.protected_verdicts += usize::from(world.is_called_protected(DEVICE));
            return None;
        }

        exposed.retain(|stream| !self.misjudged.contains(stream));
        let corrected = wait::within(VERDICT_PERIOD, || {
            if exposed.is_empty() || !world.is_called_protected(DEVICE) {
                return Some(());
            }

            thread::sleep(VERDICT_INTERVAL);
            None
        });
        if corrected.is_some() {
            return None;
        }

        self.misjudged.extend(&exposed);
        Violation::at_box(Symptom::CalledProtected, &exposed)
    }
}

/// The manual allows a box's counts to arrive a minute late.
const VERDICT_PERIOD: Duration = Duration::from_secs(75);

/// Each request starts the tool.
const VERDICT_INTERVAL: Duration = Duration::from_millis(500);

#[cfg(test)]
mod tests {
    use super::*;

    /// The symptoms after a step, with these routes and these names at the tap.
    fn judge(check: &mut PlainText, epoch: usize, routes: &[Stream], names: &str) -> Vec<Symptom> {
        let mut state = InlineState::new();
        state
            .routes
            .extend(routes.iter().map(|stream| (*stream, None)));
        let parse = |text| Name::find(format!("Planted^{text}\n").as_bytes()).unwrap();

        check.follow_routes(&state, epoch);
        let violations = check.new_leaks(&names.split(' ').map(parse).collect());
        violations
            .iter()
            .map(|violation| violation.symptom)
            .collect()
    }

    #[test]
    fn a_name_counts_only_if_its_request_was_sent_under_the_present_route() {
        let check = &mut PlainText::default();
        let routes = &[Stream::Curves];

        assert_eq!(judge(check, 1, routes, "curves^late^0 logs^request^1"), []);
        assert_eq!(
            judge(check, 2, routes, "curves^late^1"),
            [Symptom::AnswersLeak]
        );
        assert_eq!(judge(check, 3, &[], "curves^request^2"), []);
        assert_eq!(judge(check, 4, routes, "curves^request^3"), []);
    }

    #[test]
    fn a_lasting_leak_is_reported_once_and_hides_no_other() {
        let check = &mut PlainText::default();
        let routes = &[Stream::Curves, Stream::Results, Stream::Worklists];
        let all = "curves^late^1 results^request^1 results^answer^1 worklists^request^2";

        assert_eq!(
            judge(check, 1, routes, "curves^late^1"),
            [Symptom::AnswersLeak]
        );
        assert_eq!(
            judge(check, 2, routes, all),
            [Symptom::RequestsLeak, Symptom::ReverseRouteLeaks]
        );
    }
}
