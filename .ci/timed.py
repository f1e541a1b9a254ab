"""Runs one test for nextest, and appends its wall and CPU time to a file.

    timed.py FILE PROGRAM [ARGUMENT…]

The CPU time is that of all its processes. Most tests kill a process whose children then end by
themselves, and the kernel adds their time only to whoever waits for them. So this process adopts
them. It kills those that outlive the test, which would slow down all later tests.
"""

import ctypes
import os
import resource
import signal
import sys
import time
from pathlib import Path

# From linux/prctl.h.
PR_SET_CHILD_SUBREAPER = 36


def main() -> int:
    """Returns the exit status of the test, as a shell would."""
    times_file, *command = sys.argv[1:]

    # nextest also lists the tests through this program.
    if "NEXTEST_TEST_NAME" not in os.environ:
        os.execv(command[0], command)

    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "cannot adopt the processes of the test")

    # At the time limit nextest signals the test too. This process stays to end what is left of it.
    signal.signal(signal.SIGTERM, lambda *_: None)

    begun = time.monotonic()
    # Python ignores these signals, and a program would inherit that.
    ignored = (signal.SIGPIPE, signal.SIGXFSZ)
    status = wait_for(os.posix_spawn(command[0], command, os.environ, setsigdef=ignored))
    wall_s = time.monotonic() - begun
    kill_children()

    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu_s = usage.ru_utime + usage.ru_stime
    test = f"{os.environ['NEXTEST_BINARY_ID']}\t{os.environ['NEXTEST_TEST_NAME']}"
    with open(times_file, "a", encoding="utf-8") as times:
        times.write(f"{wall_s:.1f}\t{cpu_s:.1f}\t{test}\n")

    return status if status >= 0 else 128 - status


def wait_for(test: int) -> int:
    """Waits for the test, and meanwhile for each adopted process that ends."""
    while True:
        ended, status = os.wait()
        if ended == test:
            return os.waitstatus_to_exitcode(status)


def kill_children() -> None:
    """Kills in rounds, because the children of each killed process are adopted next."""
    children_file = Path(f"/proc/self/task/{os.getpid()}/children")

    while children := [int(child) for child in children_file.read_text().split()]:
        for child in children:
            os.kill(child, signal.SIGKILL)
        for child in children:
            os.waitpid(child, 0)


if __name__ == "__main__":
    sys.exit(main())
