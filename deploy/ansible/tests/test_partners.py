"""In which order redundant gateways are changed, and when one may be restarted."""

from __future__ import annotations

import itertools
import json
import unittest

from ward_partners import Table, address_problems, goes_first, partner_problem
from ward_site import site

GROUPS = {"cores": ["core-1", "core-2"], "edges": ["icu-a", "icu-b", "lab"]}
HOSTS = {
    name: {"ward_tolerated_faults": ["DEVICE_NOT_FOUND"]}
    for names in GROUPS.values()
    for name in names
}
SITE = {**site(HOSTS, GROUPS, [], False), "skipped": []}

WELL: Table = {"healthy": True, "heard_ms": 900, "faults": []}
STARTING: Table = {**WELL, "healthy": None}


def with_fault(reason: str) -> Table:
    return {**WELL, "healthy": False, "faults": [{"reason": reason}]}


FAULTY = with_fault("CORE_UNREACHABLE")
TOLERATED = with_fault("DEVICE_NOT_FOUND")
OFF: Table = {**TOLERATED, "heard_ms": 60_000}


def no_spare(spare: str, gateway: str, reason: str = "CORE_UNREACHABLE") -> Table:
    route = {"routes": 0, "device": "", "service": ""}
    return {"gateway": gateway, "spare": spare, "reason": reason, **route}


def status(conditions: Table, *spare_faults: Table) -> str:
    gateways = [
        {"id": "core-1", "role": "core"},
        {"id": "core-2", "role": "core"},
        {"id": "icu-a", "role": "edge"},
        {"id": "icu-b", "role": "edge", "group": "icu-a"},
        {"id": "lab", "role": "edge"},
    ]
    reports = [{**it, **conditions.get(it["id"], WELL)} for it in gateways]
    return json.dumps({"gateways": reports, "delivery": {"spare_faults": spare_faults}})


def is_first(name: str, conditions: Table, has_address: bool = False) -> bool:
    found = {
        "settings": {"gateway": 'floating = ["10.20.0.4"]' if "icu" in name else ""},
        "interfaces": {"10.20.0.4": "eth0"} if has_address else {},
    }
    return goes_first({**SITE, "cluster": json.loads(status(conditions))}, name, found)


class Partners(unittest.TestCase):
    def test_the_only_working_gateway_is_not_restarted(self) -> None:
        for own, partner in (("core-1", "core-2"), ("icu-a", "icu-b"), ("icu-b", "icu-a")):
            for condition in (OFF, STARTING, FAULTY):
                self.assertIn(partner, partner_problem(status({partner: condition}), own, SITE))
            for condition in (WELL, TOLERATED):
                self.assertEqual(partner_problem(status({partner: condition}), own, SITE), "")

    def test_a_healthy_partner_that_is_no_spare_does_not_count(self) -> None:
        for own, fault in (
            ("core-1", no_spare("core-2", "lab")),
            ("core-1", no_spare("core-2", "lab", "CORE_NOT_LISTED")),
            ("icu-a", no_spare("icu-b", "icu-b", "UPSTREAM_UNREACHABLE")),
        ):
            answer = status({}, fault)
            problem = partner_problem(answer, own, SITE)
            self.assertIn(f"{fault['reason']} at {fault['gateway']}", problem)
            self.assertTrue(problem.endswith(fault["gateway"]), problem)
            self.assertEqual(partner_problem(answer, fault["spare"], SITE), "")

            cluster = {**SITE, "cluster": json.loads(answer)}
            self.assertTrue(goes_first(cluster, fault["spare"], {}))
            self.assertFalse(goes_first(cluster, own, {}))

    def test_only_a_fault_that_both_share_permits_a_restart(self) -> None:
        for edge, is_refused in (("lab", False), ("icu-a", True)):
            answer = status({}, no_spare("core-1", "lab"), no_spare("core-2", edge))
            for core in GROUPS["cores"]:
                self.assertEqual(bool(partner_problem(answer, core, SITE)), is_refused)

    def test_a_release_without_verdicts_can_be_upgraded(self) -> None:
        gateways = json.loads(status({}))["gateways"]
        unreported = {"spare_faults": [], "unreported": GROUPS["cores"]}
        parts: list[Table] = [{}, {"delivery": None}, {"delivery": unreported}]
        for part in parts:
            answer = json.dumps({"gateways": gateways, **part})
            self.assertEqual(partner_problem(answer, "core-1", SITE), "")

    def test_a_single_edge_has_no_partner(self) -> None:
        answer = status({"icu-a": OFF, "icu-b": OFF, "core-1": OFF})
        self.assertEqual(partner_problem(answer, "lab", SITE), "")

    def test_one_of_two_running_gateways_can_always_be_restarted(self) -> None:
        conditions = (WELL, TOLERATED, FAULTY, with_fault("NO_FAILOVER"))
        for first, second in itertools.product(conditions, repeat=2):
            answer = status({"icu-a": first, "icu-b": second})
            self.assertIn("", [partner_problem(answer, it, SITE) for it in ("icu-a", "icu-b")])

    def test_without_a_status_nothing_is_restarted(self) -> None:
        self.assertIn("repair the nodes", partner_problem("", "core-1", SITE))

    def test_the_standby_goes_first(self) -> None:
        self.assertFalse(is_first("icu-a", {}, has_address=True))
        self.assertTrue(is_first("icu-b", {}))

    def test_a_broken_gateway_goes_first(self) -> None:
        self.assertFalse(is_first("core-1", {"core-2": OFF}))
        self.assertTrue(is_first("core-2", {"core-2": OFF}))
        self.assertFalse(is_first("icu-b", {"icu-a": FAULTY}))
        self.assertTrue(is_first("icu-a", {"icu-a": FAULTY}, has_address=True))

    def test_an_address_on_no_host_or_on_both_fails_the_run(self) -> None:
        self.assertEqual(address_problems(status({"lab": FAULTY}), SITE), [])

        for reason in ("ADDRESS_CONFLICT", "ADDRESS_UNASSIGNED"):
            answer = status({"icu-a": with_fault(reason)})
            self.assertIn(reason, address_problems(answer, SITE)[0])
            self.assertEqual(address_problems(answer, {**SITE, "skipped": ["icu-a"]}), [])
