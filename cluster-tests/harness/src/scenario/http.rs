//! curl and Python's HTTP server on both ends of an `http` route: every kind of length, several
//! requests on one connection; the archive equal to the stream, in requests and responses, and
//! neither paths nor credentials in clear.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::peers::recorder::{Recorder, assert_archived, assert_encrypted};
use crate::process::ports::free_address;
use crate::process::programs::{KillOnDrop, python_with, script};
use crate::process::wait;
use crate::stack::Plan;

/// What has to be installed.
pub const TOOLS: &str = "curl and Python (install curl and python3)";

#[derive(Debug)]
pub struct Report {
    pub connections: usize,
    /// Objects by method, in responses with the status.
    pub objects: BTreeMap<String, usize>,
}

/// Runs it with a body of so many bytes; `None` when a tool is missing.
///
/// # Panics
/// When anything differs.
pub fn run(ward: &Path, dir: &Path, body: usize) -> Option<Report> {
    let python = python_with("http.server")?;
    let mut version = Command::new("curl");
    let version = version.arg("--version").stdout(Stdio::null()).status();
    version.ok().filter(|status| status.success())?;

    let server = free_address();
    let mut serve = Command::new(python);
    serve.arg(script("http_server.py"));
    let _server = KillOnDrop::start(serve.arg(server.port().to_string()));
    wait::until("the HTTP server listens", || {
        TcpStream::connect(server).ok()
    });

    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    let recorder = Recorder::start(plan.route("pump-1", "http", server));
    let stack = plan.start();
    let file = dir.join("body");
    let url = format!("http://{}", recorder.address);
    fs::write(&file, vec![b'b'; body]).expect("a writable folder");
    let output = curl(&url, &file);
    let expected = format!("{GREETING}{body}{body}{GREETING}{GREETING}");
    assert!(output.ends_with(&expected), "curl got {output:?}");

    let transcripts = recorder.transcripts();
    let report = Report {
        connections: transcripts.len(),
        objects: assert_archived(&stack, &transcripts),
    };
    assert_encrypted(&stack.stop().dir, &transcripts, &[QUERY, CREDENTIALS]);
    Some(report)
}

/// Sends a HEAD, a GET, a body with its length, one in chunks, and GETs again: at last one whose
/// response ends with the connection.
fn curl(url: &str, file: &Path) -> String {
    let file = file.display().to_string();
    let query_url = format!("{url}/{QUERY}");
    let chunked = "Transfer-Encoding: chunked";
    let continues = "Expect: 100-continue";
    let requests: [&[&str]; 6] = [
        &["--head", &query_url],
        &["--user", "anna:secret", &query_url],
        &["--upload-file", &file, "--header", continues, &query_url],
        &[
            "--upload-file",
            &file,
            "--header",
            continues,
            "--header",
            chunked,
            &query_url,
        ],
        &[&query_url],
        &[&format!("{url}/old")],
    ];
    let mut curl = Command::new("curl");
    for (number, request) in requests.into_iter().enumerate() {
        if number > 0 {
            curl.arg("--next");
        }
        curl.args(["--silent", "--show-error", "--fail", "--http1.1"]);
        curl.args(["--noproxy", "*", "--max-time", "60"])
            .args(request);
    }
    let output = curl.output().expect("curl can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "curl: {errors}");
    String::from_utf8(output.stdout).expect("text")
}

/// The patient whose name is in the path.
const QUERY: &str = "patient?name=DOE";

/// The user `anna:secret` as a header encodes it.
const CREDENTIALS: &str = "YW5uYTpzZWNyZXQ";

/// The response to a GET.
const GREETING: &str = "here you are\r\n";
