"""The share for backups, and the copy of the archive."""

from __future__ import annotations

import unittest

import tomllib
from test_plan import CORE, EMPTY, MOUNTED, NODE, OPTIONS, UNMOUNTED, plan_in, plan_of, site_of
from ward_shares import Table, fstab_line

SHARE = {"source": "//nas/ward", "type": "cifs", "options": "uid=921,password=secret"}
LINE = {"source": "//nas/ward", "type": "cifs", "options": "nofail,uid=921"}
COPY = {"archive_copy": True, "backup_share": SHARE}


def node_with(state: Table) -> Table:
    return {**NODE, "shares": {"backups": state, "archives": UNMOUNTED}}


def folder_of(plan: Table) -> str:
    settings = tomllib.loads(plan["services"]["gateway"]["text"])
    return str(settings["archive"]["store"]["folder"])


class Shares(unittest.TestCase):
    def test_a_mounted_share_must_be_that_of_the_inventory(self) -> None:
        for other in ({**LINE, "source": "//old/ward"}, {**LINE, "options": "nofail"}):
            found = node_with({**MOUNTED, "line": other})
            self.assertIn("/etc/fstab", plan_of("kms-1", found, backup_share=SHARE)["problems"][0])
            self.assertFalse(plan_of("kms-1", found, backup_share="mounted")["problems"])

    def test_a_share_is_set_up_until_it_has_its_line_and_its_timer(self) -> None:
        def is_due(state: Table) -> bool:
            plan = plan_of("kms-1", node_with(state), backup_share=SHARE)
            self.assertFalse(plan["problems"])
            self.assertNotIn("secret", str(plan))
            return "backups" in plan["shares"]

        states: list[Table] = [UNMOUNTED, MOUNTED, {**MOUNTED, "line": LINE}]
        self.assertTrue(all(map(is_due, states)))
        self.assertFalse(is_due({**MOUNTED, "line": LINE, "has_timer": True}))

    def test_a_core_mounts_only_the_folder_of_the_copies(self) -> None:
        whole = site_of({"kms-1": NODE, "core-1": CORE})
        options = {**OPTIONS, **COPY, "name": "core-1"}
        line = fstab_line(CORE, options, whole, "archives")
        self.assertTrue(line.startswith("//nas/ward/archives /srv/ward-copy/archives cifs "), line)

        options["backup_share"] = {"host": "store"}
        line = fstab_line(CORE, options, whole, "archives")
        self.assertTrue(line.startswith("ward-archives@10.20.0.6:/data "), line)

    def test_a_new_archive_gets_a_folder_without_a_former_copy(self) -> None:
        replaced = {**EMPTY, "copies": ["core-1", "core-1.2"]}
        plan = plan_of("core-1", replaced, replace=["core-1"], **COPY)
        self.assertEqual(folder_of(plan), "/srv/ward-copy/archives/core-1.3")

        settings = {"gateway": plan["services"]["gateway"]["text"]}
        running = {**CORE, "settings": settings, "copies": ["core-1", "core-1.2", "core-1.3"]}
        plan = plan_of("core-1", running, **COPY)
        self.assertEqual((plan["services"]["gateway"]["text"], plan["new_copy"]), ("", ""))

    def test_a_core_beside_a_node_does_not_see_the_backups(self) -> None:
        whole = site_of({"kms-1": NODE, "core-1": CORE})
        both = {**whole["hosts"]["core-1"], "groups": ["collector", "cores"]}
        whole = {**whole, "hosts": {**whole["hosts"], "core-1": both}}
        options = {**COPY, "backup_mount": "/mnt/ward-backups"}

        plan = plan_in(whole, "core-1", CORE, **options)
        self.assertIn("InaccessiblePaths=-/mnt", plan["services"]["gateway"]["unit_lines"])

        plan = plan_in(whole, "core-1", CORE, archive_dir="/mnt/archive", **options)
        self.assertIn("Set ward_backup_mount", "".join(plan["problems"]))

    def test_a_core_with_an_s3_store_gets_no_copy(self) -> None:
        settings = {"archive": {"store": {"url": "s3://ward/core-1"}}}
        plan = plan_of("core-1", CORE, gateway=settings, **COPY)
        self.assertIn("has an S3 store", "".join(plan["problems"]))
