//! Further clients: other tools of DCMTK, pynetdicom, an analyser that speaks ASTM, iperf3, and ssh
//! as an opaque flow. Each calls its server directly and through the pair. The results must be
//! equal, and each end must receive what the other one sent.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fmt, fs, thread};

use crate::peers::dicom::{Server, TestFile, dcmtk, test_files};
use crate::peers::recorder::{Recorder, Transcript};
use crate::process::ports::free_address;
use crate::process::programs::{KillOnDrop, python_with};
use crate::process::tool::path_text;
use crate::process::wait;
use crate::stack::Plan;

/// What has to be installed.
pub const TOOLS: &str = "DCMTK, pynetdicom, iperf3 and ssh (install dcmtk, iperf3, openssh-client \
                         and openssh-server, and pip's pydicom and pynetdicom)";

/// The result of one client through the pair.
#[derive(Debug)]
pub struct Seen {
    pub client: &'static str,
    pub connections: usize,
    /// Bytes to its server, and back.
    pub bytes: (usize, usize),
    /// Whether each end received all that the other one sent, or closed before.
    pub is_complete: bool,
}

/// A client; it returns whether its request succeeded, and the result.
struct Client {
    name: &'static str,
    protocol: &'static str,
    server: SocketAddr,
    request: Box<dyn Fn(SocketAddr) -> (bool, Vec<u8>)>,
}

/// Their servers. Dropping them ends them.
struct Servers {
    pacs: SocketAddr,
    ssh: SocketAddr,
    iperf: SocketAddr,
    lab: SocketAddr,
    _running: (Server, KillOnDrop),
}

/// Runs it; `None` when a tool is missing.
///
/// # Panics
/// When anything differs.
pub fn run(ward: &Path, dir: &Path) -> Option<Vec<Seen>> {
    let python = python_with("pynetdicom")?;
    for tool in ["/usr/sbin/sshd", "/usr/bin/ssh", "/usr/bin/iperf3"] {
        Path::new(tool).exists().then_some(())?;
    }
    let files = test_files()?;
    // In the transfer syntax that every tool supports.
    let file = files
        .iter()
        .find(|file| file.is_plain() && !file.study.is_empty());
    let file = file.expect("pydicom has one").clone();
    let servers = Servers::start(dir, &file);
    let clients = clients(&servers, &python, dir, &file);

    let mut plan = Plan::new(ward, dir.join("data")).nodes(1);
    let relays: Vec<_> = clients
        .iter()
        .map(|client| {
            let far = Recorder::start(client.server);
            let near = Recorder::start(plan.route("any-1", client.protocol, far.address));
            (near, far)
        })
        .collect();
    let stack = plan.start();
    let seen = clients.iter().zip(relays).map(|(client, (near, far))| {
        let directly = (client.request)(client.server);
        let through = (client.request)(near.address);
        assert!(directly.0, "{} fails without Ward", client.name);
        assert!(directly == through, "{} gets something else", client.name);
        let sent = near.transcripts();
        let received = far.transcripts();
        let is_complete = sent == received;
        // It closes when it has received enough, whatever is under way.
        let is_cut = client.name == "iperf3"
            && sent.len() == received.len()
            && sent.iter().zip(&received).all(is_cut);
        assert!(is_complete || is_cut, "{}: something else", client.name);
        let size =
            |part: fn(&Transcript) -> &Vec<u8>| sent.iter().map(|sent| part(sent).len()).sum();
        Seen {
            client: client.name,
            connections: sent.len(),
            bytes: (
                size(|sent| &sent.from_client),
                size(|sent| &sent.from_server),
            ),
            is_complete,
        }
    });
    let seen = seen.collect();
    stack.stop();
    Some(seen)
}

/// Whether what was received is a prefix of what was sent.
fn is_cut((sent, received): (&Transcript, &Transcript)) -> bool {
    sent.from_client.starts_with(&received.from_client)
        && received.from_server.starts_with(&sent.from_server)
}

