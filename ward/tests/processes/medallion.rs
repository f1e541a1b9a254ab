//! medallion, the TAXII 2.1 server of OASIS, with one writable collection and pages of two objects.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::harness::{free_address, skip, succeeded};
use crate::replay::Peer;

pub(crate) const USER: &str = "ward";
pub(crate) const PASSWORD: &str = "TAXII-CANARY";

/// Runs until it is dropped.
pub(crate) struct Medallion {
    pub(crate) address: SocketAddr,
    _process: Peer,
}

impl Medallion {
    /// Writes its settings into `dir`. Returns `None` after a skip.
    pub(crate) fn start(dir: &Path) -> Option<Self> {
        let found = Command::new("python3").args(["-c", PROBE]).output();
        if !found.is_ok_and(|output| output.status.success()) {
            skip("a TAXII server (install python3 and its package medallion)");
            return None;
        }
        let collection = json!({
            "id": COLLECTION, "title": "Hospitals", "can_read": true, "can_write": true,
            "media_types": [], "objects": [], "manifest": [],
        });
        let versions = ["application/taxii+json;version=2.1"];
        let root = json!({"title": "API", "versions": versions, "max_content_length": 10_000_000});
        let content = json!({
            "/discovery": {"title": "Test", "api_roots": ["/api/"]},
            "api": {"information": root, "status": [], "collections": [collection]},
        });
        let data = dir.join("medallion-data.json");
        let config = dir.join("medallion.json");
        let module = "medallion.backends.memory_backend";
        let settings = json!({
            "backend": {"module": module, "module_class": "MemoryBackend", "filename": data},
            "users": {USER: PASSWORD},
            "taxii": {"max_page_size": 2},
        });
        std::fs::write(&data, content.to_string()).unwrap();
        std::fs::write(&config, settings.to_string()).unwrap();
        let address = free_address();
        let mut python = Command::new("python3");
        python.args(["-m", "medallion.scripts.run", "--port"]);
        python.arg(address.port().to_string()).arg(config);
        let _process = Peer::start(&mut python, address);
        Some(Self { address, _process })
    }

    pub(crate) fn collection_url(&self) -> String {
        format!("http://{}/api/collections/{COLLECTION}/", self.address)
    }

    /// The latest version of each object.
    pub(crate) fn objects(&self) -> Vec<Value> {
        serde_json::from_slice(&self.client(&["GET"])).unwrap()
    }

    pub(crate) fn add(&self, objects: &[Value]) {
        self.client(&["POST", &json!({"objects": objects}).to_string()]);
    }

    pub(crate) fn delete(&self, id: &str) {
        self.client(&["DELETE", id]);
    }

    fn client(&self, arguments: &[&str]) -> Vec<u8> {
        let mut python = Command::new("python3");
        python.args(["-c", CLIENT, &self.collection_url(), USER, PASSWORD]);
        succeeded(arguments, python.args(arguments).output().unwrap())
    }
}

const COLLECTION: &str = "91a7b528-80eb-42ed-a74d-c6fbd5a26116";
const PROBE: &str = "import importlib.util; assert importlib.util.find_spec('medallion')";
const CLIENT: &str = r#"
import base64, http.client, json, sys, urllib.parse
url, user, password, method, *rest = sys.argv[1:]
url, media = urllib.parse.urlsplit(url), "application/taxii+json;version=2.1"
login = "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()
def call(ending, body=None):
    server = http.client.HTTPConnection(url.netloc)
    headers = {"Accept": media, "Content-Type": media, "Authorization": login}
    server.request(method, f"{url.path}objects/{ending}", body, headers)
    answer = server.getresponse()
    assert answer.status < 300, answer.read()
    return json.loads(answer.read() or "{}")
if method == "POST":
    assert call("", rest[0])["failure_count"] == 0
elif method == "DELETE":
    call(rest[0] + "/")
else:
    pages = [call("?limit=2")]
    while pages[-1].get("more"):
        pages.append(call("?limit=2&next=" + pages[-1]["next"]))
    print(json.dumps([it for page in pages for it in page.get("objects", [])]))
"#;
