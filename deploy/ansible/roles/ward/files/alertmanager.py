"""Makes Alertmanager run with Ward's settings, and proves with a test mail that they work.

It prints a line if it has sent one. The playbook appends the call of `main`.
"""

from __future__ import annotations

import hashlib
import json
import re
import shutil
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

UNIT = "prometheus-alertmanager"
SETTINGS = Path("/etc/prometheus/alertmanager.yml")
OPTIONS = Path("/etc/default/prometheus-alertmanager")
# The digest of the settings with which a mail server has last accepted a test mail.
RECORD = Path("/var/lib/ward-playbook/alertmanager.tested")
URL = "http://127.0.0.1:9093"
# An alert waits ten seconds for others, and a server that does not answer takes a minute.
WAIT_SECONDS = 100


def main(text: str) -> None:
    request = json.loads(text)
    settings = f"# Written by Ward's playbook.\n{request['settings']}"
    digest = hashlib.sha256(settings.encode() + OPTIONS.read_bytes()).hexdigest()

    is_written = SETTINGS.exists() and SETTINGS.read_text() == settings
    is_tested = RECORD.exists() and RECORD.read_text() == digest
    runs = all(systemctl(question) for question in ("is-active", "is-enabled"))
    if is_written and is_tested and runs and not request["always_tests"]:
        return

    former = SETTINGS.read_text() if RECORD.exists() and SETTINGS.exists() else settings
    problem = start_with(settings) or send_test_mail(request["host"], int(request["recipients"]))
    if problem:
        command = ["journalctl", "--unit", UNIT, "--lines=2", "--output=cat"]
        log = subprocess.run(command, capture_output=True, text=True, check=False).stdout
        if former != settings and not start_with(former):
            log += "It runs with its former settings again. "
        sys.exit(f"{problem}:\n{log}Correct ward_mail, and run the playbook again.")

    RECORD.parent.mkdir(exist_ok=True)
    RECORD.write_text(digest)
    print("the mail server has accepted a test mail")


def start_with(text: str) -> str:
    """Returns the problem, if any."""
    candidate = SETTINGS.with_suffix(".new")
    candidate.touch(0o600)
    candidate.write_text(text)
    shutil.chown(candidate, "prometheus")
    candidate.replace(SETTINGS)
    return "" if systemctl("enable") and systemctl("restart") else "Alertmanager does not start"


def send_test_mail(host: str, recipients: int) -> str:
    """Returns the problem, if any."""
    # Its own name, so that no earlier test suppresses it.
    labels = {"alertname": "WardTestMail", "case": f"test-{time.time()}", "instance": host}
    summary = "This is a test: alerts will reach you like this. Nothing is wrong."
    alerts = json.dumps([{"labels": labels, "annotations": {"summary": summary}}]).encode()

    is_posted = False
    deadline = time.monotonic() + WAIT_SECONDS
    while time.monotonic() < deadline:
        time.sleep(1)
        try:
            if not is_posted:
                call("/api/v2/alerts", alerts)
                is_posted = True
            attempts, failures = mail_counts()
        except OSError:
            continue

        if failures > 1:
            break
        if attempts - failures >= recipients:
            return ""

    return "The mail server has not accepted the test mail for each recipient"


def mail_counts() -> tuple[float, float]:
    """The attempts that have ended since the start, and those that have failed."""
    metrics = call("/metrics")

    def total(name: str) -> float:
        pattern = rf'^alertmanager_{name}{{[^}}]*integration="email"[^}}]*}} (\S+)$'
        return sum(map(float, re.findall(pattern, metrics, flags=re.MULTILINE)))

    return total("notification_requests_total"), total("notification_requests_failed_total")


def call(path: str, body: bytes | None = None) -> str:
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    request = urllib.request.Request(URL + path, body, {"Content-Type": "application/json"})
    with without_proxy.open(request, timeout=10) as response:
        return str(response.read().decode())


def systemctl(verb: str) -> bool:
    result = subprocess.run(["systemctl", verb, UNIT], capture_output=True, check=False)
    return result.returncode == 0
