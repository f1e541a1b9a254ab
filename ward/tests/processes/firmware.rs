//! Firmware with signatures of openssl and cosign, two operators, and nginx behind a route.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};

use crate::harness::{Stack, WAIT_MAX, free_address, wait_for};
use crate::policies::entered_with;

const SIGN: &str = r#"
head -c 600000 /dev/urandom >new.bin; echo old >old.bin; echo twin >twin.bin; : >empty.bin
head -c 599999 new.bin >cut.bin
{ cat cut.bin; tail -c 1 new.bin | tr '\0-\377' '\1-\377\0'; } >changed.bin
key() { n=$1; shift
    openssl req -x509 -nodes -subj /CN=$n -keyout $n.key -out $n.crt -newkey "$@"; }
for n in p256 borg unknown; do key $n ec -pkeyopt ec_paramgen_curve:P-256; done
key p384 ec -pkeyopt ec_paramgen_curve:P-384; key rsa rsa:2048; key weak rsa:1024
openssl pkey -in p384.key -pubout -outform DER -out p384.der
openssl pkey -in rsa.key -pubout -out rsa.pub
openssl pkey -in p256.key -outform DER -out private.der
cat p256.crt borg.crt >chain.pem; sha256sum old.bin new.bin >SHA256SUMS
cms() { o=$1 n=$2; shift 2; openssl cms -sign -binary -signer $n.crt -inkey $n.key -out $o "$@"; }
cms der.sig p256 -in new.bin -outform DER
cms pem.sig rsa -in new.bin -outform PEM -md sha384
cms noattr.sig p384 -in new.bin -outform DER -noattr -nocerts
cms sums.sig p384 -in SHA256SUMS -outform DER -md sha384
cms sha1.sig rsa -in new.bin -outform DER -md sha1
cms attached.sig p256 -in old.bin -outform DER -stream -nodetach
cms borg.sig borg -in new.bin -outform DER
cms unknown.sig unknown -in new.bin -outform DER
cms twin.sig p256 -in twin.bin -outform DER
cms smime.sig p256 -in old.bin; cms long-smime.sig p256 -in new.bin
openssl cms -sign -signer p256.crt -inkey p256.key -in old.bin -outform DER -out text.sig
pss=rsa_padding_mode:pss salt=rsa_pss_saltlen
cms pss.sig rsa -in new.bin -outform DER -keyopt $pss -keyopt $salt:digest
cms salt.sig rsa -in new.bin -outform DER -keyopt $pss -keyopt $salt:max
openssl dgst -sha256 -sign rsa.key -sigopt $pss -sigopt $salt:digest -out bare-pss.sig new.bin
openssl dgst -sha256 -sign rsa.key -sigopt $pss -sigopt $salt:max -out bare-salt.sig new.bin
head -c 300 der.sig >cut.sig
openssl dgst -sha256 -sign rsa.key -out bare.sig new.bin
openssl dgst -sha384 -sign p256.key new.bin | base64 >base64.sig
openssl dgst -sha1 -sign rsa.key -out bare-sha1.sig new.bin
printf '\061\015\060\013\006\011\052\206\110\206\367\015\001\011\004' >attributes.bin
openssl dgst -sha256 -sign p256.key -out attributes.sig attributes.bin
openssl dgst -sha256 -sign p256.key -out bare-sums.sig SHA256SUMS
key ed ed25519; openssl pkeyutl -sign -rawin -inkey ed.key -in new.bin -out ed.sig
cms sha512.sig rsa -in new.bin -outform DER -md sha512
{ printf '\377\376'; sha512sum old.bin new.bin | iconv -t UTF-16LE; } >SHA512SUMS
openssl dgst -sha512 -sign rsa.key -out utf16.sig SHA512SUMS
mkdir mixed; cp new.bin mixed/old.bin; cp new.bin mixed/renamed.bin
key root rsa:2048; openssl pkey -in root.key -pubout -out root.pub; cp root.crt root.chain
issue() { echo "$3" >$1.ext
    openssl req -nodes -subj /CN=$1 -keyout $1.key -newkey ec -pkeyopt ec_paramgen_curve:P-256 |
        openssl x509 -req -CA $2.crt -CAkey $2.key -CAcreateserial -extfile $1.ext -out $1.crt
    cat $1.crt $2.chain >$1.chain; cms $1.sig $1 -in new.bin -outform DER -certfile $2.chain; }
