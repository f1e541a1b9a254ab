"""The requests to the KV engine, version 2. Later cases use the secrets of earlier ones."""

from case import (
    ENVELOPE_OR_ERRORS,
    Difference,
    Reason,
    caller_error,
    delete,
    get,
    listing,
    patch,
    post,
    put,
    refused,
)

CAS_MISMATCH = "check-and-set parameter did not match the current version"
CAS_REQUIRED = "check-and-set parameter required for this call"
WITHOUT_AUTHORS = Difference(Reason.AUTHORS, 200, "versions", ("*_by", "*_by.*"))
NO_MESSAGE = '{"errors":[]}'
# Vault answers these with its envelope and a warning.
NO_SUCH_SECRET = Difference(Reason.ERROR_LIST, 404, NO_MESSAGE, ENVELOPE_OR_ERRORS)
NO_SUCH_PATH = Difference(Reason.ERROR_LIST, 404, "this is KV version 2", ENVELOPE_OR_ERRORS)


def write(name, data, cas=None, **options):
    body = {"data": data} if cas is None else {"data": data, "options": {"cas": cas}}
    return post(f"secret/data/{name}", body, **options)


def read(name, **options):
    return get(f"secret/data/{name}", **options)


DATA = [
    listing("secret/metadata"),
    read("db"),
    write("db", {"password": "first"}),
    read("db"),
    put("secret/data/db", {"data": {"password": "second", "user": "portal"}, "options": {}}),
    read("db"),
    read("db?version=1"),
    read("db?version=0"),
    read("db?version=9"),
    read("db?version=one"),
    read("db?colour=red"),
    read("db/", differs=NO_SUCH_SECRET),
    read("", differs=NO_SUCH_SECRET),
    write("types", {"list": [1, "a", None], "map": {"yes": True}, "none": None, "half": 0.5}),
    read("types"),
    write("text", {"größe": "患者 🏥", "escaped": 'a"b\\c\n\t\0<&>', "": ""}),
    read("text"),
    write("numbers", {"exact": 2**53, "negative": -(2**31), "small": 1e-7, "large": 1e30}),
    read("numbers"),
    write("numbers", {"odd": 2**53 + 1}),
    read("numbers",
         differs=Difference(Reason.EXACT_NUMBERS, 200, str(2**53 + 1), ("data.data.*",))),
    write("empty", {}),
    read("empty"),
    write("long", {"value": "x" * 40_000}),
    read("long"),
    # MariaDB names its keys by numbers.
    write("1", {"data": "0123456789abcdef" * 4}),
    read("1?version=1"),
    post("secret/data/extra", {"data": {"a": "b"}, "options": None, "colour": "red"}),
    post("secret/data/bad", {"password": "outside of data"}),
    post("secret/data/bad"),
    write("bad", "text"),
    post("secret/data/bad", b'{"data":{', differs=caller_error("JSON")),
    read("bad"),
    listing("secret/data/", differs=NO_SUCH_PATH),
    get("secret/db", differs=NO_SUCH_PATH),
]

CHECK_AND_SET = [
    write("cas", {"value": "a"}, cas=1, phrase=CAS_MISMATCH),
    write("cas", {"value": "a"}, cas=0),
    write("cas", {"value": "b"}, cas=0, phrase=CAS_MISMATCH),
    write("cas", {"value": "b"}, cas=1),
    write("cas", {"value": "c"}, cas=1, phrase=CAS_MISMATCH),
    write("cas", {"value": "c"}, cas="2"),
    write("cas", {"value": "d"}, cas=-1, phrase=CAS_MISMATCH),
    write("cas", {"value": "d"}, cas="three"),
    read("cas"),
]

PATCHES = [
    write("patched", {"same": 1, "removed": 2, "map": {"a": 1, "b": 2}, "list": [1, 2]}),
    patch("secret/data/patched", {"data": {"removed": None, "map": {"a": None, "c": 3}}}),
    patch("secret/data/patched", {"data": {"list": [3], "new": "ü"}, "options": {"cas": 2}}),
    read("patched"),
    patch("secret/data/patched", {"data": {"a": 1}, "options": {"cas": 2}}, phrase=CAS_MISMATCH),
    patch("secret/data/patched", {}),
    patch("secret/data/patched", {"data": {"a": 1}}, headers={"Content-Type": "application/json"}),
    # Vault's answer has no body.
    patch("secret/data/missing", {"data": {"a": 1}},
          differs=Difference(Reason.ERROR_LIST, 404, "no such secret", ("media type",))),
]

