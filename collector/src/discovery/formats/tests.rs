//! Each format, whole and damaged.

use collector_api::v1::ImportSightingsResponse;
use findings::host::{Alert, Sighting};
use serde_json::{Value, json};

use super::*;

const NOW_MS: u64 = 2_000_000_000_000;

/// A line for each sighting, with its age in seconds, and the account.
fn imported(content: &[u8]) -> Result<(Vec<String>, ImportSightingsResponse), Error> {
    let mut lines = Vec::new();
    let mut taken = 0;
    let mut store = |_, entry: Vec<Sighting>| {
        assert!(!format!("{entry:?}").contains("CANARY"), "{entry:?}");
        lines.extend(entry.into_iter().filter(|it| !it.is_only_target).map(line));
        taken += 1;
        Ok(())
    };
    let summary = read(content, 0, Sink::new(NOW_MS, &mut store, &|_| true))?;
    assert!(!format!("{summary:?}").contains("CANARY"), "{summary:?}");
    Ok((lines, summary.account.into_response(taken)))
}

/// The sightings, then the warnings.
fn lines(content: &str) -> Vec<String> {
    let (lines, answer) = imported(content.as_bytes()).unwrap();
    [lines, answer.warnings].concat()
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
    assert_eq!(
        lines[2],
        "line 1: the element lacks a valid address, protocol or port"
    );
}

#[test]
fn the_ports_say_who_the_client_is_if_zeek_has_missed_the_start() {
    let entry = |state| {
        format!(
            r#"{{"ts":1999999990,"id.orig_h":"10.8.0.1","id.orig_p":443,"id.resp_h":"10.7.0.9",
            "id.resp_p":52404,"proto":"tcp","conn_state":"{state}"}}"#
        )
        .replace('\n', "")
    };
    assert_eq!(lines(&entry("OTH")), ["10.7.0.9 10 tcp>10.8.0.1:443"]);
    assert_eq!(lines(&entry("S0")), ["10.8.0.1 10 tcp>10.7.0.9:52404"]);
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
        lines[1].starts_with("line 12: the host's XML is cut off"),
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
    ];
    for read in [lines(tabs), lines(&json.replace("@\n", ""))] {
        assert_eq!(read[..3], expected);
        assert!(
            read.len() == 4 && read[3].starts_with("line 5: "),
            "{read:?}"
        );
    }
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
    let unreadable = "line 4: `note` is no type of notice";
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
        "line 3: it has no time in ISO 8601 or since 1970",
        "line 5: its JSON is cut off or damaged; the rest of the line is not read",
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
        let reported = match imported(content) {
            Ok((_, answer)) => answer.warnings.concat(),
            Err(error) => error.to_string(),
        };
        assert!(reported.contains(advice), "{reported}");
    }
}

fn connection(ts: Value) -> Value {
    json!({"ts": ts, "id.orig_h": "10.7.0.1", "id.resp_h": "10.8.0.1", "id.resp_p": 104,
        "proto": "tcp", "conn_state": "S0"})
}

/// A file with one row in each format.
fn samples() -> [String; 5] {
    let alert = json!({"timestamp": "2033-05-18T03:33:10+0000", "event_type": "alert",
        "src_ip": "10.7.0.2", "alert": {"signature_id": 7}});
    let set = r#"{"nftables": [{"set": {"name": "mirror4", "elem": [{"elem": {"val": {"concat": @
        ["10.7.0.3", "10.8.0.1", "tcp", 104, "02:00:00:00:00:09"]}, "expires": 9}}]}}]}"#;
    let scan = r#"<?xml version="1.0"?>
        <nmaprun start="1999999990">
        <host><status state="up"/>
        <address addr="10.7.0.4"/></host>
        </nmaprun>"#;
    let table = "#separator \\x09\n#fields\tts\tid.orig_h\tid.resp_h\tid.resp_p\tproto\n\
        1999999990\t10.7.0.5\t10.8.0.1\t104\ttcp";
    [
        connection(json!(1_999_999_990)).to_string(),
        alert.to_string(),
        set.replace("@\n", ""),
        scan.to_owned(),
        table.to_owned(),
    ]
}

