"""The requests for the server's state, its mounts and the token."""

from case import Case, Difference, Reason, Token, delete, get, post, put, refused

DENIED = "permission denied"
SERVER = ("version", "cluster_*", "server_time_utc", "type", "storage_type")
MOUNT = ("*accessor", "*uuid", "*description", "*_version", "*_lease_ttl")
TOKEN = (
    "*accessor", "*policies", "data.id", "data.creation_time", "data.display_name", "data.path",
    "data.orphan", "auth.orphan", "auth.client_token", "auth.lease_duration",
)
OTHER_MOUNTS = ("*cubbyhole/", "*identity/", "*sys/", "*agent-registry/")
NO_REPLICATION = Difference(
    Reason.SERVER_DETAILS, 200, '"replication_dr_mode":"disabled"',
    ("echo_duration_ms", "clock_skew_ms", "replication_primary_canary_age_ms"),
)
NO_SHARES = Difference(Reason.SERVER_DETAILS, 200, '"t":0,"n":0,', ("t", "n", "build_date"))
TOKEN_LEASE = Difference(
    Reason.TOKEN_LEASE, 200, '"renewable":true',
    ("data.issue_time", "data.renewable", "data.ttl", "data.creation_ttl"),
)

STATE = [
    get("sys/health", token=Token.NONE, varying=SERVER, differs=NO_REPLICATION),
    get("sys/health?standbyok=true&sealedcode=299", varying=SERVER, differs=NO_REPLICATION),
    Case("HEAD", "sys/health", token=Token.NONE),
    get("sys/seal-status", token=Token.NONE, varying=SERVER, differs=NO_SHARES),
    get("sys/seal-status", token=Token.WRONG, varying=SERVER, differs=NO_SHARES),
    get("sys/init", token=Token.NONE),
    get("sys/leader", token=Token.NONE),
    post("sys/health", {}, differs=Difference(Reason.ERROR_LIST, 405, "takes GET", ("errors.0",))),
]

MOUNTS = [
    get("sys/mounts", varying=MOUNT,
        differs=Difference(Reason.NOT_SERVED, 200, "transit/", OTHER_MOUNTS)),
    get("sys/mounts/secret/tune", varying=MOUNT),
    get("sys/mounts/transit/tune", varying=MOUNT),
    get("sys/mounts/missing/tune"),
    get("sys/internal/ui/mounts/secret", varying=MOUNT),
    get("sys/internal/ui/mounts/secret/lab/a", varying=MOUNT),
    get("sys/internal/ui/mounts/transit/keys", varying=MOUNT),
    get("sys/internal/ui/mounts/missing/a"),
    get("missing/data/db"),
    post("sys/mounts/more", {"type": "transit"}, differs=refused(Reason.SETTINGS, "mount")),
    delete("sys/mounts/more", differs=refused(Reason.SETTINGS, "mount")),
    get("sys/policies/acl/default", differs=refused(Reason.NOT_SERVED, "unsupported path", 404)),
]

TOKENS = [
    get("auth/token/lookup-self", varying=TOKEN, differs=TOKEN_LEASE),
    get("auth/token/lookup-self", token=Token.BEARER, varying=TOKEN, differs=TOKEN_LEASE),
    post("auth/token/renew-self", {}, token=Token.RENEWABLE, varying=TOKEN),
    put("auth/token/renew-self", {"increment": "1h"}, token=Token.RENEWABLE, varying=TOKEN),
    get("auth/token/renew-self"),
    get("auth/token/lookup-self", token=Token.WRONG, phrase=DENIED),
    get("auth/token/lookup-self", token=Token.NONE, phrase=DENIED),
    get("transit/keys/aes", token=Token.WRONG_BEARER, phrase=DENIED),
    post("transit/encrypt/aes", {"plaintext": "aGk="}, token=Token.NONE, phrase=DENIED),
    post("transit/encrypt/aes", {"plaintext": "aGk="}, token=Token.BEARER),
    get("secret/data/lab", token=Token.WRONG, phrase=DENIED),
    get("sys/mounts", token=Token.NONE, phrase=DENIED),
    get("missing/data/db", token=Token.NONE, phrase=DENIED),
    post("auth/token/create", {}, differs=refused(Reason.NOT_SERVED, "unsupported path", 404)),
]

HEADERS = [
    get("secret/data/lab", headers={"X-Vault-Request": "true", "Host": "localhost"}),
    get("secret/data/lab", headers={"X-Vault-Wrap-TTL": "60s"},
        differs=refused(Reason.NOT_SERVED, "wrap")),
    *(
        get("secret/data/lab", headers=headers, differs=refused(Reason.BROWSER, "errors", 403))
        for headers in [
            {"Host": "pages.example"},
            {"Origin": "https://pages.example"},
            {"Sec-Fetch-Site": "cross-site"},
        ]
    ),
]

CASES = [*STATE, *MOUNTS, *TOKENS, *HEADERS]
