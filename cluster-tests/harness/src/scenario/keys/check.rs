//! Whether every node has every key, and opens what was sealed under some.

use std::time::Duration;

use common::reason::Reason;
use envelope::context::EncryptionContext;
use kms_client::Client;

use crate::cluster::keys::{LAST, PREFIX, Sample, retry};
use crate::process::tool::reason;
use crate::process::wait;
use crate::stack::Stack;

/// Waits until all nodes vote and the last key is known to each; their member ids.
///
/// # Panics
/// When that takes longer than `timeout`.
pub(super) fn wait_complete(stack: &Stack, timeout: Duration) -> Vec<u64> {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let complete = wait::within(timeout, || {
        let nodes = voters(stack)?;
        let known = |node: &u64| {
            // The client has tasks on the runtime.
            let _inside = runtime.enter();
            let client = client(stack, *node);
            match runtime.block_on(client.describe_key(LAST)) {
                Ok(_) => true,
                Err(error) if error.reason() == Reason::KeyNotFound => false,
                Err(error) if error.reason().may_pass() => false,
                Err(error) => panic!("node {node}: {error}"),
            }
        };
        nodes.iter().all(known).then_some(nodes)
    });
    complete.unwrap_or_else(|| {
        panic!(
            "timed out after {} s: nodes with all keys",
            timeout.as_secs()
        )
    })
}

/// Returns how many keys each node lists, and of how many ciphertexts how many were decrypted, over
/// all nodes.
pub(super) fn count_and_decrypt(
    stack: &Stack,
    nodes: &[u64],
    samples: &[Sample],
) -> (Vec<usize>, (usize, usize)) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let mut counted = Vec::new();
        let mut opened = 0;
        for node in nodes {
            let client = client(stack, *node);
            let listed = retry("a list", || client.list_keys(PREFIX)).await;
            counted.push(listed.len());
            let context = EncryptionContext::new();
            for Sample { name, blob } in samples {
                let opening = retry(name, || client.decrypt(blob, &context));
                let plain = opening.await.plaintext;
                opened += usize::from(plain.expose() == name.as_bytes());
            }
        }
        (counted, (samples.len() * nodes.len(), opened))
    })
}

fn client(stack: &Stack, node: u64) -> Client {
    let client = Client::builder().dir(stack.dir()).only_node(node);
    client.open().expect("the operator's identity")
}

/// The member ids, once there are three and all of them vote.
fn voters(stack: &Stack) -> Option<Vec<u64>> {
    let output = stack.ward(&["cluster", "status", "--output", "json"]);
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(reason(&output).is_some_and(Reason::may_pass), "{errors}");
        return None;
    }
    let status: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    let nodes = status["nodes"].as_array()?;
    let votes = |node: &serde_json::Value| {
        ["leader", "follower"].contains(&node["role"].as_str().unwrap_or_default())
            && node["id"].is_u64()
    };
    let ids = nodes
        .iter()
        .filter(|node| votes(node))
        .filter_map(|it| it["node_id"].as_u64());
    let ids: Vec<u64> = ids.collect();
    (ids.len() == 3 && nodes.len() == 3).then_some(ids)
}
