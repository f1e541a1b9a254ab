//! The limits, and tables of traffic.

use spreadsheet::Options;

use super::*;

/// The highest usual number of flows in an hour, after days with one hour of these numbers.
fn limit(days: &[u64]) -> Option<u64> {
    let mut series = Series::default();
    for (day, flows) in (0..).zip(days) {
        series.add(day * 24, [*flows, 0, 0]);
    }
    let today = days.len() as u64;
    series.add(today * 24, [1_000_000, 0, 0]);
    let excesses = series.excesses(today * 24, &series.limits(today));
    excesses.first().map(|excess| excess.limit)
}

#[test]
fn the_limit_follows_the_second_highest_of_at_least_seven_active_days() {
    assert_eq!(limit(&[100, 100, 100, 0, 100, 100, 100]), None);
    assert_eq!(limit(&[100; 7]), Some(200));
    assert_eq!(limit(&[1; 7]), Some(30));
    assert_eq!(limit(&[100; 14]), Some(150));
    assert_eq!(limit(&[100, 50, 50].repeat(5)), Some(200));
    assert_eq!(limit(&[&[200][..], &[100; 7]].concat()), Some(250));
    assert_eq!(limit(&[&[90_000][..], &[100; 7]].concat()), Some(300));
    assert_eq!(limit(&[&[90_000; 2][..], &[100; 28]].concat()), Some(150));
    assert_eq!(limit(&[u64::MAX; 14]), None);
}

#[test]
fn a_table_in_any_order_has_one_alarm_for_a_measure_and_day_and_names_bad_rows() {
    let mut table = "time,device,service,flows,bytes_sent,bytes_received\n".to_owned();
    for hour in 10..14 {
        table += &format!("2027-03-08T{hour}:00:00Z,ct-2,pacs,1,9000000,0\n");
    }
    table += "yesterday,ct-2,pacs,1,1,1\n2027-03-08T10:00:00Z,ct-2,pacs,1,-1,1\n";
    for day in 1..8 {
        table += &format!("2027-03-0{day}T10:00:00Z,ct-2,pacs,1,10000000,0\n");
    }
    let simulation = simulate(table.as_bytes(), &Options::default()).unwrap();
    let expected = serde_json::json!([{
        "time": "2027-03-08T12:00:00Z", "device": "ct-2", "service": "pacs",
        "measure": "bytes_sent", "period": "day", "value": 27_000_000, "limit": 20_000_000,
    }]);
    assert_eq!(serde_json::json!(simulation.alarms), expected);
    assert_eq!(simulation.compared_rows, 4);
    let refused = simulation.account.rows.iter().map(|row| row.line);
    assert_eq!(refused.collect::<Vec<_>>(), [6, 7]);
    let error = simulate(b"time,device\n", &Options::default()).unwrap_err();
    assert!(error.to_string().contains("no column `service`"), "{error}");
}
