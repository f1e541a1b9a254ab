//! The `ward` tool as these tests start it: with crash points that can be armed, and timers that
//! can be slowed.

use std::process::ExitCode;

use kms_server::config::{TimerFactor, set_timer_factor_for_tests};

#[global_allocator]
static ALLOCATOR: sys::alloc::WipingAllocator = sys::alloc::WipingAllocator;

fn main() -> ExitCode {
    testkit::CrashPlan::arm_from_environment();
    if testkit::timers::are_slow() {
        set_timer_factor_for_tests(TimerFactor::new(testkit::timers::FACTOR));
    }
    ward::main()
}
