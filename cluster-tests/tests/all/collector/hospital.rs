//! The generated hospital, small.

use cluster_harness::scenario::hospital::{Case, Hospital, Size, measure};
use collector_api::v1;

use crate::collector::site::{Site, folder, until};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "ci: real processes"]
async fn its_special_devices_are_found_and_its_inventory_is_not_stored() {
    let dir = folder();
    let site = Site::start(&dir).await;
    let size = Size {
        devices: 20,
        days: 60,
        is_history_first: false,
    };
    let hospital = Box::pin(Hospital::generate(site.stack.dir(), size)).await;
    let devices = until("a silent device", async || {
        let listed = site.collector.list_observed_devices().await;
        Some(listed.unwrap()).filter(|all| all.iter().any(|it| it.silent_since_ms != 0))
    })
    .await;
    let with = |is_so: &dyn Fn(&v1::ObservedDevice) -> bool| -> Vec<&str> {
        devices
            .iter()
            .filter(|it| is_so(it))
            .map(|it| &*it.device_id)
            .collect()
    };
    assert_eq!(
        with(&|it| it.silent_since_ms != 0),
        hospital.with_case(Case::Silent)
    );
    assert_eq!(
        with(&|it| it.first_seen_ms > site.now_ms - 7 * 86_400_000),
        hospital.with_case(Case::New)
    );
    assert_eq!(
        with(&|it| it.conversations[0].plaintext_fallback),
        hospital.with_case(Case::Plaintext)
    );
    assert_eq!(with(&|it| it.last_refusal.is_some()), ["ct-2"]);
    assert_eq!(
        site.device("ct-2").await.last_refusal.unwrap().message,
        "ct-2 was refused once at edge-1: it comes from 10.3.0.88, its route permits 10.3.0.80/29."
    );
    let figures = measure::run(&hospital, site.stack.dir()).await.unwrap();
    assert!(
        figures.devices == 20 && figures.points >= 2 * (60 + 30 * 24),
        "{figures:?}"
    );
    assert!(
        site.status()
            .await
            .reporters
            .iter()
            .all(|it| it.ignored + it.lost == 0)
    );
    // Findings are what copies declared fields, so they must have been made.
    until("a finding with a location", async || {
        stored(&site).contains("Radiology").then_some(())
    })
    .await;
    assert_no_inventory_is_stored(&site);
}

fn stored(site: &Site) -> String {
    let files = [
        "collector/collector.db",
        "collector/collector.db-wal",
        "log/collector.log",
    ];
    let stored = files
        .map(|file| std::fs::read(site.path(file)).expect("it exists"))
        .concat();
    String::from_utf8_lossy(&stored).into_owned()
}

/// Findings have vendor, model, version, criticality, MAC address and location (ADR 0057), and no
/// other field.
fn assert_no_inventory_is_stored(site: &Site) {
    let stored = stored(site);
    assert!(
        stored.contains("MINDRAY_N_SERIES"),
        "what devices state is there"
    );
    for declared in ["SN4100000", "Clinical engineering"] {
        assert!(!stored.contains(declared), "{declared}");
    }
    assert!(!site.metrics().contains("ct-2"));
}
