//! A box and its device, both with the real systemd-networkd and DHCP, while the wall socket's
//! cable is pulled and plugged in elsewhere.

use std::path::Path;

use super::lab::{FOLLOW, GATEWAY, Lab, SERVER};

#[test]
#[ignore = "ci: real processes"]
fn a_box_follows_its_bed_to_another_subnet() {
    if !Path::new(NETWORKD).exists() {
        return testkit::skip("systemd-networkd");
    }
    let Some(mut lab) = Lab::hospital() else {
        return;
    };

    set_up(&mut lab);
    the_bridge_has_the_uplinks_settings(&lab);
    the_device_does_not_see_a_short_loss(&lab);
    a_long_loss_needs_no_dhcp_server(&mut lab);
    both_get_new_leases_after_a_quick_move(&mut lab);
}

fn set_up(lab: &mut Lab) {
    lab.network.cable("theatre", &[("router", "10.6.0.1")]);
    lab.start("dnsmasq", "router", DNSMASQ);

    // A cable without a switch, so that the device sees the state of the box's port.
    let device = lab.sh("device", "ip link delete eth1; ip netns identify");
    let cable = format!("ip link add eth1 type veth peer name eth1 netns {device}");
    lab.sh("box", &format!("ip link delete eth1; {cable}{BEFORE}"));

    let enroll = lab.invite("box-1 --role edge --group bed-17")
        + " --role edge --out \"$BOX\" --system-root \"$ROOT\" --core core-1=10.3.0.7:7200";
    lab.sh("box", &format!("{enroll} --inline eth1 --yes"));

    lab.sh(
        "box",
        "ip address flush dev eth0; ip link set eth0 down mtu 1500",
    );
    lab.start("networkd", "box", &networkd("root/etc/systemd/network"));
    lab.start("device", "device", &networkd("device"));
    lab.until("box", "ip route", "default");
    lab.start("gateway", "box", GATEWAY);
    lab.start("follow", "box", FOLLOW);
    lab.until("device", "ip route", "default");

    lab.ward("service add lab --protocol tcp --upstream 10.3.0.7:2575");
    lab.ward("route add mon-1 --edge bed-17 --service lab --from 10.1.0.0/24 --from 10.6.0.0/24");
    lab.assert_served("tcp", SERVER, 1);
}

fn the_bridge_has_the_uplinks_settings(lab: &Lab) {
    for link in ["eth0", "eth1", "ward0"] {
        lab.until("box", &format!("ip link show {link}"), "mtu 9000");
    }
    for route in [STATIC_ROUTE, "10.8.0.0/24 dev ward0"] {
        lab.until("box", "ip route", route);
    }
}

fn the_device_does_not_see_a_short_loss(lab: &Lab) {
    let changes = || lab.sh("device", "cat /sys/class/net/eth1/carrier_changes");
    let before = changes();

    plug(lab, "lan-eth0");
    lab.until("box", "cat follow.log", "in the same subnet");

    lab.assert_served("tcp", SERVER, 1);
    assert_eq!(changes(), before);
}

fn a_long_loss_needs_no_dhcp_server(lab: &mut Lab) {
    lab.kill("dnsmasq");
    lab.sh("switches", "ip link set eth0-0 down");
    lab.until("device", "ip link show eth1", "NO-CARRIER");
    for host in ["box", "device"] {
        lab.until(host, "ip route | grep -q default || echo lost", "lost");
    }

    plug(lab, "lan-eth0");
    lab.until("device", "ip link show eth1", "LOWER_UP");
    lab.sh(
        "device",
        "ip address add 10.1.0.64/24 dev eth1; ip route add default via 10.1.0.1",
    );
    lab.assert_served("tcp", SERVER, 1);
    lab.until("box", "ip route", STATIC_ROUTE);
    lab.sh("device", "ip address delete 10.1.0.64/24 dev eth1");
}

fn both_get_new_leases_after_a_quick_move(lab: &mut Lab) {
    lab.start("dnsmasq", "router", DNSMASQ);
    for host in ["box", "device"] {
        lab.until(host, "ip route show metric 1024", "default via 10.1.0.1");
    }

    plug(lab, "lan-theatre");
    for host in ["box", "device"] {
        lab.until(host, "ip route get 10.3.0.7", "via 10.6.0.1");
        lab.until(host, "ip route | grep -F 10.1.0. || echo none", "none");
    }
    lab.assert_served("tcp", SERVER, 1);
}

fn plug(lab: &Lab, switch: &str) {
    let commands = format!("ip link set eth0-0 down master {switch}; ip link set eth0-0 up");
    lab.sh("switches", &commands);
}

/// `ip netns exec` makes these mounts private. With /sys read-only, it does not wait for udev.
fn networkd(folder: &str) -> String {
    format!(
        "sh -ec 'mount -o remount,bind,ro /sys; mount -t tmpfs -o mode=755 run /run
         mkdir -m 755 /run/systemd; mount --bind {folder} /etc/systemd/network
         SYSTEMD_LOG_TARGET=console exec {NETWORKD}'"
    )
}

const NETWORKD: &str = "/lib/systemd/systemd-networkd";
const DNSMASQ: &str = "dnsmasq --no-daemon --conf-file=/dev/null --port=0 --no-ping --leasefile-ro \
    --dhcp-range=10.1.0.100,10.1.0.200 --dhcp-range=10.6.0.100,10.6.0.200";
const STATIC_ROUTE: &str = "10.3.0.0/24 via 10.1.0.1 dev ward0";
/// The host as dhclient and an administrator have left it, and the device's settings.
const BEFORE: &str = r"ip link set eth0 mtu 9000
ip address change 10.1.0.9/24 dev eth0 valid_lft 900 preferred_lft 900
ip route add 10.3.0.0/24 via 10.1.0.1; ip route add 10.8.0.0/24 dev eth0
umask 022; mkdir device
printf '[Match]\nName=eth1\n[Network]\nDHCP=ipv4\n[DHCPv4]\nClientIdentifier=mac\n' \
    > device/eth1.network";
