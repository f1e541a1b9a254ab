"""Empty hosts on which a person tries the manual."""

import json
import os
from pathlib import Path

from hospital import LAB_PORT, SERVER
from mail_server import MAIL, MailServer
from managed import NODES, SHARE, Site, control_variables
from processes import PARENT_VARIABLE, Failure
from traffic import acknowledge, serve


def run_trial(site: Site) -> None:
    addresses = {**NODES, "edge-1": "10.20.0.4", "core-1": "10.20.0.5", "box-1": "10.20.0.21"}
    site.boot(addresses)
    site.router.add_machine("mon-1", "10.20.0.64")
    site.router.add_machine("desk", "10.20.0.200")
    site.hosts["box-1"].plug_device("vent-1", "10.20.0.101")
    serve(site.server, LAB_PORT, acknowledge)
    MailServer(site.server)
    power = Path("power").absolute()
    os.mkfifo(power)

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
Mail:    {MAIL["server"]} has no TLS; the subjects are printed here
Devices: mon-1 10.20.0.64; vent-1 10.20.0.101, at eth1 of box-1
Enter:   {enter} control|desk|mon-1|vent-1|server [COMMAND]
Power:   echo off|on|empty HOST > {power}
End:     Ctrl-C, or kill {parent}""")

    while True:
        for order in power.read_text().splitlines():
            try:
                _switch(site, *order.split())
                print(f"done: {order}")
            except (Failure, KeyError, OSError, TypeError) as error:
                print(f"not done: {order}: {error!r}")


def _switch(site: Site, verb: str, name: str) -> None:
    """`empty` reinstalls a host that is off."""
    host = site.hosts[name]
    actions = {"off": lambda: site.switch_off(name), "on": host.boot, "empty": host.reinstall}
    actions[verb]()
