//! Each format, whole and damaged.

use super::*;
use crate::model::{Alert, Sighting};

const NOW_MS: u64 = 2_000_000_000_000;

/// A line for each sighting, with its age in seconds, then the warnings.
fn lines(content: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let (content, format) = (content.as_bytes(), Format::of(content.as_bytes()).unwrap());
    let problems = format.read(content, NOW_MS, &mut |entry| {
        assert!(!format!("{entry:?}").contains("CANARY"), "{entry:?}");
        lines.extend(entry.into_iter().map(line));
    });
    [lines, problems.unwrap().warnings].concat()
}

fn line(it: Sighting) -> String {
    let mut cells = vec![
        it.address.to_string(),
        ((NOW_MS - it.time_ms) / 1000).to_string(),
    ];
    cells.extend(it.mac.into_iter().chain(it.hostname));
    cells.extend(it.peer.map(|(by, peer)| format!("{}>{peer}", by.as_str())));
    for port in it.open_ports {
        cells.push(format!("{}/{}", port.transport.as_str(), port.number));
        cells.push(port.service);
    }
    for alert in it.alerts.iter().map(Alert::to_wire) {
        cells.extend([
            alert.id,
            alert.severity,
            alert.title,
            alert.port,
            alert.peer,
        ]);
        cells.extend(alert.cves);
    }
    cells.retain(|cell| !cell.is_empty());
    cells.join(" ")
}

#[test]
fn a_set_of_nftables_gives_the_age_of_each_connection_and_says_when_it_is_full() {
    let set = r#"{"nftables": [{"metainfo": {}}, {"set": {"name": "mirror4", "size": 2,
        "timeout": 3600, "elem": [{"elem": {"expires": 3590, "val": {"concat":
        ["02:00:00:00:00:09", "10.7.0.9", "10.8.0.1", 6, 104]}}}, "10.7.0.10"]}}]}"#;
    let lines = lines(set);
    assert_eq!(lines[0], "10.7.0.9 10 02:00:00:00:00:09 tcp>10.8.0.1:104");
    assert!(lines[1].starts_with("the set mirror4 is full"), "{lines:?}");
    assert_eq!(lines[2], "element 2 of mirror4 is unreadable");
}

#[test]
fn an_interrupted_scan_gives_the_hosts_that_answered() {
    let scan = r#"<?xml version="1.0"?><!DOCTYPE nmaprun [<!ENTITY e "expanded">]>
        <nmaprun start="1999999990">
        <hosthint><status state="up"/><address addr="10.7.0.1" addrtype="ipv4"/></hosthint>
        <host><status state="down"/><address addr="10.7.0.2" addrtype="ipv4"/></host>
        <host><status state="up" reason="user-set"/><address addr="10.7.0.3" addrtype="ipv4"/>
        </host>
        <host endtime="1999999995"><status state="up" reason="arp-response"/>
        <address addr="10.7.0.9" addrtype="ipv4"/><address addr="00:A0:37:00:00:09" addrtype="mac"/>
        <hostnames><hostname name="&e;"/></hostnames><ports>
        <port protocol="tcp" portid="23"><state state="closed"/></port>
        <port protocol="tcp" portid="104"><state state="open"/></port></ports></host>
        <host><status state="up"/><address addr="10.7.0.10" addr"#;
    let lines = lines(scan);
    assert_eq!(lines[0], "10.7.0.9 5 00:a0:37:00:00:09 tcp/104");
    assert!(
        lines[1].starts_with("the file ends or is damaged"),
        "{lines:?}"
    );
    assert_eq!(lines.len(), 2);
}

#[test]
fn both_forms_of_zeeks_log_give_the_same() {
    let tabs = "#separator \\x09\r\n\
        #fields\tts\tid.orig_h\tid.resp_h\tid.resp_p\tproto\tduration\tconn_state\r\n\
        1999999990.5\t10.7.0.9\t10.8.0.1\t104\ttcp\t2.5\tSF\r\n\
        1999999990.0\t10.7.0.9\t10.8.0.2\t104\ttcp\t-\tS0\r\n\
        1999999990.0\t10.7.0";
    let json = r#"{"ts":1999999990.5,"id.orig_h":"10.7.0.9","id.resp_h":"10.8.0.1",@
        "id.resp_p":104,"proto":"tcp","duration":2.5,"conn_state":"SF"}
        {"ts":"2033-05-18T03:33:10Z","id.orig_h":"10.7.0.9","id.resp_h":"10.8.0.2",@
        "id.resp_p":104,"proto":"tcp","conn_state":"S0"}


        {"ts":1999999990.0,"id.orig_h":"10.7.0"#;
    let expected = [
        "10.7.0.9 7 tcp>10.8.0.1:104",
        "10.8.0.1 7 tcp/104",
        "10.7.0.9 10 tcp>10.8.0.2:104",
        "line 5 has no time, addresses and port",
    ];
    assert_eq!(lines(tabs), expected);
    assert_eq!(lines(&json.replace("@\n", "")), expected);
}

