"""Reads what the collector sends to a SIEM, with libraries that are not Ward's.

    siem_check.py ocsf FILE         validates each line by the schema of its OCSF class
    siem_check.py sigma FILE RULES  checks the rules in a folder, and applies them to the lines
    siem_check.py atna FILE         parses each line, and checks the order of DICOM PS3.15 A.5.1

It prints one JSON value, or fails.
"""

import base64
import collections
import functools
import json
import pathlib
import re
import sys
from xml.etree import ElementTree


def ocsf(lines):
    """The classes that occur."""
    import jsonschema
    from ocsf_json_schema import OcsfJsonSchemaEmbedded, get_ocsf_schema

    source = get_ocsf_schema(version="1.8.0")
    schemas = OcsfJsonSchemaEmbedded(source)
    names = {it["uid"]: name for name, it in source["classes"].items()}

    @functools.cache
    def validator(name, profiles):
        return jsonschema.Draft202012Validator(schemas.get_class_schema(name, list(profiles)))

    found = set()
    for line in lines:
        record = json.loads(line)
        name = names[record["class_uid"]]
        for error in validator(name, tuple(record["metadata"].get("profiles", []))).iter_errors(record):
            sys.exit(f"{error.json_path}: {error.message} in {line}")
        assert record["type_uid"] == record["class_uid"] * 100 + record["activity_id"], line
        found.add(name)
    return sorted(found)


def sigma(lines, folder):
    """The files whose last rule matches."""
    from sigma.collection import SigmaCollection
    from sigma.conditions import ConditionAND, ConditionOR
    from sigma.validation import SigmaValidator
    from sigma.validators.core import validators

    def field(record, name):
        return functools.reduce(lambda it, key: (it or {}).get(key), name.split("."), record)

    def matches(node, record):
        if isinstance(node, (ConditionAND, ConditionOR)):
            combine = all if isinstance(node, ConditionAND) else any
            return combine(matches(it, record) for it in node.args)
        return field(record, node.field) == node.value.to_plain()

    def selected(rule):
        condition = rule.detection.parsed_condition[0].parsed
        return [it for it in records if matches(condition, it)]

    def has_burst(rule):
        times = collections.defaultdict(list)
        for record in selected(rule.rules[0].rule):
            times[tuple(field(record, name) for name in rule.group_by)].append(record["time"])
        count, span_ms = rule.condition.count, rule.timespan.seconds * 1000
        groups = [sorted(it) for key, it in times.items() if None not in key]
        return any(b - a <= span_ms for it in groups for a, b in zip(it, it[count - 1 :]))

    # The two that are left out download MITRE's catalogs.
    offline = [it for name, it in validators.items() if name not in ("attacktag", "d3_fendtag")]
    records, found = [json.loads(line) for line in lines], []
    for path in sorted(pathlib.Path(folder).glob("*.yml")):
        rules = SigmaCollection.load_ruleset([path]).rules
        issues = SigmaValidator(offline).validate_rules(iter(rules))
        assert not issues, issues
        if (has_burst if len(rules) > 1 else selected)(rules[-1]):
            found.append(path.stem)
    return found


def atna(lines):
    """For each message: its stream and number, its description, and its details."""
    order = {
        "AuditMessage": "EventIdentification (ActiveParticipant )+AuditSourceIdentification "
        "(ParticipantObjectIdentification )+",
        "EventIdentification": "EventID (EventTypeCode )+EventOutcomeDescription ",
        "ActiveParticipant": "(RoleIDCode )?",
        "AuditSourceIdentification": "AuditSourceTypeCode ",
        "ParticipantObjectIdentification": "ParticipantObjectIDTypeCode ParticipantObjectName "
        "(ParticipantObjectDetail )*",
    }
    found = []
    for line in lines:
        message = ElementTree.fromstring(line)
        for element in message.iter():
            children = "".join(f"{child.tag} " for child in element)
            assert re.fullmatch(order.get(element.tag, ""), children), line
            assert all(text or name == "value" for name, text in element.items()), line
        details = message.iter("ParticipantObjectDetail")
        found.append({
            "position": message[-1].get("ParticipantObjectID"),
            "description": message.findtext("*/EventOutcomeDescription"),
            "details": {it.get("type"): base64.b64decode(it.get("value")).decode() for it in details},
        })
    return found


mode, file, *more = sys.argv[1:]
check = {"ocsf": ocsf, "sigma": sigma, "atna": atna}[mode]
print(json.dumps(check(pathlib.Path(file).read_text(encoding="utf-8").splitlines(), *more)))
