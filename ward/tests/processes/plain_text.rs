//! What the tool says about an order for plain text, and about its end.

use rustix::process::{Signal, kill_process};

use crate::gateways::echo;
use crate::harness::{Stack, free_address, refused, wait_for};
use crate::policies::entered;
use crate::routes::{json_of, run};
use crate::typing::assert_prints;

const END: &str = "device allow-plaintext mon-1 --end";

/// A cluster in which two operators have allowed `mon-1` plain text.
fn with_order() -> Stack {
    let route = format!("mon-1:tcp@{}={}", free_address(), echo());
    let stack = Stack::up(&["--nodes", "1", "--route", &route]);
    let bob = entered(&stack, "operator", "bob");

    let order = format!(
        "--data-dir {} device allow-plaintext mon-1 --for 4h --reason test",
        bob.display()
    );
    let request = || stack.ward(&order.split(' ').collect::<Vec<_>>());

    let refusal = String::from_utf8(request().stderr).unwrap();
    let (_, rest) = refusal.split_once("ward approve ").expect(&refusal);
    let id = rest.split(['`', ' ', '\n']).next().unwrap();
    assert_prints(run(&stack, &format!("approve {id} --yes")), &[]);

    assert_prints(request(), &["may go in plain text until"]);
    stack
}

#[test]
#[ignore = "ci: real processes"]
fn the_end_is_pending_until_the_edge_has_confirmed_it() {
    let stack = with_order();
    let edge = stack.pid("edge").unwrap();

    kill_process(edge, Signal::STOP).unwrap();
    let ended = json_of(&stack, END);
    let repeated = run(&stack, END);
    let awaited = run(&stack, &format!("{END} --wait=1"));
    let shown = run(&stack, "device show mon-1");
    kill_process(edge, Signal::CONT).unwrap();

    assert_eq!(ended["complete"], false);
    assert_eq!(ended["pending"], serde_json::json!(["edge"]));
    assert!(ended["may_continue_until"].is_string(), "{ended}");
    assert_prints(repeated, &["PENDING at edge"]);
    assert_prints(shown, &["PENDING at edge"]);
    assert_eq!(awaited.status.code(), Some(1));

    wait_for("the confirmation", || {
        let shown = assert_prints(run(&stack, "device show mon-1"), &[]);
        (!shown.contains("PENDING")).then_some(())
    });
    assert_eq!(refused(&run(&stack, END)), "INVALID_ARGUMENT");
}

#[test]
#[ignore = "ci: real processes"]
fn an_edge_shows_the_order_until_it_has_confirmed_the_end() {
    let stack = with_order();
    let config = stack.dir().join("edge/gateway.toml");
    let is_shown = || {
        let status = run(
            &stack,
            &format!("gateway status --config {}", config.display()),
        );
        assert_prints(status, &[]).contains("PLAIN TEXT is allowed for mon-1 until")
    };
    wait_for("the order", || is_shown().then_some(()));

    let ended = run(&stack, &format!("{END} --wait=60"));
    assert_prints(ended, &["go in plain text no longer"]);
    assert!(!is_shown());
}
