"""Flushes, restarts, kills, boots and upgrades a box under traffic, and reports the effects."""

import itertools
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random

import hospital
from hospital import CORE, SERVER, Bed
from processes import Failure, wait_until
from traffic import NAME, Capture, Datagrams, Messages, acknowledge, serve

FOLLOWER = "ward-gateway-rules-follow"
RULES = "ward-gateway-rules"
GATEWAY = "ward-gateway"
NETWORKD = "systemd-networkd"
FLUSH = "nft flush ruleset"

# Outside a boot, no datagram without a route should be lost. A busy kernel may delay some.
UNROUTED_PAUSE_SECONDS_MAX = 0.1


@dataclass(frozen=True)
class Action:
    """A script for the box, and one that ends the fault unless the box must end it itself."""

    name: str
    script: str
    undo: str = ""


def reload(unit: str) -> Action:
    return Action(f"reload {unit}", f"systemctl reload {unit}")


def restart(unit: str) -> Action:
    return Action(f"restart {unit}", f"systemctl restart {unit}")


def stop(unit: str) -> Action:
    return Action(f"stop {unit}", f"systemctl stop {unit}", f"systemctl start {unit}")


def kill(unit: str) -> Action:
    return Action(f"kill {unit}", f"systemctl kill --kill-who=main --signal=KILL {unit}")


def flush_without(name: str, units: str) -> Action:
    stopped = stop(units)
    return Action(f"flush without {name}", f"{stopped.script}; {FLUSH}", stopped.undo)


# These leave the gateway's process running.
FLUSHES = [
    Action("flush", FLUSH),
    flush_without("the follower", FOLLOWER),
    *(verb("nftables") for verb in (reload, restart, stop)),
]
ACTIONS = [
    *FLUSHES,
    flush_without("any unit", f"{FOLLOWER} {RULES} {GATEWAY}"),
    *(verb(RULES) for verb in (reload, restart, stop)),
    *(verb(FOLLOWER) for verb in (restart, stop, kill)),
    *(verb(GATEWAY) for verb in (reload, restart, stop, kill)),
    *(verb(NETWORKD) for verb in (reload, restart, stop, kill)),
]


@dataclass(frozen=True)
class Effect:
    """What one action has done to the traffic."""

    leaked_frames: int
    forbidden_datagrams: int
    resets: int
    unrouted_pause_seconds: float
    routed_pause_seconds: float
    is_boot: bool

    def is_violation(self) -> bool:
        has_paused = not self.is_boot and self.unrouted_pause_seconds > UNROUTED_PAUSE_SECONDS_MAX
        return self.leaked_frames > 0 or self.forbidden_datagrams > 0 or has_paused