METADATA = [
    write("lab/a", {"value": "a"}),
    write("lab/north/b", {"value": "b"}),
    write("lab", {"value": "both a secret and a folder"}),
    write("lab-2", {"value": "sorted between the two"}),
    listing("secret/metadata"),
    listing("secret/metadata/"),
    listing("secret/metadata/lab"),
    get("secret/metadata/lab/?list=true"),
    get("secret/metadata/lab/north?list=true"),
    listing("secret/metadata/la"),
    listing("secret/metadata/db"),
    get("secret/metadata/db", differs=WITHOUT_AUTHORS),
    get("secret/metadata/missing"),
    get("secret/config"),
]

DESTRUCTION = [
    put("secret/destroy/cas", {"versions": [1]}),
    read("cas?version=1"),
    get("secret/metadata/cas", differs=WITHOUT_AUTHORS),
    post("secret/undelete/cas", {"versions": [1]},
         differs=Difference(Reason.UNDELETION, 200, "ward secret undelete")),
    read("cas?version=1"),
    post("secret/destroy/cas", {"versions": ["1", "2", "9"]}),
    read("cas"),
    post("secret/destroy/cas", {}),
    post("secret/destroy/cas", {"versions": ["one"]}),
    post("secret/destroy/missing", {"versions": [1]}),
    get("secret/destroy/cas"),
    delete("secret/metadata/cas"),
    read("cas"),
    get("secret/metadata/cas"),
    delete("secret/metadata/cas"),
    write("cas", {"value": "again"}, cas=0,
          differs=Difference(Reason.VERSION_NUMBERS, 200, "version", ("data.version",))),
]

DELETION = [
    delete("secret/data/text"),
    read("text"),
    read("text?version=1"),
    delete("secret/data/text"),
    delete("secret/data/missing"),
    listing("secret/metadata"),
    listing("secret/metadata?exclude_deleted=true"),
    get("secret/metadata/text", differs=WITHOUT_AUTHORS),
    patch("secret/data/text", {"data": {"a": 1}},
          differs=Difference(Reason.ERROR_LIST, 404, "OBJECT_NOT_FOUND", ENVELOPE_OR_ERRORS)),
    write("text", {"a": 1}, cas=0, phrase=CAS_MISMATCH),
    write("text", {"a": 1}, cas=1),
    delete("secret/data/text"),
    put("secret/undelete/text", {"versions": ["1"]}),
    read("text"),
    read("text?version=1"),
    post("secret/undelete/text", {"versions": [1, 2, 9]}),
    read("text"),
    post("secret/delete/db", {"versions": [1]}),
    post("secret/delete/db", {"versions": [0, 9]}),
    read("db?version=1"),
    read("db"),
    post("secret/undelete/db", {"versions": [1]}),
    read("db?version=1"),
    post("secret/delete/db", {"versions": []}),
    post("secret/undelete/db", {}),
    get("secret/delete/db"),
    post("secret/delete/missing", {"versions": [1]}),
    post("secret/undelete/missing", {"versions": [1]}),
    post("secret/destroy/db", {"versions": [2]}),
    read("db", differs=Difference(
        Reason.DESTROYED_VERSION, 404, '"destroyed":true', ("data.metadata.deletion_time",),
    )),
    write("db", {"password": "third"}, cas=2),
]

