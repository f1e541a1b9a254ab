//! DICOM peers by third parties: DCMTK's tools and pydicom's files.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::process::programs::KillOnDrop;
use crate::process::wait;

/// What has to be installed.
pub const TOOLS: &str = "DCMTK and pydicom (install dcmtk, and pip's pydicom)";

/// One of pydicom's test files.
#[derive(Clone, Debug)]
pub struct TestFile {
    pub path: PathBuf,
    /// Its transfer syntax, or nothing.
    syntax: String,
    /// Its study, or nothing.
    pub study: String,
}

/// A tool of DCMTK. pynetdicom has others with the same names, which may come first in `PATH`.
pub fn dcmtk(tool: &str) -> Command {
    Command::new(Path::new("/usr/bin").join(tool))
}

/// The files, when the tools are there.
pub fn test_files() -> Option<Vec<TestFile>> {
    for tool in ["storescu", "storescp", "movescu", "dcmqrscp"] {
        let mut version = dcmtk(tool);
        version.arg("--version").stdout(Stdio::null());
        version.status().ok().filter(|status| status.success())?;
    }
    let script = crate::process::programs::script("dicom_files.py");
    let mut list = Command::new(crate::process::programs::python_with("pydicom")?);
    // From here on everything is installed, and an error is a failure.
    let output = list.arg(&script).stderr(Stdio::inherit()).output();
    let output = output.expect("python can be started");
    assert!(output.status.success(), "pydicom lists its files");
    let list = String::from_utf8(output.stdout).expect("text");
    let file = |line: &str| match line.split('\t').collect::<Vec<_>>()[..] {
        [path, syntax, study] => TestFile {
            path: path.into(),
            syntax: syntax.to_owned(),
            study: study.to_owned(),
        },
        _ => panic!("no file with its syntax and study: {line:?}"),
    };
    Some(list.lines().map(file).collect())
}

impl TestFile {
    /// How DCMTK's tools call its transfer syntax, after `-x` or `+x`; little endian when unknown.
    fn syntax(&self) -> &'static str {
        match self.syntax.as_str() {
            "1.2.840.10008.1.2" => "i",
            "1.2.840.10008.1.2.2" => "b",
            "1.2.840.10008.1.2.1.99" => "d",
            "1.2.840.10008.1.2.4.50" => "y",
            "1.2.840.10008.1.2.4.51" => "x",
            "1.2.840.10008.1.2.4.57" | "1.2.840.10008.1.2.4.70" => "s",
            "1.2.840.10008.1.2.4.80" => "t",
            "1.2.840.10008.1.2.4.81" => "u",
            "1.2.840.10008.1.2.4.90" => "v",
            "1.2.840.10008.1.2.4.91" => "w",
            "1.2.840.10008.1.2.5" => "r",
            _ => "e",
        }
    }

    /// Whether it is uncompressed explicit little endian, which all tools support.
    pub fn is_plain(&self) -> bool {
        self.syntax == "1.2.840.10008.1.2.1"
    }

    /// Sends it to a server; whether that was accepted.
    pub fn store(&self, to: SocketAddr) -> bool {
        self.store_repeatedly(to, 1)
    }

    /// Sends it so many times in one association; returns whether that was accepted.
    pub fn store_repeatedly(&self, to: SocketAddr, times: usize) -> bool {
        let mut store = dcmtk("storescu");
        store.args(LIMITS);
        store.args(["--repeat", &times.to_string()]);
        store.args(["-aet", "CT-1", "-aec", "PACS", "-R"]);
        store.arg(format!("-x{}", self.syntax()));
        store.args([to.ip().to_string(), to.port().to_string()]);
        let status = quiet(store.arg(&self.path)).status();
        status.expect("the tool can be started").success()
    }

    /// Requests that a server send its study to `DEVICE`, and receives it on `port`; returns
    /// whether it is complete.
    pub fn retrieve(&self, from: SocketAddr, port: u16, into: &Path) -> bool {
        let mut fetch = dcmtk("movescu");
        fetch.args(LIMITS);
        fetch.args([
            "-S", "-aet", "CT-1", "-aec", "PACS", "-aem", "DEVICE", "+xa", "+B",
        ]);
        // With +B, -od is ignored.
        fetch.args(["+P", &port.to_string()]).current_dir(into);
        fetch.args([
            "-k",
            "0008,0052=STUDY",
            "-k",
            &format!("0020,000d={}", self.study),
        ]);
        fetch.args([from.ip().to_string(), from.port().to_string()]);
        let status = quiet(&mut fetch).status();
        status.expect("the tool can be started").success()
    }
}

