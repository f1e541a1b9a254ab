"""The settings of Prometheus and Alertmanager, and when the watcher mails."""

from __future__ import annotations

import sys
import unittest
from pathlib import Path
from unittest.mock import Mock, patch

sys.path.append(str(Path(__file__).parents[1] / "roles/ward/files"))

import watch_alerts
from ward_alerts import alertmanager, prometheus, prometheus_without, watch

OWN = {"rule_files": ["own.yml"], "scrape_configs": [{"job_name": "wards-printers"}]}


class Alerts(unittest.TestCase):
    def test_the_settings_are_added_once_and_removed_without_those_of_others(self) -> None:
        added = prometheus(OWN, has_mail=True)
        self.assertEqual(prometheus(added, has_mail=True), added)

        removed = prometheus_without(added)
        self.assertEqual({key: removed[key] for key in OWN}, OWN)

    def test_the_watcher_is_on_another_host_than_the_mails(self) -> None:
        groups = {"nodes": ["kms-1"], "monitoring": ["kms-1"], "edges": ["edge-1"]}
        variables = {"kms-1": {"ansible_host": "10.20.0.1", "ward_mail": {"to": "a@b"}}}
        expected = {"host": "edge-1", "watched": {"kms-1": "10.20.0.1"}}
        self.assertEqual(watch(variables, groups), expected)

        self.assertEqual(watch(variables, {**groups, "nodes": ["kms-1", "kms-2"]})["host"], "kms-2")
        self.assertIsNone(watch({"kms-1": {}}, groups)["host"])

    def test_each_recipient_gets_a_mail_of_their_own(self) -> None:
        shipped = {"receivers": [{"name": "team", "email_configs": [{"html": ""}]}]}
        mail = {"to": 'a@h.example, "Doe, J" <b@h.example>', "from": "w@h", "server": "m:25"}

        (team,) = alertmanager(shipped, mail, None)["receivers"]
        self.assertEqual([it["to"] for it in team["email_configs"]], ["a@h.example", "b@h.example"])

    def test_a_password_need_not_be_ascii(self) -> None:
        server = Mock()
        server.docmd.return_value = (235, b"")
        watch_alerts.log_in(server, "ward", "Grüße")
        server.docmd.assert_called_with("AUTH", "PLAIN AHdhcmQAR3LDvMOfZQ==")

        server.docmd.return_value = (535, b"")
        self.assertRaises(OSError, watch_alerts.log_in, server, "ward", "Grüße")

    def test_it_mails_after_two_minutes_every_four_hours_and_at_the_end(self) -> None:
        send = self.enterContext(patch.object(watch_alerts, "send"))
        host = watch_alerts.Watched("kms-1", "10.20.0.1")

        def mails_at(seconds: int, problem: str = "it is off") -> int:
            host.step({}, problem, seconds)
            return int(send.call_count)

        self.assertEqual([mails_at(0), mails_at(60, ""), mails_at(100), mails_at(200)], [0] * 4)

        send.side_effect = OSError
        self.assertRaises(OSError, mails_at, 220)
        send.side_effect = None

        counts = [mails_at(235), mails_at(3600), mails_at(15_000), mails_at(15_015, "")]
        self.assertEqual(counts, [2, 2, 3, 4])
        self.assertEqual(mails_at(15_030, ""), 4)