#[test]
fn every_format_is_read_in_every_form() {
    for sample in samples() {
        let once = lines(&sample);
        assert!(
            once.len() == 1 && once[0].starts_with("10.7.0."),
            "{once:?}"
        );
        let twice = format!("{sample}\n{sample}\n");
        let prefixed = |prefix| {
            twice
                .lines()
                .flat_map(|line| [prefix, line, "\n"])
                .collect()
        };
        let mut forms = vec![
            twice.replace('\n', "\r\n"),
            format!("\u{feff}{sample}\n").repeat(2),
            format!("\0\0\0{twice}"),
            prefixed("May 18 03:33:10 sensor tool[7]: "),
            prefixed("<174>1 2033-05-18T03:33:10Z sensor tool 7 - - "),
            json!({"log": {"offset": 0}, "message": sample})
                .to_string()
                .repeat(2),
            json!({"result": {"_raw": twice}}).to_string(),
        ];
        if let Ok(value) = serde_json::from_str::<Value>(&sample) {
            let hit = json!({"_source": value});
            forms.extend([
                json!([value, value]).to_string(),
                format!("{:#}", json!([value, value])),
                json!({"hits": {"hits": [hit, hit]}}).to_string(),
                prefixed("2033-05-18T03:33:10Z\ttag\t"),
            ]);
        }
        for form in forms {
            assert_eq!(lines(&form), [&*once[0]; 2], "{form}");
        }
    }
}

#[test]
fn a_file_that_is_cut_anywhere_is_named_and_costs_no_row_of_the_file_joined_to_it() {
    for (first, second) in samples()
        .iter()
        .flat_map(|first| samples().map(|second| (first, second)))
    {
        let own = lines(first).remove(0);
        let expected = lines(&second).remove(0);
        for (start, end) in (1..first.len()).map(|at| first.split_at(at)) {
            for part in [start, end] {
                let mut read = lines(&format!("{part}\n{second}"));
                let at = read.iter().position(|line| *line == expected);
                read.remove(at.unwrap_or_else(|| panic!("{part}\n{second}: {read:?}")));
                let is_named = read
                    .iter()
                    .any(|line| line.starts_with("line ") || line[..8] == own[..8]);
                assert!(is_named || !part.contains("10.7.0."), "{part}: {read:?}");
            }
        }
    }
}

