//! Stops a build for another system than Linux, before the compiler lists the calls that it lacks.

#[expect(
    clippy::disallowed_methods,
    reason = "cargo names the target in this variable"
)]
fn main() {
    println!("cargo::rerun-if-changed=build.rs");

    let system = std::env::var("CARGO_CFG_TARGET_OS").expect("cargo sets it for build scripts");
    if system != "linux" {
        println!(
            "cargo::error=Ward needs Linux, and this build is for {system}: build and run it on a \
             Linux host, in a Linux virtual machine or in WSL 2."
        );
    }
}
