//! Ages on a simulated host whose clock jumps, and which is switched off.

use super::reading::INTERVALS_MAX;
use super::*;

const DAY: u64 = 86_400_000;
const START: u64 = 20_000 * DAY;

struct Host {
    history: History,
    wall_ms: u64,
    boottime_ms: u64,
}

impl Host {
    fn new() -> Self {
        let history = History {
            boot_id: "boot".to_owned(),
            boottime_ms: 0,
            confirmed_ms: 0,
            reading: ClockReading::at(START),
        };
        Self {
            history,
            wall_ms: START,
            boottime_ms: 0,
        }
    }

    fn read(&mut self) -> ClockReading {
        self.history.observe(self.wall_ms, self.boottime_ms)
    }

    fn run(&mut self, days: u64) {
        self.boottime_ms += days * DAY;
        self.jump(days.cast_signed());
    }

    fn jump(&mut self, days: i64) {
        self.wall_ms = self.wall_ms.saturating_add_signed(days * DAY.cast_signed());
        self.read();
    }

    fn switch_off(&mut self, days: i64) {
        self.history = toml::from_str(&toml::to_string(&self.history).unwrap()).unwrap();
        // As on a replacement that has run for long.
        self.boottime_ms += 1_000 * DAY;
        let boot_id = format!("{}+", self.history.boot_id);
        self.history.restart(boot_id, self.boottime_ms);
        self.jump(days);
    }

    fn confirm(&mut self) {
        self.history.confirm(self.wall_ms);
    }

    fn age_days(&mut self, date_ms: u64) -> u64 {
        self.read().confirmed_ms(date_ms).saturating_sub(date_ms) / DAY
    }
}

#[test]
fn a_jump_ahead_adds_no_age_until_it_is_confirmed() {
    let mut host = Host::new();
    host.run(2);
    host.jump(400);
    host.run(1);
    assert_eq!(host.age_days(START), 3);
    assert!(host.read().is_postponed(START, 30 * DAY));
    host.jump(-400);
    assert_eq!(host.age_days(START), 3);
    assert!(!host.read().is_postponed(START, 30 * DAY));
    host.jump(400);
    host.confirm();
    assert_eq!(host.age_days(START + 3 * DAY), 400);
}

#[test]
fn what_was_dated_by_a_clock_that_was_behind_is_young_even_after_a_confirmation() {
    for days in [20, 400, 20_000] {
        let mut host = Host::new();
        host.jump(-days);
        let date_ms = host.wall_ms;
        host.run(1);
        host.jump(days);
        host.switch_off(2);
        assert_eq!(host.age_days(date_ms), 1);
        host.confirm();
        assert_eq!(host.age_days(date_ms), 3);
        assert!(!host.read().is_postponed(date_ms, 5 * DAY));
        assert_eq!(host.age_days(START - 10 * DAY), 13, "others age as usual");
    }
}

#[test]
fn running_time_adds_up_across_restarts() {
    let mut host = Host::new();
    host.run(3);
    host.switch_off(10);
    host.run(4);
    host.history
        .restart(host.history.boot_id.clone(), host.boottime_ms + DAY);
    host.run(1);
    assert_eq!(host.age_days(START), 8);
    host.jump(400);
    assert_eq!(host.age_days(START + 5 * DAY), 13, "dated by another host");
}

#[test]
fn a_confirmation_covers_no_other_jump() {
    let mut host = Host::new();
    host.switch_off(10);
    host.jump(400);
    host.history.confirm(START + 10 * DAY);
    assert_eq!(host.age_days(START), 10, "it has arrived late");
    for _ in 0..2 {
        host.history.confirm(START + 500 * DAY);
        assert_eq!(host.age_days(START), 10, "it was a mistake");
        host.jump(400);
    }
}

#[test]
fn small_steps_add_up_to_a_jump() {
    let mut host = Host::new();
    for _ in 0..100 {
        host.wall_ms += STEP_MAX_MS - 1;
        assert!(host.read().confirmed_ms(START) <= START + STEP_MAX_MS);
    }
}

#[test]
fn after_many_jumps_nothing_is_older_than_it_really_is() {
    let mut host = Host::new();
    let mut dates = Vec::new();
    for day in 0..200_u64 {
        dates.push((day, host.wall_ms));
        host.run(1);
        host.jump((day * day * 7_919 % 801).cast_signed() - 400);
        let reading = host.read();
        assert!(reading.former.len() <= INTERVALS_MAX);
        let expired = reading.expired(5 * DAY);
        for (made, date_ms) in &dates {
            assert!(host.age_days(*date_ms) <= day + 1 - made);
            let is_listed = expired.iter().any(|it| it.contains(date_ms));
            assert_eq!(is_listed, reading.has_passed(*date_ms, 5 * DAY));
        }
    }
}

#[test]
fn without_a_readable_file_the_time_since_the_newest_date_is_not_confirmed() {
    let dir = tempfile::tempdir().unwrap();
    let date_ms = sys::clock::wall_ms() - 400 * DAY;
    let open = |newest_ms| ConfirmedClock::open(dir.path(), newest_ms);
    assert!(open(None).read().has_passed(date_ms, DAY));
    std::fs::write(dir.path().join(FILE), "damaged").unwrap();
    open(Some(date_ms)).save().unwrap();
    let clock = open(None);
    assert!(!clock.read().has_passed(date_ms + DAY, DAY));
    clock.confirm(sys::clock::wall_ms());
    assert!(clock.read().has_passed(date_ms + DAY, DAY));
}
