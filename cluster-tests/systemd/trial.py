"""Empty hosts on which a person tries the manual."""

import json
import os
import signal
from pathlib import Path

from hospital import LAB_PORT, SERVER
from managed import NODES, SHARE, Site, control_variables
from processes import PARENT_VARIABLE
from traffic import acknowledge, serve


def run_trial(site: Site) -> None:
    addresses = {**NODES, "edge-1": "10.20.0.4", "core-1": "10.20.0.5", "box-1": "10.20.0.21"}
    site.boot(addresses)
    site.router.add_machine("mon-1", "10.20.0.64")
    site.hosts["box-1"].plug_device("vent-1", "10.20.0.101")
    serve(site.server, LAB_PORT, acknowledge)

    parent = os.environ[PARENT_VARIABLE]
    variables = " ".join(f"{name}={value}" for name, value in control_variables().items())
    enter = Path("enter").absolute()
    enter.write_text(f"""#!/bin/sh -e
machine=$1
shift
namespaces=/proc/$(pgrep --parent {parent})/ns
exec nsenter --mount=$namespaces/mnt --pid=$namespaces/pid_for_children \\
    nsenter --net="/run/netns/$machine" env --chdir="$PWD" {variables} "${{@:-bash}}"
""")
    enter.chmod(0o700)

    print(f"""Hosts:   {", ".join(f"{name} {address}" for name, address in addresses.items())}
Login:   ssh admin@ADDRESS, from the machine `control`; sudo needs no password
Share:   ward_backup_share: {json.dumps(SHARE)}
Server:  {SERVER}:{LAB_PORT} acknowledges HL7
Devices: mon-1 10.20.0.64; vent-1 10.20.0.101, at eth1 of box-1
Enter:   {enter} control|mon-1|vent-1|server [COMMAND]
End:     Ctrl-C, or kill {parent}""")
    signal.pause()