class Campaign:
    """A bed with routes and traffic, and the effects of the actions so far."""

    def __init__(self, bed: Bed, random: Random) -> None:
        self._bed = bed
        self._random = random
        self._effects: dict[str, list[Effect]] = defaultdict(list)
        self._is_filtered = False

        server = bed.hospital.server
        self._uplink = Capture(bed.hospital.router.namespace, bed.box.name)
        self._alarms = Datagrams(bed.device, server, (SERVER, hospital.ALARMS_PORT), b"alarm")
        self._forbidden = Datagrams(bed.device, server, (SERVER, hospital.FORBIDDEN_PORT), b"x")
        vitals = Datagrams(bed.device, server, (SERVER, hospital.VITALS_PORT), NAME)

        wait_until("the capture sees the name without a route", lambda: self._uplink.frames)
        wait_until("the unfiltered port passes all traffic", lambda: self._forbidden.answers)
        bed.add_routes()

        serve(server, hospital.LAB_PORT, acknowledge)
        serve(bed.device, hospital.ORDERS_PORT, acknowledge)
        self._connections = [
            Messages(bed.device, (SERVER, hospital.LAB_PORT)),
            Messages(server, (CORE, bed.reverse_port)),
        ]
        self._routed = [vitals, *self._connections]
        self._wait_for_traffic()

        self._counted_frames = len(self._uplink.frames)
        print(f"control: {self._counted_frames} frames had the name before there were routes")

    def filter_port(self) -> None:
        def is_dropped() -> bool:
            arrivals = self._forbidden.arrivals
            self._wait_for_traffic()
            return self._forbidden.arrivals == arrivals

        with self._observe("filter the port"):
            self._bed.filter_port()
            wait_until("the port drops forbidden traffic", is_dropped)
        self._is_filtered = True

    def act(self, action: Action) -> None:
        box = self._bed.box
        with self._observe(action.name):
            box.shell(action.script)
            time.sleep(self._random.uniform(0.5, 2))
            box.shell(action.undo)

    def reboot(self) -> None:
        with self._observe("reboot", is_boot=True):
            self._bed.box.shut_down()
            self._bed.box.boot()

    def cut_power(self) -> None:
        with self._observe("power cut", is_boot=True):
            self._bed.box.cut_power()
            self._bed.box.boot()

    def upgrade(self, package: Path) -> None:
        box = self._bed.box
        with self._observe("install the package"):
            box.install(package)
            wait_until("the backstop is loaded", lambda: box.shell("tc qdisc | grep clsact"))

    def report(self) -> bool:
        """Prints the effects by action, and returns whether none is a violation."""
        print(f"\n{'ACTION':34} TIMES  LEAKED  FORBIDDEN  RESETS  UNROUTED PAUSE  ROUTED PAUSE")
        for name, effects in sorted(self._effects.items()):
            print(_row(name, effects))

        everything = list(itertools.chain(*self._effects.values()))
        print(_row("all but boots", [effect for effect in everything if not effect.is_boot]))
        return not any(effect.is_violation() for effect in everything)

    @contextmanager
    def _observe(self, name: str, is_boot: bool = False) -> Iterator[None]:
        arrivals = self._forbidden.arrivals
        resets = self._resets()
        for flow in (self._alarms, *self._routed):
            flow.pauses.clear()

        try:
            yield
            self._wait_for_units()
            self._wait_for_traffic()
            wait_until("the routes are in force", self._bed.hospital.are_routes_in_force, 1)
            self._uplink.check_complete()
        except Failure as failure:
            raise Failure(f"{name}: {failure}") from failure

        leaked = self._uplink.frames[self._counted_frames :]
        self._counted_frames += len(leaked)
        effect = Effect(
            leaked_frames=len(leaked),
            forbidden_datagrams=self._forbidden.arrivals - arrivals if self._is_filtered else 0,
            resets=self._resets() - resets,
            unrouted_pause_seconds=max(self._alarms.pauses, default=0),
            routed_pause_seconds=max(max(flow.pauses, default=0) for flow in self._routed),
            is_boot=is_boot,
        )
        self._effects[name].append(effect)

        print(_row(name, [effect]))
        if leaked:
            print(f"    the first leaked frame begins with {leaked[0][:64].hex()}")

    def _resets(self) -> int:
        return sum(flow.resets for flow in self._connections)

    def _wait_for_units(self) -> None:
        states = f"systemctl is-active nftables {RULES} {FOLLOWER} {GATEWAY} {NETWORKD}"
        box = self._bed.box
        wait_until("all units are active", lambda: set(box.shell(states).split()) == {"active"})

    def _wait_for_traffic(self) -> None:
        goals = {flow: flow.answers + 15 for flow in (self._alarms, *self._routed)}
        wait_until("all flows have answers", lambda: all(it.answers >= goals[it] for it in goals))


def run_faults(bed: Bed, random: Random, actions: int, boots: int) -> bool:
    """Draws actions and boots. The port is filtered for the second half of both."""
    campaign = Campaign(bed, random)
    drawn = _draw(random)
    kinds_of_boot = itertools.cycle([campaign.cut_power, campaign.reboot])

    def run_half(actions: int, boots: int) -> None:
        for is_boot in random.sample([False, True], actions + boots, counts=[actions, boots]):
            if is_boot:
                next(kinds_of_boot)()
            else:
                campaign.act(next(drawn))

    run_half(actions // 2, boots // 2)
    campaign.filter_port()
    run_half(actions - actions // 2, boots - boots // 2)
    return campaign.report()


def run_upgrade(bed: Bed, random: Random, package: Path) -> bool:
    """Installs a package on a box of a release, which must then fail closed without a restart."""
    campaign = Campaign(bed, random)
    campaign.filter_port()
    campaign.upgrade(package)

    for action in (*FLUSHES, restart(GATEWAY), *FLUSHES):
        campaign.act(action)

    campaign.cut_power()
    campaign.reboot()
    return campaign.report()


def _draw(random: Random) -> Iterator[Action]:
    """Yields every action once before it repeats any."""
    while True:
        yield from random.sample(ACTIONS, len(ACTIONS))


def _row(name: str, effects: list[Effect]) -> str:
    leaked = sum(effect.leaked_frames for effect in effects)
    forbidden = sum(effect.forbidden_datagrams for effect in effects)
    resets = sum(effect.resets for effect in effects)
    unrouted = max(effect.unrouted_pause_seconds for effect in effects)
    routed = max(effect.routed_pause_seconds for effect in effects)
    verdict = "  VIOLATION" if any(effect.is_violation() for effect in effects) else ""

    counts = f"{len(effects):5} {leaked:7} {forbidden:10} {resets:7}"
    return f"{name:34} {counts} {unrouted:13.2f} s {routed:11.2f} s{verdict}"
