"""The settings for keepalived that the playbook writes."""

import re
import unittest
from pathlib import Path

from ward_site import keepalived

SHIPPED = Path(__file__).parents[2] / "keepalived" / "keepalived.conf"

LONGEST_VALUES = {
    "interface": "enx0123456789ab",
    "floating": "192.168.100.200/24",
    "router_id": 255,
    "peers": ["192.168.100.201"],
}


def expand(text: str) -> str:
    values = dict(re.findall(r"^\$(\w+)=(.*)$", text, flags=re.MULTILINE))
    values["_INSTANCE"] = "h" * 63

    count = 1
    while count:
        text, count = re.subn(r"\$\{(\w+)\}", lambda name: values[name[1]], text)
    return text


class KeepalivedTest(unittest.TestCase):
    def test_no_line_gets_longer_than_keepalived_accepts(self) -> None:
        lines = expand(keepalived(SHIPPED.read_text(), LONGEST_VALUES, True)).splitlines()
        self.assertLess(max(len(line.strip()) for line in lines), 1024)

    def test_no_script_is_in_a_folder_that_is_a_link(self) -> None:
        """keepalived 2.3 disables such a script, and runs on without it."""
        folders = re.findall(r'script "(\S+)/', SHIPPED.read_text())
        self.assertEqual(set(folders), {"/usr/bin"})

    def test_without_the_floating_mac_address_the_checks_remain(self) -> None:
        text = keepalived(SHIPPED.read_text(), LONGEST_VALUES, False)
        self.assertEqual(re.findall(r"^vrrp_script (\w+)", text, re.MULTILINE), ["ward_checks"])
