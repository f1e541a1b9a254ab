//! A link between the gateways drops large frames, and nothing reports that.

use super::{Family, Lab};

#[test]
#[ignore = "ci: real processes"]
fn tunnels_pass_a_narrow_link_without_icmp() {
    for family in [Family::V4, Family::V6] {
        let Some(mut lab) = Lab::new(family) else {
            return;
        };
        lab.configure();
        lab.serve();

        for id in ["core", "edge"] {
            // Otherwise a virtual cable passes many segments as one frame of any size.
            lab.sh(id, "ip link set backbone gso_max_segs 1");
            lab.sh(id, &lab.rules(id, &[]));
        }
        lab.sh("switches", "ip link set backbone-0 mtu 1280");
        lab.start("core");
        lab.start("edge");

        lab.assert_answered_with("mon-1", 2, &"long".repeat(5_000));
    }
}
