"""The console's page of a scope, in a browser."""

import re
import subprocess
from pathlib import Path

from case import WARD, Case
from payloads import name

PROBE = "command -v chromium && node -e \"require('playwright-core')\""


class Console(Case):
    def test_a_name_is_shown_as_text(self):
        probed = subprocess.run(["sh", "-c", PROBE], capture_output=True, check=False)
        if probed.returncode != 0:
            self.skipTest("the console (chromium; npm install playwright-core; NODE_PATH)")

        markup = "<img src=x onerror=alert(1)><b>disk</b>"
        uid = self.create(name(markup))

        command = [*WARD, "console", "--no-browser"]
        console = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        self.addCleanup(console.kill)
        link = next(found[0] for line in console.stdout if (found := re.search(r"http\S+", line)))

        script = Path(__file__).with_name("browse.cjs")
        shown = subprocess.check_output(["node", script, link, self.scope], text=True)
        self.assertIn(f"{uid}\t{markup}\tAES key\tNot activated", shown)
