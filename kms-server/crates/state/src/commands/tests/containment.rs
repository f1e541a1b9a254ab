//! Orders that race with each other.

use super::*;
use crate::ContainLevel;
use crate::commands::{OrderContainment, TightenContainment};

fn tighten(level: ContainLevel, services: &[&str]) -> Command {
    let order = OrderContainment {
        device_id: "mon-1".to_owned(),
        level,
        services: services.iter().map(|it| (*it).to_owned()).collect(),
        case_id: String::new(),
        by: "alice".to_owned(),
    };
    Command::TightenContainment(TightenContainment { order })
}

#[test]
fn an_order_that_a_stricter_one_has_overtaken_gives_nothing_back() {
    let restrict = |services: &[&str]| tighten(ContainLevel::Restrict, services);
    let mut state = State::begun();
    state.run(enroll("mon-1", "device/mon-1", 1)).unwrap();

    state.run(restrict(&["adt", "pacs"])).unwrap();
    state.run(restrict(&["adt"])).unwrap();
    state.refuse(restrict(&["pacs"]), Refusal::Conflict);

    state.run(tighten(ContainLevel::Isolate, &[])).unwrap();
    state.refuse(restrict(&["adt"]), Refusal::Conflict);
    state.refuse(tighten(ContainLevel::Observe, &[]), Refusal::Conflict);
}
