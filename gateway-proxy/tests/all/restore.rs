//! An edge gateway whose cluster is restored from a backup, with mock nodes. The core has no KMS,
//! so only the edge enforces orders.

use std::io::{self, ErrorKind};
use std::net::TcpStream;

use common::generation::Generation;
use gateway_proxy::admin::{self, AdminResponse, Request, Status};
use gateway_proxy::admission::{SavedState, SavedStateFile};
use kms_client::client::testing::{Call, MockNode, MockState};
use kms_client::model::ContainLevel;
use net::identity::IdentityDir;
use tokio::runtime::Runtime;

use crate::contain::receives_reset;
use crate::pair::{pass, until};
use crate::site::{Gateway, Site, get, start};
use crate::threads::send_images;
use crate::upgrade::Successor;

struct Clusters {
    former: MockNode,
    /// Its backup has mon-1 without any order.
    restored: MockNode,
    site: Site,
    _runtime: Runtime,
}

impl Clusters {
    /// The edge uses the former cluster, where mon-1 is at this level since epoch 7.
    fn new(level: ContainLevel) -> Self {
        let site = Site::new();
        let runtime = Runtime::new().unwrap();
        let node = |id, generation, order| {
            let state = MockState {
                generation: Generation::new(generation),
                devices: [("mon-1".to_owned(), order)].into(),
                ..MockState::default()
            };
            let identity = site.authority.identity("node", id);
            runtime.block_on(MockNode::start(&identity, state)).unwrap()
        };
        let clusters = Self {
            former: node("1", 1, (level, 7)),
            restored: node("101", 2, (ContainLevel::None, 0)),
            site,
            _runtime: runtime,
        };
        clusters.point("edge", &clusters.former);
        clusters
    }

    fn identity(&self, gateway: &str) -> IdentityDir {
        IdentityDir::new(self.site.dir.path().join(gateway).join("identity"))
    }

    fn point(&self, gateway: &str, node: &MockNode) {
        self.identity(gateway)
            .store_endpoints(&[node.endpoint()])
            .unwrap();
    }

    /// Loses the former cluster once the edge has its order.
    fn restore(&self) {
        receives(&self.former, &acknowledge(1, 7));
        self.former.state().is_down = true;
        self.point("edge", &self.restored);
    }

    fn order(&self, level: ContainLevel, epoch: u64) {
        self.restored
            .state()
            .devices
            .insert("mon-1".to_owned(), (level, epoch));
    }

    fn saved(&self) -> SavedState {
        SavedStateFile::new(&self.site.dir.path().join("edge")).load()
    }

    fn wait_saved_generation(&self) -> SavedState {
        until("the edge has saved the new table", || {
            Some(self.saved()).filter(|saved| saved.generation.number() == 2)
        })
    }

    fn undone(&self) -> String {
        gateway_proxy::undone::load(&self.site.dir.path().join("edge"))
            .unwrap()
            .concat()
    }

    fn has_lease(&self) -> bool {
        self.site.order::<Status>("edge", &Request::Status).lease_s > 0
    }

    fn flow(&self) -> (TcpStream, TcpStream) {
        let (mut device, mut server) = self.site.connect();
        pass(&mut device, &mut server, b"first");
        (device, server)
    }
}

fn acknowledge(generation: u32, epoch: u64) -> Call {
    let device = "mon-1".to_owned();
    Call::Acknowledge {
        generation,
        device,
        epoch,
    }
}

fn report(orders: usize, former: usize) -> Call {
    Call::ReportOrders {
        orders,
        former,
        last: true,
    }
}

fn count(node: &MockNode, call: &Call) -> usize {
    node.state().calls.iter().filter(|it| *it == call).count()
}

fn receives(node: &MockNode, call: &Call) {
    until(&format!("{call:?}"), || {
        (count(node, call) > 0).then_some(())
    });
}

/// Mutation: an order is dropped for its lower revision, and acknowledged all the same.
#[test]
#[ignore = "ci: real processes"]
fn a_flow_outlives_the_restore_and_is_cut_by_an_order_with_a_lower_revision() {
    let clusters = Clusters::new(ContainLevel::None);
    let gateways: [Gateway; 2] = clusters.site.start_both().into();
    let (mut device, mut server) = clusters.flow();
    let mut scanner = clusters.flow();
    clusters.restore();
    clusters.wait_saved_generation();
    until("it has a lease", || clusters.has_lease().then_some(()));
    pass(&mut device, &mut server, b"after");
    assert_eq!(clusters.undone(), "");
    assert_eq!(count(&clusters.restored, &report(0, 0)), 1);
    receives(&clusters.restored, &Call::Announce);
    let certified = Call::IssueCertificate {
        device: "mon-1".to_owned(),
    };
    receives(&clusters.restored, &certified);

    // The order also finds a flow that has moved to a thread for bulk, and is busy there.
    send_images(&gateways, &mut scanner);
    let (mut sender, mut receiver) = scanner;
    let transfer = [
        std::thread::spawn(move || io::copy(&mut io::repeat(7), &mut sender)),
        std::thread::spawn(move || io::copy(&mut receiver, &mut io::sink())),
    ];

    clusters.order(ContainLevel::Isolate, 1);
    receives(&clusters.restored, &acknowledge(2, 1));
    assert_eq!(
        clusters.saved().containments[0].1.level,
        ContainLevel::Isolate
    );
    receives_reset("device", &device);
    for end in transfer {
        until("the transfer is cut", || end.is_finished().then_some(()));
        let error = end.join().unwrap().unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }
    clusters.site.refused();
}

