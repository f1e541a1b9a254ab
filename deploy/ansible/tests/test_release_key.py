"""Which signing key a host takes in place of its first one."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
import unittest

from ward_site import is_same_key


@unittest.skipUnless(shutil.which("gpg"), "needs gpg")
class ReleaseKey(unittest.TestCase):
    def test_an_extended_key_is_the_same_and_another_is_not(self) -> None:
        home = self.enterContext(tempfile.TemporaryDirectory())
        self.addCleanup(subprocess.run, ["gpgconf", f"--homedir={home}", "--kill", "all"])

        def gpg(*arguments: str) -> str:
            command = ["gpg", f"--homedir={home}", "--batch", "--passphrase=", *arguments]
            return subprocess.run(command, capture_output=True, text=True, check=True).stdout

        for name in ("first", "other"):
            gpg("--quick-gen-key", f"{name}@example.org", "rsa2048", "sign", "1y")
        first = gpg("--armor", "--export", "first@")

        listing = gpg("--with-colons", "--list-keys", "first@").splitlines()
        fingerprint = next(line.split(":")[9] for line in listing if line.startswith("fpr:"))
        gpg("--quick-set-expire", fingerprint, "5y")
        extended = gpg("--armor", "--export", "first@")

        self.assertNotEqual(extended, first)
        self.assertTrue(is_same_key(first, extended))
        self.assertFalse(is_same_key(first, gpg("--armor", "--export", "other@")))
        self.assertFalse(is_same_key("no key", "no key"))
