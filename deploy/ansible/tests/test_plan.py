"""What the playbook concludes from the hosts' state. `.ci/check quick` runs these tests."""

from __future__ import annotations

import json
import unittest
from typing import Any

from ward_dangers import dangers
from ward_enrolment import enrolment_problems
from ward_plan import Table, plan
from ward_shares import shares
from ward_site import site

GROUPS = {"nodes": ["kms-1", "kms-2"], "cores": ["core-1"], "collector": ["store"]}
ADDRESSES = {
    "kms-1": "10.20.0.1",
    "kms-2": "10.20.0.2",
    "core-1": "10.20.0.5",
    "store": "10.20.0.6",
}
CLUSTER = {
    "id": "a",
    "nodes": {"10.20.0.2:7100": 2},
    "unreachable": [],
    "gateways": [{"id": "core-1"}],
}
CORE_SETTINGS = """
id = "core-1"
role = "core"
archive = {keep_days = 30, dir = "/srv/archive"}
collector = {address = "10.20.0.6:7300"}
bounds = {connect = ["10.30.0.7"], ports = ["104"]}
"""

UNMOUNTED = {"is_mounted": False, "is_writable": False, "line": None, "has_timer": False}
MOUNTED = {**UNMOUNTED, "is_mounted": True, "is_writable": True}
EMPTY: Table = {
    **dict.fromkeys(("cluster", "is_held", "has_operator", "is_node_running", "kmip_names")),
    "shares": {"backups": MOUNTED, "archives": UNMOUNTED},
    "copies": [],
    "marks": [],
    "console_options": "",
    "nft_version": "v1.0.6",
    "has_collector_backups": False,
    "format": "deb",
    "free_mib": {"/usr": 512},
    "uid": "921",
    "wanted_uid_owner": "ward",
    "version": "1",
    "settings": {},
    "enrolled": [],
    "unpackaged": [],
    "programs": [],
}
NODE: Table = {**EMPTY, "enrolled": ["node"], "cluster": CLUSTER, "is_node_running": True}
SILENT_NODE: Table = {**EMPTY, "enrolled": ["node"]}
CORE: Table = {**EMPTY, "enrolled": ["gateway"], "settings": {"gateway": CORE_SETTINGS}}
OPTIONS: Table = {
    **dict.fromkeys(("archive_copy", "archive_dir", "floating", "is_restore", "kmip")),
    "kmip_names": [],
    "version": "1",
    "uid": 921,
    "keep_days": 30,
    "backup_share": "mounted",
    "backup_mount": "/mnt",
    "server_networks": ["10.30.0.7"],
    "ports": [104],
    "node": {},
    "gateway": {},
    "collector": {},
    "replace": [],
}
BOX = {"device_port": "eth1", "group": None}


def variables_of(surveys: Table) -> Table:
    """A host without a survey is left out by `--limit`."""
    hosts: Table = {name: {"ansible_host": address} for name, address in ADDRESSES.items()}
    for name, survey in surveys.items():
        hosts[name]["ward_survey"] = {"rc": 0, "stdout": json.dumps(survey)}
    return hosts


def site_of(surveys: Table, may_create: bool = False, is_restore: bool = False) -> Table:
    return site(variables_of(surveys), GROUPS, list(surveys), may_create, is_restore)


def plan_in(whole: Table, name: str, found: Table, **options: Any) -> Table:
    """The plan with all problems of the host, as tasks/prepare.yml gathers them."""
    options = {**OPTIONS, "name": name, **options}
    result = plan(found, options, whole, shares(found, options, whole))

    refusals = enrolment_problems(result, found, options, whole) + dangers(result, found)
    return {**result, "problems": result["problems"] + refusals}


def plan_of(name: str, found: Table, **options: Any) -> Table:
    return plan_in(site_of({"kms-1": NODE, name: found}), name, found, **options)


