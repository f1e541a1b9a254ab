//! What a box decrypts for a reverse route reaches its device, or nobody.

use super::lab::{FOLLOW, Lab, OPERATOR, PLANTED, SERVER};

pub(super) fn only_the_device_gets_what_a_reverse_route_decrypts(lab: &mut Lab) {
    for (name, host) in [("target", "device"), ("neighbour", "near")] {
        let serve = format!("python3 \"$CABLE\" serve 2600 {name}.seen {TARGET}");
        lab.start(name, host, &serve);
    }
    lab.sh("device", &format!("ip address add {TARGET}/24 dev eth1"));

    for protocol in ["tcp", "udp"] {
        lab.ward(&format!(
            "route add mon-1 --reverse --service to-{protocol} --protocol {protocol} \
             --target {TARGET}:2600 --listen core-1={SERVER}:2600 --from {SERVER}"
        ));
        lab.until("server", &send(protocol), "10.1.0.9 said");
    }

    // As with a wrong netmask: the answers would go to the router, and back to the box.
    lab.sh("device", "ip route add 10.1.0.9 via 10.1.0.1");
    assert_unanswered(lab);
    lab.sh("device", "ip route del 10.1.0.9");

    lab.sh("device", &format!("ip address del {TARGET}/24 dev eth1"));
    lab.sh("near", &format!("ip address add {TARGET}/24 dev eth0"));
    lab.sh("box", &format!("ip neighbour flush to {TARGET}"));
    assert_unanswered(lab);

    lab.kill("target");
    lab.until(
        "box",
        "tc filter show dev eth0 egress | grep -c 'handle 0x58'",
        "2",
    );
    lab.kill("follow");
    lab.sh("box", "nft flush ruleset");
    assert_unanswered(lab);
    assert_eq!(lab.file("neighbour.seen"), "");

    // As to a former address of the box. The search of the uplink's capture would find it.
    lab.sh(
        "device",
        &format!(
            "ip route add 10.1.0.9 via 10.1.0.1
         python3 \"$CABLE\" push 2600 10.1.0.9 {PLANTED}
         ip route del 10.1.0.9"
        ),
    );
    lab.until(
        "server",
        &format!("{OPERATOR} route list --state failed"),
        "to-udp",
    );

    lab.start("follow", "box", FOLLOW);
    for protocol in ["tcp", "udp"] {
        lab.ward(&format!("route remove mon-1 --service to-{protocol}"));
    }
    lab.assert_served("tcp", SERVER, 1);
}

#[track_caller]
fn assert_unanswered(lab: &Lab) {
    let both = format!("{} & {} & wait", send("tcp"), send("udp"));
    let printed = lab.sh("server", &both);
    assert!(!printed.contains(" said "), "{printed}");
}

fn send(protocol: &str) -> String {
    format!("python3 \"$CABLE\" {protocol} {SERVER} 2600 {PLANTED} 1")
}

const TARGET: &str = "10.1.0.70";
