//! OpenSSL issues chains, and its verdict on Ward's certificates is compared with the check's.

use std::process::Command;

use common::time::DAY_MS;
use net::identity::{Role, SpiffeId, certificates_pem};
use net::tls::pem_file;
use rustls_pki_types::CertificateDer;

use super::*;
use crate::ca::{Authority, CertificateRequest, Marks, ServerNames};

const DOMAIN: &str = "hospital.test";
const P256: &str = "ec -pkeyopt ec_paramgen_curve:P-256";

/// Ward's authority with two of its certificates, and the files of other CAs.
struct Hospital {
    dir: tempfile::TempDir,
    authority: Authority,
    names: CertifiedNames,
}

impl Hospital {
    fn new() -> Option<Self> {
        if Command::new("openssl").arg("version").output().is_err() {
            testkit::skip("openssl");
            return None;
        }

        let mut hospital = Self {
            dir: tempfile::tempdir().unwrap(),
            authority: Authority::create(DOMAIN, sys::clock::wall_ms()).unwrap(),
            names: CertifiedNames::new(DOMAIN),
        };
        hospital.write("ward.csr", &hospital.authority.request_pem().unwrap());
        hospital.enroll(Role::Node, "1");
        hospital.enroll(Role::Operator, "eve");
        hospital.add_ca("root", P256);
        Some(hospital)
    }

    fn enroll(&mut self, role: Role, name: &str) {
        let id = SpiffeId::new(DOMAIN, role, name).unwrap();
        let mut marks = Marks::default();
        if role == Role::Node {
            marks.names = ServerNames::of_node(&id, "10.1.2.3:7000");
        }
        self.names.add_node(marks.names.clone());
        self.names.add_identity(name);

        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let request = rcgen::CertificateParams::default().serialize_request(&key);
        let request = CertificateRequest::verify(request.unwrap().der()).unwrap();
        let now_ms = sys::clock::wall_ms();
        let issued = self.authority.issue_marked(&request, &id, &marks, now_ms);
        self.write(&role.to_string(), &certificates_pem(&[issued.unwrap().der]));
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.dir.path().join(name), text).unwrap();
    }

    fn succeeds(&self, arguments: &str) -> bool {
        let mut command = Command::new("openssl");
        command.args(arguments.split_whitespace());
        let output = command.current_dir(&self.dir).output().unwrap();
        output.status.success()
    }

    fn run(&self, arguments: &str) {
        assert!(self.succeeds(arguments), "{arguments}");
    }

    fn add_ca(&self, name: &str, key: &str) {
        let files = format!("-keyout {name}.key -out {name} -subj /CN={name}");
        self.run(&format!("req -x509 -nodes {files} -newkey {key}"));
    }

    /// Writes the file `ward`. As many CAs do, it ignores the extensions of the request.
    fn certify(&self, issuer: &str, extension: &str, options: &str) {
        let own = "basicConstraints=critical,CA:TRUE\nsubjectKeyIdentifier=hash";
        self.write("extensions", &format!("{own}\n{extension}\n"));
        let files = format!("-CA {issuer} -CAkey {issuer}.key -extfile extensions -out ward");
        self.run(&format!("x509 -req -in ward.csr {files} {options}"));
    }

    fn read(&self, files: &str) -> Vec<Vec<u8>> {
        let read = |name: &str| pem_file::chain(&self.dir.path().join(name)).unwrap();
        let all = files.split(' ').flat_map(read);
        all.map(|der| der.to_vec()).collect()
    }

    fn check_at(&self, files: &str, now_ms: u64) -> Result<CheckedChain, ChainError> {
        let own = [self.authority.certificate().to_vec()];
        check(&self.read(files), &own, &self.names, now_ms)
    }

    fn verifies(&self, chain: &str) -> bool {
        let strict = "-auth_level 2 -policy 2.5.29.32.0";
        let verify = format!("verify {strict} -CAfile root -untrusted {chain} -purpose");
        self.succeeds(&format!("{verify} sslserver node"))
            && self.succeeds(&format!("{verify} sslclient operator"))
    }

    fn accepted(&self, files: &str) -> CheckedChain {
        let checked = self.check_at(files, sys::clock::wall_ms()).unwrap();
        let stored = checked.chain.certificates.iter().cloned();
        let stored: Vec<_> = stored.map(CertificateDer::from).collect();
        self.write("stored", &certificates_pem(&stored));
        assert!(self.verifies("stored"), "{files}");
        checked
    }

    fn assert_refused(&self, files: &str, part: &str) {
        let result = self.check_at(files, sys::clock::wall_ms());
        let error = result.map(drop).expect_err(part).to_string();
        assert!(error.contains(part), "{part}: {error}");
    }
}

