"""Filters for Prometheus, Alertmanager and the watcher of both. They do no I/O."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from email.utils import getaddresses
from typing import Any

Table = Mapping[str, Any]

RULES = "ward.rules.yml"
JOB = {"job_name": "ward", "file_sd_configs": [{"files": ["ward.targets.yml"]}]}
ALERTMANAGER = "127.0.0.1:9093"
# The watcher asks for this job. The alert rules cover those whose names begin with `ward`.
MAIL_JOB = {"job_name": "alertmanager-for-ward", "static_configs": [{"targets": [ALERTMANAGER]}]}
WATCHER_PORT = 7403
# In this order, since the network of the devices is the least likely to reach a mail server.
WATCHER_GROUPS = ("nodes", "cores", "collector", "console", "edges")


def prometheus(present: Table, has_mail: bool) -> Table:
    """Adds Ward's rules and jobs to the settings of Prometheus, unless they have them."""
    rules = list(present.get("rule_files") or [])
    if not any(path.endswith(RULES) for path in rules):
        rules.append(RULES)

    jobs = list(present.get("scrape_configs") or [])
    if not any(job["job_name"].startswith("ward") for job in jobs):
        jobs.append(JOB)
    if has_mail and not any(job["job_name"] == MAIL_JOB["job_name"] for job in jobs):
        jobs.append(MAIL_JOB)

    planned = {**present, "rule_files": rules, "scrape_configs": jobs}
    return _with_alertmanager(planned) if has_mail else planned


def _with_alertmanager(settings: Table) -> Table:
    alerting = settings.get("alerting") or {}
    receivers = list(alerting.get("alertmanagers") or [])
    configs = [config for receiver in receivers for config in receiver.get("static_configs") or []]

    if not any({ALERTMANAGER, "localhost:9093"} & set(it.get("targets") or []) for it in configs):
        receivers.append({"static_configs": [{"targets": [ALERTMANAGER]}]})
    return {**settings, "alerting": {**alerting, "alertmanagers": receivers}}


def prometheus_without(present: Table) -> Table:
    """Removes what `prometheus` adds, except the address of Alertmanager."""
    own_jobs = (JOB["job_name"], MAIL_JOB["job_name"])
    rules = [path for path in present.get("rule_files") or [] if not path.endswith(RULES)]
    jobs = [job for job in present.get("scrape_configs") or [] if job["job_name"] not in own_jobs]
    return {**present, "rule_files": rules, "scrape_configs": jobs}


def alertmanager(shipped: Table, mail: Table, password: str | None) -> Table:
    """Writes `ward_mail` into the alertmanager.yml of the release."""
    settings = copy.deepcopy(dict(shipped))
    settings["global"] = {
        "smtp_smarthost": mail["server"],
        # That setting demands STARTTLS, which port 465 has no use for.
        "smtp_require_tls": mail.get("tls", True) and not mail["server"].endswith(":465"),
        "smtp_from": mail["from"],
        # Some servers refuse the default, `localhost`.
        "smtp_hello": mail["from"].rpartition("@")[2],
    }
    if mail.get("username"):
        settings["global"].update(smtp_auth_username=mail["username"], smtp_auth_password=password)

    addresses = {"team": mail["to"], "escalation": mail.get("escalate_to", mail["to"])}
    for receiver in settings["receivers"]:
        (email,) = receiver["email_configs"]
        # One mail each, since Alertmanager sends nothing if the server refuses one recipient.
        recipients = getaddresses([addresses[receiver["name"]]])
        receiver["email_configs"] = [{**email, "to": it} for _, it in recipients if it]
    return settings


def watch(hostvars: Table, groups: Table) -> Table:
    """The host that watches those which mail the alerts, if any, and their addresses."""
    senders = [name for name in groups.get("monitoring", []) if hostvars[name].get("ward_mail")]
    others = [it for group in WATCHER_GROUPS for it in groups.get(group, []) if it not in senders]

    chosen = hostvars[senders[0]].get("ward_mail_watcher") if senders else None
    candidates = [name for name in others if senders and chosen in (None, "", name)]
    watched = {name: _address(name, hostvars[name]) for name in senders}
    return {"host": next(iter(candidates), None), "watched": watched}


def watcher_targets(hostvars: Table, groups: Table) -> list[Table]:
    """So that WardProcessDown reports a watcher that has ended."""
    name = watch(hostvars, groups)["host"]
    if name is None:
        return []

    target = f"{_address(name, hostvars[name])}:{WATCHER_PORT}"
    return [{"targets": [target], "labels": {"host": name}}]


def _address(name: str, variables: Table) -> str:
    names = ("ward_metrics_address", "ward_address", "ansible_host")
    return str(next(filter(None, map(variables.get, names)), name))


class FilterModule:
    """Ansible finds filters by this name."""

    def filters(self) -> Table:
        functions = (prometheus, prometheus_without, alertmanager, watch, watcher_targets)
        return {f"ward_{function.__name__}": function for function in functions}
