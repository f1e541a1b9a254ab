//! After its steps the demo can go on as a small hospital, which it sets up with the commands that
//! an operator would type. `catalog` has the devices and advisories, `traffic` makes them send.

mod catalog;
mod ftp;
mod traffic;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use serde_json::Value;
use sys::port::ReservedPort;
use sys::task::AbortOnDrop;
use tokio::net::TcpListener;
use tokio::time::sleep;

use self::catalog::{DEVICES, Device, ICU_NETWORK, Traffic};
use self::traffic::Sender;
use super::broken;
use super::commands::{RETRY_INTERVAL, TIMEOUT, add_route, add_service, run};
use super::narration::Narration;
use super::stack::reserve_port;
use crate::error::Failure;

/// The devices and the FTP server, which run for as long as this is held.
pub(super) struct Hospital {
    _ports: Vec<ReservedPort>,
    tasks: Vec<AbortOnDrop<()>>,
}

impl Hospital {
    /// Adds the hospital to the stack in `dir`. `routed` has the devices that have a route already,
    /// with its address. Returns when each device was answered, or refused where it should be.
    pub(super) async fn open(
        narration: &mut Narration,
        dir: &Path,
        routed: &[(&str, SocketAddr)],
    ) -> Result<Self, Failure> {
        narration.step("A small hospital; its devices, vendors and advisories are invented");
        let connecting = Box::pin(Self::connect(dir, routed));
        let (mut hospital, mut senders) =
            narration.during("connecting devices", connecting).await?;
        let checks = futures::future::try_join_all(senders.iter_mut().map(first_exchange));
        narration.during("sending", checks).await?;
        let answered = DEVICES.len() - ids(Traffic::RefusedObservations).len();
        let all = DEVICES.len();
        let sending = format!("{answered} of {all} devices were answered through the gateways");
        narration.report("sending", sending);
        let refused = ids(Traffic::RefusedObservations).join(", ");
        let refused = format!("{refused} sends messages that its route does not permit");
        narration.report("refused", refused);
        let login = ids(Traffic::Login).join(", ");
        narration.report("password", format!("{login} logs in to FTP in clear"));
        let added = add_advisories(dir).await?;
        narration.report("advisories", added.lines().next().unwrap_or_default());
        let safeguards = Box::pin(add_safeguards(dir));
        narration.during("adding a segment", safeguards).await?;
        narration.report(
            "segment",
            "icu is in audit mode; its addresses and its log are invented",
        );
        narration.report(
            "query",
            "scanner-er asks for patients, which its route only audits",
        );
        narration.report(
            "firmware",
            "12.0 is approved for the scanners; scanner-2 has 11.3",
        );
        narration.report(
            "MDS2",
            "the maker of scanner-2 declares no encryption at rest",
        );
        let case = narration
            .during("opening a case", Box::pin(open_case(dir)))
            .await?;
        narration.report("case", format!("{case} is about the query of scanner-er"));
        for sender in senders {
            let sending = sys::task::spawn("demo-device", sender.send_loop());
            hospital.tasks.push(AbortOnDrop(sending));
        }
        Ok(hospital)
    }

    async fn connect(
        dir: &Path,
        routed: &[(&str, SocketAddr)],
    ) -> Result<(Self, Vec<Sender>), Failure> {
        let unbound = |error| Failure::io("a server of the demo", &error);
        let ftp = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .map_err(unbound)?;
        add_service(dir, "ecg-files", "tcp", ftp.local_addr().map_err(unbound)?).await?;

        let mut ports = Vec::new();
        let mut senders = Vec::new();
        for device in &DEVICES {
            let address = match routed.iter().find(|(id, _)| *id == device.id) {
                Some((_, address)) => *address,
                None => {
                    let port = reserve_port()?;
                    let address = port.address();
                    add_route(dir, device.id, address, &route_options(device)).await?;
                    ports.push(port);
                    address
                }
            };
            describe(dir, device).await?;
            senders.push(Sender::new(device, address));
        }
        let hospital = Self {
            _ports: ports,
            tasks: vec![AbortOnDrop(sys::task::spawn("ftp-server", ftp::serve(ftp)))],
        };
        Ok((hospital, senders))
    }
}

/// What to type while it runs.
pub(super) const COMMANDS: [&str; 10] = [
    "ward device list",
    "ward device diagnose dialysis-2",
    "ward finding list",
    "ward segment check icu",
    "ward route show scanner-er",
    "ward case list",
    "ward firmware show --device scanner-2",
    "ward finding list --device scanner-2",
    "ward archive list --device pump-1",
    "ward device contain blood-gas-1 --level isolate --wait",
];

