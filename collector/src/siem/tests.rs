//! A destination's task, with receivers on loopback that end their connections differently.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use collector_api::event::EventKind;
use tempfile::TempDir;
use testkit::wait::until_true;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::*;
use crate::model::{Changes, own_event};

const BACKLOG: usize = 600;

#[derive(Clone, Copy)]
enum Receiver {
    Closes,
    /// Reads to the end, and then resets.
    Resets,
    NeverCloses,
    /// Resets a connection that had records, and closes an empty one.
    Refuses,
}

struct Site {
    _dir: TempDir,
    store: Arc<Mutex<Store>>,
    config: DestinationConfig,
    lines: Arc<Mutex<Vec<String>>>,
    _receiver: AbortOnDrop<()>,
}

impl Site {
    async fn new(receiver: Receiver, settings: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut store = Store::open(dir.path(), 1 << 30).unwrap();
        let mut changes = Changes::to(&store.load(1).unwrap());
        for _ in 0..BACKLOG {
            changes.push_event(own_event(EventKind::Silent, "mon-1", 1, "a\nb".repeat(400)));
        }
        store.commit(&changes, 1).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let table = format!(
            "name = 'soc'\nsyslog = '{address}'\ntls = false\nstreams = ['events']\n\
             message_max_bytes = 2048\n{settings}"
        );
        let sections = [toml::from_str(&table).unwrap()];
        let lines = Arc::<Mutex<Vec<String>>>::default();
        let received = Arc::clone(&lines);
        let accept = async move {
            let mut connections = JoinSet::new();
            while let Ok((tcp, _)) = listener.accept().await {
                connections.spawn(receive(receiver, tcp, Arc::clone(&received)));
            }
        };
        Self {
            config: destinations(&sections, dir.path(), &mut Vec::new()).remove(0),
            _dir: dir,
            store: Arc::new(Mutex::new(store)),
            lines,
            _receiver: AbortOnDrop(sys::task::spawn("receiver", accept)),
        }
    }

    /// Starts the task from what is stored, and ends it when its status meets a condition.
    async fn run_until(&self, holds: impl Fn(&v1::SiemDestination) -> bool) -> v1::SiemDestination {
        let store = Arc::clone(&self.store);
        let config = self.config.clone();
        let reader = store.lock().unwrap().reader().unwrap();
        let destination = Arc::new(Destination::open(config, reader, Arc::default()).unwrap());
        let save: SaveCursors =
            Arc::new(move |name, it| store.lock().unwrap().save_cursors(name, it));
        let delivery = Delivery::new(Arc::clone(&destination), save);
        let _task = AbortOnDrop(sys::task::spawn("siem", delivery.run()));
        until_true("the status", || holds(&destination.status())).await;
        destination.status()
    }

    /// All lines, and the distinct ones.
    fn received(&self) -> (usize, usize) {
        let lines = self.lines.lock().unwrap();
        (lines.len(), BTreeSet::from_iter(&*lines).len())
    }
}

async fn receive(receiver: Receiver, mut tcp: TcpStream, received: Arc<Mutex<Vec<String>>>) {
    let mut lines = BufReader::new(&mut tcp).lines();
    let mut has_records = false;
    while let Ok(Some(line)) = lines.next_line().await {
        received.lock().unwrap().push(line);
        has_records = true;
    }
    let is_reset = match receiver {
        Receiver::Closes => false,
        Receiver::Resets => true,
        Receiver::NeverCloses => std::future::pending().await,
        Receiver::Refuses => has_records,
    };
    rustix::net::sockopt::set_socket_linger(&tcp, is_reset.then_some(Duration::ZERO)).unwrap();
}

#[tokio::test]
async fn a_receiver_that_always_resets_gets_one_batch_twice_and_then_the_rest() {
    let site = Site::new(Receiver::Resets, "confirm_seconds = 1").await;
    let status = site.run_until(|it| it.backlog == 0).await;
    assert_eq!(site.received(), (BACKLOG + 256, BACKLOG));
    assert_eq!(status.repeated, 256);
    for line in site.lines.lock().unwrap().iter() {
        let (count, message) = line.split_once(' ').unwrap();
        assert_eq!(count.parse(), Ok(message.len() + 1));
        assert!(line.len() < 2_048);
    }
}

#[tokio::test]
async fn a_reset_of_only_the_connections_with_records_confirms_nothing() {
    let site = Site::new(Receiver::Refuses, "confirm_seconds = 1").await;
    let status = site
        .run_until(|it| it.repeated >= 512 || it.last_delivery_ms > 0)
        .await;
    assert_eq!((status.backlog, site.received().1), (BACKLOG as u64, 256));
    assert!(status.error.contains("has reset"), "{status:?}");
}

#[tokio::test]
async fn a_receiver_that_never_closes_gets_everything_and_the_status_names_the_setting() {
    let site = Site::new(Receiver::NeverCloses, "timeout_seconds = 1").await;
    let status = site.run_until(|_| site.received().1 >= BACKLOG).await;
    assert_eq!(status.backlog, BACKLOG as u64);
    assert!(status.error.contains("confirm_by"), "{status:?}");
}

#[tokio::test]
async fn confirmation_by_tcp_needs_no_close() {
    let settings = "confirm_by = 'tcp'\nconfirm_seconds = 1\nframing = 'lines'";
    let site = Site::new(Receiver::NeverCloses, settings).await;
    let status = site
        .run_until(|it| it.backlog == 0 && site.received().1 == BACKLOG)
        .await;
    assert_eq!((status.repeated, &*status.error), (0, ""));
    assert!(site.lines.lock().unwrap()[0].starts_with("<108>1 "));
}

#[tokio::test]
async fn a_new_backlog_waits_for_no_confirmation_and_a_repeated_one_does() {
    let mut site = Site::new(Receiver::Closes, "confirm_seconds = 300").await;
    site.run_until(|_| site.received().1 == BACKLOG).await;
    if let config::Target::Syslog(syslog) = &mut site.config.target {
        syslog.confirm = Duration::from_secs(1);
    }
    let status = site.run_until(|_| site.received().0 > BACKLOG + 256).await;
    assert!(status.streams[0].delivered >= 256, "{status:?}");
}
