//! A port for remote control or file transfer that a scan found open on a device.

use collector_api::v1::{Evidence, ScannedPort};

use super::evidence::{detection, hosts};
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let ports =
        hosts(input).flat_map(|(row, it)| it.scanned_ports.iter().map(move |port| (row, port)));
    let risky = ports.filter_map(|(row, port)| {
        let (label, severity, ..) = SERVICES.iter().find(|service| is_at(service, port))?;
        let why = format!("nmap found {}/{} open", port.transport, port.number);
        Some(Detection {
            subject: label.to_lowercase(),
            evidence: Some(Evidence::of_open_port(&port.transport, port.number)),
            ..detection(row, *severity, (&format!("{label} is open"), REMEDY), why)
        })
    });
    risky.collect()
}

/// What has answered nmap's probes counts more than the port's number.
fn is_at((_, _, transport, numbers, names): &Service, port: &ScannedPort) -> bool {
    *transport == port.transport
        && match &*port.service {
            "" | "tcpwrapped" | "unknown" => numbers.contains(&port.number),
            name => names.contains(&name),
        }
}

/// Its name for people, its severity, its transport, its usual ports, and nmap's names for it.
type Service = (
    &'static str,
    Severity,
    &'static str,
    &'static [u32],
    &'static [&'static str],
);

const SERVICES: [Service; 9] = [
    ("Telnet", Severity::High, "tcp", &[23], &["telnet"]),
    (
        "rsh",
        Severity::High,
        "tcp",
        &[512, 513, 514],
        &["exec", "login", "shell"],
    ),
    ("VNC", Severity::High, "tcp", &[5900, 5901], &["vnc"]),
    ("WDB", Severity::High, "udp", &[17185], &["wdbrpc", "wdb"]),
    ("FTP", Severity::Medium, "tcp", &[21], &["ftp"]),
    ("TFTP", Severity::Medium, "udp", &[69], &["tftp"]),
    (
        "SMB",
        Severity::Medium,
        "tcp",
        &[139, 445],
        &["microsoft-ds", "netbios-ssn"],
    ),
    (
        "RDP",
        Severity::Medium,
        "tcp",
        &[3389],
        &["ms-wbt-server", "ssl/ms-wbt-server"],
    ),
    ("X11", Severity::Medium, "tcp", &[], &["X11"]),
];

const REMEDY: &str = "Switch the service off if the vendor permits it; otherwise let the firewall \
    admit only the hosts that need it, and change its default password. Then import a new scan.";

#[cfg(test)]
mod tests {
    use super::super::testing::*;

    #[test]
    fn a_port_counts_by_what_answers_there_or_else_by_its_number() {
        let ports = [
            (21, "ssl/ftp"),
            (23, "ssh"),
            (104, ""),
            (445, ""),
            (2323, "telnet"),
        ];
        let ports = ports.map(|(number, service)| scanned(number, service, 0));
        let expected = [
            "ct-1 smb medium: SMB is open: nmap found tcp/445 open",
            "ct-1 telnet high: Telnet is open: nmap found tcp/2323 open",
        ];
        check(
            Rule::RiskyPort,
            [imported(|it| it.scanned_ports = ports.into())],
            &expected,
        );
    }
}
