//! Debian's FreeRADIUS as a hospital's server, and as a switch's receiver of dynamic authorization
//! requests. `radclient` sends what a switch would. The caller provides a network namespace.

use std::fs;
use std::io::Write;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::process::service::{Running, Service};
use crate::process::tool::{Tool, path_text};
use crate::process::wait;

/// The VLAN that the hospital's own rules give to every host.
pub const DEFAULT_VLAN: u32 = 10;

/// The hospital's own rules reject this address, unless Ward admits it.
pub const UNLISTED_MAC: &str = "02:00:00:00:00:fe";

/// The switch refuses to end the session of this address.
pub const REFUSED_MAC: &str = "02:00:00:00:00:fd";

pub const SECRET: &str = "a-shared-secret-4711";

pub fn is_installed() -> bool {
    let has_client = Command::new("radclient").arg("-v").output().is_ok();
    has_client && Path::new(PROGRAM).exists()
}

/// A host with FreeRADIUS and `ward vlan follow`. Each panics when a program fails.
pub struct RadiusHost {
    id: String,
    address: Ipv4Addr,
    folder: PathBuf,
    ward: PathBuf,
    server: Option<Running>,
    follower: Option<Running>,
}

impl RadiusHost {
    /// Sets it up as the manual does, with the [`Switch`], and starts it.
    pub fn install(tool: &Tool, parent: &Path, id: &str, address: Ipv4Addr) -> Self {
        let mut host = Self {
            id: id.to_owned(),
            address,
            folder: parent.join(id),
            ward: tool.program.clone(),
            server: None,
            follower: None,
        };
        for name in ["mods-enabled", "policy.d"] {
            fs::create_dir_all(host.folder.join(name)).expect("a folder");
        }
        write_settings(
            &host.folder,
            &SERVER.replace("ADDRESS", &address.to_string()),
        );

        let folder = path_text(&host.folder);
        tool.run(&["vlan", "setup", "--freeradius", &folder]);
        host.configure(false);
        tool.enroll(
            &[id, "--role", "app"],
            &["--out", &format!("{folder}/data")],
        );
        tool.json(&["vlan", "register", id]);

        host.start_server();
        host.start_follower();
        host
    }

    /// Writes ward.toml, for the next start of the follower.
    pub fn configure(&self, admit: bool) {
        let folder = self.folder.display();
        let text = format!(
            "admit = {admit}\n\
             [freeradius]\naddress = '{}:1812'\nsecret = '{SECRET}'\n\
             reload = ['sh', '-c', 'kill -HUP $(cat {folder}/pid)']\n\
             accounting = '{folder}/radacct/ward'\n\
             [[switch]]\nname = 'icu-1'\naddress = '{SWITCH}'\nsecret = '{SECRET}'\n\
             mac_format = 'aa:bb:cc:dd:ee:ff'\n",
            self.address
        );

        fs::write(self.folder.join("ward.toml"), text).expect("a file");
    }

    /// Kills both programs.
    pub fn power_off(&mut self) {
        self.follower = None;
        self.server = None;
    }

    pub fn start_server(&mut self) {
        let server = start_freeradius(&self.folder);
        let pid = server.pid().as_raw_nonzero().to_string();

        fs::write(self.folder.join("pid"), pid).expect("a file");
        self.server = Some(server);
    }

    /// As an administrator does after an edit of FreeRADIUS's own settings.
    pub fn reload_settings(&self) {
        let settings = fs::File::options()
            .write(true)
            .open(self.folder.join("radiusd.conf"));
        let touched = settings.and_then(|file| file.set_modified(std::time::UNIX_EPOCH));
        touched.expect("a file");

        wait::until("FreeRADIUS has read its settings again", || {
            let log = fs::read_to_string(self.folder.join("radius.log")).expect("a log");
            if log.contains("HUP - loading modules") {
                return Some(());
            }

            self.server.as_ref()?.signal(rustix::process::Signal::HUP);
            None
        });
    }

    /// Kills one that runs.
    pub fn start_follower(&mut self) {
        self.follower = None;

        let folder = path_text(&self.folder);
        let data_dir = format!("{folder}/data");
        let arguments = [
            "--data-dir",
            &data_dir,
            "vlan",
            "follow",
            "--freeradius",
            &folder,
        ];
        let service = Service {
            name: self.id.clone(),
            program: self.ward.clone(),
            arguments: arguments.map(str::to_owned).into(),
            environment: Vec::new(),
            folder: self.folder.clone(),
        };
        self.follower = Some(service.start());
    }

    pub fn follower_log(&self) -> String {
        fs::read_to_string(self.folder.join(format!("{}.log", self.id))).expect("a log")
    }

    /// The VLAN after a MAC authentication; `None` if that is rejected.
    pub fn authenticate(&self, mac: &str) -> Option<u32> {
        self.request(&format!(
            "User-Name = \"{mac}\", User-Password = \"{mac}\", Calling-Station-Id = \"{mac}\", \
             NAS-Port-Type = Ethernet"
        ))
    }

    /// As [`Self::authenticate`], for an Access-Request in the notation of `radclient`.
    pub fn request(&self, attributes: &str) -> Option<u32> {
        let attributes = format!("{attributes}, Message-Authenticator = 0x00");
        let output = radclient(&format!("{}:1812", self.address), "auth", &attributes);
        if output.contains("Received Access-Reject") {
            return None;
        }

        if output.contains("\"666\"") {
            assert!(
                !output.contains("Egress"),
                "a quarantine has no other VLAN: {output}"
            );
        }
        let lines = output
            .lines()
            .filter(|it| it.contains("Tunnel-Private-Group-Id"));
        let vlans = Vec::from_iter(lines.filter_map(|it| it.split('"').nth(1)?.parse().ok()));
        assert_eq!(vlans.len(), 1, "an answer has one VLAN: {output}");
        vlans.first().copied()
    }

