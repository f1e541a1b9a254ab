//! The `ward` tool as these tests start it: with crash points that can be armed.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: sys::alloc::WipingAllocator = sys::alloc::WipingAllocator;

fn main() -> ExitCode {
    testkit::CrashPlan::arm_from_environment();
    ward::main()
}
