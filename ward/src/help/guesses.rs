//! What people guess, and what it is called in Ward. Names are separated by blanks.

/// The command below which a name is guessed, the names, and the answer.
pub(super) const COMMANDS: &[(&str, &str, &str)] = &[
    (
        "",
        "user users operators people role roles app apps whoami",
        IDENTITIES,
    ),
    (
        "",
        "cert certs certificate certificates identities",
        IDENTITIES,
    ),
    ("", "member members raft peers", STATUS),
    (
        "",
        "operator",
        "`ward cluster status` shows the nodes and their leader, `ward identity list` the operators",
    ),
    ("", "search find grep query message messages", SEARCH),
    (
        "",
        "replay resend export",
        "`ward archive --help` shows how to export or replay messages",
    ),
    ("", "history readers", LOGS),
    ("", "log logs", PROCESS_LOGS),
    ("", "status health ps top info stats nodes gateways", STATUS),
    (
        "",
        "event events watch",
        "`ward collector events` lists what gateways have observed, `ward audit tail` who did \
         what",
    ),
    (
        "",
        "alarm alarms alert alerts",
        "`ward collector events --kind alarm` lists the alarms, `ward device show ID` those of \
         one device",
    ),
    (
        "",
        "vulnerability vulnerabilities vuln vulns cve cves risk risks",
        "`ward finding list` shows what is wrong with your devices, `ward advisory show ID` \
         which of them a CVE concerns",
    ),
    (
        "",
        "scan nmap nessus greenbone openvas qualys discover",
        "Ward scans nothing itself: `ward discovery import FILE` reads the report of a scanner or \
         of nmap, and `ward discovery exclusions` lists what they must not touch",
    ),
    ("", "inventory asset assets", "use `ward device list`"),
    (
        "",
        "version",
        "use `ward --version`; `ward cluster status` shows those of nodes and gateways",
    ),
    ("", "stop down kill shutdown restart", STOP),
    ("", "send receive listen test ping echo", TEST),
    (
        "",
        "check validate diagnose debug",
        "`ward doctor` checks this host, `ward cluster status --check` the cluster, and `ward \
         device diagnose ID` a device",
    ),
    (
        "",
        "install setup bootstrap deploy",
        "`ward up` runs everything on this machine; for several hosts, begin with \
         `ward init --help`",
    ),
    (
        "",
        "upgrade update",
        "install the new program and restart one process at a time; `ward gateway upgrade` does \
         that without ending connections, and `ward cluster status` shows the versions",
    ),
    (
        "",
        "uninstall",
        "`ward up` has all its data in the folder of --data-dir; packages are removed with the \
         package manager",
    ),
    (
        "",
        "restore recover snapshot",
        "`ward backup save` makes a backup; `ward backup restore --help` shows how to use one",
    ),
    (
        "",
        "config settings context",
        "each process has a settings file, which `ward doctor --config FILE` checks; --data-dir \
         or WARD_HOME selects the cluster and the identity",
    ),
    (
        "",
        "ui dashboard web gui",
        "`ward console` opens it in a browser",
    ),
    ("", "auth signin", "use `ward login`"),
    (
        "",
        "kv read write",
        "secrets are in `ward secret --help`; `ward agent` serves them to clients of Vault",
    ),
    (
        "",
        "transit crypto",
        "see `ward key --help` and `ward encrypt --help`; `ward agent` serves keys to clients \
         of Vault",
    ),
    (
        "",
        "apply",
        "`ward route import FILE` applies a file of routes, `ward policy add FILE` a policy",
    ),
    ("", "renew", RENEW),
    (
        "",
        "dev",
        "`ward up` runs everything on this machine, and `ward demo` shows it",
    ),
    ("", "firewall network networks", "see `ward segment --help`"),
    (
        "",
        "radius freeradius nac switch switches",
        "see `ward vlan --help`",
    ),
    ("", "add connect import", CONNECT),
    (
        "",
        "server servers upstream",
        "servers are called services: `ward service list`",
    ),
    ("", "start run", "`ward up` runs everything on this machine"),
    ("", "invite", INVITE),
    ("device", "create new register connect", CONNECT),
    (
        "device",
        "remove delete rm del decommission unenroll deregister",
        RETIRE,
    ),
    (
        "device",
        "disable block isolate quarantine stop disconnect",
        CONTAIN,
    ),
    (
        "device",
        "enable unblock",
        "`ward device show ID` shows the order that contains it, and `ward device release --help` \
         how to end that",
    ),
    ("device", "log logs history messages", SEARCH),
    (
        "route",
        "delete rm del",
        "`ward route remove DEVICE` removes a route; the device stays",
    ),
    ("route", "move", "use `ward device move ID --gateway EDGE`"),
    (
        "service",
        "delete rm del",
        "`ward service remove NAME` removes one that has no routes",
    ),
    ("case", "add create new start", "use `ward case open TITLE`"),
    ("case", "assign role lead", "use `ward case take CASE ROLE`"),
    ("case", "answer complete", "use `ward case done CASE STEP`"),
    ("identity", "add create new invite enroll", INVITE),
    ("identity", "remove delete rm del disable", REVOKE),
    ("identity", "show describe roles whoami", IDENTITIES),
    (
        "identity",
        "update grant set-role role",
        "use `ward identity edit ID --roles ROLE`",
    ),
    (
        "approval",
        "approve accept",
        "`ward approve` shows the request, and asks first",
    ),
    (
        "secret",
        "update set change modify",
        "`ward secret add` stores a new value, `ward secret edit` changes the owner",
    ),
    (
        "policy",
        "edit update write apply",
        "`ward policy add FILE` also replaces the policy of that id",
    ),
    (
        "quota",
        "edit update set",
        "`ward quota add` also replaces the earlier limits",
    ),
    (
        "class",
        "add create name",
        "`ward class edit` names the devices of a fingerprint",
    ),
    (
        "backup",
        "add create new",
        "use `ward backup save --out FILE`",
    ),
    ("archive", "search find grep query", SEARCH),
    ("archive", "readers who", LOGS),
    (
        "archive",
        "send resend",
        "`ward archive replay --help` shows how; it asks before it sends",
    ),
    ("audit", "list show search log who reads", LOGS),
    (
        "archive",
        "remove delete rm del prune purge",
        "messages are deleted only when their retention ends; `ward archive register` shows the \
         periods",
    ),
    (
        "gateway",
        "list ls",
        "`ward cluster status` lists the gateways",
    ),
    (
        "gateway",
        "add create new join",
        "`ward token add ID --role edge` invites a gateway, and prints the command for its host",
    ),
    (
        "gateway",
        "remove delete rm del",
        "`ward cluster revoke-gateway --help` shows how to end the access of a gateway",
    ),
    ("gateway", "log logs", PROCESS_LOGS),
    ("gateway", "start stop restart", STOP),
    ("node", "list ls status show", STATUS),
    (
        "node",
        "add create new join",
        "`ward token add --role node` invites a node, and prints the command for its host",
    ),
    ("node", "log logs", PROCESS_LOGS),
    ("node", "start stop restart", STOP),
    ("cluster", "list ls nodes members health", STATUS),
    (
        "key",
        "remove delete rm del",
        "`ward key disable NAME` stops its use and can be undone; `ward key destroy --help` \
         shows how to end it for ever",
    ),
    ("key", "renew", "`ward key rotate NAME` makes a new version"),
    (
        "token",
        "list ls revoke remove delete rm",
        "a token works once and then expires; `ward identity list` shows who has joined, and \
         `ward identity revoke --help` how to end that",
    ),
    (
        "ca",
        "init create new",
        "`ward init` and `ward up` create the authority",
    ),
    (
        "ca",
        "certificate cert sign issue",
        "it certifies only members of the cluster: `ward token add` invites one",
    ),
    (
        "ca",
        "renew rotate",
        "`ward ca prepare` begins to replace the authority; members renew their certificates \
         themselves",
    ),
    ("ca", "root roots", "use `ward ca export`"),
    ("ca", "health", "use `ward ca status`"),
    (
        "device",
        "ping test check",
        "`ward device diagnose ID` says whether it gets through",
    ),
    ("route", "ping test check", TEST),
    ("service", "ping test", "use `ward service check NAME`"),
    (
        "finding",
        "close resolve dismiss ignore delete",
        "a finding ends when its cause does; `ward finding accept` accepts its risk",
    ),
    (
        "test-message",
        "listen serve server",
        "use `ward test-message receive ADDRESS`",
    ),
    (
        "audit",
        "enable disable",
        "every node always writes its audit log; `ward audit tail` shows it",
    ),
];

