//! The faults, each with the text that names its cause.

use Step::{Clock, Command, Kill, Monitor, Partition, Pause, Profile, Restart, Server};

use super::peers::{MonitorFault, ServerFault};

pub(super) struct Fault {
    pub(super) name: &'static str,
    pub(super) steps: &'static [Step],
    pub(super) cause: &'static str,
}

pub(super) enum Step {
    Server(ServerFault),
    Monitor(MonitorFault),
    /// A command of the tool, and the one that undoes it. See `Bedside::values` for `{…}`.
    Command(&'static str, &'static str),
    /// A setting in the profile of this gateway.
    Profile(&'static str, &'static str),
    Kill(&'static str),
    Pause(&'static str),
    /// Ends the tunnels of this gateway.
    Restart(&'static str),
    /// Cuts this gateway off from the nodes.
    Partition(&'static str),
    /// Moves the clock of this process by so many hours.
    Clock(&'static str, i64),
}

const fn fault(name: &'static str, steps: &'static [Step], cause: &'static str) -> Fault {
    Fault { name, steps, cause }
}

const fn edit(command: &'static str) -> Step {
    Command(
        command,
        "route edit mon-1 --listen {listen} --from 127.0.1.1 --new-service lab --unset allow_hl7",
    )
}

pub(super) const ADD_ROUTE: &str =
    "route add mon-1 --listen {listen} --from 127.0.1.1 --service lab --profile bed";
const RELEASE: &str = "device release mon-1";
const UNPLUGGED: Step = Monitor(MonitorFault::Unplugged);
const NOTHING_ARRIVES: &str = "nothing of it for lab has reached edge";
const NO_ANSWER: &str = "no answer of the server of lab";
const SHORT_ALLOWANCE: Step = Command(
    "device offline-allowance mon-1 5",
    "device offline-allowance mon-1 3600",
);

pub(super) const FAULTS: &[Fault] = &[
    fault("answer-ar", &[Server(ServerFault::Code("AR"))], "HL7 AR"),
    fault(
        "server-port",
        &[edit("route edit mon-1 --new-service down")],
        "refuses connections",
    ),
    fault("answer-none", &[Server(ServerFault::Hangs)], NO_ANSWER),
    fault("answer-ce", &[Server(ServerFault::Code("CE"))], "HL7 CE"),
    fault("answer-close", &[Server(ServerFault::Closes)], NO_ANSWER),
    fault(
        "answer-http",
        &[Server(ServerFault::SpeaksHttp)],
        "that it speaks hl7",
    ),
    fault(
        "answer-unknown-code",
        &[Server(ServerFault::Code("OK"))],
        "last positive hl7 answer",
    ),
    fault("device-unplugged", &[UNPLUGGED], NOTHING_ARRIVES),
    fault(
        "device-address",
        &[Monitor(MonitorFault::OtherAddress)],
        "127.0.1.77",
    ),
    fault(
        "device-sends-nothing",
        &[Monitor(MonitorFault::OnlyConnects)],
        "it sent bytes to lab",
    ),
    fault(
        "route-address",
        &[edit("route edit mon-1 --from 127.0.1.9")],
        "permits 127.0.1.9",
    ),
    fault(
        "route-port",
        &[edit("route edit mon-1 --listen {free}")],
        "was changed at",
    ),
    fault(
        "route-rule",
        &[edit("route edit mon-1 --allow hl7=ADT^*")],
        "does not allow",
    ),
    fault(
        "route-removed",
        &[Command("route remove mon-1", ADD_ROUTE)],
        "no route",
    ),
    fault(
        "policy",
        &[Command(
            "policy put {dir}/forbid.cedar",
            "policy delete forbid",
        )],
        "may not reach lab",
    ),
    fault(
        "order-isolate",
        &[Command("device contain mon-1 --level isolate", RELEASE)],
        "contained",
    ),
    fault(
        "order-restrict",
        &[Command(
            "device contain mon-1 --level restrict --service down",
            RELEASE,
        )],
        "only down",
    ),
    fault(
        "certificate-of-server",
        &[
            Server(ServerFault::ExpiredCertificate),
            Profile("core", "tls = { ca = \"{dir}/ca.pem\" }"),
        ],
        "expired",
    ),
    fault(
        "certificate-of-device",
        &[Profile("edge", "tls = \"devices\"")],
        "TLS handshake with it",
    ),
    fault("core-killed", &[Kill("core")], "reaches no core"),
    fault("edge-killed", &[Kill("edge")], "its gateway edge"),
    fault("core-frozen", &[Pause("core")], "core gateway"),
    fault("edge-frozen", &[Pause("edge")], "its gateway edge"),
    fault(
        "collector-frozen",
        &[Pause("collector"), UNPLUGGED],
        "no collector says",
    ),
    fault(
        "edge-without-nodes",
        &[SHORT_ALLOWANCE, Partition("edge")],
        "no contact with the cluster",
    ),
    fault(
        "core-without-nodes",
        &[SHORT_ALLOWANCE, Partition("core")],
        "no contact with the cluster",
    ),
    fault(
        "nodes-frozen",
        &[SHORT_ALLOWANCE, Pause("nodes")],
        "is it running?",
    ),
    fault(
        "clock-of-core",
        &[Clock("core", 72), Restart("edge")],
        "clock",
    ),
    fault(
        "clock-of-edge",
        &[Clock("edge", 72), Restart("core")],
        "clock",
    ),
    fault(
        "clock-of-collector",
        &[UNPLUGGED, Clock("collector", -2)],
        NOTHING_ARRIVES,
    ),
    // The last one: it cannot be undone.
    fault(
        "order-revoke",
        &[Command("device revoke mon-1", "device list")],
        "revoked",
    ),
];
