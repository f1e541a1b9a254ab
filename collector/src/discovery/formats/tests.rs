//! Each format, whole and damaged.

use super::*;

const NOW_MS: u64 = 2_000_000_000_000;

/// A line for each sighting, with its age in seconds, then the warnings.
fn lines(content: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let (_, problems) = read(content.as_bytes(), NOW_MS, &mut |it| {
        let mut cells = vec![
            it.address.to_string(),
            ((NOW_MS - it.time_ms) / 1000).to_string(),
        ];
        cells.extend(it.mac.into_iter().chain(it.hostname));
        cells.extend(it.peer.map(|(by, peer)| format!("{}>{peer}", by.as_str())));
        cells.extend(
            it.open_ports
                .iter()
                .map(|(by, port)| format!("{}/{port}", by.as_str())),
        );
        lines.push(cells.join(" "));
    })
    .unwrap();
    [lines, problems.warnings].concat()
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
fn other_files_are_refused_with_what_to_do() {
    let cases: [(&[u8], _); 5] = [
        (b"", "nmap -oX"),
        (b"# Nmap 7.93 scan initiated", "nmap -oX"),
        (b"\x1f\x8b\x08", "zcat"),
        (br#"{"nftables": []}"#, "ward discovery rules"),
        (br#"{"nftables": [{"set"#, "list the table again"),
    ];
    for (content, advice) in cases {
        let error = read(content, NOW_MS, &mut drop).unwrap_err();
        assert!(error.message().contains(advice), "{error}");
    }
}
