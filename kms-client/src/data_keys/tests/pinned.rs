//! Pinned leases, in simulated time.

use super::*;
use crate::limits::PINNED_FETCHES_MAX;

/// A pinned lease for each device, and a cluster that answers at once.
struct Simulation {
    entries: Entries,
    devices: Vec<LeaseKey>,
    key_id: KeyId,
    now: Duration,
    failure: Option<Reason>,
}

impl Simulation {
    fn new(devices: usize) -> Self {
        let of_device = |number| {
            let key = KeySelector::device(&format!("mon-{number}"));
            LeaseKey::new(&key, &EncryptionContext::new())
        };
        let devices: Vec<_> = (0..devices).map(of_device).collect();

        let mut entries = Entries::default();
        for device in &devices {
            entries.pin(device.clone());
        }
        Self {
            entries,
            devices,
            key_id: KeyId::random(),
            now: Duration::ZERO,
            failure: None,
        }
    }

    /// Lets time pass, and returns the number of calls. It sweeps far less often than a cache.
    fn run(&mut self, minutes: u64) -> usize {
        let end = self.now + Duration::from_mins(minutes);
        let mut calls = 0;

        while self.now < end {
            self.now += Duration::from_secs(10);
            let due = self.entries.sweep(self.now);
            assert!(due.len() <= PINNED_FETCHES_MAX);

            calls += due.len();
            due.iter().for_each(|what| self.fetch(what));
        }
        calls
    }

    fn fetch(&mut self, what: &LeaseKey) {
        if let Some(reason) = self.failure {
            let error = Error::new(reason, "simulated");
            self.entries.fail(what, self.now, &error);
            return;
        }

        let key = DataKey {
            id: DataKeyId::random(),
            secret: SecretKey::generate(),
            wrapped: vec![],
            context: EncryptionContext::new(),
        };
        let lease = Lease::new(key, self.key_id, KeyVersion(1), WIDE, self.now);
        let attempt = self.entries.start_attempt(what);
        assert!(self.entries.install(what, self.now, attempt, lease));
    }

    /// How many devices could begin an object after so many minutes without a further fetch.
    fn served_after(&mut self, minutes: u64) -> usize {
        let then = self.now + Duration::from_mins(minutes);
        let is_served = |what: &&LeaseKey| self.entries.reserve(what, then, 1).is_some();
        self.devices.iter().filter(is_served).count()
    }

    /// An event for a caller that may not list keys.
    fn change_key(&mut self, state: KeyState) {
        let change = KeyChange {
            key_id: self.key_id,
            name: String::new(),
            state,
            primary_version: KeyVersion(1),
            epoch: 1,
        };
        self.entries.withdraw(&change, self.now);
    }

    fn is_denied(&self) -> bool {
        let refusal = self.entries.refusal(&self.devices[0].key);
        refusal.is_some_and(is_denial)
    }
}

#[test]
fn ten_thousand_quiet_devices_outlast_half_an_hour_without_the_cluster() {
    let mut simulation = Simulation::new(10_000);
    assert_eq!(simulation.run(10), 10_000);

    let mut calls = 0;
    for _ in 0..12 {
        calls += simulation.run(10);
        assert_eq!(simulation.served_after(30), 10_000);
    }
    assert_eq!(calls, 40_000, "two an hour for each");
    assert_eq!(simulation.served_after(60), 0, "leases still end");

    simulation.failure = Some(Reason::Unavailable);
    simulation.run(30);
    assert_eq!(simulation.served_after(0), 10_000);

    simulation.failure = None;
    assert_eq!(simulation.run(5), 10_000);
    assert_eq!(simulation.served_after(30), 10_000);
}

#[test]
fn leases_that_began_together_are_renewed_at_different_times_before_half_of_their_age() {
    let mut simulation = Simulation::new(500);
    assert_eq!(simulation.run(27), 500);

    let calls = [1, 1, 1].map(|minutes| simulation.run(minutes));

    assert!(!calls.contains(&0), "{calls:?}");
    assert_eq!(calls.iter().sum::<usize>(), 500);
}

#[test]
fn a_disabled_key_is_seldom_requested_and_stays_denied_until_it_is_enabled() {
    let mut simulation = Simulation::new(1);
    simulation.run(1);

    simulation.change_key(KeyState::Disabled);
    assert_eq!(simulation.served_after(0), 0);
    assert!(simulation.is_denied());

    simulation.failure = Some(Reason::KeyDisabled);
    assert_eq!(simulation.run(60), 2);
    simulation.failure = Some(Reason::Unavailable);
    simulation.run(60);
    assert!(simulation.is_denied());

    simulation.failure = Some(Reason::KeyDisabled);
    simulation.run(1);
    simulation.failure = None;
    simulation.change_key(KeyState::Enabled);
    assert!(!simulation.is_denied());
    assert_eq!(simulation.run(1), 1);
}

#[test]
fn a_denied_renewal_ends_a_lease_and_a_fault_does_not() {
    for (reason, is_denied) in [
        (Reason::Denied, true),
        (Reason::DeviceRevoked, true),
        (Reason::Unauthenticated, true),
        (Reason::Sealed, false),
        (Reason::Internal, false),
        (Reason::CertificateExpired, false),
    ] {
        let mut simulation = Simulation::new(1);
        simulation.run(1);

        simulation.failure = Some(reason);
        simulation.run(40);

        assert_eq!(simulation.is_denied(), is_denied, "{reason}");
        assert_eq!(simulation.served_after(0) == 0, is_denied, "{reason}");
    }
}

#[test]
fn all_are_replaced_after_a_resync_and_after_a_restore() {
    let mut simulation = Simulation::new(1_000);
    simulation.run(1);

    simulation.entries.mark_all_stale(simulation.now);
    assert_eq!(simulation.served_after(0), 1_000);
    assert_eq!(simulation.run(1), 1_000);

    simulation.entries.enter(Generation::new(2));
    assert_eq!(simulation.served_after(0), 0);
    assert_eq!(simulation.run(1), 1_000);
}

#[test]
fn a_lease_is_not_evicted_while_it_is_pinned_and_not_renewed_afterwards() {
    let mut simulation = Simulation::new(1);
    simulation.run(1);

    for number in 0..LEASES_MAX + 5 {
        let key = KeySelector::Name(number.to_string());
        let other = LeaseKey::new(&key, &EncryptionContext::new());
        simulation.entries.reserve(&other, simulation.now, 1);
    }
    assert_eq!(simulation.entries.pinned_leases(), 1);

    simulation.entries.unpin(&simulation.devices[0]);
    assert_eq!(simulation.run(60), 0);
    assert_eq!(simulation.entries.len(), 0);
}