code=extendedKeyUsage=codeSigning ca=basicConstraints=critical,CA:TRUE
issue plain root ''; issue sub root $ca,pathlen:0; issue release sub $code
issue server root extendedKeyUsage=serverAuth; issue cipher root keyUsage=keyAgreement
issue critical root 1.2.3.4=critical,ASN1:NULL; issue below-plain plain $code
issue deep sub $ca; issue too-deep deep $code
cms no-sub.sig release -in new.bin -outform DER
cms foreign.sig unknown -in new.bin -outform DER -certfile release.chain
"#;

const COSIGN: &str = "export COSIGN_PASSWORD=; cosign generate-key-pair
cosign sign-blob --yes --key cosign.key --use-signing-config=false --tlog-upload=false \
    --new-bundle-format=false --output-signature cosign.sig --bundle cosign.bundle new.bin";

/// A stack with a pump, and a folder with the files of `SIGN`.
struct Site {
    stack: Stack,
    files: tempfile::TempDir,
}

impl Site {
    fn new() -> Option<Self> {
        if !is_installed("openssl") {
            return None;
        }
        let site = Self {
            stack: Stack::up(&["--nodes", "1"]),
            files: tempfile::tempdir().unwrap(),
        };
        site.shell(SIGN);
        site.ok(
            "device add pump-7 --vendor Acme --model P3 --software-version 4.1",
            "",
        );
        Some(site)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }

    fn shell(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(self.files.path());
        let output = shell.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// In `command`, `~` stands for a blank within an argument.
    fn ward(&self, command: &str) -> Output {
        let arguments: Vec<_> = command.split(' ').map(|it| it.replace('~', " ")).collect();
        let mut verb = self.stack.verb(&[]);
        verb.args(arguments)
            .current_dir(self.files.path())
            .output()
            .unwrap()
    }

    #[track_caller]
    fn expect(&self, code: i32, command: &str, part: &str) -> String {
        let output = self.ward(command);
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let is_expected = output.status.code() == Some(code) && printed.contains(part);
        assert!(
            is_expected,
            "{command}: expected {code} and {part:?} in {printed}"
        );
        printed
    }

    #[track_caller]
    fn ok(&self, command: &str, part: &str) -> String {
        self.expect(0, command, part)
    }

    #[track_caller]
    fn refused(&self, command: &str, part: &str) -> String {
        self.expect(1, command, part)
    }
}

/// A process that ends with the test.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn is_installed(program: &str) -> bool {
    let is_found = Command::new(program).arg("-h").output().is_ok();
    if !is_found {
        testkit::skip(&format!("firmware with {program}"));
    }
    is_found
}

fn add(file: &str, signature: &str) -> String {
    format!("firmware add {file} --model Acme~P3 --version 4.2 --signature {signature}")
}

#[test]
#[ignore = "ci: real processes"]
fn only_a_file_that_the_vendor_has_signed_reaches_a_device() {
    let Some(site) = Site::new() else { return };
    for key in [
        "Acme p256.crt",
        "Acme p384.der",
        "Acme rsa.pub",
        "Acme ed.crt",
        "Borg borg.crt",
    ] {
        site.ok(
            &format!("firmware trust {key}"),
            "without a second operator",
        );
    }
    bad_input_is_refused(&site);
    a_ca_verifies_its_signers_of_code(&site);
    every_format_is_verified(&site);
    models_and_versions_are_compared(&site);
    if is_installed("nginx") {
        nginx_serves_what_was_copied(&site);
    }
    a_finding_follows_the_approvals(&site);
    a_wrong_model_is_named_and_replaced(&site);
    an_image_that_a_feed_lists_is_refused(&site);
}