    /// Reports the start of a session. Many switches state no VLAN.
    pub fn account(&self, mac: &str, port: &str, vlan: Option<u32>) {
        let group = vlan.map(|vlan| format!(", Tunnel-Private-Group-Id = \"{vlan}\""));
        let attributes = format!(
            "Acct-Status-Type = Start, Acct-Session-Id = \"{}\", Calling-Station-Id = \"{mac}\", \
             NAS-IP-Address = {SWITCH}, NAS-Port-Id = \"{port}\", NAS-Port-Type = Ethernet{}",
            sys::clock::wall_ms(),
            group.unwrap_or_default()
        );

        let output = radclient(&format!("{}:1813", self.address), "acct", &attributes);
        assert!(output.contains("Received Accounting-Response"), "{output}");
    }
}

/// It acknowledges each valid Disconnect-Request, except for [`REFUSED_MAC`].
pub struct Switch {
    folder: PathBuf,
    _running: Running,
}

impl Switch {
    /// # Panics
    /// When it does not start.
    pub fn start(parent: &Path) -> Self {
        let folder = parent.join("switch");
        fs::create_dir_all(&folder).expect("a folder");
        write_settings(&folder, &RECEIVER.replace("ADDRESS", &SWITCH.to_string()));

        Self {
            _running: start_freeradius(&folder),
            folder,
        }
    }

    /// How many requests it has received for an address, also before its last start.
    pub fn requests(&self, mac: &str) -> usize {
        let log = fs::read_to_string(self.folder.join("requests")).unwrap_or_default();
        log.lines().filter(|line| *line == mac).count()
    }
}

fn write_settings(folder: &Path, site: &str) {
    let site = site.replace("REFUSED", REFUSED_MAC);
    let text = format!(
        "radacctdir = ${{confdir}}/radacct\n\
         security {{\n reject_delay = 0\n }}\n\
         thread pool {{\n start_servers = 2\n }}\n\
         client loopback {{\n ipaddr = 127.0.0.0/8\n secret = {SECRET}\n }}\n{site}"
    );

    fs::write(folder.join("radiusd.conf"), text).expect("a file");
}

fn start_freeradius(folder: &Path) -> Running {
    let log = folder.join("radius.log");
    fs::write(&log, "").expect("a file");

    let arguments = ["-f", "-d", &path_text(folder), "-l", &path_text(&log)];
    let service = Service {
        name: "freeradius".to_owned(),
        program: PROGRAM.into(),
        arguments: arguments.map(str::to_owned).into(),
        environment: Vec::new(),
        folder: folder.to_owned(),
    };

    let mut running = service.start();
    wait::until("FreeRADIUS is ready", || {
        let text = fs::read_to_string(&log).unwrap_or_default();
        assert!(
            running.exit_status().is_none(),
            "FreeRADIUS has ended: {text}"
        );
        text.contains("Ready to process requests").then_some(())
    });
    running
}

fn radclient(server: &str, kind: &str, attributes: &str) -> String {
    let mut command = Command::new("radclient");
    command.args(["-x", "-t", "10", server, kind, SECRET]);
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());

    let mut child = command.spawn().expect("radclient can be started");
    let mut input = child.stdin.take().expect("a pipe");
    writeln!(input, "{attributes}").expect("radclient reads");
    drop(input);

    let output = child.wait_with_output().expect("our own child");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();

    // The request is printed too.
    let answer = text.find("Received ").map(|at| text[at..].to_owned());
    answer.unwrap_or_else(|| panic!("{server} does not answer: {text}"))
}

const PROGRAM: &str = "/usr/sbin/freeradius";
const SWITCH: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

const SERVER: &str = r#"
modules {
    always ok {
        rcode = ok
    }
    always noop {
        rcode = noop
    }
    expr {
    }
    $INCLUDE mods-enabled/
}
instantiate {
    expr
}
policy {
    $INCLUDE policy.d/
}
server hospital {
    listen {
        type = auth
        ipaddr = ADDRESS
        port = 1812
    }
    listen {
        type = acct
        ipaddr = ADDRESS
        port = 1813
    }
    authorize {
        ward
        if (!(&User-Name =~ /fe$/i)) {
            update control {
                &Auth-Type := Accept
            }
        }
    }
    post-auth {
        update reply {
            &Tunnel-Private-Group-Id:1 := "10"
            &Egress-VLANID := 0x31000014
        }
        ward
    }
    accounting {
        ward
    }
}
"#;

const RECEIVER: &str = r#"
modules {
    always ok {
        rcode = ok
    }
    always reject {
        rcode = reject
    }
    linelog {
        filename = ${confdir}/requests
        format = "%{Calling-Station-Id}"
    }
}
server switch {
    listen {
        type = coa
        ipaddr = ADDRESS
        port = 3799
    }
    recv-coa {
        linelog
        if (&Calling-Station-Id == "REFUSED") {
            update reply {
                &Error-Cause := Administratively-Prohibited
            }
            reject
        }
        ok
    }
    send-coa {
        ok
    }
}
"#;
