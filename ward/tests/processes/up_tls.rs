//! The profiles `tls` of `ward up`, for devices and for servers.

use std::path::Path;
use std::process::Command;

use crate::archive::joined;
use crate::harness::{Stack, free_address, skip, succeeded, wait_for};
use crate::replay::is_installed;
use crate::routes::json_of;
use crate::test_message::{Receiver, test_message};
use crate::typing::{assert_prints, assert_refused};

/// Makes `ca`, and from it `edge` and `device`, each as .pem and .key, and `edge` in other formats.
fn make_certificates(dir: &Path) {
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    let issued = "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE \
                  -addext subjectAltName=IP:127.0.0.1";

    for line in [
        format!("{request} -subj /CN=ca -keyout ca.key -out ca.pem"),
        format!("{request} -subj /CN=edge -keyout edge.key -out edge.pem {issued}"),
        format!("{request} -subj /CN=device -keyout device.key -out device.pem {issued}"),
        "pkcs12 -export -in edge.pem -inkey edge.key -passout pass:x -out edge.pfx".to_owned(),
        "x509 -in edge.pem -outform der -out edge.der".to_owned(),
    ] {
        let mut openssl = Command::new("openssl");
        openssl.args(line.split_whitespace()).current_dir(dir);
        succeeded(&[&line], openssl.output().unwrap());
    }
}

/// Plans `ward up`; `@` in the options stands for the folder.
fn plan(dir: &Path, options: &str) -> Stack {
    let options = options.replace('@', &format!("{}/", dir.display()));
    let arguments = ["--nodes", "1", "--collector", "off"].into_iter();
    Stack::new(&Vec::from_iter(arguments.chain(options.split_whitespace())))
}

#[test]
#[ignore = "ci: needs another program"]
fn files_that_cannot_be_used_are_refused_before_anything_is_made() {
    if !is_installed("openssl", "version") {
        return skip("TLS under `ward up` (install openssl)");
    }
    let dir = tempfile::tempdir().unwrap();
    make_certificates(dir.path());

    for (options, expected) in [
        ("--tls-cert @edge.pem --tls-key @ca.key", "is not the key"),
        ("--tls-cert @edge.pfx --tls-key @edge.pfx", "openssl pkcs12"),
        ("--server-ca @edge.der", "openssl x509 -inform der"),
        ("--server-ca @missing.pem", "--server-ca: cannot read"),
    ] {
        let stack = plan(dir.path(), options);
        let (status, messages) = stack.refused();
        assert!(
            !status.success() && messages.contains(expected),
            "{messages}"
        );
        assert!(!stack.dir().exists());
    }
}

#[test]
#[ignore = "ci: real processes"]
fn tls_ends_at_the_edge_and_begins_at_the_core_also_after_a_start_without_the_options() {
    if !is_installed("openssl", "version") {
        return skip("TLS under `ward up` (install openssl)");
    }
    let dir = tempfile::tempdir().unwrap();
    make_certificates(dir.path());
    let own = "--tls-cert @edge.pem --tls-key @edge.key";

    // The TLS server is the edge of a second stack, which requires no certificate.
    let receiver = Receiver::start();
    let [listen, server] = [(); 2].map(|()| free_address());
    let mut far = plan(dir.path(), own);
    let mut near = plan(
        dir.path(),
        &format!("{own} --tls-client-ca @ca.pem --server-ca @ca.pem"),
    );
    for (stack, listen, upstream) in [
        (&mut far, server, receiver.address.to_string()),
        (&mut near, listen, format!("{server} --profile tls")),
    ] {
        stack.start();
        let route = format!("--service lab --listen {listen} --from 127.0.0.1 --profile tls");
        json_of(
            stack,
            &format!("service add lab --protocol hl7 --upstream {upstream} --wait=60"),
        );
        json_of(stack, &format!("route add mon-1 {route} --wait=60"));
    }

    let send = |options: &str| {
        let options = options.replace('@', &format!("{}/", dir.path().display()));
        test_message(&format!("send {listen} --timeout 60{options}"))
    };
    let as_device = " --ca @ca.pem --cert @device.pem --key @device.key";
    assert_prints(send(as_device), &["over TLS", "answer: AA"]);
    assert_refused(&send(" --ca @ca.pem"), "UNAVAILABLE", "--cert");
    assert!(!send("").status.success());
    wait_for("the decrypted message in the archive", || {
        let archived = joined(&near, "mon-1", "to-service");
        String::from_utf8_lossy(&archived)
            .contains("TEST^PATIENT")
            .then_some(())
    });
    near.stop();

    let restart = |options: &str| {
        let again = plan(dir.path(), options);
        std::os::unix::fs::symlink(near.dir(), again.dir()).unwrap();
        again
    };
    let (status, messages) = restart(own).refused();
    assert!(!status.success() && messages.contains("--tls-client-ca again"));

    let mut again = restart("");
    again.start();
    let messages = again.messages();
    assert!(messages.contains("TLS for devices") && messages.contains("TLS to servers"));
    assert_prints(send(as_device), &["answer: AA"]);
    again.stop();

    // As an authority, the server's own certificate would not verify it.
    let mut pinning = restart("--server-cert @edge.pem");
    pinning.start();
    assert_prints(send(as_device), &["answer: AA"]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_given_route_without_tls_and_a_certificate_of_the_future_are_warned_of() {
    let dir = tempfile::tempdir().unwrap();
    let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    params.not_before = rcgen::date_time_ymd(4000, 1, 1);
    let key = rcgen::KeyPair::generate().unwrap();
    let pair = params.self_signed(&key).unwrap().pem() + &key.serialize_pem();
    std::fs::write(dir.path().join("own.pem"), pair).unwrap();

    let [plain, passed, server] = [(); 3].map(|()| free_address());
    let routes = format!("--route a:hl7@{plain}={server} --route b:tls@{passed}={server}");
    let own = dir.path().join("own.pem").display().to_string();
    let options = format!("--nodes 1 --collector off --tls-cert {own} --tls-key {own} {routes}");
    let mut stack = Stack::new(&Vec::from_iter(options.split(' ')));
    stack.start();

    let messages = stack.messages();
    let warning = format!("--route a:hl7@{plain}={server} uses no TLS");
    assert!(messages.contains(&warning), "{messages}");
    assert_eq!(messages.matches("uses no TLS").count(), 1, "{messages}");
    assert!(messages.contains("is not valid before"), "{messages}");

    let config = stack.dir().join("edge/gateway.toml").display().to_string();
    let checked = stack.ward(&["gateway", "--check", "--config", &config]);
    let printed = String::from_utf8([checked.stdout, checked.stderr].concat()).unwrap();
    assert!(printed.contains("is not valid before"), "{printed}");
}
