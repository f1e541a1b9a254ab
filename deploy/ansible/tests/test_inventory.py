"""Mistakes that stop a run before it contacts a host. `.ci/check quick` runs these tests."""

from __future__ import annotations

import re
import unittest
from pathlib import Path
from typing import Any

from ward_inventory import FORMS, inventory_problems

COMMON = {
    "ward_signing_key": "12AB " * 10,
    "ward_archive_keep_days": 30,
    "ward_backup_share": "mounted",
    "ward_server_networks": ["10.30.0.0/24"],
    "ward_ports": [104],
}
ACCEPTED: dict[str, list[Any]] = {
    "ward_id": ["0417", "a.b_c-d", "a" * 64],
    "ward_group": [None, "icu"],
    "ward_ports": [[104, "2575-2999", "65535"]],
    "ward_server_networks": [["10.30.0.7", "fd00::/64"]],
    "ward_backup_share": [{"source": "nas:/ward", "type": "nfs"}],
    "ward_archive_keep_days": ["forever", "30"],
    "ward_wait_seconds": ["5", 600],
    "ward_confirm": [True, "true"],
    "ward_archive_copy": [False, "mounted", {"source": "nas:/copies", "type": "nfs"}],
    "ward_name": ["Intensive care"],
}
REFUSED: dict[str, list[Any]] = {
    "ward_id": [271, "EDGE", "..", "a" * 65, None],
    "ward_group": ["ICU", 7],
    "ward_ports": [104, [0], [65536], ["9-1"], ["1-2-3"], None],
    "ward_server_networks": [["pacs"], ["10.30.0.0/33"], [10]],
    "ward_backup_share": ["nas:/ward", {"source": "a"}, {"source": "a b", "type": "cifs"}],
    "ward_backup_mount": ["mnt", "/", "/mnt/a b"],
    "ward_archive_keep_days": [0, -1, "10y", True],
    "ward_floating": ["10.20.0.10", "10.20.0.10/33", True],
    "ward_router_id": [0, 256, "a"],
    "ward_gateway_settings": [None, []],
    "ward_tolerated_faults": ["DEVICE_NOT_FOUND"],
    "ward_files": [["a.pem"], [{"src": "a.pem"}]],
    "ward_confirm": ["maybe"],
    "ward_archive_copy": ["yes", {"host": 7}],
    "ward_mail": [
        "it@hospital.example",
        {"to": "it", "from": "ward@hospital.example", "server": "mail:25"},
        {"to": "it@hospital.example", "from": "ward@hospital.example", "server": "mail"},
        {"to": "a@b", "from": "c@d", "server": "mail:25", "password": "secret"},
    ],
    "ward_signing_key": ["12AB12AB", "it@hospital.example"],
}


def problems(name: str = "new", group: str = "edges", **variables: Any) -> str:
    """Adds a host to a correct inventory."""
    pair = {"ward_group": "icu", "ward_floating": "10.20.0.10/24"}
    hosts = {
        "kms-1": {**COMMON, "ansible_host": "10.20.0.1"},
        "icu-a": {**COMMON, "ansible_host": "10.20.0.2", **pair},
        name: {**COMMON, "ansible_host": "10.20.0.3", **variables},
    }
    groups = {"nodes": ["kms-1"], "collector": ["kms-1"], "edges": ["icu-a"], "all": list(hosts)}
    groups.setdefault(group, []).append(name)
    return "\n".join(inventory_problems(hosts, groups))


class Inventory(unittest.TestCase):
    def test_correct_values_are_accepted(self) -> None:
        for name, values in ACCEPTED.items():
            for value in values:
                self.assertEqual(problems(**{name: value}), "", value)

    def test_wrong_values_are_refused_by_name(self) -> None:
        for name, values in REFUSED.items():
            for value in values:
                self.assertIn(f"new: Write {name} as", problems(**{name: value}), value)

    def test_every_variable_with_a_default_is_checked(self) -> None:
        defaults = (Path(__file__).parents[1] / "roles/ward/defaults/main.yml").read_text()
        names = set(re.findall(r"^ward_\w+", defaults, re.MULTILINE))
        self.assertEqual(names - set(FORMS), set())

    def test_a_list_from_the_command_line_gets_a_hint(self) -> None:
        self.assertIn("use JSON", problems(ward_ports="[104]"))

    def test_a_name_must_be_an_id_only_where_it_is_used_as_one(self) -> None:
        for group in ("cores", "edges", "boxes", "console"):
            self.assertIn("set ward_id", problems("HOST", group))
            self.assertEqual(problems("HOST", group, ward_id="host"), "")
        self.assertEqual(problems("HOST", "nodes"), "")

    def test_hosts_share_neither_id_nor_address(self) -> None:
        self.assertIn("icu-a, new share the id", problems(ward_id="icu-a"))
        self.assertIn("share the address", problems(ward_address="10.20.0.1"))
        self.assertIn("share the SSH server", problems(group="boxes", ansible_host="10.20.0.1"))
        self.assertIn("belongs to new", problems(ansible_host="10.20.0.10"))

    def test_misspelt_names_are_refused(self) -> None:
        for group in ("edge", "box", "Nodes", "collectors"):
            self.assertIn(f"`{group}` has no effect", problems(group=group))
        self.assertEqual(problems(group="printers"), "")
        self.assertIn("mean ward_archive_dir?", problems(ward_archiv_dir="/srv"))

    def test_key_retention_and_share_are_required(self) -> None:
        self.assertIn("Set ward_signing_key", problems(group="nodes", ward_signing_key=None))
        self.assertIn("Set ward_archive", problems(group="cores", ward_archive_keep_days=None))
        self.assertIn("Set ward_backup_share", problems(group="nodes", ward_backup_share=None))

    def test_a_pair_consists_of_edges_of_one_group(self) -> None:
        floating = "10.20.0.10/24"
        self.assertEqual(problems(ward_floating=floating, ward_group="icu"), "")
        self.assertIn("same ward_group", problems(ward_floating=floating, ward_group="lab"))
        self.assertIn("only for hosts", problems(group="cores", ward_floating=floating))