SETTINGS = [
    post("secret/metadata/db", {"max_versions": 3}),
    patch("secret/metadata/db", {"custom_metadata": {"owner": "lab"}}),
    patch("secret/metadata/db", {"custom_metadata": {"floor": "3", "größe": "患者"}}),
    read("db"),
    patch("secret/metadata/db", {"custom_metadata": {"floor": None}}),
    post("secret/metadata/db", {"cas_required": True}),
    get("secret/metadata/db", differs=WITHOUT_AUTHORS),
    write("db", {"a": 1}, phrase=CAS_REQUIRED),
    patch("secret/data/db", {"data": {"a": 1}}, phrase=CAS_REQUIRED),
    post("secret/metadata/db", {"custom_metadata": {"only": True, "floor": 3}}),
    write("db", {"a": 1}, cas=3),
    post("secret/metadata/db", {"custom_metadata": {"empty": ""}}),
    post("secret/metadata/db", {"custom_metadata": {"long": "x" * 513}}),
    post("secret/metadata/db", {"custom_metadata": {str(key): "x" for key in range(65)}}),
    patch("secret/metadata/db", {"custom_metadata": None, "cas_required": None}),
    write("db", {"a": 2}),
    post("secret/metadata/missing", {}),
    patch("secret/metadata/missing", {"max_versions": 1},
          differs=Difference(Reason.ERROR_LIST, 404, NO_MESSAGE, ("media type",))),
    get("secret/metadata/missing"),
    post("secret/metadata/token", {"max_versions": 5, "delete_version_after": "0s"}),
    *(write("token", {"night": night}) for night in range(1, 21)),
    get("secret/metadata/token", differs=WITHOUT_AUTHORS),
    read("token?version=15"),
    read("token?version=16"),
    post("secret/undelete/token", {"versions": [15]}),
    read("token?version=15", differs=Difference(Reason.UNDELETION, 200, "night")),
]

# Its keyring names a key in base64, and reads every listed key when it starts.
MASTER_KEY = "db1/NDhfSU5OT0RCS2V5LTAwMDAwMDAwLTAwMDAtMDAwMC0wMDAwLTAwMDAwMDAwMDAwMC0xMF8="
PERCONA = [
    get("secret/metadata/db1/?list=true"),
    write(MASTER_KEY, {"type": "AES", "value": "AAAA"}),
    read(MASTER_KEY),
    delete(f"secret/data/{MASTER_KEY}"),
    get("secret/metadata/db1/?list=true"),
    read(MASTER_KEY),
]

EXTERNAL_SECRETS = [
    put("secret/metadata/pushed/.env", {"custom_metadata": {"managed-by": "external-secrets"}}),
    read("pushed/.env"),
    get("secret/metadata/pushed/.env", differs=WITHOUT_AUTHORS),
    listing("secret/metadata/pushed"),
    write("pushed/.env", {"a": "b"}, cas=0),
    delete("secret/data/pushed/.env"),
    delete("secret/metadata/pushed/.env"),
    read("pushed/.env"),
    listing("secret/metadata/pushed"),
]

TERRAFORM = [
    put("secret/data/db:5432/ann+ci@lab", {"data": {"a": "b"}, "cas": 0, "options": {}}),
    put("secret/metadata/db:5432/ann+ci@lab", {"max_versions": 100, "custom_metadata": {"a": "b"}}),
    read("db%3A5432/ann%2Bci%40lab"),
    get("secret/metadata/db:5432/ann+ci@lab", differs=WITHOUT_AUTHORS),
    listing("secret/metadata/db:5432"),
    delete("secret/data/db:5432/ann+ci@lab"),
]

# These come last, because they leave Vault with other secrets and settings than Ward.
REFUSALS = [
    post("secret/metadata/db", {"delete_version_after": "1h"},
         differs=refused(Reason.SETTINGS, "delete_version_after")),
    patch("secret/metadata/db", {"custom_metadata": {"floor": 4}},
          differs=Difference(Reason.CALLER_ERROR, 204, "")),
    write("*.lab.example", {"a": "b"}, differs=refused(Reason.NAME, "name")),
    get("secret/subkeys/types", differs=refused(Reason.NOT_SERVED, "subkeys")),
    write("null", None, differs=refused(Reason.NULL, "data")),
    write("too-long", {"value": "x" * 50_000}, differs=refused(Reason.LIMIT, "48")),
    write("with%20space", {"a": "b"}, differs=refused(Reason.NAME, "name")),
    *(write("full", {"version": version}) for version in range(1, 17)),
    read("full?version=1", differs=Difference(Reason.VERSIONS, 200, "version")),
    write("full", {"version": 17}, differs=refused(Reason.VERSIONS, "16")),
    post("secret/config", {"max_versions": 5}, differs=refused(Reason.SETTINGS, "config")),
]

CASES = [
    *DATA, *CHECK_AND_SET, *PATCHES, *METADATA, *DESTRUCTION, *DELETION, *SETTINGS,
    *PERCONA, *EXTERNAL_SECRETS, *TERRAFORM, *REFUSALS,
]
