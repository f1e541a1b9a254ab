//! The collector sends to a receiver that is killed again and again while a gateway reports. The
//! collector is killed once. Afterwards the receiver's file must have every number of every stream.

pub mod receiver;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::time::Duration;

use collector_api::refusal::RefusalReason;
use collector_api::{CollectorClient, v1};
use kms_client::Client;
use kms_client::model::GatewayRole;
use testkit::wait::until_async as until;
use tokio::time::sleep;

use self::receiver::{Program, Receiver};
use super::hospital::gateway::{SimulatedGateway, connect};
use crate::stack::{Plan, Stack};

/// How large a run is.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// Of the receiver.
    pub kills: usize,
    /// Events that wait for the receiver's first start; the rate is measured with them.
    pub backlog: usize,
    /// While it is killed.
    pub events_per_second: usize,
    /// The setting of that name. Each kill comes within twice that time after records arrive.
    pub confirm_seconds: u64,
    /// Decides when the kills come.
    pub seed: u64,
}

/// What the receiver has written.
#[derive(Debug, Default)]
pub struct Report {
    /// Distinct records of all streams.
    pub received: usize,
    /// Numbers that count as delivered and are not there.
    pub missing: usize,
    pub duplicates: usize,
    /// Records that the collector says it has sent again.
    pub repeated: u64,
    /// Records that first appear after one with a greater number.
    pub out_of_order: usize,
    /// How fast the backlog arrived.
    pub events_per_second: f64,
}

/// Runs it; none without the receiver.
///
/// # Panics
/// When records stop arriving.
pub async fn run(ward: &Path, dir: &Path, program: Program, size: Size) -> Option<Report> {
    let mut receiver = Receiver::prepare(&dir.join("receiver"), program)?;
    let table = receiver.table("soc");
    let confirm = size.confirm_seconds;
    let settings = format!("listen = \"127.0.0.1:1\"\n{table}confirm_seconds = {confirm}\n");
    let home = dir.join("data/collector");
    std::fs::create_dir_all(&home).expect("a folder of ours");
    std::fs::write(home.join("collector.toml"), settings).expect("a folder of ours");
    let stack = Plan::new(ward, dir.join("data")).nodes(1).start();
    let operator = Client::open(stack.dir()).expect("the operator's identity");
    until("the registration", async || {
        operator.collector_endpoint().await.ok()?
    })
    .await;
    let home = dir.join("edge-1");
    let mut edge = SimulatedGateway::join(&operator, &home, "edge-1", GatewayRole::Edge).await;

    report_refusals(&mut edge, size.backlog).await;
    let events_per_second = measure_rate(&mut receiver, size.backlog).await;
    let load = async {
        let mut ticks = tokio::time::interval(Duration::from_millis(100));
        loop {
            ticks.tick().await;
            report_refusals(&mut edge, size.events_per_second / 10).await;
        }
    };
    tokio::select! {
        () = load => {}
        () = kill(&mut receiver, &stack, size) => {}
    }
    let collector = connect(&operator, &operator).await;
    let status = drained(&collector).await;
    receiver.kill();
    stack.stop();
    Some(Report {
        events_per_second,
        repeated: status.repeated,
        ..count(&receiver.output(), &status.streams)
    })
}

/// The status once all events are delivered. A large backlog may take long, but must shrink.
async fn drained(collector: &CollectorClient) -> v1::SiemDestination {
    // The audit log never stops growing.
    let left_of = |stream: &v1::SiemStream| {
        if stream.name.starts_with("audit") {
            u64::from(stream.delivered == 0)
        } else {
            stream.backlog
        }
    };
    let mut before = u64::MAX;
    loop {
        let smaller = until("a smaller backlog", async || {
            let status = collector.get_collector_status(v1::GetCollectorStatusRequest {});
            let status = status.await.ok()?.siem.pop()?;
            let left: u64 = status.streams.iter().map(left_of).sum();
            (status.streams.len() == 3 && left < before).then_some((left, status))
        });
        match smaller.await {
            (0, status) => return status,
            (left, _) => before = left,
        }
    }
}

/// Makes `count` events.
///
/// # Panics
/// When the collector refuses them.
pub async fn report_refusals(edge: &mut SimulatedGateway, count: usize) {
    for _ in 0..count {
        let refused = v1::Refused {
            reason: RefusalReason::NoProxyHeader.to_string(),
            count: 1,
            source: "192.0.2.7".to_owned(),
            listen: "192.0.2.1:2575".to_owned(),
            ..Default::default()
        };
        let refused = v1::record::Event::Refused(refused);
        edge.log(sys::clock::wall_ms(), "", refused);
    }
    edge.send_all().await;
}

/// From the first line that the receiver writes to the last one of the backlog.
async fn measure_rate(receiver: &mut Receiver, backlog: usize) -> f64 {
    receiver.start();
    let output = std::fs::File::open(receiver.output()).expect("a file of ours");
    let mut output = BufReader::new(output);
    let mut line = Vec::new();
    let mut events = 0;
    let mut begun = None;
    until("the backlog", async || {
        while output.read_until(b'\n', &mut line).is_ok() && line.ends_with(b"\n") {
            begun.get_or_insert_with(sys::clock::monotonic);
            events += usize::from(line.split(|byte| *byte == b' ').nth(1) == Some(b"events"));
            line.clear();
        }
        (events >= backlog).then_some(())
    })
    .await;
    begun.map_or(0.0, |begun| backlog as f64 / begun.elapsed().as_secs_f64())
}

async fn kill(receiver: &mut Receiver, stack: &Stack, size: Size) {
    let mut random = fastrand::Rng::with_seed(size.seed);
    let output = receiver.output();
    let bytes = || output.metadata().expect("a file of ours").len();
    for round in 0..size.kills {
        let before = bytes();
        until("records", async || (bytes() > before).then_some(())).await;
        sleep(Duration::from_millis(
            random.u64(..2_000 * size.confirm_seconds),
        ))
        .await;
        if round == size.kills / 2 {
            stack.kill("collector");
        }
        receiver.kill();
        receiver.start();
    }
}

fn count(output: &Path, streams: &[v1::SiemStream]) -> Report {
    let mut report = Report::default();
    let mut numbers = BTreeMap::<String, BTreeSet<u64>>::new();
    let output = BufReader::new(std::fs::File::open(output).expect("a file of ours"));
    let lines = output.split(b'\n').map_while(Result::ok);
    for (stream, number) in lines.filter_map(|line| position(&line)) {
        let numbers = numbers.entry(stream).or_default();
        let is_late = numbers.last() > Some(&number);
        if numbers.insert(number) {
            report.out_of_order += usize::from(is_late)
        } else {
            report.duplicates += 1
        }
    }
    for stream in streams {
        let numbers = numbers.entry(stream.name.clone()).or_default();
        report.received += numbers.len();
        report.missing += (1..=stream.delivered)
            .filter(|it| !numbers.contains(it))
            .count();
    }
    report
}

/// The stream and the number in a line of the receiver; none if a kill has cut the line.
fn position(line: &[u8]) -> Option<(String, u64)> {
    let message = line.splitn(3, |byte| *byte == b' ').nth(2)?;
    let record: serde_json::Value = serde_json::from_slice(message).ok()?;
    let metadata = &record["metadata"];
    let stream = metadata["log_name"].as_str()?.to_owned();
    Some((stream, metadata["sequence"].as_u64()?))
}
