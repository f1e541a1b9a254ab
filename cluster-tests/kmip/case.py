"""What the tests of a running listener share. tests/all/kmip starts it, and sets the variables."""

import json
import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from kmip.core.enums import Operation

from payloads import identifier, identifiers, material, new_key
from wire import Connection, Refused

ADDRESS = os.environ["KMIP_ADDRESS"]
WARD = [os.environ["KMIP_WARD"], "--data-dir", os.environ["KMIP_DATA_DIR"]]


def run(*arguments):
    return subprocess.run([*WARD, *arguments], capture_output=True, text=True, check=False)


def ward(*arguments):
    result = run(*arguments, "--output", "json")
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


def wait_until(condition):
    """Returns its first true result."""
    for _ in range(1200):
        if result := condition():
            return result
        time.sleep(0.1)
    raise AssertionError("the condition is not met")


class Case(unittest.TestCase):
    """Each class has a client and a scope of its name."""

    @classmethod
    def setUpClass(cls):
        cls.scope = cls.__name__.lower()
        cls.folder = cls.add_client(cls.scope, cls.scope)

    @classmethod
    def add_client(cls, name, scope):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        ward("kmip", "client", "add", name, "--scope", scope, "--out", folder)
        return folder

    def setUp(self):
        self.server = self.connect()

    def connect(self, folder=None, context=None):
        connection = Connection(ADDRESS, folder or self.folder, context)
        self.addCleanup(connection.close)
        return connection

    def create(self, *attributes):
        (created,) = identifiers(self.server.call(Operation.CREATE, *new_key(*attributes)))
        return created

    def get(self, uid):
        return material(self.server.call(Operation.GET, identifier(uid)))

    def locate(self, *conditions):
        return identifiers(self.server.call(Operation.LOCATE, *conditions))

    def operate(self, *arguments):
        return run("kmip", *arguments, "--scope", self.scope)

    def assert_refused(self, reason, text, operation, *payload, server=None):
        with self.assertRaises(Refused) as caught:
            (server or self.server).call(operation, *payload)
        self.assertEqual(caught.exception.reason, reason, caught.exception)
        self.assertIn(text, str(caught.exception))
