"""Which changes of settings need `ward_confirm`."""

from __future__ import annotations

import unittest

from ward_dangers import dangers

KEEP = "archive.keep_days = 30\n"
DEVICE = KEEP + '[[archive.device]]\nid = "vent-1"\n'
PROFILE = "[service_profile.lab]\nkeep_source = true\n"
LISTEN = 'listen = "10.20.0.3:7300"\n'

DANGEROUS = [
    ("gateway", KEEP, DEVICE + "keep_days = 1"),
    ("gateway", 'archive.mode = "on"', 'archive = {mode = "on", device = [{keep_days = 9000}]}'),
    ("gateway", KEEP, DEVICE + "payloads = false"),
    ("gateway", KEEP, DEVICE + "durable = true"),
    ("gateway", KEEP, KEEP + 'archive.fail_mode = "stop"'),
    ("gateway", DEVICE + "keep_days = 40", KEEP),
    ("gateway", PROFILE + 'tls.ca = "ca.pem"', PROFILE),
    ("gateway", PROFILE + "tls = {}", PROFILE),
    ("gateway", 'route_profile.icu.tls = "icu"', "[route_profile.icu]"),
    ("gateway", "[tls.icu]", "tls.icu.also_plain = true"),
    ("collector", LISTEN, LISTEN + 'data_dir = "/srv/collector"'),
    ("collector", LISTEN, LISTEN + "store_max_mib = 100"),
    ("node", "[backup]", "backup.retention_days = 7"),
]
HARMLESS = [
    ("gateway", KEEP, DEVICE + "keep_days = 40"),
    ("gateway", KEEP, DEVICE + "durable = false"),
    ("gateway", DEVICE + "durable = true", "threads = 2\n" + DEVICE + "durable = true"),
    ("gateway", DEVICE + "payloads = false", "threads = 2\n" + DEVICE + "payloads = false"),
    ("gateway", PROFILE, PROFILE + 'tls.ca = "ca.pem"'),
    ("gateway", PROFILE + 'tls.ca = "ca.pem"', PROFILE + 'tls.pinned = "server.pem"'),
    ("collector", LISTEN, LISTEN + 'data_dir = "/var/lib/ward/collector"'),
    ("node", "", 'backup = {folder = "/mnt/kms", retention_days = 60}'),
]


def dangers_of(service: str, before: str, after: str) -> list[str]:
    found = {"settings": {service: before}, "enrolled": [service]}
    return dangers({"services": {service: {"text": after}}}, found)


class Dangers(unittest.TestCase):
    def test_losses_and_plain_text_need_a_confirmation(self) -> None:
        for case in DANGEROUS:
            with self.subTest(case):
                self.assertTrue(dangers_of(*case))

    def test_other_changes_need_none(self) -> None:
        for case in HARMLESS:
            with self.subTest(case):
                self.assertEqual(dangers_of(*case), [])
