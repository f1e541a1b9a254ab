//! What the model expects, and what is drawn from it.

use std::collections::BTreeSet;

use fastrand::Rng;
use serde_json::json;

use super::model::Expected::{self, Admitted, Either, Refused};
use super::model::{Answer, Model};
use crate::scenario::sequences::draw::Generator;
use crate::scenario::sequences::sequence::State;
use crate::scenario::sequences::step::{Kind, Step, Topic};

fn apply(model: &mut Model, step: &Step, answer: &Answer) {
    let Kind::Access(action) = step.kind else {
        panic!("{step}");
    };

    assert!(model.is_possible(action, step), "{step}");
    model.apply(action, step, answer);
}

/// Of the keys that `lines` have enrolled.
fn expected_after(lines: &str, replaces_key: bool) -> Vec<Expected> {
    let mut model = Model::default();
    let answer = Answer {
        data: json!({"replaces_key": replaces_key}),
        ..Answer::default()
    };

    apply(&mut model, &"install separate".parse().unwrap(), &answer);
    let installed = model.keys.len();

    for step in Step::parse_all(lines).unwrap() {
        apply(&mut model, &step, &answer);
    }
    model.keys[installed..]
        .iter()
        .map(|key| key.expected)
        .collect()
}

#[test]
fn a_first_host_must_work_unless_the_invitation_names_its_replacement() {
    let lines = "token add portal --role app\n".repeat(2);

    assert_eq!(expected_after(&lines, false), [Admitted, Admitted]);
    assert_eq!(expected_after(&lines, true), [Refused, Admitted]);
}

#[test]
fn a_revocation_ends_the_hosts_that_it_names_and_force_does_not_undo_it() {
    let hosts = "token add portal --role app\ntoken add portal@web-2 --role app";

    for (rest, expected) in [
        ("app:portal", [Refused, Refused]),
        ("app:portal@default", [Refused, Admitted]),
        ("app:portal@web-2\nca retire", [Admitted, Refused]),
        ("app:portal@web-2\nca retire --force", [Either, Refused]),
    ] {
        let lines = format!("{hosts}\nidentity revoke {rest}");
        assert_eq!(expected_after(&lines, false), expected, "{rest}");
    }
}

#[test]
fn a_paused_request_is_drawn_again_until_it_is_repeated() {
    let mut model = Model::default();
    apply(
        &mut model,
        &"install up".parse().unwrap(),
        &Answer::default(),
    );

    let arguments = "zoe --role security --by operator";
    let repetition: Step = format!("token add {arguments}").parse().unwrap();
    let is_drawn = |model: &Model| {
        let draw = |seed| model.draw_arguments(repetition.kind, &mut Rng::with_seed(seed));
        (0..20).filter_map(draw).any(|text| text == arguments)
    };

    let request = format!("{repetition} --pause approved").parse().unwrap();
    let paused = Answer {
        is_paused: true,
        ..Answer::default()
    };
    model.note_request(&request, &paused);
    assert!(is_drawn(&model));

    model.note_request(&repetition, &Answer::default());
    assert!(!is_drawn(&model));
}

#[test]
fn all_kinds_are_drawn_and_read_back_and_a_restart_is_last() {
    let mut drawn = BTreeSet::new();

    for seed in 0..100 {
        let mut generator = Generator::new(Topic::Access, seed);
        let mut model = Model::default();

        for _ in 0..40 {
            let step = generator.draw(&model, &[]);
            apply(&mut model, &step, &Answer::default());

            drawn.insert(step.kind);
            assert_eq!(step.to_string().parse(), Ok(step));
        }
        assert_eq!(model.final_steps().pop().unwrap().to_string(), "restart");
    }

    assert_eq!(drawn, Topic::Access.kinds().collect());
}
