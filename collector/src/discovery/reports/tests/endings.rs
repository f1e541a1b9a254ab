//! What ends a result, and what does not.

use super::*;

#[test]
fn only_a_later_scan_that_could_have_found_a_result_ends_it() {
    let remote = || host(ADDRESS, ago(9), &[], &smb(&[]));
    let local = || host(ADDRESS, ago(9), &LOGIN, &[item(1, 4, 0, &[])]);
    let clean = || nessus("1;2;", &[host(ADDRESS, ago(1), &[], &[])]);
    let thorough = item(19506, 0, 0, &[]).replace("Logged in", "Thorough tests : yes\n");

    for (found, later, why) in [
        (
            remote(),
            nessus("1;", &[host("10.7.0.8", ago(1), &[], &[])]),
            "",
        ),
        (
            remote(),
            nessus("1;", &[host(ADDRESS, ago(10), &[], &[])]),
            "",
        ),
        (
            remote(),
            nessus("1;", &[host(ADDRESS, ago(9), &[], &[])]),
            "",
        ),
        (remote(), clean().replace("\"22\"", "\"0\""), "no port"),
        (remote(), clean().replace("1;2;", "2;"), "may not have run"),
        (remote(), clean().replace("default", "22,80"), "their ports"),
        (remote(), clean().replace("11219", "11933"), "to its end"),
        (
            remote(),
            clean().replace("severity=\"0", "severity=\"1"),
            "filter",
        ),
        (local(), clean(), "login"),
        (
            remote().replace("</ReportHost>", &(thorough + "</ReportHost>")),
            clean(),
            "options",
        ),
    ] {
        let mut hospital = Hospital::new();
        hospital.scan(found.clone());
        let summary = hospital.import(&later).scan.unwrap();
        hospital.evaluate();

        assert!(
            hospital.lines().contains(&"ct-1 nessus:1".to_owned()),
            "{later}"
        );
        let reasons = String::from_iter(summary.unconfirmed.iter().map(|it| &*it.reason));
        assert!(
            reasons.contains(why) && summary.ended == 0,
            "{why}: {reasons}"
        );
    }

    let with_login = nessus("1;", &[host(ADDRESS, ago(1), &LOGIN, &[])]);
    for (found, later) in [(remote(), clean()), (local(), with_login)] {
        let mut hospital = Hospital::new();
        hospital.scan(found.clone());
        assert_eq!(hospital.import(&later).scan.unwrap().ended, 1);
        assert_resolved(&hospital.evaluate(), "has not found it");

        // The older report does not bring it back, and a newer one does.
        assert_eq!(hospital.scan(found), "");
        assert!(
            hospital
                .scan(host(ADDRESS, NOW_MS, &[], &smb(&[])))
                .contains("reopened")
        );
    }
}

#[test]
fn the_scan_of_one_interface_ends_nothing_of_another() {
    let mut hospital = Hospital::new();
    let from = &mut hospital.cluster.declared.routes[0].0.from;
    from.push("10.9.0.9".to_owned());

    hospital.scan(host(ADDRESS, ago(9), &[], &smb(&[])));
    let other = hospital.import(&nessus("", &[host("10.9.0.9", ago(1), &[], &[])]));
    assert!(
        other.scan.unwrap().unconfirmed[0]
            .reason
            .contains("another address")
    );
    hospital.evaluate();
    assert_eq!(hospital.lines(), ["ct-1 nessus:1"]);

    // Without routes, only a report that has both addresses shows that they are two.
    hospital.enroll("mr-1", &[(Field::Mac, MAC[0].1)]);
    let both = [
        host("10.7.0.1", ago(9), &MAC, &smb(&[])),
        host("10.7.0.2", ago(9), &MAC, &[]),
    ];
    hospital.import(&nessus("", &both));
    hospital.scan(host("10.7.0.2", ago(1), &MAC, &[]));
    assert_eq!(hospital.lines(), ["ct-1 nessus:1", "mr-1 nessus:1"]);
}

#[test]
fn qualys_ends_a_result_by_its_status_and_another_scanner_does_not() {
    let mut hospital = Hospital::new();
    let report = |status: &str, days| {
        let time = common::time::rfc3339(ago(days)).unwrap();
        format!("IP,QID,Severity,Vuln Status,Last Detected\n{ADDRESS},7,5,{status},{time}\n")
    };

    hospital.import(&report("Active", 9));
    hospital.scan(host(ADDRESS, ago(5), &LOGIN, &[]));
    assert_eq!(hospital.lines(), ["ct-1 qualys:7"]);
    let second_instance = report("Fixed", 8).lines().last().unwrap().to_owned();
    hospital.import(&(report("Active", 9) + &second_instance));
    assert_eq!(hospital.evaluate(), "");
    hospital.import(&report("Fixed", 9));
    assert_resolved(&hospital.evaluate(), "Qualys reports it as fixed");
}

#[test]
fn a_report_from_the_future_ends_nothing() {
    let mut hospital = Hospital::new();
    hospital.scan(host(ADDRESS, ago(1), &[], &smb(&[])));
    let response = hospital.import(&nessus(
        "",
        &[host(ADDRESS, NOW_MS + 20 * HOUR_MS, &[], &[])],
    ));

    assert!(response.warnings[0].contains("in the future"));
    assert_eq!(hospital.evaluate(), "");
}

#[test]
fn results_end_also_where_dhcp_has_exchanged_addresses() {
    let mut hospital = Hospital::new();
    hospital.enroll("mr-1", &[(Field::Mac, MAC[0].1)]);
    hospital.scan(host("10.8.0.1", ago(9), &MAC, &smb(&[])));

    let laptop = host("10.8.0.1", ago(1), &[], &[]);
    hospital.import(&nessus("", &[laptop, host("10.8.0.2", ago(1), &MAC, &[])]));
    assert_resolved(&hospital.evaluate(), "has not found it");
}

#[test]
fn only_the_same_kind_of_login_ends_a_result() {
    let scan = |days, kind: &str, items: &[String]| {
        let login = format!("Credentialed checks : yes, as 'a' via {kind}\n");
        let description = item(19506, 0, 0, &[]).replace("Logged in", &login);
        let items = [&[description], items].concat();
        nessus("1;", &[host(ADDRESS, ago(days), &[], &items)])
    };
    let mut hospital = Hospital::new();
    hospital.import(&scan(9, "smb", &[item(1, 4, 0, &[])]));

    assert_eq!(hospital.import(&scan(5, "ssh", &[])).scan.unwrap().ended, 0);
    assert_eq!(hospital.import(&scan(1, "smb", &[])).scan.unwrap().ended, 1);
}

#[test]
fn a_host_that_only_has_a_former_address_of_the_device_ends_nothing() {
    let mut hospital = Hospital::new();
    hospital.enroll("mr-1", &[(Field::Mac, MAC[0].1)]);
    hospital.scan(host("10.8.0.1", ago(2), &MAC, &smb(&[])));

    let later = host("10.8.0.1", ago(2) + 5 * HOUR_MS, &[], &[]);
    let summary = hospital.import(&nessus("", &[later])).scan.unwrap();
    assert_eq!((&*summary.hosts[0].device_id, summary.ended), ("mr-1", 0));
    assert!(summary.unconfirmed[0].reason.contains("may be another one"));
}
