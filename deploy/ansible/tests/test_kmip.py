"""What the playbook sets up for KMIP."""

from __future__ import annotations

import json
import unittest
from typing import Any

from test_plan import NODE, plan_of
from ward_kmip import kmip_lacking_names, kmip_requests

LISTENER = {**NODE, "enrolled": ["node", "kmip"], "kmip_names": ["10.20.0.1"]}


def status(names: list[str] | None, is_issued: bool = True, listeners: Any = ("kmip@a",)) -> str:
    certificate = names and {"names": names, "issued_by_ward": is_issued}
    return json.dumps({"certificate": certificate, "listeners": listeners})


class Kmip(unittest.TestCase):
    def test_a_listener_is_added_on_request_and_then_never_left_out(self) -> None:
        self.assertNotIn("kmip", plan_of("kms-1", NODE)["services"])
        self.assertTrue(plan_of("kms-1", NODE, kmip=True)["services"]["kmip"]["needs_setup"])
        self.assertFalse(plan_of("kms-1", LISTENER)["services"]["kmip"]["needs_setup"])

        renamed = plan_of("kms-1", LISTENER, kmip_names=["kms.example"])
        self.assertTrue(renamed["services"]["kmip"]["needs_setup"])

    def test_a_certificate_only_gains_names(self) -> None:
        first = kmip_requests(status(None, listeners=[]), ["a"])
        self.assertEqual([it[1] for it in first.values()], ["grant", "certificate"])
        self.assertEqual(kmip_requests(status(["a", "b"]), ["a"]), {})

        (issue,) = kmip_requests(status(["a", "b"]), ["c"]).values()
        self.assertEqual(issue, ["kmip", "certificate", "issue", "a", "b", "c"])

    def test_an_imported_certificate_is_never_replaced(self) -> None:
        imported = status(["a"], is_issued=False)
        self.assertEqual(kmip_requests(imported, ["b"]), {})
        self.assertEqual(kmip_lacking_names(imported, ["a", "b"]), ["b"])