/// The same for options, without their dashes; `*` is every command.
pub(super) const OPTIONS: &[(&str, &str, &str)] = &[
    ("*", "json format o", "write --output json"),
    ("audit tail", "f", "write --follow"),
    (
        "up",
        "d detach daemon background",
        "it runs until Ctrl-C: use a second terminal, or a service of systemd",
    ),
    ("archive replay", "plain no-tls notls insecure", REPLAY),
    (
        "archive list",
        "last",
        "write --from, such as --from 'yesterday 14:00'",
    ),
    ("route list", "csv", "use `ward route export`"),
    ("route add", "upstream server to", SERVER),
    ("route edit", "upstream server to", SERVER),
    (
        "route add",
        "location vendor model serial",
        "that is set by `ward device edit ID`",
    ),
    (
        "device edit",
        "gateway edge",
        "use `ward device move ID --gateway EDGE`",
    ),
    (
        "device edit",
        "listen from service protocol",
        "that is set by `ward route edit DEVICE`",
    ),
    ("device add", "listen from service protocol", CONNECT),
];

/// Names of commands that mean the same: the first that exists is suggested.
pub(super) const SIMILAR_COMMANDS: [&str; 6] = [
    "list ls all search find",
    "show describe status get info view inspect cat print read",
    "add create put new connect",
    "edit update change modify set",
    "import load upload",
    "remove delete rm del",
];

