"""What files/apply.py does to a host, which is simulated by its commands."""

from __future__ import annotations

import contextlib
import io
import itertools
import json
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest.mock import patch

sys.path.append(str(Path(__file__).parents[1] / "roles/ward/files"))

import apply

OWN = "10.20.0.1:7100"
REQUEST = {
    "unit_lines": [],
    "folders": [],
    "files": [],
    "addresses": [OWN],
    "tolerated_faults": [],
    "partner_problem": "",
}
NEW_SETTING = "answer_ports = [5000]"


class Host:
    """Has one service, whose former program refuses NEW_SETTING."""

    def __init__(self, config: Path) -> None:
        self.config = config
        self.is_active = True
        self.is_replaced = False
        self.leader: int | None = 1
        self.loaded = ""
        self.actions: list[str] = []
        self.running_rules: set[str] = set()
        self.enabled_rules: set[str] = set()

    def run(self, *command: str, stdin: str = "") -> str:
        if command[-1].startswith("ward-gateway-rules"):
            return self._control_rules(command[-1], command)
        if "--property=ActiveState" in command:
            return "active" if self.is_active else "inactive"
        if "--property=UnitFileState" in command:
            return "enabled"
        if "cluster" in command:
            node = {"address": OWN, "voter": True, "healthy": True}
            return json.dumps({"leader": self.leader, "nodes": [node]})

        is_current = self.loaded == apply.read(self.config)
        if "status" in command:
            health = {"lease_s": 9, "faults": [], "state": "ready"}
            return json.dumps({"role": "edge", "is_current": is_current, **health})
        if "diff" in command:
            needs_restart = "threads" in apply.read(self.config)
            return json.dumps([] if is_current else [{"needs_restart": needs_restart}])

        for action in {"reload", "upgrade", "restart"}.intersection(command):
            self._load(action, is_current)
            return "[]"
        return ""

    def _control_rules(self, unit: str, command: tuple[str, ...]) -> str:
        if "enable" in command:
            self.enabled_rules.add(unit)
        if "start" in command:
            self.running_rules.add(unit)

        if "--property=ActiveState" in command:
            return "active" if unit in self.running_rules else "inactive"
        return "enabled" if unit in self.enabled_rules else "disabled"

    def _load(self, action: str, is_current: bool) -> None:
        text = apply.read(self.config)
        if action == "reload" and self.is_replaced and NEW_SETTING in text:
            raise apply.Failure("unknown field")
        if action == "upgrade" and not is_current:
            raise apply.Failure("the settings file has changed")

        self.actions.append(action)
        self.loaded = text
        self.is_active = True
        self.is_replaced = self.is_replaced and action == "reload"


class Apply(unittest.TestCase):
    def setUp(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.host = Host(folder / "settings.toml")

        def write(path: Path, text: str, owner: str = "") -> None:
            path.write_text(text)

        def program(_: str) -> str:
            return "deleted" if self.host.is_replaced else apply.PROGRAM

        self.enterContext(patch.multiple(apply, run=self.host.run, write=write, RECORDS=folder))
        self.enterContext(patch("os.readlink", program))
        self.enterContext(patch("time.sleep"))
        self.enterContext(patch("time.monotonic", itertools.count().__next__))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def play(self, kind: type[apply.Service], settings: str, **request: Any) -> None:
        request = {**REQUEST, "settings": settings, "wait_seconds": 5, **request}
        service = kind(kind.__name__.lower(), request)
        service.config = self.host.config
        service.drop_in = self.host.config.with_name("playbook.conf")
        service.apply()

    def test_only_a_host_with_rules_gets_their_units_enabled(self) -> None:
        both = {apply.RULES_FOLLOWER, apply.RULES_AT_BOOT}
        for settings, running, expected in [
            ("", set(), set()),
            ("", {apply.RULES_FOLLOWER}, both),
            ("[inline]", set(), both),
        ]:
            self.host.config.write_text(settings)
            self.host.running_rules = running
            self.host.enabled_rules = set()

            self.play(apply.Gateway, settings)
            self.assertEqual(self.host.enabled_rules, expected)
            self.assertEqual(self.host.running_rules, expected - {apply.RULES_AT_BOOT})

    def test_new_settings_follow_the_handover(self) -> None:
        self.host.is_replaced = True
        for _ in range(2):
            self.play(apply.Gateway, NEW_SETTING)
            self.assertEqual(self.host.actions, ["upgrade", "reload"])

    def test_a_former_program_does_not_get_a_file_that_has_changed_already(self) -> None:
        self.host.is_replaced = True
        self.host.config.write_text(NEW_SETTING)

        self.play(apply.Gateway, "")
        self.assertEqual(self.host.actions, ["restart"])

    def test_a_restarted_node_must_reach_a_leader(self) -> None:
        self.host.leader = None
        with self.assertRaisesRegex(apply.Failure, "no leader"):
            self.play(apply.Node, "changed = 1")

        self.host.leader = 2
        self.play(apply.Node, "changed = 2")

    def test_a_cold_start_needs_no_leader(self) -> None:
        self.host.leader = None
        self.host.is_active = False

        for _ in range(2):
            self.play(apply.Node, "changed = 1")
            self.assertEqual(self.host.actions, ["restart"])

    def test_a_broken_partner_forbids_a_restart(self) -> None:
        for kind in (apply.Gateway, apply.Keepalived):
            with self.assertRaisesRegex(apply.Failure, "icu-b is off"):
                self.play(kind, "threads = 2", partner_problem="icu-b is off")
        self.assertEqual(self.host.actions, [])

    def test_a_broken_partner_forbids_no_start_handover_or_reload(self) -> None:
        self.host.is_active = False
        self.play(apply.Gateway, "", partner_problem="icu-b is off")

        self.host.is_replaced = True
        self.play(apply.Gateway, NEW_SETTING, partner_problem="icu-b is off")
        self.assertEqual(self.host.actions, ["restart", "upgrade", "reload"])
