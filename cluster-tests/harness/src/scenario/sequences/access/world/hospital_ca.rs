//! The hospital's CA, which is OpenSSL as in the manual.

use std::process::Command;

use super::World;
use crate::scenario::sequences::access::model::Model;

impl World {
    /// Whether OpenSSL follows a person's renewed certificate up to the hospital's root.
    pub(crate) fn leads_to_root(&self, model: &Model) -> bool {
        if !self.exists("root.pem") {
            return false;
        }

        let renewed = model
            .people()
            .find(|key| self.run_until_decided(&key.folder, "ca status").is_done);
        renewed.is_some_and(|key| {
            self.save_output(&key.folder, "ca export", "export.pem");
            self.openssl(&format!(
                "verify -no_check_time -CAfile root.pem -untrusted export.pem {}/cert.pem",
                key.folder
            ))
        })
    }

    /// Returns the file with the chain. Ward refuses it if the requester could get no request.
    pub(super) fn certify(&self, requester: &str) -> &'static str {
        if !self.exists("root.pem") {
            assert!(self.openssl(
                "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=Hospital \
                 -days 3650 -keyout root.key -out root.pem"
            ));
        }

        self.save_output(requester, "ca csr", "ward.csr");
        self.openssl(
            "x509 -req -in ward.csr -CA root.pem -CAkey root.key -copy_extensions copy \
             -days 1800 -out ward.pem",
        );

        self.write("chain.pem", self.read("ward.pem") + &self.read("root.pem"));
        "chain.pem"
    }

    fn save_output(&self, folder: &str, line: &str, file: &str) {
        self.write(file, self.output(folder, line).stdout);
    }

    fn openssl(&self, line: &str) -> bool {
        let mut command = Command::new("openssl");
        command.args(line.split(' ')).current_dir(&self.dir);

        command.output().expect("openssl").status.success()
    }
}
