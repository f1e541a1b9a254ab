//! Arms a crash point in another process: a test puts a plan into the environment of
//! `ward-cluster`, which follows it. `ward` does not link this code.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use sys::crash::{self, Point};

/// What a process does at one point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashPlan {
    /// It passes the point so many times, and aborts the next time.
    Abort { point: Point, passes: u64 },
    /// The thread sleeps at the point, each time.
    Delay { point: Point, delay_ms: u64 },
}

impl CrashPlan {
    pub const VARIABLE: &str = "WARD_CRASH_PLAN";

    /// The name and value of the variable that gives this plan to a process.
    #[must_use]
    pub fn variable(self) -> (String, String) {
        let value = match self {
            Self::Abort { point, passes } => format!("abort {} {passes}", point.name()),
            Self::Delay { point, delay_ms } => format!("delay {} {delay_ms}", point.name()),
        };
        (Self::VARIABLE.to_owned(), value)
    }

    /// Makes this process follow the plan in its environment, if there is one.
    ///
    /// # Panics
    /// When the variable holds no plan.
    #[expect(
        clippy::disallowed_methods,
        reason = "the arguments belong to the tool under test"
    )]
    pub fn arm_from_environment() {
        let Ok(value) = std::env::var(Self::VARIABLE) else {
            return;
        };
        let Some(plan) = Self::parse(&value) else {
            panic!(
                "{}={value}: write `abort POINT PASSES` or `delay POINT MS`",
                Self::VARIABLE
            );
        };

        let passed = AtomicU64::new(0);
        crash::set_point_hook_for_tests(Box::new(move |reached| plan.follow(reached, &passed)));
    }

    fn parse(value: &str) -> Option<Self> {
        let (action, rest) = value.split_once(' ')?;
        let (name, number) = rest.split_once(' ')?;
        let point = Point::ALL.into_iter().find(|point| point.name() == name)?;
        let number = number.parse().ok()?;

        match action {
            "abort" => Some(Self::Abort {
                point,
                passes: number,
            }),
            "delay" => Some(Self::Delay {
                point,
                delay_ms: number,
            }),
            _ => None,
        }
    }

    fn follow(self, reached: Point, passed: &AtomicU64) {
        match self {
            Self::Abort { point, passes } => {
                if point == reached && passed.fetch_add(1, Ordering::Relaxed) >= passes {
                    std::process::abort();
                }
            }
            Self::Delay { point, delay_ms } => {
                if point == reached {
                    std::thread::sleep(Duration::from_millis(delay_ms));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plan_is_read_as_it_was_written() {
        for point in Point::ALL {
            let abort = CrashPlan::Abort { point, passes: 40 };
            let delay = CrashPlan::Delay { point, delay_ms: 7 };

            for plan in [abort, delay] {
                let (_name, value) = plan.variable();
                assert_eq!(CrashPlan::parse(&value), Some(plan));
            }
        }
    }

    #[test]
    fn a_mistyped_plan_is_refused() {
        for value in [
            "",
            "abort stored",
            "abort nowhere 1",
            "stop stored 1",
            "delay stored 1s",
        ] {
            assert_eq!(CrashPlan::parse(value), None, "{value}");
        }
    }
}