#[test]
#[ignore = "ci: real processes"]
fn a_release_that_the_restore_undid_is_named() {
    let clusters = Clusters::new(ContainLevel::None);
    let _edge = start(&clusters.site.config("edge"), &[]);
    clusters.order(ContainLevel::Isolate, 6);
    clusters.restore();
    clusters.wait_saved_generation();
    let undone = clusters.undone();
    assert!(
        undone.contains("mon-1 was not contained") && undone.contains("is at level isolate"),
        "{undone}"
    );
}

#[test]
#[ignore = "ci: real processes"]
fn until_the_report_succeeds_orders_hold_and_there_is_no_lease() {
    let clusters = Clusters::new(ContainLevel::Isolate);
    let [gateway, device] = ["gateway/lost#1", "device/moved#1"].map(|it| it.parse().unwrap());
    clusters.former.state().former = vec![device, Clone::clone(&gateway)];
    clusters.restored.state().refuses_reports = true;
    let _gateways = clusters.site.start_both();
    receives(&clusters.former, &acknowledge(1, 7));
    until("it has a lease", || clusters.has_lease().then_some(()));
    clusters.restore();
    until("the report is repeated", || {
        (count(&clusters.restored, &report(1, 1)) > 1).then_some(())
    });
    assert!(!clusters.has_lease());
    assert_eq!(count(&clusters.restored, &Call::ListDevices), 0);
    assert_eq!(clusters.saved().former.len(), 2);
    clusters.site.refused();

    clusters.restored.state().refuses_reports = false;
    receives(&clusters.restored, &acknowledge(2, 1));
    assert_eq!(clusters.saved().former, [gateway]);
    until("it has a lease", || clusters.has_lease().then_some(()));
    clusters.site.refused();
}

#[test]
#[ignore = "ci: real processes"]
fn a_restarted_gateway_reports_its_saved_orders_and_refuses_the_former_cluster() {
    let clusters = Clusters::new(ContainLevel::Isolate);
    let config = clusters.site.config("edge");
    let edge = start(&config, &[]);
    receives(&clusters.former, &acknowledge(1, 7));
    drop(edge);
    clusters.restore();
    let edge = start(&config, &[]);
    receives(&clusters.restored, &acknowledge(2, 1));
    assert_eq!(count(&clusters.restored, &report(1, 0)), 1);
    assert_eq!(count(&clusters.restored, &acknowledge(2, 7)), 0);
    drop(edge);

    // As if the identity folder were read-only.
    std::fs::remove_file(clusters.identity("edge").path().join("generation")).unwrap();
    clusters.point("edge", &clusters.former);
    *clusters.former.state() = MockState {
        devices: [("mon-1".to_owned(), (ContainLevel::None, 8))].into(),
        ..MockState::default()
    };
    let _edge = start(&config, &[]);
    until("it tries the former cluster again and again", || {
        (clusters.former.state().calls.len() > 10).then_some(())
    });
    assert!(
        clusters
            .former
            .state()
            .call_generations
            .iter()
            .all(|it| *it == Some(2))
    );
    until("it serves", || get(clusters.site.edge_ops, "/ready"));
    clusters.site.refused();
}

/// Mutation: the former process compares the epoch with that of the former generation.
#[test]
#[ignore = "ci: real processes"]
fn both_processes_of_an_upgrade_follow_a_restore() {
    let clusters = Clusters::new(ContainLevel::None);
    let _gateways = clusters.site.start_both();
    let (device, _server) = clusters.flow();
    receives(&clusters.former, &acknowledge(1, 7));
    let _successor = Successor::of(&clusters.site, "edge");
    let old = admin::predecessors(&clusters.site.dir.path().join("edge")).unwrap();
    let request = Request::EnforcesIn {
        generation: 2,
        device: "mon-1".to_owned(),
        epoch: 1,
    };
    let answer = admin::send_request::<bool>(&old[0], &request).unwrap();
    assert!(matches!(answer, AdminResponse::Done(false)), "{answer:?}");

    clusters.order(ContainLevel::Isolate, 1);
    clusters.restore();
    receives(&clusters.restored, &acknowledge(2, 1));
    receives_reset("device", &device);
}

#[test]
#[ignore = "ci: real processes"]
fn a_core_reports_an_archive_that_has_no_store() {
    let clusters = Clusters::new(ContainLevel::None);
    let site = &clusters.site;
    let dir = site.dir.path().join("archive");
    let more = format!("[archive]\nmode = \"on\"\ndir = \"{}\"\n", dir.display());
    site.serve_at(site.server.local_addr().unwrap(), &more);
    clusters.point("core", &clusters.former);
    let _core = start(&site.config("core"), &[]);
    receives(
        &clusters.former,
        &Call::RenewLease {
            generation: 1,
            archive_without_store: true,
        },
    );
}
