//! Routes of settings files that lead back to themselves, which no single process can know.

use std::io::{Read, Write};
use std::net::TcpStream;

use crate::pair::TIMEOUT;
use crate::site::{Site, get};

#[test]
#[ignore = "ci: real processes"]
fn a_loop_through_one_or_two_pairs_of_gateways_is_stopped() {
    for pairs in [1, 2] {
        let sites: Vec<_> = (0..pairs).map(|_| Site::new()).collect();
        for (site, next) in sites.iter().zip(sites.iter().cycle().skip(1)) {
            let settings = std::fs::read_to_string(site.config("core")).unwrap();
            let server = site.server.local_addr().unwrap().to_string();
            let settings = settings.replace(&server, &next.route.to_string());
            std::fs::write(site.config("core"), settings).unwrap();
        }
        let _gateways: Vec<_> = sites.iter().map(Site::start_both).collect();
        let mut device = TcpStream::connect(sites[0].route).unwrap();
        device.set_read_timeout(Some(TIMEOUT)).unwrap();
        device.write_all(b"message").unwrap();
        device.read(&mut [0]).unwrap_err();
        let pages = sites.iter().filter_map(|it| get(it.core_ops, "/metrics"));
        let pages: String = pages.collect();
        assert!(pages.contains("reason=\"ROUTE_LOOP\"} 1"), "{pages}");
        let opened = pages
            .lines()
            .find_map(|it| it.strip_prefix("ward_flows_opened_total "));
        assert!(opened.unwrap().parse::<u32>().unwrap() < 30, "{pages}");
    }
}