class Plans(unittest.TestCase):
    def assert_stops(self, result: Table, advice: str) -> None:
        self.assertIn(advice, "\n".join(result["problems"]))

    def test_matching_settings_are_not_written(self) -> None:
        result = plan_of("core-1", CORE)
        self.assertEqual(result["problems"] + result["changes"], [])
        self.assertEqual(result["services"]["gateway"]["text"], "")

    def test_only_dangerous_changes_need_a_confirmation(self) -> None:
        changes: list[Table] = [{"keep_days": 29}, {"ports": [105]}, {"archive_dir": "/new"}]
        for change in changes:
            self.assert_stops(plan_of("core-1", CORE, **change), "ward_confirm")

        self.assertFalse(plan_of("core-1", CORE, keep_days="forever", ports=[104, 105])["problems"])

    def test_an_edge_follows_a_core_that_is_restored_or_replaced_at_another_address(self) -> None:
        def plan_with(address: str, **options: Any) -> Table:
            core = f'core = [{{id = "core-1", address = "{address}:7200", priority = 2}}]'
            edge = {**CORE, "settings": {"gateway": f'id = "edge-1"\nrole = "edge"\n{core}'}}
            new_core = {**EMPTY, "interfaces": {"10.20.0.5": "eth0", "10.21.0.5": "eth1"}}
            surveys = {"kms-1": NODE, "core-1": new_core, "store": edge}

            groups = {"nodes": ["kms-1"], "cores": ["core-1"], "edges": ["store"]}
            whole = site(variables_of(surveys), groups, list(surveys), may_create=False)
            return plan_in(whole, "store", edge, floating=None, **BOX, **options)

        for options in ({"is_restore": True}, {"replace": ["core-1"]}):
            moved = plan_with("10.20.0.99", **options)
            self.assertIn("10.20.0.5:7200", moved["services"]["gateway"]["text"])
            self.assertIn("priority = 2", moved["services"]["gateway"]["text"])
            self.assertNotIn("ward_confirm", "".join(moved["problems"]))

        self.assertFalse(plan_with("10.20.0.99")["moved_cores"])
        for address in ("10.21.0.5", "core.hospital.example"):
            self.assertFalse(plan_with(address, is_restore=True)["moved_cores"])

    def test_a_known_host_without_its_data_stops_the_run(self) -> None:
        self.assert_stops(plan_of("kms-2", EMPTY), "ward node remove 2")
        self.assert_stops(plan_of("core-1", EMPTY), "ward_replace=core-1")
        self.assertFalse(plan_of("core-1", EMPTY, replace=["core-1"])["problems"])

    def test_a_revoked_identity_must_be_moved_away_before_a_replacement(self) -> None:
        self.assertFalse(plan_of("core-1", CORE, replace=["core-1"])["problems"])

        node = {**NODE, "cluster": {**CLUSTER, "gateways": []}}
        revoked = site_of({"kms-1": node, "core-1": CORE})
        self.assert_stops(plan_in(revoked, "core-1", CORE, replace=["core-1"]), "rename /var")

    def test_a_held_package_stops_only_an_upgrade(self) -> None:
        held = {**CORE, "is_held": True}
        self.assertFalse(plan_of("core-1", held)["problems"])
        self.assert_stops(plan_of("core-1", held, version="2"), "apt-mark unhold")

    def test_an_older_release_stops_the_run(self) -> None:
        found = {**CORE, "version": "0.10.0-2"}
        for older in ("0.10.0-1", "0.9.0-3"):
            self.assert_stops(plan_of("core-1", found, version=older), "the newer Ward 0.10.0-2")
        self.assertFalse(plan_of("core-1", found, version="0.10.0-10")["problems"])

    def test_a_nearly_full_disk_stops_only_an_upgrade(self) -> None:
        full = {**CORE, "free_mib": {"/usr": 511}}
        self.assertFalse(plan_of("core-1", full)["problems"])
        self.assertFalse(plan_of("core-1", CORE, version="2")["problems"])
        self.assert_stops(plan_of("core-1", full, version="2"), "/usr has 511 MiB free")

    def test_a_uid_that_is_taken_stops_the_run(self) -> None:
        taken = {**EMPTY, "uid": "", "wanted_uid_owner": "zabbix"}
        self.assert_stops(plan_of("store", taken), "zabbix has the uid 921")

    def test_a_new_user_that_writes_to_the_share_needs_the_uid_of_the_others(self) -> None:
        without_user = {**EMPTY, "uid": "", "wanted_uid_owner": ""}
        self.assertFalse(plan_of("store", without_user)["problems"])
        self.assert_stops(plan_of("store", without_user, uid=922), "set ward_uid to 921")

        self.assertFalse(plan_of("store", {**EMPTY, "uid": "922"}, uid=923)["problems"])
        self.assertFalse(plan_of("core-1", without_user, uid=922, replace=["core-1"])["problems"])

    def test_broken_settings_are_named(self) -> None:
        self.assert_stops(plan_of("kms-1", {**NODE, "settings": {"node": "["}}), "node/node.toml")

    def test_a_new_cluster_needs_a_request_and_only_empty_hosts(self) -> None:
        empty = dict.fromkeys(ADDRESSES, EMPTY)
        self.assertFalse(site_of(empty, may_create=True)["problems"])
        self.assert_stops(site_of(empty), "ward_new_cluster")
        self.assert_stops(site_of({**empty, "core-1": CORE}, may_create=True), "enrolled core-1")
        self.assert_stops(site_of({"kms-1": EMPTY}, may_create=True), "every host")

    def test_the_first_operator_is_found_on_any_node(self) -> None:
        reordered = site_of({"kms-1": NODE, "kms-2": {**NODE, "has_operator": True}})
        self.assertEqual(reordered["operator_host"], "kms-2")

    def test_no_task_goes_to_a_node_that_is_left_out(self) -> None:
        self.assertEqual(site_of({"kms-2": NODE})["operator_host"], "kms-2")

    def test_a_running_node_is_asked_for_the_backup(self) -> None:
        stopped = {**NODE, "is_node_running": False}
        self.assertEqual(site_of({"kms-1": stopped, "kms-2": NODE})["member"], "kms-2")

    def test_nothing_is_enrolled_while_no_node_answers(self) -> None:
        surveys = {**dict.fromkeys(ADDRESSES, EMPTY), "kms-1": SILENT_NODE}
        for name in ("kms-2", "core-1"):
            self.assert_stops(plan_in(site_of(surveys), name, EMPTY), "Start the nodes first")

        used = site_of({**surveys, "kms-2": SILENT_NODE}, may_create=True)
        self.assert_stops(plan_in(used, "core-1", EMPTY), "Start the nodes first")

    def test_enrolled_hosts_are_started_while_no_node_answers(self) -> None:
        surveys = {"kms-1": SILENT_NODE, "kms-2": SILENT_NODE, "core-1": CORE}
        for name, found in surveys.items():
            self.assertFalse(plan_in(site_of(surveys), name, found)["problems"])

    def test_an_interrupted_first_installation_continues(self) -> None:
        surveys = {**dict.fromkeys(ADDRESSES, EMPTY), "kms-1": SILENT_NODE}
        for name, found in surveys.items():
            self.assertFalse(plan_in(site_of(surveys, may_create=True), name, found)["problems"])

    def test_an_empty_collector_with_backups_stops_the_run(self) -> None:
        self.assertFalse(plan_of("store", EMPTY)["problems"])

        whole = site_of({"kms-1": {**NODE, "has_collector_backups": True}, "store": EMPTY})
        self.assert_stops(plan_in(whole, "store", EMPTY), "ward_replace=store")
        self.assertFalse(plan_in(whole, "store", EMPTY, replace=["store"])["problems"])

    def test_a_box_with_an_old_nft_stops_the_run(self) -> None:
        whole = site_of({"kms-1": NODE})
        box = {**whole["hosts"]["store"], "groups": ["boxes"]}
        whole = {**whole, "hosts": {**whole["hosts"], "store": box}}

        self.assertFalse(plan_in(whole, "store", EMPTY, **BOX)["problems"])
        old = {**EMPTY, "nft_version": "v0.9.8"}
        self.assert_stops(plan_in(whole, "store", old, **BOX), "nft is too old")

    def test_a_console_needs_no_options_and_keeps_those_that_it_has(self) -> None:
        whole = site_of({"kms-1": NODE})
        console = {**whole["hosts"]["store"], "groups": ["console"]}
        whole = {**whole, "hosts": {**whole["hosts"], "store": console}}

        new = plan_in(whole, "store", EMPTY, console_options=None)["services"]["console"]
        self.assertIn("--url https://10.20.0.6", new["text"])

        by_hand = {**EMPTY, "console_options": "--listen 0.0.0.0:1 --url=https://a --oidc-issuer b"}
        kept = plan_in(whole, "store", by_hand, console_options=None)["services"]["console"]
        self.assertEqual((kept["text"], kept["url"], kept["has_provider"]), ("", "https://a", True))

    def test_no_node_is_added_while_a_member_has_no_host(self) -> None:
        member = "kms.hospital.example:7100"
        cluster = {**CLUSTER, "nodes": {member: 2}, "unreachable": [member]}

        def plan_beside(node: Table) -> Table:
            return plan_in(site_of({"kms-1": node, "kms-2": EMPTY}), "kms-2", EMPTY)

        self.assert_stops(plan_beside({**NODE, "cluster": cluster}), "ward node remove 2")

        answering = {**NODE, "cluster": {**cluster, "unreachable": []}}
        self.assertFalse(plan_beside(answering)["problems"])

        stopped = {**NODE, "cluster": cluster, "settings": {"node": f'advertise.api = "{member}"'}}
        self.assertFalse(plan_beside(stopped)["problems"])