#[test]
#[ignore = "ci: needs another program"]
fn the_chain_is_found_in_any_order_and_among_other_certificates() {
    let Some(ca) = Hospital::new() else { return };
    ca.add_ca("upper", &format!("{P256} -CA root -CAkey root.key"));
    ca.add_ca("lower", &format!("{P256} -CA upper -CAkey upper.key"));
    ca.add_ca("namesake", &format!("{P256} -subj /CN=lower"));
    ca.certify("lower", "", "-days 1 -out former");
    ca.certify("lower", "", "");
    let all = "-certfile root -certfile ward -certfile upper -certfile lower";
    ca.run(&format!("crl2pkcs7 -nocrl {all} -outform DER -out p7b"));

    let expected = ca.read("ward lower upper root");
    for files in ["root upper lower ward", "p7b", "namesake former p7b p7b"] {
        let checked = ca.accepted(files);
        assert_eq!(checked.chain.certificates, expected, "{files}");
        assert!(checked.missing_issuer.is_none() && !checked.has_reencoded_name);
    }

    let without_root = ca.accepted("ward lower upper");
    assert_eq!(without_root.missing_issuer.unwrap(), "CN=root");
    ca.assert_refused("ward lower root", "`CN=upper` is missing");
    ca.assert_refused("ward namesake", "not signed by");

    let now_ms = sys::clock::wall_ms();
    let refusal = |ms| ca.check_at("p7b", ms).map(drop).unwrap_err().to_string();
    assert!(refusal(now_ms - DAY_MS).contains("not yet valid"));
    assert!(refusal(now_ms + 31 * DAY_MS).contains("has expired"));
}

#[test]
#[ignore = "ci: needs another program"]
fn a_subject_may_become_a_printable_string() {
    let Some(ca) = Hospital::new() else { return };
    let settings = "[req]\nprompt=no\nstring_mask=default\ndistinguished_name=name\n[name]";
    ca.write(
        "conf",
        &format!("{settings}\nCN=Ward authority of {DOMAIN}\n"),
    );
    ca.run("req -in ward.csr -noout -pubkey -out public");
    ca.run("req -new -config conf -key root.key -out ward.csr");
    ca.certify("root", "", "-force_pubkey public");

    assert!(ca.accepted("ward root").has_reencoded_name);
}

#[test]
#[ignore = "ci: needs another program"]
fn extensions_are_refused_if_openssl_refuses_them() {
    let Some(ca) = Hospital::new() else { return };
    for (extension, part) in [
        ("extendedKeyUsage=clientAuth", "without serverAuth"),
        ("extendedKeyUsage=serverAuth", "without clientAuth"),
        ("extendedKeyUsage=anyExtendedKeyUsage", "without serverAuth"),
        ("1.2.3.4=critical,DER:0500", "extension 1.2.3.4"),
        ("policyConstraints=requireExplicitPolicy:1", "policy"),
    ] {
        ca.certify("root", extension, "");
        ca.assert_refused("ward root", part);
        assert!(!ca.verifies("ward"), "{extension}");
    }

    let harmless = "extendedKeyUsage=clientAuth,serverAuth\n1.2.3.4=DER:0500\n\
                    authorityKeyIdentifier=keyid,issuer:always";
    ca.certify("root", harmless, "");
    ca.accepted("ward root");
}

#[test]
#[ignore = "ci: needs another program"]
fn name_constraints_are_refused_if_openssl_refuses_them() {
    let Some(mut ca) = Hospital::new() else {
        return;
    };
    for (constraint, part) in [
        ("permitted;DNS:pital.test", "node-1.hospital.test"),
        ("excluded;DNS:.Hospital.test", "node-1.hospital.test"),
        ("permitted;URI:.hospital.test", "spiffe://hospital.test"),
        ("permitted;URI:test", "spiffe://hospital.test"),
        ("permitted;IP:10.2.0.0/255.255.0.0", "10.1.2.3"),
        ("permitted;IP:fd00::/ff00::", "10.1.2.3"),
        ("permitted;dirName:name\n[name]\nO=Hospital", "CN=ID"),
    ] {
        ca.certify("root", &format!("nameConstraints={constraint}"), "");
        ca.assert_refused("ward root", part);
        assert!(!ca.verifies("ward"), "{constraint}");
    }

    let fitting = "nameConstraints=critical,permitted;DNS:hospital.test,\
                   permitted;URI:hospital.test,permitted;IP:10.0.0.0/255.0.0.0";
    ca.add_ca("root", &format!("{P256} -addext {fitting}"));
    ca.certify("root", "subjectAltName=DNS:ca.example", "");
    ca.assert_refused("ward root", "ca.example");
    assert!(!ca.verifies("ward"));

    ca.certify("root", "", "");
    ca.accepted("ward root");
    ca.enroll(Role::Operator, "eve.miller");
    ca.assert_refused("ward root", "id with a dot");
    assert!(!ca.verifies("ward"));
}

#[test]
#[ignore = "ci: needs another program"]
fn an_algorithm_is_verified_or_refused_by_name() {
    let Some(ca) = Hospital::new() else { return };
    let pss = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen";
    for (key, options, part) in [
        ("ec -pkeyopt ec_paramgen_curve:P-521", "", "P-521"),
        (P256, "-sha512", "ECDSA with SHA-512"),
        ("ed448", "", "Ed448"),
        ("rsa:1024", "", "1024 bits"),
        ("rsa:1024", "-sha1", "SHA-1"),
        ("rsa:2048", &format!("{pss}:max"), "salt of 222 bytes"),
    ] {
        ca.add_ca("root", key);
        ca.certify("root", "", options);
        ca.assert_refused("ward root", part);
    }

    for options in ["-sha512", &format!("{pss}:digest")] {
        ca.certify("root", "", options);
        ca.accepted("ward root");
    }

    // The hash of a root's own signature does not matter.
    for key in ["ed25519", "ec -pkeyopt ec_paramgen_curve:P-384 -sha512"] {
        ca.add_ca("root", key);
        ca.certify("root", "", "");
        ca.accepted("ward root");
    }
}
