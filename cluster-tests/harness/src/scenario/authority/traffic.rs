//! Devices that speak all the time: on connections that stay open, and on new ones.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::process::wait;

/// What the devices have seen.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    /// Connections that were open from before the first step.
    pub flows: usize,
    /// Those of them that ended.
    pub cut: usize,
    /// New connections meanwhile.
    pub opened: usize,
    /// Those of them that got no answer.
    pub refused: usize,
}

/// Dropping it ends the devices.
pub(super) struct Traffic {
    stopped: Arc<AtomicBool>,
    devices: Vec<JoinHandle<Counts>>,
}

impl Traffic {
    /// Each device has so many answered connections when this returns.
    pub(super) fn start(ports: &[SocketAddr], flows: usize) -> Self {
        let stopped = Arc::new(AtomicBool::new(false));
        let start = |port: &SocketAddr| {
            let port = *port;
            let stopped = Arc::clone(&stopped);
            let answered = |_| wait::until("a device is answered", || connect(port).ok());
            let open = (0..flows).map(answered).collect();
            std::thread::spawn(move || speak(port, open, &stopped))
        };
        let devices = ports.iter().map(start).collect();
        Self { stopped, devices }
    }

    pub(super) fn finish(mut self) -> Counts {
        self.stopped.store(true, Ordering::Relaxed);
        let mut sum = Counts::default();
        for device in self.devices.drain(..) {
            let counts = device.join().expect("a device does not panic");
            sum.flows += counts.flows;
            sum.cut += counts.cut;
            sum.opened += counts.opened;
            sum.refused += counts.refused;
        }
        sum
    }
}

impl Drop for Traffic {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::Relaxed);
    }
}

/// A new connection that was answered.
pub(super) fn connect(port: SocketAddr) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect(port)?;
    stream.set_read_timeout(Some(wait::DEADLINE))?;
    exchange(&mut stream)?;
    Ok(stream)
}

/// The last round begins after the stop.
fn speak(port: SocketAddr, mut open: Vec<TcpStream>, stopped: &AtomicBool) -> Counts {
    let mut counts = Counts {
        flows: open.len(),
        ..Counts::default()
    };
    loop {
        let is_last = stopped.load(Ordering::Relaxed);
        open.retain_mut(|stream| exchange(stream).is_ok());
        counts.opened += 1;
        counts.refused += usize::from(connect(port).is_err());
        if is_last {
            counts.cut = counts.flows - open.len();
            return counts;
        }
        std::thread::sleep(PACE);
    }
}

fn exchange(stream: &mut TcpStream) -> io::Result<()> {
    let sent = testkit::random::unique().to_be_bytes();
    let mut answer = [0; 8];
    stream.write_all(&sent)?;
    stream.read_exact(&mut answer)?;
    (answer == sent)
        .then_some(())
        .ok_or_else(|| io::Error::other("another answer"))
}

const PACE: Duration = Duration::from_millis(50);