/// The services `records` and `pacs` are those of the steps.
fn route_options(device: &Device) -> String {
    let service = match device.traffic {
        Traffic::Observations => "records",
        Traffic::RefusedObservations => "records --allow hl7=ADT^*",
        Traffic::Images => "pacs",
        Traffic::ImagesAndQuery => "pacs --allow sop_classes=CTImageStorage --allow-mode audit",
        Traffic::Login => "ecg-files",
    };

    let mut options = format!("--service {service}");
    options.extend(catalog::icu_address(device.id).map(|address| format!(" --from {address}")));
    options
}

async fn describe(dir: &Path, device: &Device) -> Result<(), Failure> {
    let fields = [
        ["--vendor", device.model.vendor],
        ["--model", device.model.name],
        ["--kind", device.model.kind],
        ["--criticality", device.model.criticality],
        ["--software-version", device.version],
        ["--location", device.location],
    ];
    let update = format!("device edit {}", device.id);
    run(dir, &update, fields.as_flattened()).await.map(drop)
}

/// Returns what the command printed.
async fn add_advisories(dir: &Path) -> Result<String, Failure> {
    let folder = dir.join("demo/advisories");
    let unwritten = |error| Failure::io("the demo's advisories", &error);
    std::fs::create_dir_all(&folder).map_err(unwritten)?;
    for (id, advisory) in catalog::advisories() {
        let file = folder.join(format!("{id}.json"));
        std::fs::write(file, advisory.to_string()).map_err(unwritten)?;
    }
    run(
        dir,
        "advisory add --name invented",
        &[&folder.to_string_lossy()],
    )
    .await
}

async fn add_safeguards(dir: &Path) -> Result<(), Failure> {
    let log = dir.join("demo/conn.log");
    let written = std::fs::write(&log, catalog::connection_log());
    written.map_err(|error| Failure::io("the demo's conn.log", &error))?;
    let import = format!("discovery import --network {ICU_NETWORK}");
    run(dir, &import, &[&log.to_string_lossy()]).await?;
    let segment = format!("segment add icu --network {ICU_NETWORK} --gateway 127.0.0.1");
    for line in [
        segment.as_str(),
        "firmware add --baseline --model Helixon --version 12.0",
        "device edit scanner-2 --encryption-at-rest no --data-sensitivity patient-data",
    ] {
        run(dir, line, &[]).await?;
    }
    Ok(())
}

/// Opens a case as soon as the scanner's query is a finding, and returns its id.
async fn open_case(dir: &Path) -> Result<String, Failure> {
    let json = |text: String| serde_json::from_str::<Value>(&text).unwrap_or_default();
    let list = "finding list --device scanner-er --rule unexpected-message --output json";
    let begun = sys::clock::monotonic();
    let finding = loop {
        if let Some(number) = json(run(dir, list, &[]).await?)[0]["number"].as_u64() {
            break number;
        }
        if begun.elapsed() > TIMEOUT {
            return Err(broken("the query of scanner-er is no finding"));
        }
        sleep(RETRY_INTERVAL).await;
    };
    let open = format!("case open --finding F-{finding} --output json");
    let opened = json(run(dir, &open, &["a scanner asks for patients"]).await?);
    let id = opened["id"].as_str().unwrap_or_default().to_owned();
    run(dir, &format!("case take {id} lead"), &[]).await?;
    run(dir, &format!("case contain {id} --level observe"), &[]).await?;
    let note = "Radiology is in use; the scanner is only observed until its technician answers.";
    run(dir, &format!("case note {id}"), &[note]).await?;
    Ok(id)
}

async fn first_exchange(sender: &mut Sender) -> Result<(), Failure> {
    let id = sender.device.id;
    if sender.device.traffic == Traffic::RefusedObservations {
        if sender.is_answered().await {
            return Err(broken(format!(
                "{id} was answered against its route's rule"
            )));
        }
        return Ok(());
    }
    let begun = sys::clock::monotonic();
    while !sender.is_answered().await {
        if begun.elapsed() > TIMEOUT {
            return Err(broken(format!("{id} is not answered")));
        }
        sleep(RETRY_INTERVAL).await;
    }
    Ok(())
}

fn ids(traffic: Traffic) -> Vec<&'static str> {
    let devices = DEVICES.iter().filter(|device| device.traffic == traffic);
    devices.map(|device| device.id).collect()
}