fn clients(servers: &Servers, python: &Path, dir: &Path, file: &TestFile) -> Vec<Client> {
    let python = python.to_owned();
    let study = format!("0020,000d={}", file.study);
    let key = path_text(&dir.join("key"));
    let got = dir.join("got");
    let server = servers.iperf;
    let log = dir.join("iperf3.log");
    let titles = ["-aet", "CT-1", "-aec", "PACS"];
    let by_study = ["-S", "-k", "0008,0052=STUDY", "-k"].map(str::to_owned);
    let query = [&by_study[..], std::slice::from_ref(&study)].concat();
    let get = query.clone();
    let dicom = |name, request| Client {
        name,
        protocol: "dicom",
        server: servers.pacs,
        request,
    };
    vec![
        dicom(
            "echoscu",
            Box::new(move |at| run_dcmtk(at, "echoscu", &titles, &[])),
        ),
        dicom(
            "findscu",
            Box::new(move |at| run_dcmtk(at, "findscu", &titles, &query)),
        ),
        dicom(
            "getscu",
            Box::new(move |at| getscu(at, &titles, &get, &got)),
        ),
        dicom(
            "pynetdicom",
            Box::new(move |at| {
                let mut echo = Command::new(&python);
                echo.args(["-m", "pynetdicom", "echoscu"]).args(titles);
                run_quietly(echo.args([at.ip().to_string(), at.port().to_string()]))
            }),
        ),
        Client {
            name: "ASTM",
            protocol: "astm",
            server: servers.lab,
            request: Box::new(|at| {
                let answers = send_results(at);
                (answers.is_ok(), answers.unwrap_or_default())
            }),
        },
        Client {
            name: "iperf3",
            protocol: "tcp",
            server: servers.iperf,
            request: Box::new(move |at| (iperf(at, server, &log), Vec::new())),
        },
        Client {
            name: "ssh",
            protocol: "tcp",
            server: servers.ssh,
            request: Box::new(move |at| {
                let mut shell = Command::new("ssh");
                shell.args(["-i", &key, "-p", &at.port().to_string()]);
                for option in ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null"] {
                    shell.args(["-o", option]);
                }
                run_quietly(shell.args(["127.0.0.1", "seq 100000"]))
            }),
        },
    ]
}

/// Runs a client of DCMTK, whose output contains the server's answers.
fn run_dcmtk(at: SocketAddr, tool: &str, titles: &[&str], more: &[String]) -> (bool, Vec<u8>) {
    let mut request = dcmtk(tool);
    request.args(titles).args(more);
    run_quietly(request.args([at.ip().to_string(), at.port().to_string()]))
}

/// iperf3's load in each direction; returns whether both succeeded. Its output has the speed, which
/// always differs.
fn iperf(at: SocketAddr, server: SocketAddr, log: &Path) -> bool {
    [&[][..], &["-R"]].into_iter().all(|direction| {
        // One that has served refuses the next client while it clears up.
        let _server = iperf_server(server, log);
        let mut load = Command::new("iperf3");
        load.args(["-c", "127.0.0.1", "-p", &at.port().to_string()]);
        run_quietly(load.args(["-n", "16M"]).args(direction)).0
    })
}

/// A server for one load. It must not be probed: it would take the probe for the load.
fn iperf_server(address: SocketAddr, log: &Path) -> KillOnDrop {
    fs::write(log, "").expect("a writable folder");
    let mut server = Command::new("iperf3");
    server.args(["-s", "--one-off", "-p", &address.port().to_string()]);
    server.args(["--forceflush", "--logfile", &path_text(log)]);
    let server = KillOnDrop::start(&mut server);
    wait::until("iperf3 listens", || {
        let sent = fs::read_to_string(log).expect("its log");
        sent.contains("listening").then_some(())
    });
    server
}