fn an_image_that_a_feed_lists_is_refused(site: &Site) {
    let sha256 = site.shell("sha256sum new.bin");
    let pattern = format!("[file:hashes.'SHA-256' = '{sha256:.64}']");
    let indicator = serde_json::json!({"type": "indicator", "name": "trojan", "pattern": pattern});
    std::fs::write(site.path("isac.json"), indicator.to_string()).unwrap();
    site.ok("advisory add isac.json", "");

    site.refused("firmware check new.bin --device pump-7", "(trojan)");
    site.refused(
        "firmware check new.bin --device pump-7 --without-feeds urgent",
        "(trojan)",
    );
    site.ok("firmware list", "(trojan)");
    site.ok("firmware check twin.bin --device vent-1", "approved for");
}

fn bad_input_is_refused(site: &Site) {
    for (file, why) in [
        ("p256.key", "private key"),
        ("private.der", "private key"),
        ("chain.pem", "several keys"),
        ("weak.crt", "2048"),
        ("old.bin", "no public key"),
    ] {
        site.refused(&format!("firmware trust Acme {file}"), why);
    }
    for (file, signature, why) in [
        ("empty.bin", "der.sig", "is empty"),
        ("cut.bin", "der.sig", "truncated"),
        ("new.bin", "empty.bin", "is empty"),
        ("new.bin", "cut.sig", "truncated"),
        ("new.bin", "sha1.sig", "uses SHA-1"),
        ("new.bin", "bare-sha1.sig", "SHA-1"),
        ("old.bin", "attached.sig", "detached"),
        ("attributes.bin", "attributes.sig", "part of a CMS"),
        ("new.bin", "borg.sig", "signed by Borg"),
        ("new.bin", "unknown.sig", "no trusted key"),
        ("old.bin", "text.sig", "lacked -binary"),
        ("old.bin", "smime.sig", "-outform DER"),
        ("new.bin", "long-smime.sig", "-outform DER"),
    ] {
        site.refused(&add(file, signature), why);
    }
    let printed = site.refused(&add("new.bin", "unknown.sig"), "its CA is enough only");
    assert!(!printed.contains("changed"), "{printed}");
    for file in ["mixed/old.bin", "mixed/renamed.bin"] {
        site.refused(
            &add(file, "sums.sig --checksums SHA256SUMS"),
            "for \"new.bin\"",
        );
    }
    site.ok("firmware list", "no image is approved");
}

fn a_ca_verifies_its_signers_of_code(site: &Site) {
    let signed_by = |name: &str| add("new.bin", &format!("{name}.sig"));
    site.ok("firmware trust Acme root.pub", "");
    site.refused(&signed_by("plain"), "no trusted key");

    site.ok("firmware trust Acme root.crt", "it is a CA");
    for name in [
        "server",
        "cipher",
        "critical",
        "below-plain",
        "too-deep",
        "no-sub",
        "foreign",
    ] {
        site.refused(&signed_by(name), "no trusted key");
    }
    for name in ["plain", "release"] {
        site.ok(&signed_by(name), "signed by Acme");
        site.ok("firmware check new.bin --device pump-7", "approved for");
    }
}

fn every_format_is_verified(site: &Site) {
    let mut signatures = vec![
        "pem.sig",
        "noattr.sig",
        "bare.sig",
        "pss.sig",
        "bare-pss.sig",
        "salt.sig",
        "bare-salt.sig",
        "sha512.sig",
        "ed.sig",
        "utf16.sig --checksums SHA512SUMS",
        "base64.sig",
        "sums.sig --checksums SHA256SUMS",
        "bare-sums.sig --checksums SHA256SUMS",
    ];
    if is_installed("cosign") {
        site.shell(COSIGN);
        site.ok("firmware trust Acme cosign.pub", "");
        signatures.extend(["cosign.sig", "cosign.bundle"]);
    }
    for signature in signatures.into_iter().chain(["der.sig"]) {
        site.refused(&add("changed.bin", signature), "VERIFY_FAILED");
        site.ok(&add("new.bin", signature), "signed by Acme");
        site.ok("firmware check new.bin --device pump-7", "(4.1 → 4.2)");
    }
    site.ok(&add("new.bin", "der.sig"), "was stored already");
}

