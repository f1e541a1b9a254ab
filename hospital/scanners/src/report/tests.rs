//! Each format is read into the same hosts and results, also as people save and cut it.

use std::io::{BufReader, Read};

use collector_api::scan::login;
use collector_api::v1::{ReportedHost, ReportedResult};
use jiff::tz::TimeZone;

use super::*;
use crate::limits::ITEM_BYTES_MAX;
use crate::testing::{SECRET, host, item, nessus};

/// 2021-05-25T14:00:00Z.
const SCANNED_MS: u64 = 1_621_951_200_000;

fn clock() -> Clock {
    Clock {
        now_ms: 1_800_000_000_000,
        zone: TimeZone::UTC,
        scanned_ms: None,
    }
}

fn read_all(text: &str) -> Result<Vec<Report>, Error> {
    read(Format::of(text)?.unwrap(), text.as_bytes(), &clock())
}

fn read_one(text: &str) -> Report {
    let [report] = read_all(text).unwrap().try_into().unwrap();
    assert!(!format!("{report:?}").contains(SECRET));
    report
}

/// A line for each result, and for each host or line that is not taken.
fn lines(report: &Report) -> Vec<String> {
    let request = &report.request;
    let results = request.hosts.iter().flat_map(|host| {
        host.results.iter().map(|result| {
            let check = &request.checks[result.check as usize];
            let ReportedResult { severity, port, .. } = result;
            let cves = check.cves.join(",");
            format!("{} {} {severity} {port} {cves}", host.address, check.id)
        })
    });
    let omitted = report.omitted.iter();
    let omitted = omitted.map(|row| format!("{} {} {}", row.outcome, row.host, row.reason));
    results.chain(omitted).collect()
}

fn first_host(text: &str) -> ReportedHost {
    read_one(text).request.hosts.remove(0)
}

fn two_hosts() -> String {
    let smb = item(97833, 4, 445, &["CVE-2017-0144", "CVE-2017-0143"]);
    let tags = [("mac-address", "02:00:00:00:00:0A\nff:ff:ff:ff:ff:ff")];
    let hosts = [
        host("10.7.0.9", SCANNED_MS, &tags, &[smb]),
        host("10.7.0.10", SCANNED_MS, &[], &[item(57608, 2, 445, &[])]),
    ];
    nessus("97833;57608;", &hosts)
}

#[test]
fn nessus_gives_results_and_counts_what_is_informational() {
    let report = read_one(&two_hosts());
    let expected = [
        "10.7.0.9 97833 4 445 CVE-2017-0143,CVE-2017-0144",
        "10.7.0.10 57608 2 445 ",
    ];
    assert_eq!(lines(&report), expected);
    assert_eq!(report.request.checks[0].title, "Flaw 97833 <b>");
    assert_eq!(report.request.coverage.unwrap().plugins, [97833, 57608]);

    let host = &report.request.hosts[0];
    assert_eq!(
        (host.line, host.time_ms, host.informational),
        (5, SCANNED_MS, 1)
    );
    assert_eq!(host.macs, ["02:00:00:00:00:0a"]);
    assert!(host.is_reached && host.is_complete && !host.is_authenticated);
}

#[test]
fn nessus_says_how_far_it_got_with_a_host() {
    let with = |plugin: u32, output: &str| {
        let reported = item(plugin, 0, 0, &[]).replace("Logged in with", output);
        let items = [reported, item(1, 3, 0, &[])];
        let tags = [("Credentialed_Scan", "true")];
        nessus("", &[host("10.7.0.9", SCANNED_MS, &tags, &items)])
    };

    let plain = first_host(&with(19506, ""));
    assert!(plain.is_authenticated && plain.results[0].needs_login);
    assert!(!first_host(&with(110_385, "")).is_authenticated);
    assert!(!first_host(&with(19506, "Display superseded patches : no")).is_authenticated);
    let by_smb = with(19506, "Credentialed checks : yes, as 'ssh' via smb\n");
    assert_eq!(first_host(&by_smb).logins, login::SMB);
    assert!(first_host(&with(19506, "Scan type : Windows Agent")).is_by_agent);
    assert!(!first_host(&with(11933, "")).is_complete);
    assert!(!first_host(&with(1, "").replace("HOST_END", "HOST_START")).is_complete);

    let dead = with(10180, "It is considered as dead").replace("port=\"22\"", "port=\"0\"");
    assert_eq!(
        lines(&read_one(&dead)),
        ["skipped 10.7.0.9 it did not answer"]
    );
}

