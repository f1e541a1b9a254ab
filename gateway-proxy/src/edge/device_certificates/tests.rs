//! Renewing and storing the certificates of devices.

use std::cell::Cell;

use net::identity::{Role, SpiffeId};
use net::testing::{Authority, Validity};

use super::*;

const OFTEN: Duration = Duration::from_millis(1);

#[tokio::test]
async fn a_certificate_that_is_not_renewed_delays_no_other() {
    let refused = Cell::new(0_u32);
    let renewed = Cell::new(0_u32);
    let due = Cell::new(true);
    let unanswered = renew_when_due(OFTEN, || true, std::future::pending::<()>);
    let refuse = || {
        refused.set(refused.get() + 1);
        std::future::ready(())
    };
    let refused_again = renew_when_due(OFTEN, || true, refuse);
    // Due again after each check that finds it renewed.
    let renew = || {
        due.set(false);
        renewed.set(renewed.get() + 1);
        std::future::ready(())
    };
    let granted = renew_when_due(OFTEN, || due.replace(true), renew);
    let enough = async {
        while renewed.get() < 100 {
            tokio::time::sleep(OFTEN).await;
        }
    };
    tokio::select! {
        () = unanswered => {}
        () = refused_again => {}
        () = granted => {}
        enough = tokio::time::timeout(Duration::from_secs(10), enough) => enough.unwrap(),
    }
    assert!(refused.get() < renewed.get() / 2, "{}", refused.get());
}

/// A device with one core, and a certificate for it.
fn device_in(dir: &Path) -> (DeviceCertificate, Credentials, IssuedCertificate) {
    let device = "ct-1".parse().unwrap();
    let core = "core".parse().unwrap();
    let authority = Authority::new("ward.test");
    let cores = ExpectedPeer::of(authority.trust_domain(), &[Role::Gateway]);
    let mut store = DeviceCertificate::new(dir, &cores, &DeviceTable::default(), &device);
    let credentials = store.by_core.entry(core).or_default().clone();
    let request = store.dir.create_csr().unwrap();
    let id = SpiffeId::new(authority.trust_domain(), Role::Device, "ct-1").unwrap();
    let issued = IssuedCertificate {
        certificate: authority.issue_for_csr(&request, &id),
        ca: vec![authority.certificate()],
        not_after_ms: 0,
    };
    (store, credentials, issued)
}

#[tokio::test]
async fn a_certificate_is_renewed_although_the_wall_clock_is_behind() {
    let temporary = tempfile::tempdir().unwrap();
    let (store, credentials, issued) = device_in(temporary.path());
    store.install(&issued).await.unwrap();
    let CertificateInfo {
        not_before_ms: start_ms,
        not_after_ms: end_ms,
        ..
    } = store.facts().unwrap();
    let is_old = |wall_ms, passed, own_issued_ms| {
        let now = store.age().since + passed;
        store.is_old(wall_ms, now, own_issued_ms)
    };
    let lifetime = Duration::from_millis(end_ms - start_ms);
    assert!(!is_old(start_ms, lifetime / 3, end_ms));
    assert!(is_old(start_ms, lifetime / 2, start_ms));
    assert!(!is_old(start_ms - 100_000_000, Duration::ZERO, start_ms));

    store.age().origin = Origin::Stored;
    assert!(!is_old(start_ms, Duration::ZERO, start_ms));
    assert!(is_old(start_ms, Duration::ZERO, end_ms));
    assert!(is_old(start_ms - 1, Duration::ZERO, start_ms));

    let refuse = || {
        credentials
            .current()
            .unwrap()
            .is_expired
            .store(true, Ordering::Relaxed)
    };
    refuse();
    assert!(is_old(start_ms, Duration::ZERO, start_ms));
    store.install(&issued).await.unwrap();
    assert!(!store.is_expired_at_a_core());
    refuse();
    assert!(!is_old(start_ms, Duration::ZERO, start_ms));
    assert!(is_old(start_ms, CERTIFICATE_RETRY_MAX, start_ms));
}

#[tokio::test]
async fn a_certificate_that_cannot_be_stored_is_used_all_the_same() {
    let temporary = tempfile::tempdir().unwrap();
    let (store, credentials, issued) = device_in(temporary.path());
    let device = store.device.clone();
    let cores = store.cores.clone();
    // Nothing can be renamed to the name of a folder that is not empty.
    let file = store.dir.path().join("cert.pem");
    std::fs::create_dir_all(file.join("in-the-way")).unwrap();
    store.install(&issued).await.unwrap();
    assert!(!store.dir.has_certificate());
    let generation = credentials.current().unwrap().generation;
    assert!(store.is_valid());
    // Nor does a reload lose it: a new way has it, and the tunnels of the old one stay good.
    let before = DeviceCertificates(Arc::new(vec![store]));
    let table = DeviceTable::default();
    let mut after = DeviceCertificates::opening(temporary.path(), &cores, &table, &before);
    let [same, new] = ["core", "core-2"].map(|core| core.parse().unwrap());
    let [same, new] = [same, new].map(|core| after.credentials(&device, &core));
    assert!(after.open().are_all_certified());
    assert!(new.current().is_some());
    assert_eq!(same.current().unwrap().generation, generation);
}

// Mutation: without the dates, a device that has renewed before its gateway renews without end.
#[tokio::test]
async fn a_device_follows_the_authorities_of_a_newer_certificate_of_its_gateway() {
    let temporary = tempfile::tempdir().unwrap();
    let (store, _, issued) = device_in(temporary.path());
    store.install(&issued).await.unwrap();
    let next = Authority::new("ward.test");
    let gateway = |began_before| {
        let validity = Validity {
            began_before,
            ..Validity::DAY
        };
        next.identity_for(Role::Gateway, "edge", validity)
    };
    let newer = gateway(Duration::ZERO);
    let older = gateway(Duration::from_hours(2));
    assert!(store.has_former_authorities(&newer));
    assert!(!store.has_former_authorities(&older));
    assert!(!store.has_former_authorities(&newer.with_ca(issued.ca)));
}
