//! Calls every RPC of the contract as every kind of caller, with keys in every state, and compares
//! the answers of a real node with `expected.txt`, which was written without the policies.
//!
//! `callers` makes the callers, `keys` the keys, `requests` the requests, and `table` reads the
//! expected answers. An RPC without a row fails the test, and so does an action without a row.

mod callers;
mod documents;
mod keys;
mod kmip;
mod logins;
mod recovery;
mod requests;
mod routes;
mod secrets;
mod table;
mod wire;

use std::collections::BTreeSet;
use std::sync::Arc;

use common::signature::KeyType;
use kms_client::Client;
use kms_client::model::NewDevice;
use kms_server::policy::Action;

pub(crate) use self::callers::ClustersOwn;
use self::callers::{Credential, Holder, Who};
use self::keys::{KeyState, Made, Scope, Target};
use self::table::Row;
use crate::harness::Cluster;

/// A row with the keys that it is checked with; none if it uses no key.
struct Case {
    row: Row,
    keys: Vec<Option<Arc<Made>>>,
}

#[test]
fn every_rpc_and_every_action_has_a_row() {
    let rows = Row::all();
    let cases: BTreeSet<_> = rows.iter().map(|row| row.path).collect();
    let contract: BTreeSet<_> = ward_proto::RPCS.iter().copied().collect();
    let missing: Vec<_> = contract.difference(&cases).collect();
    assert!(
        missing.is_empty(),
        "give them a row in expected.txt: {missing:?}"
    );
    let obsolete: Vec<_> = cases.difference(&contract).collect();
    assert!(obsolete.is_empty(), "no RPC of the contract: {obsolete:?}");
    let is_covered = |action: &Action| rows.iter().any(|row| row.actions.contains(action));
    let never: Vec<_> = Action::ALL
        .iter()
        .copied()
        .filter(|action| !is_covered(action))
        .collect();
    assert!(never.is_empty(), "no row asks for these actions: {never:?}");
}

// Mutation: without the condition of `ward:app-uses-own-keys`, or without the look at the caller's
// state, dozens of cells are unexpected.
#[tokio::test(flavor = "multi_thread")]
async fn every_caller_gets_the_documented_answers() {
    let cluster = Cluster::of_one().await;
    let holders = callers::all(&cluster).await;
    let spare = NewDevice {
        id: "mon-spare".into(),
        ..NewDevice::default()
    };
    cluster.operator().enroll_device(&spare).await.unwrap();
    let cases = Arc::new(cases(&cluster).await);
    let good =
        |holder: &Holder| holder.who == Who::Operator && holder.credential == Credential::Good;
    let (operator, others): (Vec<_>, Vec<_>) = holders.into_iter().partition(good);
    let mut tried = Tried::default();
    let began = sys::clock::monotonic();
    // What the operator changes is changed in order, and when all others have been refused it.
    for (round, lanes) in [(others, 8), (operator, 1)] {
        let tasks = round.into_iter().map(Arc::new).flat_map(|holder| {
            let cases = &cases;
            (0..lanes).map(move |lane| {
                let cases = Arc::clone(cases);
                let holder = Arc::clone(&holder);
                sys::task::spawn("holder", check_all(cases, holder, (lane, lanes)))
            })
        });
        for task in tasks.collect::<Vec<_>>() {
            tried.add(task.await.unwrap());
        }
    }
    let size = format!(
        "{} RPCs, {} rows, {} cells, {} unexpected",
        ward_proto::RPCS.len(),
        cases.len(),
        tried.cells,
        tried.unexpected.len()
    );
    println!("{size}, {:?}", sys::clock::monotonic() - began);
    assert!(
        tried.unexpected.is_empty(),
        "{size}:\n{}",
        tried.unexpected.join("\n")
    );
    cluster.stop().await;
}

#[derive(Default)]
struct Tried {
    cells: usize,
    unexpected: Vec<String>,
}

impl Tried {
    fn add(&mut self, more: Self) {
        self.cells += more.cells;
        self.unexpected.extend(more.unexpected);
    }
}

/// Gives each row its keys: those that are only used are shared, those that are changed are not.
async fn cases(cluster: &Cluster) -> Vec<Case> {
    let operator = cluster.operator();
    let mut cases = Vec::new();
    let mut used = Vec::new();
    for row in Row::all() {
        let mut keys = Vec::new();
        for target in targets(&row) {
            let key_type = requests::key_type(row.path);
            let shared = used
                .iter()
                .find(|key: &&Arc<Made>| key.fits(target, key_type));
            if let Some(shared) = shared.filter(|_| !requests::changes_its_key(row.path)) {
                keys.push(Some(Arc::clone(shared)));
                continue;
            }
            let purpose = requests::method(row.path);
            let key = Arc::new(Made::new(&operator, target, key_type, purpose).await);
            if requests::changes_its_key(row.path) {
                prepare_change(&operator, &row, &key).await;
            } else {
                used.push(Arc::clone(&key));
            }
            keys.push(Some(key));
        }
        if keys.is_empty() {
            keys.push(None);
        }
        cases.push(Case { row, keys });
    }
    cases
}

/// An alias that shall be deleted has to be there.
async fn prepare_change(operator: &Client, row: &Row, key: &Made) {
    if requests::method(row.path) == "DeleteAlias" && key.target.state != KeyState::NotThere {
        let alias = requests::alias(row.path, key.target);
        operator
            .create_alias(&alias, key.name.as_str())
            .await
            .unwrap();
    }
}

/// An application's own keys, and others' where one may be permitted and the other not.
fn targets(row: &Row) -> Vec<Target> {
    let scopes: &[Scope] = match requests::key_type(row.path) {
        _ if !row.touches_a_key() => &[],
        _ if requests::changes_its_key(row.path) => &[Scope::Own],
        KeyType::Aes256Gcm => &Scope::ALL,
        KeyType::HmacSha256 | KeyType::Ed25519 | KeyType::EcdsaP256 => &[Scope::Own, Scope::Other],
    };
    let of = |scope: Scope| KeyState::ALL.map(|state| Target { scope, state });
    scopes.iter().copied().flat_map(of).collect()
}

/// Checks the cells of one of several lanes.
async fn check_all(
    cases: Arc<Vec<Case>>,
    holder: Arc<Holder>,
    (lane, lanes): (usize, usize),
) -> Tried {
    let mut tried = Tried::default();
    let mut cell = 0;
    for Case { row, keys } in cases.iter() {
        // A caller whose connection is refused sends no request, so one key is enough.
        let keys = if holder.is_let_in() {
            &keys[..]
        } else {
            &keys[..1]
        };
        for key in keys {
            cell += 1;
            if cell % lanes == lane {
                tried.cells += 1;
                tried
                    .unexpected
                    .extend(check(row, &holder, key.as_deref()).await);
            }
        }
    }
    tried
}

/// Checks one cell; returns what was unexpected.
async fn check(row: &Row, holder: &Holder, key: Option<&Made>) -> Option<String> {
    let target = key.map(|key| key.target);
    let expected = row.expected(holder, target);
    let request = requests::request(row, holder, key);
    let answer = wire::call(holder.channel(row.path), row.path, request).await;
    let who = holder.who;
    let credential = holder.credential;
    (answer != expected).then(|| {
        format!(
            "{} {} as {who:?} {credential:?} on {target:?}: {answer}, not {expected}",
            row.path, row.variant
        )
    })
}