#[test]
fn an_export_of_some_plugins_and_an_agent_without_a_login_show_the_end_of_nothing() {
    let selected = read_one(&two_hosts().replace("97833;", "19506;97833;"));
    assert!(!selected.request.coverage.unwrap().has_other_checks);

    let agent = item(19506, 0, 0, &[]).replace("Logged in", "Scan type : Unix Agent");
    let agent = first_host(&nessus("", &[host("10.7.0.9", SCANNED_MS, &[], &[agent])]));
    assert!(agent.is_by_agent && !agent.is_authenticated);
}

#[test]
fn each_rule_of_an_audit_is_a_check() {
    let rules = [
        ("Lock the screen", 3, "FAILED"),
        ("Log logins", 0, "PASSED"),
    ];
    let items = rules.map(|(rule, severity, result)| {
        let more = format!(
            "<cm:compliance-check-name>{rule}</cm:compliance-check-name>\
             <cm:compliance-result>{result}</cm:compliance-result><solution>"
        );
        item(21157, severity, 0, &[]).replace("<solution>", &more)
    });

    let request = read_one(&nessus("", &[host("10.7.0.9", SCANNED_MS, &[], &items)])).request;
    let results = request.hosts[0].results.iter();
    let results = results.map(|it| (&*request.checks[it.check as usize].title, it.is_fixed));
    assert!(results.eq([("Lock the screen", false), ("Log logins", true)]));
}

#[test]
fn a_report_that_is_cut_anywhere_says_so_and_gives_only_whole_hosts() {
    let text = two_hosts();
    let whole = lines(&read_one(&text));
    let start = text.find("<Policy>").unwrap();

    for length in start..text.trim_end().len() {
        let report = read_one(&text[..length]);
        let found = lines(&report);
        let hosts = text[..length].matches("</ReportHost>").count();
        assert_eq!(found[..hosts], whole[..hosts], "{length}");
        assert_eq!(report.request.hosts.len(), hosts, "{length}");
        assert!(
            found.last().unwrap().starts_with("refused  the report is"),
            "{found:?}"
        );
    }

    let in_second = &text[..text.rfind("<ReportItem").unwrap()];
    assert!(lines(&read_one(in_second))[1].starts_with("refused 10.7.0.10 its part"));
}

#[test]
fn joined_reports_stay_apart() {
    let reports = read_all(&(two_hosts() + &greenbone("", ""))).unwrap();
    let scanners = Vec::from_iter(reports.iter().map(|it| &*it.request.scanner));
    assert_eq!(scanners, ["nessus", "greenbone"]);
    assert_eq!(read_all(&qualys().repeat(2)).unwrap().len(), 2);
}

#[test]
fn entities_are_refused_and_no_text_fills_the_memory() {
    let declared =
        "<!DOCTYPE a [<!ENTITY e SYSTEM \"file:///etc/passwd\">]>\n<NessusClientData_v2>";
    let text = two_hosts().replacen("<NessusClientData_v2>", declared, 1);
    assert!(
        read_all(&text)
            .unwrap_err()
            .message()
            .contains("XML entities")
    );

    let undeclared = two_hosts().replace("Update it.", "A &e; &amp; B & C");
    assert_eq!(
        read_one(&undeclared).request.checks[0].solution,
        "A &e; & B & C"
    );

    let head = "<NessusClientData_v2><Report><ReportHost name=\"10.7.0.9\"><tag>";
    let endless = BufReader::new(head.as_bytes().chain(std::io::repeat(b'a')));
    let reports = read(Format::Xml, endless, &clock()).unwrap();
    assert!(lines(&reports[0])[1].contains(&format!("{} MiB", ITEM_BYTES_MAX >> 20)));

    let nested = format!("<report>{}", "<report>".repeat(100_000));
    assert!(lines(&read_one(&nested))[0].contains("damaged"));
}

#[test]
fn other_exports_are_refused_with_the_one_to_choose() {
    for (head, advice) in [
        ("Plugin ID,CVE,CVSS,Risk,Host", ".nessus"),
        ("IP,Hostname,Port,NVT Name", "format XML"),
        ("<?xml version=\"1.0\"?><ASSET_DATA_REPORT>", "as CSV"),
    ] {
        assert!(Format::of(head).unwrap_err().message().contains(advice));
    }
    for head in ["", "<nmaprun>", "#fields\tts\tid.orig_h", "{\"QID\": 1}"] {
        assert_eq!(Format::of(head).unwrap(), None);
    }
}

