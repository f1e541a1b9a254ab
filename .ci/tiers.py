#!/usr/bin/env python3
"""Runs the tests of a slower tier in one queue, and fails unless each of them has passed.

The reason in a test's `#[ignore = "…"]` names its tier (ADR 0064), so all tiers use the same
compiled programs. nextest runs the queue, with the time limit and groups of .config/nextest.toml.
The recorded times in .ci/test-times.tsv give its order, and how many tests run at once.
"""

import argparse
import json
import math
import os
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parent.parent
RECORDED_TIMES = ROOT / ".ci/test-times.tsv"

# Tests with these reasons have the machine to themselves.
ALONE = ("ci, alone: ", "release-check: measurement")

# A test takes slots of the queue by the share of a core that it uses. The bounds let two cores run
# between three and six tests: most tests need a whole core for a moment, and none may starve.
SLOTS_PER_CORE = 6
SLOTS_MIN = 2
SLOTS_MAX = 4

# Priorities of nextest. The highest runs first.
PRIORITY_MIN = -100
PRIORITY_MAX = 100

DEAREST_COUNT = 20


@dataclass(frozen=True, order=True)
class Test:
    """A test, named as nextest names it."""

    program: str
    name: str


@dataclass(frozen=True)
class Times:
    """What one run of a test took. The CPU time is that of all its processes."""

    wall_s: float
    cpu_s: float


def main() -> int:
    """Returns 0 if each test of the tier has passed."""
    arguments = parse_arguments()
    cargo_options = ["--locked", *(arguments.cargo_options or ["--workspace"])]

    reasons = {
        test: reason
        for test, reason in ignored_tests(cargo_options).items()
        if reason.startswith(arguments.reason) and arguments.only in test.name
    }
    if not reasons:
        print(f'no such test is ignored for the reason "{arguments.reason}"', file=sys.stderr)
        return 1

    # nextest writes here, whichever folder cargo uses.
    folder = ROOT / "target/nextest/default"
    folder.mkdir(parents=True, exist_ok=True)
    report_file = folder / "junit.xml"
    times_file = folder / "test-times.tsv"
    report_file.unlink(missing_ok=True)
    times_file.write_text("")

    options = [*cargo_options, *queue_options(reasons, folder / "queue.toml", times_file)]
    if arguments.show_output:
        options.append("--success-output=final")
    names = [test.name for test in reasons]
    run = ["cargo", "nextest", "run", "--run-ignored=only", *options, "--", "--exact", *names]
    status = subprocess.run(run, cwd=ROOT, check=False).returncode

    print_times(times_file)

    missing = sorted(reasons.keys() - passed_tests(report_file))
    for test in missing:
        print(f"has not passed: {test.program} {test.name}")
    print(f"{len(reasons) - len(missing)} of {len(reasons)} tests have passed")

    return 1 if missing or status != 0 else 0


def parse_arguments() -> argparse.Namespace:
    """Exits with a message if they are wrong."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", default="", metavar="TEXT", help="a part of the tests' names")
    parser.add_argument("--show-output", action="store_true", help="also of tests that pass")
    parser.add_argument("reason", help="the beginning of the reason, such as: ci")
    parser.add_argument("cargo_options", nargs=argparse.REMAINDER, help="default: --workspace")

    return parser.parse_args()


def ignored_tests(cargo_options: list[str]) -> dict[Test, str]:
    """Builds the tests, and returns the ignored ones with their reasons."""
    build = ["cargo", "nextest", "list", "--list-type=binaries-only", "--message-format=json"]
    programs = json.loads(output_of([*build, "--cargo-quiet", *cargo_options]))["rust-binaries"]

    # Only an unstable option prints the reasons. The variable that permits it is for the test
    # programs alone: cargo would compile everything again.
    listing = ["-Zunstable-options", "--list", "--ignored", "--format=json"]
    reasons = {}
    for name, program in programs.items():
        lines = output_of(["env", "RUSTC_BOOTSTRAP=1", program["binary-path"], *listing])
        for event in map(json.loads, lines.splitlines()):
            if event["type"] == "test":
                reasons[Test(name, event["name"])] = event["ignore_message"]

    return reasons


def queue_options(reasons: dict[Test, str], config_file: Path, times_file: Path) -> list[str]:
    """Writes each test's place in the queue, and returns the options of nextest for that queue."""
    recorded = read_times(RECORDED_TIMES)
    slots = SLOTS_PER_CORE * len(os.sched_getaffinity(0))

    with config_file.open("w", encoding="utf-8") as config:
        for test, reason in reasons.items():
            if reason.startswith(ALONE):
                # At the start no other test has to end first.
                priority, taken = PRIORITY_MAX, slots
            else:
                priority, taken = place(recorded.get(test))

            config.write("[[profile.default.overrides]]\n")
            config.write(f'filter = "binary_id(={test.program}) & test(={test.name})"\n')
            config.write(f"priority = {priority}\nthreads-required = {taken}\n\n")

    host = output_of(["rustc", "--print", "host-tuple"]).strip()
    runner = [sys.executable, "-IS", str(ROOT / ".ci/timed.py"), str(times_file)]

    return [
        f"--test-threads={slots}",
        f"--tool-config-file=tiers:{config_file}",
        f"--config=target.{host}.runner={json.dumps(runner, ensure_ascii=False)}",
    ]


def place(times: Times | None) -> tuple[int, int]:
    """Returns a test's priority and slots. A test without a record counts as long and busy."""
    if times is None:
        return PRIORITY_MAX - 1, SLOTS_MAX

    priority = min(PRIORITY_MIN + round(times.wall_s), PRIORITY_MAX - 1)
    cores = times.cpu_s / max(times.wall_s, 1)
    slots = min(max(math.ceil(cores * SLOTS_PER_CORE), SLOTS_MIN), SLOTS_MAX)

    return priority, slots


def read_times(file: Path) -> dict[Test, Times]:
    """Reads lines of wall time, CPU time, program and name."""
    times = {}
    for line in file.read_text(encoding="utf-8").splitlines():
        wall_s, cpu_s, program, name = line.split("\t")
        times[Test(program, name)] = Times(float(wall_s), float(cpu_s))

    return times


def print_times(times_file: Path) -> None:
    """Prints the tests that took the most CPU time, and the sum of all."""
    times = read_times(times_file)
    dearest = sorted(times.items(), key=lambda row: row[1].cpu_s, reverse=True)[:DEAREST_COUNT]

    print("\nwall s\tCPU s")
    for test, took in dearest:
        print(f"{took.wall_s:.0f}\t{took.cpu_s:.0f}\t{test.program} {test.name}")

    wall_s = sum(took.wall_s for took in times.values())
    cpu_s = sum(took.cpu_s for took in times.values())
    print(f"{wall_s:.0f}\t{cpu_s:.0f}\tall {len(times)} tests, which are listed in {times_file}")


def passed_tests(report_file: Path) -> set[Test]:
    """Returns the tests whose own program has reported that they passed.

    nextest goes by the exit status, which is also 0 if the program ends before the test does.
    """
    if not report_file.exists():
        return set()

    return {
        Test(case.attrib["classname"], case.attrib["name"])
        for case in ElementTree.parse(report_file).iter("testcase")
        if "test result: ok. 1 passed;" in case.findtext("system-out", "")
    }


def output_of(command: list[str]) -> str:
    """Exits if the command fails. It has then printed its own error."""
    result = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"`{' '.join(command)}` has failed")

    return result.stdout


if __name__ == "__main__":
    sys.exit(main())