fn getscu(at: SocketAddr, titles: &[&str], more: &[String], into: &Path) -> (bool, Vec<u8>) {
    if into.exists() {
        fs::remove_dir_all(into).expect("a folder of ours");
    }
    fs::create_dir_all(into).expect("a writable folder");
    let more = [more, &["-od".to_owned(), path_text(into)]].concat();
    let (went_well, _) = run_dcmtk(at, "getscu", titles, &more);
    let files = crate::process::files::below(into).into_iter();
    let files = files.flat_map(|file| fs::read(file).expect("a file of ours"));
    let files: Vec<u8> = files.collect();
    (went_well && !files.is_empty(), files)
}

fn run_quietly(command: &mut Command) -> (bool, Vec<u8>) {
    let output = command.stdin(Stdio::null()).stderr(Stdio::null()).output();
    let output = output.expect("the tool can be started");
    (output.status.success(), output.stdout)
}

impl Servers {
    fn start(dir: &Path, file: &TestFile) -> Self {
        let [pacs, ssh, iperf] = crate::process::ports::free_addresses();
        let archive = Server::dcmqrscp(pacs, &dir.join("pacs"), free_address(), file);
        assert!(file.store(pacs), "the server takes an image");
        let mut shell = Command::new("/usr/sbin/sshd");
        let shell = KillOnDrop::start(shell.arg("-D").arg("-f").arg(ssh_settings(dir, ssh)));
        wait::until("sshd listens", || TcpStream::connect(ssh).ok());
        Self {
            pacs,
            ssh,
            iperf,
            lab: lab(),
            _running: (archive, shell),
        }
    }
}

/// Keys of the host and of the user, and the settings that name them.
fn ssh_settings(dir: &Path, listen: SocketAddr) -> PathBuf {
    for name in ["host", "key"] {
        let mut key = Command::new("ssh-keygen");
        key.args(["-q", "-t", "ed25519", "-N", "", "-f"]);
        assert!(run_quietly(key.arg(dir.join(name))).0, "a key");
    }
    // sshd requires this folder, which a service manager would have created.
    fs::create_dir_all("/run/sshd").expect("root may");
    let host = path_text(&dir.join("host"));
    let keys = path_text(&dir.join("key.pub"));
    let settings = format!(
        "ListenAddress {listen}\nHostKey {host}\nAuthorizedKeysFile {keys}\nStrictModes no\n\
         UsePAM no\nPidFile none\nPermitRootLogin prohibit-password\n"
    );
    let path = dir.join("sshd.conf");
    fs::write(&path, settings).expect("a writable folder");
    path
}

/// A laboratory's server: acknowledges what begins, and each frame (ASTM E1381).
fn lab() -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
    let address = listener.local_addr().expect("it is bound");
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut byte = [0];
            while let Ok(1) = stream.read(&mut byte) {
                if [ENQ, b'\n'].contains(&byte[0]) && stream.write_all(&[ACK]).is_err() {
                    break;
                }
            }
        }
    });
    address
}

/// An analyser's session: each frame waits for the answer to the one before.
fn send_results(server: SocketAddr) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(server)?;
    stream.set_nodelay(true)?;
    let mut answers = Vec::new();
    let mut send = |bytes: &[u8]| {
        let mut answer = [0];
        stream.write_all(bytes)?;
        stream.read_exact(&mut answer)?;
        answers.push(answer[0]);
        io::Result::Ok(())
    };
    send(&[ENQ])?;
    for number in 1..=50_u32 {
        let frame = format!("{}R|{number}|^^^GLU|5.4|mmol/L\r\u{3}", number % 8);
        let sum: u32 = frame.bytes().map(u32::from).sum();
        send(format!("\u{2}{frame}{:02X}\r\n", sum % 256).as_bytes())?;
    }
    stream.write_all(&[EOT])?;
    Ok(answers)
}

const ENQ: u8 = 5;
const ACK: u8 = 6;
const EOT: u8 = 4;

impl fmt::Display for Seen {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (there, back) = self.bytes;
        let received = if self.is_complete {
            "the same"
        } else {
            "the same until it closed"
        };
        write!(
            out,
            "{:<11} {:>2} connections, {there:>9} bytes to the server, {back:>9} back: {received}",
            self.client, self.connections
        )
    }
}
