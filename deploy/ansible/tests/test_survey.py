"""What files/survey.py reports of a host."""

from __future__ import annotations

import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

sys.path.append(str(Path(__file__).parents[1] / "roles/ward/files"))

import survey

FSTAB = """
#//old/ward /mnt/backups cifs defaults 0 0
//nas/ward /mnt/backups cifs uid=921,password=top,,secret,nofail 0 0
"""


class Survey(unittest.TestCase):
    def test_the_line_of_the_share_is_reported_without_its_password(self) -> None:
        fstab = Path(self.enterContext(tempfile.TemporaryDirectory())) / "fstab"
        fstab.write_text(FSTAB)
        self.enterContext(patch.object(survey, "FSTAB", fstab))

        expected = {"source": "//nas/ward", "type": "cifs", "options": "uid=921"}
        self.assertEqual(survey.fstab_line("/mnt/backups"), expected)
        self.assertIsNone(survey.fstab_line("/mnt/other"))