#[test]
fn a_scan_gives_probed_services_and_the_verdicts_of_scripts_without_their_output() {
    let scan = r#"<nmaprun start="1999999990"
        args="nmap -&#45;script vuln -&#45;script-args smbpass=CANARY 10.7.0.9">
        <host><status state="up"/><address addr="10.7.0.9" addrtype="ipv4"/><ports>
        <port protocol="tcp" portid="80"><state state="open"/><service name="http" method="table"/>
        <script id="http-title" output="VULNERABLE CANARY"/>
        <script id="http-vuln-cve2010-0738" output="&#xa;  /a: VULNERABLE CANARY"/></port>
        <port protocol="tcp" portid="445"><state state="open"/></port>
        <port protocol="tcp" portid="992"><state state="open"/>
        <service name="telnet" tunnel="ssl" method="probed" product="CANARY"/></port></ports>
        <hostscript><script id="smb-vuln-two" output="&#xa;  VULNERABLE:&#xa;  CANARY
            State: LIKELY VULNERABLE&#xa;  IDs:  CVE:CVE-2017-0143&#xa;  Risk factor: Medium
            State: NOT VULNERABLE&#xa;  IDs:  CVE:CVE-2008-4250&#xa;  Risk factor: HIGH"/>
        <script id="smb-vuln-none" output="NOT VULNERABLE"/></hostscript></host></nmaprun>"#;
    let expected = "10.7.0.9 10 tcp/80 tcp/445 tcp/992 ssl/telnet \
        http-vuln-cve2010-0738 high tcp/80 CVE-2010-0738 smb-vuln-two medium tcp/445 CVE-2017-0143";
    assert_eq!(lines(scan), [expected]);
}

#[test]
fn zeek_gives_the_type_of_a_notice_and_services_without_encryption() {
    let tabs = "#fields\tts\tid.orig_h\tid.resp_h\tnote\tmsg\tsrc\tdst\n\
        1999999990\t-\t-\tSSH::Password_Guessing\tCANARY\t10.7.0.9\t-\n\
        1999999990\t-\t-\tCaptureLoss::Too_Much_Loss\tCANARY\t-\t-\n\
        1999999990\t-\t-\tCANARY is no type\t-\t10.7.0.9\t-\n";
    let guessing = "10.7.0.9 10 SSH::Password_Guessing medium";
    let unreadable = "line 4 has no time, addresses and port";
    assert_eq!(lines(tabs), [guessing, unreadable]);
    let json = r#"{"ts":1999999990,"note":"X::CVE_2022_26937","sub":"CANARY","dst":"10.7.0.9"}"#;
    let exploit = "10.7.0.9 10 X::CVE_2022_26937 high CVE-2022-26937";
    assert_eq!(lines(json), [exploit]);
    let connection = |port: u16, service: &str, state: &str| {
        let fields = "#fields\tts\tid.orig_h\tid.resp_h\tid.resp_p\tproto\tservice\tconn_state";
        let line = format!("1999999990\t10.7.0.9\t10.8.0.1\t{port}\ttcp\t{service}\t{state}");
        lines(&format!("{fields}\n{line}")).join("; ")
    };
    let ftp = "10.7.0.9 10 tcp>10.8.0.1:21 ftp medium 10.8.0.1; \
        10.8.0.1 10 tcp/21 ftp medium 10.7.0.9";
    assert_eq!(connection(21, "ftp", "SF"), ftp);
    assert!(connection(23, "-", "SF").contains("telnet"));
    assert!(!connection(23, "-", "REJ").contains("telnet"));
    assert!(!connection(21, "ftp,ssl", "SF").contains("ftp"));
}

#[test]
fn suricata_gives_the_signature_of_each_alert_to_both_ends_and_nothing_of_the_traffic() {
    let events = r#"{"timestamp":"2033-05-18T03:33:10+0000","event_type":"dns","dns":"CANARY"}
        {"timestamp":"2033-05-18T04:33:10.000000+0100","event_type":"alert",@
        "src_ip":"192.0.2.7","dest_ip":"10.7.0.9","payload_printable":"CANARY",@
        "http":{"url":"/CANARY"},"alert":{"gid":1,"signature_id":7,"severity":1,@
        "signature":"RDP\u001b[2J","metadata":{"cve":["CVE_2019_0708"],"note":["CANARY"]}}}
        {"timestamp":"CANARY","event_type":"alert","alert":{"signature_id":8}}

        {"timestamp":"2033-05-18T03:33:10+0000","event_type":"alert","payload":"CANARY"#;
    let expected = [
        "192.0.2.7 10 1:7 high RDP?[2J 10.7.0.9 CVE-2019-0708",
        "10.7.0.9 10 1:7 high RDP?[2J 192.0.2.7 CVE-2019-0708",
        "the alert in line 3 has no valid time, addresses and signature",
        "line 5 is incomplete or no event",
    ];
    assert_eq!(lines(&events.replace("@\n", "")), expected);
}

#[test]
fn other_files_are_refused_with_what_to_do() {
    let cases: [(&[u8], _); 5] = [
        (b"", "nmap -oX"),
        (b"# Nmap 7.93 scan initiated", "nmap -oX"),
        (b"\x1f\x8b\x08", "zcat"),
        (br#"{"nftables": []}"#, "ward discovery rules"),
        (br#"{"nftables": [{"set"#, "list the table again"),
    ];
    for (content, advice) in cases {
        let read = Format::of(content).and_then(|it| it.read(content, NOW_MS, &mut drop));
        let error = read.unwrap_err();
        assert!(error.message().contains(advice), "{error}");
    }
}