pub(super) const SIMILAR_OPTIONS: [&str; 18] = [
    "from last since after start begin",
    "to until before end",
    "from source src ip device-ip",
    "listen port address bind",
    "upstream server host target address",
    "edge gateway to",
    "message type kind",
    "state status",
    "dry-run dryrun check test simulate preview",
    "reason why note comment purpose case",
    "out dest destination output-file output-dir",
    "limit lines count number max",
    "by user person who actor",
    "older-than age older max-age",
    "software-version firmware software",
    "location room ward",
    "sort sort-by order order-by",
    "as roles",
];

/// Commands, options and values that interrupt devices, remove a protection, or cannot be undone.
pub(super) const DANGEROUS: &str = "revoke revoke-gateway retire contain isolate release \
    allow-plaintext plain destroy disable set-minimum-version set-minimum seal remove delete \
    restore replay drain approve reject --yes --force --forget --plaintext --include-orders \
    --delete-backups --allow-older --restore --take-over --anew confirm-gateway-off \
    --minimum-encrypt --minimum-decrypt --from-generation erase refuse";

pub(super) const NO_REASON: &str =
    "this command stores no reason; leave the option out, or see its --help";
pub(super) const NO_OUT: &str =
    "this command writes no file; end the line with `> FILE` to keep what it prints";

pub(super) const REPLAY: &str = "a replay needs --device ID, --from TIME (such as today) and \
    --receiver HOST:PORT. It speaks TLS: add --plaintext for a receiver without TLS, or --ca FILE \
    for one with its own authority. It asks before it sends, except with --yes";

const STATUS: &str = "use `ward cluster status`";
const STOP: &str = "Ctrl-C stops `ward up`, and the same command starts it again; installed \
    services are stopped and started with systemctl";
const TEST: &str = "`ward test-message send ADDRESS` tries a route, `ward test-message receive \
    ADDRESS` stands in for its server, and `ward service check NAME` tries a real one";
const PROCESS_LOGS: &str = "`ward up` writes logs into the folder log of its data directory, and \
    services into the journal; `ward audit tail` shows who did what, `ward collector events` what \
    devices did";
const RENEW: &str = "members renew their certificates themselves, and `ward identity list` shows \
    them; `ward login` starts a new session";
const IDENTITIES: &str = "`ward identity list` shows people, applications and gateways, with \
    their roles and certificates";
const INVITE: &str =
    "`ward token add ID --role viewer` invites a person; its --help has the other roles";
const REVOKE: &str = "`ward identity edit` gives a person fewer rights; `ward identity \
    revoke` ends all access permanently, and asks first";
const SEARCH: &str = "`ward archive list --device ID --from TIME --to TIME` finds messages, and \
    `ward archive show` shows one";
const LOGS: &str = "`ward audit readers device/ID` shows who read a device's messages, `ward audit \
    tail` the latest records";
const CONNECT: &str = "`ward route add` connects a device and enrols it, `ward route import` \
    connects many; `ward device add` only enrols one";
const RETIRE: &str = "`ward device retire ID` takes a device out of service: it asks first, and \
    the archive stays; `ward route remove ID` removes only its route";
const CONTAIN: &str = "`ward device contain --help` shows how to observe or cut off a device until \
    it is released";
const SERVER: &str = "a route leads to a --service, which has the server's address: `ward service \
    list`";
