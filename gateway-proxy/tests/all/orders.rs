//! Giving orders to gateways that run, as `ward gateway` does: on the admin socket.

use std::net::SocketAddr;
use std::path::PathBuf;

use gateway_proxy::admin::{self, AdminResponse, Request, SOCKET};
use gateway_proxy::config::ConfigDiff;
use serde::de::DeserializeOwned;

use crate::site::Site;

impl Site {
    pub(crate) fn socket(&self, id: &str) -> PathBuf {
        self.dir.path().join(id).join(SOCKET)
    }

    pub(crate) fn send<T: DeserializeOwned>(
        &self,
        id: &str,
        request: &Request,
    ) -> AdminResponse<T> {
        admin::send_request(&self.socket(id), request).unwrap()
    }

    /// Asks for something that must be done.
    pub(crate) fn order<T: DeserializeOwned>(&self, id: &str, request: &Request) -> T {
        match self.send(id, request) {
            AdminResponse::Done(value) => value,
            AdminResponse::Refused { reason, sentence } => panic!("{reason}: {sentence}"),
        }
    }

    /// Asks for something that must be refused.
    pub(crate) fn refusal(&self, id: &str, request: &Request) -> (String, String) {
        match self.send::<serde_json::Value>(id, request) {
            AdminResponse::Done(value) => panic!("it was done: {value}"),
            AdminResponse::Refused { reason, sentence } => (reason, sentence),
        }
    }

    pub(crate) fn reloading(&self, id: &str) -> Request {
        let file = self.config(id);
        Request::Reload { file }
    }

    /// Has a gateway reload its file, and returns what has changed, a line each.
    pub(crate) fn reload(&self, id: &str) -> Vec<String> {
        let changes: ConfigDiff = self.order(id, &self.reloading(id));
        changes.iter().map(ToString::to_string).collect()
    }

    /// A route of mon-1 at this address, with more settings.
    pub(crate) fn route_at(&self, listen: SocketAddr, more: &str) -> String {
        format!(
            "[[route]]\ndevice = \"mon-1\"\nprotocol = \"tcp\"\nlisten = \"{listen}\"\n\
             core = \"{}\"\ncore_id = \"core\"\nservice = \"lab\"\n{more}",
            self.tunnel
        )
    }

    /// The core's settings, with a server at this address.
    pub(crate) fn serve_at(&self, upstream: SocketAddr, more: &str) {
        let text = format!(
            "[tunnel]\nlisten = \"{}\"\n[[service]]\nname = \"lab\"\nprotocol = \"tcp\"\n\
             upstream = \"{upstream}\"\ndevices = [\"mon-1\"]\n{more}",
            self.tunnel
        );
        self.write("core", "core", self.core_ops, &text);
    }

    /// Writes `with` in the place of `what`.
    pub(crate) fn edit(&self, id: &str, what: &str, with: &str) {
        let text = std::fs::read_to_string(self.config(id)).unwrap();
        assert!(text.contains(what), "{what} in {text}");
        std::fs::write(self.config(id), text.replace(what, with)).unwrap();
    }
}