fn greenbone(filter: &str, rest: &str) -> String {
    let result = |port: &str, oid: &str, score: &str, more: &str| {
        format!(
            "<result><host>10.7.0.9<asset asset_id=\"a\"/><hostname>ct-1</hostname></host>\
             <port>{port}</port><nvt oid=\"{oid}\"><name>Flaw</name>{more}</nvt>\
             <severity>{score}</severity><qod><value>80</value></qod>\
             <description>{SECRET}</description>\
             <detection><result><host>10.9.9.9</host></result></detection></result>\n"
        )
    };
    let references =
        "<refs><ref type=\"cve\" id=\"CVE-2014-0224\"/><ref type=\"url\" id=\"x\"/></refs>";
    let results = [
        result("443/tcp", "1.3.1", "9.8", references),
        result(
            "http (80/tcp)",
            "1.3.2",
            "4.3",
            "<cve>CVE-2003-1418, CVE-2003-1419</cve>",
        ),
        result("general/tcp", "1.3.3", "0.0", "<cve>NOCVE</cve>"),
        result("general/tcp", "1.3.4", "-1.0", ""),
    ];
    format!(
        "<report><report><filters><term>{filter}</term></filters>\
         <scan_run_status>Done</scan_run_status><task id=\"t\"/><results>{}</results>\
         <host><ip>10.7.0.9</ip><end>2021-05-25T16:00:00+02:00</end>\
         <detail><name>MAC</name><value>02:00:00:00:00:0a</value></detail></host>{rest}\
         </report></report>",
        results.concat()
    )
}

#[test]
fn greenbone_gives_results_with_the_details_that_follow_them() {
    let timeout = "<errors><error><host>10.7.0.9</host><nvt oid=\"1.3.9\"/></error></errors>";
    let report = read_one(&greenbone("levels=hm min_qod=70 rows=-1 first=1", timeout));
    let expected = [
        "10.7.0.9 1.3.1 4 443 CVE-2014-0224",
        "10.7.0.9 1.3.2 2 80 CVE-2003-1418,CVE-2003-1419",
    ];
    assert_eq!(lines(&report), expected);

    let host = &report.request.hosts[0];
    assert_eq!((host.time_ms, host.informational), (SCANNED_MS, 2));
    assert_eq!(
        (&*host.hostname, &*host.macs[0]),
        ("ct-1", "02:00:00:00:00:0a")
    );
    assert_eq!(host.failed_checks, ["1.3.9"]);

    let coverage = report.request.coverage.unwrap();
    assert_eq!(
        (coverage.hidden_severities, coverage.quality_min),
        (vec![1], 70)
    );
}

#[test]
fn greenbone_shows_its_logins_and_that_another_target_may_have_other_ports() {
    let whole = greenbone("", "");
    let with_login = whole.replace("<name>MAC", "<name>Auth-SSH-Success");
    assert_eq!(first_host(&with_login).logins, login::SSH);

    let [one, other] = ["a", "b"].map(|target| {
        let task = format!("<task id=\"t\"><name>n</name><target id=\"{target}\"/></task>");
        let report = read_one(&whole.replace("<task id=\"t\"/>", &task));
        report.request.coverage.unwrap()
    });
    assert_eq!(one.checks_digest, other.checks_digest);
    assert_ne!(one.ports_digest, other.ports_digest);
}

#[test]
fn a_part_of_a_report_of_greenbone_shows_the_end_of_nothing() {
    let whole = greenbone("", "");
    for text in [
        greenbone("rows=4", ""),
        greenbone("first=11", ""),
        greenbone("port=443/tcp", ""),
        greenbone("log4j", ""),
        greenbone("", "<result_count>9<filtered>9</filtered></result_count>"),
        whole.replace("Done", "Stopped"),
        whole[..whole.find("</results>").unwrap()].to_owned(),
    ] {
        let report = read_one(&text);
        assert_eq!(report.request.hosts[0].results.len(), 2);
        assert_eq!(report.request.coverage, None, "{text}");
        assert!(
            report
                .warnings
                .iter()
                .any(|it| it.contains("resolves no finding"))
        );
    }
}

