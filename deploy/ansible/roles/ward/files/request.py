"""Runs commands that may need an approval, and prints as JSON what became of each.

The arguments are `ward` with the operator's options. The playbook appends the call of `main`.
The output has tokens.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys


def main(request: str) -> None:
    granted = {}
    waiting = {}

    for name, arguments in json.loads(request).items():
        command = [*sys.argv[1:], *arguments]
        result = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )

        # The task that needs the answer repeats a command that has failed, and shows why.
        if result.returncode == 0:
            granted[name] = result.stdout
        elif approval := re.search(r"APPROVAL_REQUIRED.*`ward approve (\w+)`", result.stderr):
            waiting[name] = approval[1]

    print(json.dumps({"granted": granted, "waiting": waiting}))