#[test]
fn half_a_line_costs_no_alert_that_is_appended_to_it_and_its_payload_gives_none() {
    let alert = |source: &str, payload: &str| {
        let start = r#"{"timestamp":"2033-05-18T03:33:10+0000","event_type":"alert""#;
        let payload = json!(payload);
        let end = r#""alert":{"signature_id":7}}"#;
        format!(r#"{start},"src_ip":"{source}","payload_printable":{payload},{end}"#)
    };
    let first = alert("10.7.0.1", &alert("10.7.0.66", ""));
    let second = alert("10.7.0.2", "");
    let third = alert("10.7.0.3", "");
    let intact = lines(&format!("{second}\n{third}"));
    for half in (1..first.len()).map(|end| &first[..end]) {
        let read = lines(&format!("{half}{second}\n{third}"));
        assert_eq!((read.len(), &read[..2]), (3, &intact[..]), "{half}");
        assert!(read[2].starts_with("line 1: its JSON is cut off"), "{half}");
    }
}

#[test]
fn random_damage_does_not_stop_the_reader() {
    let mut random = testkit::random::generator();
    let letters: Vec<_> = "{}[]<>\"\\#\t\n ,:ä\u{feff}\0".chars().collect();
    for _ in 0..1_000 {
        let mut text: Vec<_> = samples().join("\n").chars().collect();
        for _ in 0..3 {
            let at = random.usize(..text.len());
            text[at] = *random.choice(&letters).unwrap();
        }
        assert!(!lines(&String::from_iter(text)).is_empty());
    }
}

#[test]
fn a_listing_that_is_cut_off_gives_its_whole_elements() {
    let read = lines(&samples()[2].replace("]}}]}", r#", {"elem": {"val": {"conc"#));
    assert!(
        read[0].starts_with("10.7.0.3 ") && read[1].contains("cut off"),
        "{read:?}"
    );
}

#[test]
fn times_and_fields_are_read_in_each_spelling() {
    let expected = ["10.7.0.1 10 tcp>10.8.0.1:104"];
    let numbers = [1, 1_000, 1_000_000, 1_000_000_000].map(|unit: u64| json!(1_999_999_990 * unit));
    let texts = [
        "1.99999999e9",
        "2033-05-18 03:33:10",
        "2033-05-18T05:33:10+02:00",
        "2033-05-18 04:33:10 +0100",
    ];
    for ts in numbers.into_iter().chain(texts.map(Value::from)) {
        let line = connection(ts).to_string();
        assert_eq!(lines(&line), expected, "{line}");
        assert_eq!(lines(&line.replace("id.", "id_")), expected);
        assert_eq!(lines(&line.replace("id.", "id-")), expected);
    }
    let nested = json!({"ts": 1_999_999_990, "proto": "TCP",
        "id": {"orig_h": "10.7.0.1", "resp_h": "10.8.0.1", "resp_p": "104"}});
    assert_eq!(lines(&nested.to_string()), expected);
    let no_header = "1999999990 C1 10.7.0.1 5 10.8.0.1 104 tcp - - - - S0 - - 0 S 1 60 0 0 -";
    assert_eq!(lines(&no_header.replace(' ', "\t")), expected);
    assert!(lines(&connection(json!(2_000_100_000)).to_string())[0].contains("future"));
}

#[test]
fn other_logs_are_named_and_the_traffic_that_they_quote_is_not_read() {
    let named = |log| format!("line 2: it is from Zeek's {log}.log: import conn.log or notice.log");
    let mut dns = connection(json!(1_999_999_990));
    (dns["conn_state"], dns["query"]) = (Value::Null, json!("CANARY"));
    dns["message"] = json!(samples()[1]);
    assert_eq!(lines(&format!("\n{dns}")), [named("dns")]);
    let http = format!("#fields\tts\turi\n1999999990\t{}", samples()[1]);
    assert_eq!(lines(&http), [named("http")]);
}

#[test]
fn the_account_of_a_long_log_counts_every_row_in_few_entries() {
    let flow = r#"{"timestamp":1999999990,"event_type":"flow"}"#;
    let log = format!("{flow}\n{flow}\n{}\n{{\"cut\":\n", samples()[1]).repeat(1_500);
    let account = imported(log.as_bytes()).unwrap().1.account.unwrap();
    let counts = [
        account.read,
        account.taken,
        account.skipped,
        account.refused,
    ];
    assert_eq!(counts, [6_000, 1_500, 3_000, 1_500]);
    assert_eq!(account.rows.len(), 2_000);
    assert_eq!(
        (account.rows[2].line, &*account.rows[2].outcome),
        (4, "refused")
    );
    assert_eq!(
        account.rows.iter().map(|row| row.last_line).max(),
        Some(6_000)
    );
}

#[test]
fn only_a_scan_that_finds_open_ports_has_tested_them() {
    for (kind, expected) in [("syn", 1), ("connect", 1), ("window", 0), ("ack", 0)] {
        let scan = format!(
            r#"<nmaprun><scaninfo type="{kind}" protocol="tcp" services="23"/><host>
            <address addr="10.7.0.9"/><extraports state="closed"/></host></nmaprun>"#
        );
        let mut tested = None;
        let mut store = |_, hosts: Vec<Sighting>| {
            tested = hosts[0].scan.as_ref().map(|scan| scan.options.ports.len());
            Ok(())
        };
        read(scan.as_bytes(), 0, Sink::new(NOW_MS, &mut store, &|_| true)).unwrap();
        assert_eq!(tested, Some(expected), "{kind}");
    }
}

#[test]
fn a_scan_that_has_failed_is_refused() {
    let end =
        |exit| format!(r#"<nmaprun><runstats><finished exit="{exit}"/></runstats></nmaprun>"#);
    let is_refused = |exit| format!("{:?}", imported(end(exit).as_bytes())).contains("an error");
    assert_eq!(["error", "success"].map(is_refused), [true, false]);
}
