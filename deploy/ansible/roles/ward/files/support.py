"""Prints a host's part of the file for support. It reads only what is listed here."""

import re
import subprocess
import sys
import urllib.request
from pathlib import Path

WARD = ["runuser", "-u", "ward", "--", "ward"]
OPS_ADDRESS = re.compile(r'^(?:ops|\[ops\][^\[]*?^listen) *= *"(.+?)"', re.MULTILINE)
URL_PASSWORD = re.compile(r"(?<=://)[^/\s]+@")
# People write all kinds of things into comments.
COMMENT = re.compile(r"#.*")


def main(since: str) -> None:
    print_command("ward", "--version")
    print_command("uname", "-a")
    print_command("cat", "/etc/os-release")
    print_command("date", "--utc")
    print_command("df", "--local", "--human-readable")
    print_command("systemctl", "list-units", "--all", "ward-*", "keepalived*")

    for service in ("node", "gateway", "collector"):
        config = Path(f"/var/lib/ward/{service}/{service}.toml")
        if config.exists():
            print_service(service, config)

    units = ["--unit=ward-*", "--unit=keepalived"]
    print_command("journalctl", *units, f"--since={since}", "--lines=5000", "--output=short-iso")


def print_service(service: str, config: Path) -> None:
    settings = COMMENT.sub("", config.read_text(errors="replace"))
    print_section(str(config), re.sub(r"\n\s*\n", "\n", settings))
    print_command(*WARD, "doctor", "--config", str(config))

    if service == "node":
        print_command(*WARD, "--data-dir", "/var/lib/ward/node/tls", "cluster", "status")
    if service == "gateway":
        print_command(*WARD, "gateway", "status", "--config", str(config))

    for address in OPS_ADDRESS.findall(settings):
        print_page(f"http://{address}/metrics")


def print_page(url: str) -> None:
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with without_proxy.open(url, timeout=30) as page:
            print_section(url, page.read().decode())
    except OSError as error:
        print_section(url, str(error))


def print_command(*command: str) -> None:
    try:
        result = subprocess.run(command, capture_output=True, timeout=60, cwd="/", check=False)
        text = (result.stdout + result.stderr).decode(errors="replace")
    except (OSError, subprocess.TimeoutExpired) as error:
        text = str(error)
    print_section(" ".join(command), text)


def print_section(title: str, text: str) -> None:
    print(f"==== {title}\n{URL_PASSWORD.sub('REMOVED@', text)}")


if __name__ == "__main__":
    main(sys.argv[1])
