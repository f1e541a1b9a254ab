"""What forbids restore.yml and remove.yml, and which approvals a run asks for."""

from __future__ import annotations

import json
import unittest

from test_plan import CORE, EMPTY, NODE, plan_in, site_of, variables_of
from ward_enrolment import are_decided, requests
from ward_removal import is_removal_decided, removal_problems
from ward_restore import Table, restore_problems

LOST: Table = {**EMPTY, "has_node_data": False, "answering_nodes": []}
SURVIVOR: Table = {**LOST, **CORE}
BURNT = {"kms-1": LOST, "kms-2": LOST, "core-1": SURVIVOR, "store": LOST}
RUNNING = {"kms-1": NODE, "kms-2": NODE, "core-1": CORE, "store": EMPTY}


def refusals(surveys: Table, is_restore: bool = True) -> str:
    whole = site_of(surveys, is_restore=is_restore)
    problems = restore_problems(variables_of(surveys), whole, is_restore)
    return "\n".join(whole["problems"] + problems)


def obstacles(surveys: Table, users: str = "{}", despite: str = "") -> str:
    return "\n".join(removal_problems(variables_of(surveys), site_of(surveys), users, despite))


class Restore(unittest.TestCase):
    def test_it_needs_empty_nodes_and_no_former_one(self) -> None:
        self.assertEqual(refusals(BURNT), "")
        self.assertIn("restore.yml", refusals(BURNT, is_restore=False))

        with_data = {**BURNT, "kms-2": {**LOST, "has_node_data": True}}
        self.assertIn("kms-2 has the data of a node", refusals(with_data))

        reaching = {**BURNT, "core-1": {**SURVIVOR, "answering_nodes": ["10.9.0.1:7100"]}}
        self.assertIn("answers at 10.9.0.1:7100", refusals(reaching))

    def test_only_it_continues_after_an_interruption(self) -> None:
        own = {"has_node_data": True, "marks": ["restore"], "answering_nodes": ["10.20.0.1:7100"]}
        interrupted = {**BURNT, "kms-1": {**NODE, **own}}

        self.assertEqual(refusals(interrupted), "")
        self.assertIn("Run restore.yml again", refusals(interrupted, is_restore=False))

    def test_each_new_service_has_a_request_of_its_own(self) -> None:
        surveys = {"kms-1": EMPTY, "kms-2": EMPTY, "core-1": CORE, "store": EMPTY}
        whole = {**site_of(surveys), "member": None}
        variables = variables_of(surveys)
        for name, found in surveys.items():
            variables[name].update(ward_found=found, ward_plan=plan_in(whole, name, found))

        commands = requests(variables, whole)
        self.assertEqual(len({" ".join(command) for command in commands.values()}), 4)
        self.assertEqual(list(commands)[2], "register the collector")

    def test_a_run_waits_only_for_its_own_requests(self) -> None:
        listed = json.dumps([{"id": "a", "approver": "bob"}, {"id": "b", "approver": None}])
        self.assertTrue(are_decided(listed, ["a"]))
        self.assertFalse(are_decided(listed, ["a", "b"]) or are_decided("", ["a"]))


class Removal(unittest.TestCase):
    def test_whatever_may_need_ward_must_be_named(self) -> None:
        self.assertEqual(obstacles(RUNNING), "")

        settings = {"gateway": '[inline]\n[[route]]\ndevice = "vent-1"'}
        in_use = {**RUNNING, "core-1": {**CORE, "settings": settings}}
        del in_use["store"]
        users = json.dumps({"app:portal": "it has called"})
        names = "unknown:store,box:core-1,route:vent-1,app:portal"

        self.assertIn(f"ward_remove_despite={names}", obstacles(in_use, users))
        self.assertIn("app:portal: it", obstacles(in_use, users, names.rpartition(",")[0]))
        self.assertEqual(obstacles(in_use, users, names), "")

    def test_a_cluster_that_was_not_asked_is_an_obstacle(self) -> None:
        self.assertIn("unknown:cluster", obstacles(RUNNING, users=""))

    def test_the_checks_are_skipped_only_if_every_host_with_ward_has_passed_them(self) -> None:
        def is_decided(surveys: Table) -> bool:
            return is_removal_decided(variables_of(surveys), site_of(surveys))

        marked = {**NODE, "marks": ["removal"]}
        self.assertTrue(is_decided({"kms-1": marked, "core-1": {**CORE, "version": ""}}))
        self.assertFalse(is_decided({"kms-1": marked, "core-1": CORE}))
