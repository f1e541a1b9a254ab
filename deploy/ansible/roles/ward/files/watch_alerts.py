"""Mails when a host that sends Ward's alerts no longer can. It runs on another host.

It reads its settings as JSON from standard input. With --test it checks once, mails, and ends.
"""

from __future__ import annotations

import base64
import json
import smtplib
import ssl
import sys
import threading
import time
import urllib.parse
import urllib.request
from email.message import EmailMessage
from email.utils import formatdate, make_msgid
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

# It has a result while Prometheus reaches Alertmanager, and that has lately failed with no mail.
QUERY = """
    up{job="alertmanager-for-ward"} == 1
    unless on () increase(alertmanager_notifications_failed_total[15m]) > 0"""
CHECK_SECONDS = 15
# Longer than a reboot, and as long as Prometheus waits for a process of Ward.
PATIENCE_SECONDS = 120
REPEAT_SECONDS = 4 * 3600
TIMEOUT_SECONDS = 20
TLS_PORT = 465
METRICS_PORT = 7403
AUTHENTICATED = 235


class EmptyMetrics(BaseHTTPRequestHandler):
    """Prometheus alerts when this no longer answers, so each host watches the other."""

    timeout = TIMEOUT_SECONDS

    def do_GET(self) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """A scrape is no news."""


class Watched:
    """A host with Prometheus and Alertmanager, and what was mailed about it."""

    def __init__(self, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.failing_since: float | None = None
        self.mailed_at: float | None = None

    def problem(self) -> str:
        """Empty if its alerts work."""
        url = f"http://{self.address}:9090/api/v1/query?query={urllib.parse.quote(QUERY)}"
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        try:
            with without_proxy.open(url, timeout=TIMEOUT_SECONDS) as response:
                works = json.load(response)["data"]["result"]
        except (OSError, HTTPException, ValueError, KeyError) as error:
            return f"Prometheus at {self.address}:9090 does not answer: {error}"
        if works:
            return ""
        return (
            f"Alertmanager on {self.name} does not run, or the mail server refuses it or a "
            "recipient: see `journalctl -u prometheus-alertmanager` there"
        )

    def step(self, settings: dict[str, Any], problem: str, now: float) -> None:
        """A mail that fails is tried again at the next step."""
        if not problem:
            self.failing_since = None
            if self.mailed_at is not None:
                send(settings, f"{self.name} sends alerts again", "Faults are reported again.")
                self.mailed_at = None
            return

        if self.failing_since is None:
            self.failing_since = now
        is_due = self.mailed_at is None or now - self.mailed_at >= REPEAT_SECONDS
        if is_due and now - self.failing_since >= PATIENCE_SECONDS:
            subject = f"{self.name} is off, or cannot send alerts"
            send(settings, subject, f"{problem}.\nUntil it is back, no fault of Ward is mailed.")
            self.mailed_at = now


def send(settings: dict[str, Any], subject: str, text: str) -> None:
    mail = settings["mail"]
    message = EmailMessage()
    message["From"] = mail["from"]
    message["To"] = mail["to"]
    message["Subject"] = f"Ward: {subject}"
    message["Date"] = formatdate()
    message["Message-ID"] = make_msgid(domain=mail["from"].rpartition("@")[2])
    message.set_content(f"{text}\n\nSent by the watcher on {settings['host']}.\n")

    with connect(mail) as server:
        if mail.get("username"):
            log_in(server, mail["username"], settings["password"])
        server.send_message(message)


def log_in(server: smtplib.SMTP, username: str, password: str) -> None:
    if f"{username}{password}".isascii():
        server.login(username, password)
        return

    # smtplib encodes only ASCII, while RFC 4616 permits UTF-8.
    server.ehlo_or_helo_if_needed()
    credentials = base64.b64encode(f"\0{username}\0{password}".encode()).decode()
    code, answer = server.docmd("AUTH", f"PLAIN {credentials}")
    if code != AUTHENTICATED:
        raise smtplib.SMTPAuthenticationError(code, answer)


def connect(mail: dict[str, Any]) -> smtplib.SMTP:
    host, _, port = mail["server"].rpartition(":")
    trust = ssl.create_default_context()
    if int(port) == TLS_PORT:
        return smtplib.SMTP_SSL(host, TLS_PORT, timeout=TIMEOUT_SECONDS, context=trust)

    server = smtplib.SMTP(host, int(port), timeout=TIMEOUT_SECONDS)
    if mail.get("tls", True):
        server.starttls(context=trust)
    return server


def test(settings: dict[str, Any], hosts: list[Watched]) -> None:
    # Prometheus may not have scraped a new Alertmanager yet.
    deadline = time.monotonic() + PATIENCE_SECONDS / 2
    for host in hosts:
        while problem := host.problem():
            if time.monotonic() > deadline:
                sys.exit(problem)
            time.sleep(2)

    names = ", ".join(host.name for host in hosts)
    try:
        send(settings, f"this is a test: you will hear if {names} fails", "Nothing is wrong.")
    except OSError as error:
        sys.exit(f"{settings['mail']['server']} has not accepted the test mail: {error}")


def watch(settings: dict[str, Any], hosts: list[Watched]) -> None:
    metrics = ThreadingHTTPServer(("", METRICS_PORT), EmptyMetrics)
    threading.Thread(target=metrics.serve_forever, daemon=True).start()

    while True:
        for host in hosts:
            try:
                host.step(settings, host.problem(), time.monotonic())
            except OSError as error:
                print(f"cannot mail about {host.name}: {error}", file=sys.stderr)
        time.sleep(CHECK_SECONDS)


def main() -> None:
    settings = json.load(sys.stdin)
    hosts = [Watched(name, address) for name, address in settings["watched"].items()]
    (test if "--test" in sys.argv else watch)(settings, hosts)


if __name__ == "__main__":
    main()
