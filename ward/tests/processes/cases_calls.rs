//! From an alarm and a case to the team's mail, through Prometheus and Alertmanager with the files
//! that are shipped.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command};

use serde_json::json;

use crate::collector::page;
use crate::harness::{Stack, free_address, skip, wait_for};
use crate::readiness;
use crate::replay::is_installed;
use crate::routes::json_of;

#[test]
#[ignore = "ci: real processes"]
fn the_team_is_mailed_about_an_alarm_and_a_drill_until_somebody_reacts() {
    let sink = Command::new("python3")
        .args(["-c", "import aiosmtpd"])
        .output();
    if !sink.is_ok_and(|output| output.status.success())
        || !is_installed("prometheus", "--version")
        || !is_installed("prometheus-alertmanager", "--version")
    {
        return skip("mails (install prometheus, prometheus-alertmanager and Python's aiosmtpd)");
    }
    let stack = Stack::up(&["--nodes", "1", "--archive", "off"]);
    stack.wait_for_collector();
    let collector = readiness::address(&stack, "collector/collector.toml", ["ops", "listen"]);
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let _running = start_monitoring(dir, collector);
    let metrics = || {
        // It makes the collector read the cases now.
        json_of(&stack, "finding list");
        wait_for("the metrics", || page(collector, "/metrics"))
    };

    raise_alarm(&stack, dir);
    let drill = json_of(&stack, "case open exercise --drill --device pump-1");
    let id = drill["id"].as_str().unwrap();
    let before = metrics();
    assert!(before.contains("_cases_readable 1\n"), "{before}");
    let (_, rest) = before.split_once("_without_case{finding=\"").unwrap();
    let (finding, _) = rest.split_once('"').unwrap();
    let take = format!("case take {id} lead");
    let open = format!("case open 'suricata-alert' --finding {finding}");
    for (to, subject, command) in [
        ("team", format!("DRILL: Case {id} has no lead."), &take),
        (
            "escalation",
            format!("DRILL: Case {id} still has no lead."),
            &take,
        ),
        (
            "team",
            format!("Alarm {finding} (suricata-alert) is in no case."),
            &open,
        ),
    ] {
        let head = format!("{to}@example.org Ward: {subject}");
        let mail = wait_for(&head, || {
            let mails = fs::read_to_string(dir.join("mails")).ok()?;
            let mut whole = mails.split_inclusive('\n').filter(|it| it.ends_with('\n'));
            whole.find(|it| it.starts_with(&head)).map(str::to_owned)
        });
        assert!(mail.contains(&format!("ward {command}")), "{mail}");
    }

    json_of(&stack, &take);
    let led = metrics();
    assert!(!led.contains("_without_lead"), "{led}");
    assert!(led.contains("_without_case"), "{led}");
    json_of(&stack, &open.replace('\'', ""));
    let covered = metrics();
    assert!(!covered.contains("_without_case"), "{covered}");
    assert!(covered.contains("drill=\"false\"} 1\n"), "{covered}");
}

fn raise_alarm(stack: &Stack, dir: &Path) {
    let upstream = free_address();
    let listen = free_address();
    json_of(
        stack,
        &format!("service add lab --protocol tcp --upstream {upstream} --wait=60"),
    );
    let route = format!("--service lab --listen {listen} --from 10.7.0.9 --wait=60");
    json_of(stack, &format!("route add pump-1 {route}"));
    let now = jiff::Timestamp::from_millisecond(sys::clock::wall_ms().try_into().unwrap());
    let alert = json!({
        "timestamp": now.unwrap().to_string(), "event_type": "alert", "proto": "TCP",
        "src_ip": "10.7.0.9", "src_port": 40000, "dest_ip": "203.0.113.9", "dest_port": 443,
        "alert": {"gid": 1, "signature_id": 7, "signature": "Probe", "severity": 1},
    });
    let eve = dir.join("eve.json");
    fs::write(&eve, format!("{alert}\n")).unwrap();
    stack.json(&["finding", "import", eve.to_str().unwrap()]);
}

/// Starts the mail server, Alertmanager and Prometheus on loopback, with shorter waits.
fn start_monitoring(dir: &Path, collector: SocketAddr) -> [Running; 3] {
    let smtp = free_address();
    let manager = free_address();
    let web = free_address();
    copy_with(dir, "ward.rules.yml", &[("for: 15m", "for: 1s")]);
    let sink = smtp.to_string();
    let changes = [
        ("smtp.example.org:587", sink.as_str()),
        ("smtp_require_tls: true", "smtp_require_tls: false"),
        ("group_wait: 10s", "group_wait: 0s"),
        ("group_interval: 1m", "group_interval: 1s"),
    ];
    copy_with(dir, "alertmanager.yml", &changes);
    // JSON is YAML.
    let settings = json!({
        "global": {"scrape_interval": "500ms", "evaluation_interval": "500ms"},
        "rule_files": ["ward.rules.yml"],
        "alerting": {"alertmanagers": [{"static_configs": [{"targets": [manager]}]}]},
        "scrape_configs": [{"job_name": "ward", "static_configs": [{"targets": [collector]}]}],
    });
    fs::write(dir.join("prometheus.yml"), settings.to_string()).unwrap();
    fs::write(dir.join("sink.py"), SINK).unwrap();
    let start = |line: String| {
        let mut arguments = line.split_whitespace();
        let mut command = Command::new(arguments.next().unwrap());
        Running(command.args(arguments).current_dir(dir).spawn().unwrap())
    };
    let running = [
        start(format!("python3 sink.py {} {}", smtp.ip(), smtp.port())),
        start(format!(
            "prometheus-alertmanager --config.file=alertmanager.yml --storage.path=alerts \
             --web.listen-address={manager} --cluster.listen-address= --log.level=error"
        )),
        start(format!(
            "prometheus --config.file=prometheus.yml --storage.tsdb.path=series \
             --web.listen-address={web} --rules.alert.resend-delay=1s --log.level=error"
        )),
    ];
    wait_for("the mail server", || TcpStream::connect(smtp).ok());
    running
}

/// Copies a shipped file. Each change must apply, or mail might go to another host.
fn copy_with(dir: &Path, name: &str, changes: &[(&str, &str)]) {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/monitoring");
    let mut text = fs::read_to_string(Path::new(folder).join(name)).unwrap();
    for &(from, to) in changes {
        assert!(text.contains(from), "{name} lacks {from}");
        text = text.replace(from, to);
    }
    fs::write(dir.join(name), text).unwrap();
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Appends a line for each mail: its recipients, its subject and its text.
const SINK: &str = r#"
import asyncio, email, email.policy, sys
from aiosmtpd.smtp import SMTP

class Sink:
    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        text = mail.get_body(("plain",)).get_content()
        with open("mails", "a") as file:
            print(*envelope.rcpt_tos, mail["Subject"], *text.splitlines(), file=file)
        return "250 OK"

async def serve():
    start = asyncio.get_running_loop().create_server
    server = await start(lambda: SMTP(Sink(), hostname="sink"), sys.argv[1], int(sys.argv[2]))
    await server.serve_forever()

asyncio.run(serve())
"#;