fn models_and_versions_are_compared(site: &Site) {
    site.refused("firmware check changed.bin --device pump-7", "NOT_APPROVED");
    site.ok(
        "device add other --vendor Borg --model P3 --software-version 1",
        "",
    );
    site.refused("firmware check new.bin --device other", "is Borg P3");
    site.ok(
        "firmware add new.bin --model Acme~P3 --model P3 --version 4.2 --signature der.sig",
        "Acme P3 and P3",
    );
    site.refused("firmware check new.bin --device other", "of that vendor");

    let unsigned = "firmware add old.bin --model Acme~P3 --version 3.9 --evidence letter --sha256";
    site.refused(&format!("{unsigned} {}", "0".repeat(64)), "CHECK_FAILED");
    let sha256 = &site.shell("sha256sum old.bin")[..64];
    site.ok(&format!("{unsigned} {sha256}"), "not verified by Ward");
    let check = "firmware check old.bin --device pump-7";
    site.refused(check, "version 3.9 is older than the 4.1 of pump-7");
    site.ok(
        &format!("{check} --downgrade recall"),
        "not verified by Ward",
    );
    site.ok(&format!("firmware remove {sha256:.12}"), "is withdrawn");
    site.refused(&format!("{check} --downgrade recall"), "NOT_APPROVED");
}

fn a_wrong_model_is_named_and_replaced(site: &Site) {
    site.ok(
        "device add vent-1 --vendor Acme~Medical --model V1 --software-version 1",
        "",
    );
    let add = "firmware add twin.bin --version 2 --signature twin.sig --model";
    let check = "firmware check twin.bin";
    let hint = "did you mean Acme Medical V1?";
    site.ok(&format!("{add} Acme~V1"), hint);
    site.refused(&format!("{check} --model Acme~V1"), hint);
    site.refused(
        &format!("{check} --device vent-1"),
        "--model 'Acme Medical V1'",
    );
    site.ok(&format!("{add} Acme~Medical~V1"), "no longer names Acme V1");
    site.ok(
        &format!("{check} --device vent-1"),
        "version 2 of Acme Medical V1,",
    );
}

fn nginx_serves_what_was_copied(site: &Site) {
    let server = free_address();
    let listen = free_address();
    site.shell("mkdir -p www/firmware; cp old.bin www/");
    let kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temporary = kinds.map(|kind| format!("{kind}_temp_path tmp;")).concat();
    let config = format!(
        "daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}
         http {{ access_log off; {temporary} server {{ listen {server}; root www; }} }}"
    );
    std::fs::write(site.path("nginx.conf"), config).unwrap();
    let mut nginx = Command::new("nginx");
    nginx
        .args(["-e", "stderr", "-c", "nginx.conf", "-p"])
        .arg(site.files.path());
    let _nginx = Running(nginx.spawn().unwrap());
    wait_for("nginx", || TcpStream::connect(server).ok());
    site.ok(
        &format!("service add files --protocol http --upstream {server} --wait=60"),
        "",
    );
    let route = "route add pump-7 --protocol http --from any --service files --wait=60";
    site.ok(
        &format!("{route} --listen {listen} --allow http=GET~/firmware/*"),
        "",
    );

    let copy = "--model Acme~P3 --copy-to www/firmware";
    site.refused(
        &format!("firmware check changed.bin {copy}"),
        "NOT_APPROVED",
    );
    site.ok(&format!("firmware check new.bin {copy}"), "copied to");
    assert_eq!(site.shell("ls -A www/firmware"), "new.bin\n");
    let image = std::fs::read(site.path("new.bin")).unwrap();
    assert!(get(listen, "/firmware/new.bin").ends_with(&image));
    assert!(get(listen, "/firmware/changed.bin").starts_with(b"HTTP/1.1 404"));
    for path in [
        "/old.bin",
        "/firmware/../old.bin",
        "/firmware/%2e%2e/old.bin",
    ] {
        assert!(get(server, path).ends_with(b"old\n"), "{path}");
        assert!(!get(listen, path).ends_with(b"old\n"), "{path}");
    }
}

fn get(address: SocketAddr, path: &str) -> Vec<u8> {
    let mut device = TcpStream::connect(address).unwrap();
    device.set_read_timeout(Some(WAIT_MAX)).unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: files\r\nConnection: close\r\n\r\n");
    device.write_all(request.as_bytes()).unwrap();
    let mut answer = Vec::new();
    // A refused request may end in a reset.
    drop(device.read_to_end(&mut answer));
    answer
}