fn qualys() -> String {
    format!(
        "Scan Results,05/26/2021 at 08:00:00 (GMT+0200)\nA hospital,A street\n\n\
         Launch Date,Active Hosts,Status,Option Profile\n\
         05/25/2021 at 16:00:00 (GMT+0200),2,Finished,Careful\n\n\
         IP,DNS,IP Status,QID,Title,Type,Severity,Port,Protocol,CVE ID,Results\n\
         10.7.0.9,ct-1,found,91345,SMB,Vuln,5,445,tcp,CVE-2017-0143 CVE-2017-0144,\"a\n{SECRET}\"\n\
         10.7.0.9,ct-1,found,38173,TLS,Practice,2,443,tcp,,\n\
         10.7.0.9,ct-1,found,82023,Open TCP Services List,Ig,1,,,,\n\
         10.7.0.20,,No vulnerabilities match your filters for these hosts\n\
         10.7.0.1-10.7.0.8,,hosts not scanned: host not alive\n"
    )
}

#[test]
fn qualys_is_read_below_its_title_with_any_separator() {
    let expected = [
        "10.7.0.9 91345 4 445 CVE-2017-0143,CVE-2017-0144",
        "10.7.0.9 38173 1 443 ",
        "skipped 10.7.0.1-10.7.0.8 it did not answer",
    ];
    for separator in [",", ";", "\t"] {
        for line_end in ["\n", "\r\n"] {
            let report = read_one(&qualys().replace(',', separator).replace('\n', line_end));
            assert_eq!(lines(&report), expected);
            assert!(report.request.coverage.is_some());

            let hosts = report.request.hosts.iter();
            let hosts = hosts.map(|it| (it.time_ms, it.is_reached, it.informational));
            assert!(hosts.eq([(SCANNED_MS, true, 1), (SCANNED_MS, false, 0)]));
        }
    }
}

#[test]
fn a_filtered_or_cut_file_of_qualys_shows_the_end_of_nothing() {
    let whole = qualys();
    for text in [
        whole.replace(",Ig,", ",Vuln,"),
        whole.replace("82023", "45515"),
        whole.replace("Finished", "Canceled"),
        whole[..whole.find("10.7.0.20").unwrap()].to_owned(),
        whole.replace("TLS,Practice,2,443,tcp,,", "TL"),
        whole.replace("\"a\n", "a\n"),
    ] {
        assert_eq!(read_one(&text).request.coverage, None, "{text}");
    }
}

#[test]
fn the_last_host_of_qualys_is_complete_only_if_no_result_could_follow() {
    let is_complete = |rows: &[&str]| {
        first_host(&format!("IP,QID,Type,Severity\n{}\n", rows.join("\n"))).is_complete
    };
    let result = "10.7.0.9,7,Vuln,5";
    let information = "10.7.0.9,82023,Ig,1";

    assert!(is_complete(&[result, information]));
    assert!(!is_complete(&[information, result]));
    assert!(!is_complete(&[information]));
    assert!(is_complete(&[
        information,
        result,
        "10.7.0.1,,host not alive"
    ]));
}

#[test]
fn the_marks_of_qualys_api_and_further_addresses_cost_no_row() {
    let text = "----BEGIN_RESPONSE_BODY_CSV\nAsset IPV4,Asset IPV6,QID,Severity\n\
        \"10.7.0.9,172.17.0.1\",,7,3\n,fd00::9,8,3\n\
        ----END_RESPONSE_BODY_CSV\n----BEGIN_RESPONSE_FOOTER_CSV\nCODE,TEXT\n1980,limit\n";
    let report = read_one(text);
    assert_eq!(lines(&report), ["10.7.0.9 7 2 0 ", "fd00::9 8 2 0 "]);
    assert!(
        report
            .warnings
            .iter()
            .any(|it| it.contains("only a part of the hosts"))
    );
}

#[test]
fn the_whole_file_decides_whether_dates_begin_with_the_day() {
    let with = |dates: [&str; 2]| {
        let rows = [("Active", dates[0]), ("Fixed", dates[1])];
        let rows = rows.map(|(status, date)| format!("10.7.0.9,1,3,{status},{date},{date}\n"));
        let header = "IP,QID,Severity,Vuln Status,Last Detected,Date Last Fixed\n";
        read_one(&(header.to_owned() + &rows.concat()))
    };
    let first_day = |dates| common::time::date(with(dates).request.hosts[0].results[0].time_ms);

    assert_eq!(first_day(["05/06/2021", "05/25/2021"]), "2021-05-06");
    assert_eq!(first_day(["05/06/2021", "25/05/2021"]), "2021-06-05");
    assert!(
        with(["05/06/2021"; 2])
            .assumed
            .contains("dates begin with the month")
    );
    assert!(with(["05/06/2021"; 2]).request.hosts[0].results[1].is_fixed);
    for dates in [["05/25/2021", "25/05/2021"], ["last week", ""]] {
        assert!(lines(&with(dates))[0].starts_with("refused 10.7.0.9 "));
    }
}