/// Seconds that DCMTK's tools wait for a connection, for an association, for an answer; without
/// them, for ever.
const LIMITS: [&str; 6] = ["-to", "10", "-ta", "30", "-td", "30"];

/// A DCMTK server that runs. Dropping it ends it.
pub struct Server {
    _process: KillOnDrop,
}

impl Server {
    /// `storescp`, which stores what it receives, bit by bit, under `dir`.
    pub fn storescp(address: SocketAddr, dir: &Path) -> Self {
        fs::create_dir_all(dir).expect("a writable folder");
        let mut server = dcmtk("storescp");
        server.args(["+xa", "+B", "-aet", "PACS", "-od"]).arg(dir);
        Self::start(server.arg(address.port().to_string()), address)
    }

    /// `dcmqrscp`, which has the address of `DEVICE` and uses the file's transfer syntax.
    pub fn dcmqrscp(address: SocketAddr, dir: &Path, device: SocketAddr, file: &TestFile) -> Self {
        let store = dir.join("store");
        fs::create_dir_all(&store).expect("a writable folder");
        let config = dir.join("dcmqrscp.cfg");
        let text = format!(
            "NetworkTCPPort = {}\nMaxPDUSize = 16384\nMaxAssociations = 16\n\
             HostTable BEGIN\ndevice = (DEVICE, {}, {})\nHostTable END\n\
             VendorTable BEGIN\nVendorTable END\n\
             AETable BEGIN\nPACS {} RW (200, 1024mb) ANY\nAETable END\n",
            address.port(),
            device.ip(),
            device.port(),
            store.display()
        );
        fs::write(&config, text).expect("a writable folder");
        let mut server = dcmtk("dcmqrscp");
        server.args(["+B", "-c"]).arg(config);
        let syntax = file.syntax();
        server.args([format!("+x{syntax}"), format!("-x{syntax}")]);
        Self::start(&mut server, address)
    }

    /// Starts a server of DCMTK, and waits until it listens.
    pub fn start(server: &mut Command, address: SocketAddr) -> Self {
        let server = Self {
            _process: KillOnDrop::start(server),
        };
        wait::until("a DICOM server listens", || {
            TcpStream::connect(address).ok()
        });
        server
    }
}

fn quiet(command: &mut Command) -> &mut Command {
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
}

/// A request for an association, and a data set under a presentation context that was not accepted.
/// No server answers it, so that it tests what a device sends unprompted.
pub fn unanswered(person_name: &str) -> Vec<u8> {
    let titles = format!("\0\x01\0\0{:<16}{:<16}{}", "STORE", "CT1", "\0".repeat(32));
    let application = b"1.2.840.10008.3.1.1.1";
    let mut items = vec![0x10, 0, 0, application.len() as u8];
    items.extend_from_slice(application);
    let request = pdu(1, &[titles.as_bytes(), &items].concat());
    let mut element = vec![0x10, 0, 0x10, 0];
    element.extend(length(person_name.as_bytes()).to_le_bytes());
    element.extend_from_slice(person_name.as_bytes());
    let value = [&[1, 2], &element[..]].concat();
    let value = [&length(&value).to_be_bytes()[..], &value].concat();
    [request, pdu(4, &value)].concat()
}

/// A protocol data unit of DICOM's upper layer (PS3.8).
pub fn pdu(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind, 0], &length(body).to_be_bytes()[..], body].concat()
}

fn length(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).expect("short enough")
}