fn a_finding_follows_the_approvals(site: &Site) {
    let wait_until_listed = |is_listed: bool| {
        wait_for("the finding", || {
            let output = site.ward("finding list");
            let has_finding = String::from_utf8_lossy(&output.stdout).contains("firmware is not");
            (output.status.success() && has_finding == is_listed).then_some(())
        });
    };
    site.ok(
        "firmware show --device pump-7",
        "version 4.1 is not approved",
    );
    wait_until_listed(true);
    site.ok("firmware add --baseline --model Acme~P3 --version 4.1", "");
    wait_until_listed(false);

    let spki = "openssl pkey -in p256.key -pubout -outform DER | sha256sum";
    site.ok(
        &format!("firmware remove key-{:.8}", site.shell(spki)),
        "withdraws 1 image",
    );
    site.refused("firmware check new.bin --device pump-7", "is not trusted");
    site.ok("firmware trust ACME p256.crt", "and P3 again");
    site.ok("firmware check new.bin --device pump-7", "signed by Acme");
}

#[test]
#[ignore = "ci: real processes"]
fn keys_and_images_take_two_operators_and_their_removal_one() {
    let Some(mut site) = Site::new() else { return };
    let role = ["--role", "operator", "--as", "clinical-engineer"];
    let eve = entered_with(&site.stack, &role, "eve");
    site.stack.stop();
    let _node = node_of_a_hospital(&site.stack);
    wait_for("the node", || {
        site.ward("firmware list").status.success().then_some(())
    });

    let as_eve = |command: &str| format!("--data-dir {} {command}", eve.display());
    let with_approval = |command: &str, effects: &[&str]| {
        let command = as_eve(command);
        site.refused(&command, "APPROVAL_REQUIRED");
        site.refused(&command, "APPROVAL_REQUIRED");
        let waiting = site.stack.json(&["approval", "list"]);
        assert_eq!(waiting.as_array().unwrap().len(), 1, "{waiting}");
        let id = waiting[0]["id"].as_str().unwrap();
        for effect in effects {
            site.ok(&format!("approval show {id}"), effect);
        }
        site.refused(&as_eve(&format!("approve {id} --yes")), "");
        site.ok(&format!("approve {id} --yes"), "");
        site.ok(&command, "with the approval of operator");
    };
    let sha256 = &site.shell("sha256sum new.bin")[..64];
    with_approval("firmware trust Acme p256.crt", &["for the models of Acme"]);
    with_approval(
        &add("new.bin", "der.sig"),
        &[
            "effect: approves version 4.2 of Acme P3",
            "effect: signed by Acme",
            "the signature of this SHA-256 is verified",
            sha256,
        ],
    );
    with_approval(
        &add("twin.bin", "twin.sig"),
        &[&format!("another image, {sha256:.12}")],
    );
    with_approval(
        "firmware add --baseline --model P3 --version 4.1",
        &["not verified by Ward"],
    );
    a_check_needs_the_collector_or_a_reason(&site);
    site.refused("firmware trust Borg borg.crt", "APPROVAL_REQUIRED");
    site.ok(
        &as_eve(&format!("firmware remove {sha256}")),
        "is withdrawn",
    );
    let twin = site.shell("sha256sum twin.bin");
    site.ok(
        &format!("firmware remove {twin:.12}"),
        "no other image names Acme P3",
    );
}

fn a_check_needs_the_collector_or_a_reason(site: &Site) {
    let check = "firmware check new.bin --device pump-7";
    site.refused(check, "add --without-feeds REASON");
    site.ok(
        &format!("{check} --without-feeds urgent"),
        "not compared with the feeds: urgent",
    );
}

/// Runs the node of a stopped stack without the setting by which one operator is enough.
fn node_of_a_hospital(stack: &Stack) -> Running {
    let path = stack.dir().join("node-1/node.toml");
    let config = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, config.replace("one_machine = true", "")).unwrap();
    let mut node = stack.verb(&["node", "--config"]);
    node.arg(&path).stderr(Stdio::null());
    Running(node.spawn().unwrap())
}
