"""Runs Aerleon on the export in this folder, and compares what each vendor's file decides with cases.json."""

import json
import re
import subprocess
import sys
from collections import defaultdict
from dataclasses import dataclass, field
from ipaddress import ip_address, ip_network
from pathlib import Path
from xml.etree import ElementTree


@dataclass
class Rule:
    """An empty list stands for all."""

    accepts: bool
    sources: list
    destinations: list
    protocol: str | None = None
    ports: list = field(default_factory=list)
    source_ports: list = field(default_factory=list)
    is_established: bool = False


def decide(rules, protocol, source, destination, is_answer=False):
    """The action of the first rule that matches, or None. Source and destination are (address, port)."""
    for rule in rules:
        if rule.protocol not in (None, protocol) or (rule.is_established and not is_answer):
            continue
        fields = (rule.sources, rule.source_ports, rule.destinations, rule.ports)
        tests = zip((*source, *destination), fields)
        if all(not sets or any(value in it for it in sets) for value, sets in tests):
            return rule.accepts
    return None


def ports(text):
    numbers = [int(it) for it in text.replace("www", "80").split("-")]
    return range(numbers[0], numbers[-1] + 1)


def cisco_end(words):
    """Takes an address and its ports from the beginning of `words`."""
    address = words.pop(0)
    if address == "host":
        address = words.pop(0)
    elif address != "any" and "/" not in address:
        address += "/" + words.pop(0)
    networks = [] if address == "any" else [ip_network(address)]

    if words[:1] not in (["eq"], ["range"]):
        return networks, []
    count = 1 if words.pop(0) == "eq" else 2
    return networks, [ports("-".join(words.pop(0) for _ in range(count)))]


def cisco(path):
    """By the list's name and the version of IP."""
    lists = {}
    for first, *words in filter(None, map(str.split, Path(path).read_text().splitlines())):
        if first in ("ip", "ipv6"):
            rules = lists[words[-1].removeprefix("ipv6-"), 4 if first == "ip" else 6] = []
        elif first in ("permit", "deny"):
            protocol = words.pop(0)
            sources, source_ports = cisco_end(words)
            destinations, own_ports = cisco_end(words)
            protocol = None if protocol in ("ip", "ipv6") else protocol
            is_established = "established" in words
            rules.append(Rule(first == "permit", sources, destinations, protocol, own_ports, source_ports, is_established))
    return lists


def junos(path):
    """A tree of (words, children)."""
    text = re.sub(r"/\*.*?\*/|replace:|[\[\]]", "", Path(path).read_text(), flags=re.S)
    stack = [[]]
    for words, end in re.findall(r"([^{};]*)([{};])", text):
        if end == "}":
            stack.pop()
            continue
        children = []
        stack[-1].append((words.split(), children))
        if end == "{":
            stack.append(children)
    return stack[0]


def find(tree, keyword):
    """The other words and the children of the outermost statements with this keyword."""
    for words, children in tree:
        if words[0] == keyword:
            yield words[1:], children
        else:
            yield from find(children, keyword)


def values(tree, keyword):
    found = find(tree, keyword)
    return [it for words, children in found for it in words + [child[0] for child, _ in children]]


def juniper():
    lists = defaultdict(list)
    for [family], filters in find(junos("ward.jcl"), "family"):
        for [name], terms in find(filters, "filter"):
            for _, term in find(terms, "term"):
                ends = [list(map(ip_network, values(term, f"{it}-address"))) for it in ("source", "destination")]
                both_ports = [list(map(ports, values(term, f"{it}-port"))) for it in ("destination", "source")]
                [protocol] = values(term, "protocol") + values(term, "next-header") or [None]
                is_established = any(find(term, "tcp-established"))
                rule = Rule(values(term, "then") == ["accept"], *ends, protocol, *both_ports, is_established)
                lists[name.rstrip("46"), 4 if family == "inet" else 6].append(rule)
    return lists


def srx():
    """By the two zones."""
    tree = junos("ward.srx")
    addresses = {words[0]: ip_network(words[1]) for words, _ in find(tree, "address") if words[1:]}
    networks = {name: [addresses[it] for it in values(own, "address")] for [name], own in find(tree, "address-set")}
    networks["any"] = []
    terms = {name: values(own, "term") for [name], own in find(tree, "application") if own}
    services = {"any": [()]}
    for [name], own in find(tree, "application-set"):
        services[name] = [(terms[it][2], list(map(ports, terms[it][4:]))) for it in values(own, "application")]

    policies = defaultdict(list)
    for [source, _, destination], own in find(tree, "from-zone"):
        for _, policy in find(own, "policy"):
            [sources], [destinations] = (values(policy, f"{it}-address") for it in ("source", "destination"))
            [application] = values(policy, "application")
            for service in services[application]:
                rule = Rule(values(policy, "then") == ["permit"], networks[sources], networks[destinations], *service)
                policies[source, destination].append(rule)
    return policies


def palo_alto():
    system = ElementTree.parse("ward.xml").find(".//vsys/entry")
    addresses = {it.get("name"): ip_network(it.findtext("ip-netmask")) for it in system.find("address")}
    networks = {"any": []}
    for group in system.find("address-group"):
        networks[group.get("name")] = [addresses[it.text] for it in group.find("static")]
    services = {"any": (), "application-default": ("icmp",)}
    for service in system.find("service"):
        [protocol] = service.find("protocol")
        services[service.get("name")] = protocol.tag, list(map(ports, protocol.findtext("port").split(",")))

    entries = system.find(".//rules")
    assert len({it.get("name") for it in entries}) == len(entries), "two rules have one name"
    policies = defaultdict(list)
    for entry in entries:
        member = {it.tag: it.findtext("member") for it in entry}
        if member["from"] != member["to"] or entry.findtext("rule-type") != "interzone":
            ends = networks[member["source"]], networks[member["destination"]]
            rule = Rule(entry.findtext("action") == "allow", *ends, *services[member["service"]])
            policies[member["from"], member["to"]].append(rule)
    return policies


def check_lists(vendor, lists, case, client, server):
    protocol = case["transport"]
    for segment, passes, directions in zip(case["segments"], case["passes"], (("out", "in"), ("in", "out"))):
        if segment is None:
            continue
        requests, answers = (lists[f"ward-{segment}-{it}", client[0].version] for it in directions)
        # A list without state takes any datagram from a peer whose every port is permitted
        # for answers.
        if passes or protocol == "tcp":
            assert decide(requests, protocol, client, server) == passes, (vendor, segment, case)
        if passes:
            assert decide(answers, protocol, server, client, is_answer=True), (vendor, segment, "answer", case)


subprocess.run([sys.executable, "-m", "aerleon.aclgen", "--max_renderers=1"], check=True)
switches = {"Cisco": cisco("ward.acl"), "Arista": cisco("ward.eacl"), "Juniper": juniper()}
firewalls = {"SRX": srx(), "Palo Alto": palo_alto()}

for case in json.loads(Path("cases.json").read_text()):
    client = ip_address(case["client"]), 40000
    server = ip_address(case["server"]), case["port"]
    for vendor, lists in switches.items():
        check_lists(vendor, lists, case, client, server)

    zones = tuple({None: "outside", "all": "ward_all"}.get(it, it) for it in case["segments"])
    for vendor, policies in firewalls.items():
        assert decide(policies[zones], case["transport"], client, server) == case["verdict"], (vendor, case)
