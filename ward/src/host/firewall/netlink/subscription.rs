//! Receives the kernel's notifications. They have no time of their own, so a thread notes when
//! each arrives, also while the subscriber runs a script.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::{Errno, ioctl_fionbio, retry_on_intr};

use super::notifications::{
    NFTABLES_GROUPS, Notification, ROUTING_GROUPS, Transaction, XFRM_GROUPS, of_routing, of_xfrm,
};
use super::socket::Socket;

pub(crate) struct Subscription {
    inbox: Mutex<Inbox>,
    arrived: Condvar,
}

struct Inbox {
    nftables: Socket,
    routing: Socket,
    /// `None` on a kernel without IPsec.
    xfrm: Option<Socket>,
    transaction: Transaction,
    /// Each with its time since the boot.
    received: Vec<(Duration, Notification)>,
}

impl Subscription {
    /// Its thread runs until the process ends.
    pub(crate) fn start() -> io::Result<Arc<Self>> {
        let nftables = Socket::netfilter()?.subscribe(&NFTABLES_GROUPS)?;
        let routing = Socket::routing()?.subscribe(&ROUTING_GROUPS)?;
        let xfrm = Socket::xfrm()
            .and_then(|it| it.subscribe(&XFRM_GROUPS))
            .ok();

        let mut sockets = Vec::new();
        for socket in [&nftables, &routing].into_iter().chain(&xfrm) {
            ioctl_fionbio(socket, true)?;
            sockets.push(socket.as_fd().try_clone_to_owned()?);
        }

        let subscription = Arc::new(Self {
            inbox: Mutex::new(Inbox {
                nftables,
                routing,
                xfrm,
                transaction: Transaction::default(),
                received: Vec::new(),
            }),
            arrived: Condvar::new(),
        });
        let shared = Arc::clone(&subscription);
        let thread = std::thread::Builder::new().name("netlink".into());
        thread.spawn(move || shared.receive_loop(&sockets))?;
        Ok(subscription)
    }

    /// Returns when there are notifications, or after the timeout.
    pub(crate) fn wait(&self, timeout: Duration) {
        let is_empty = |inbox: &mut Inbox| inbox.received.is_empty();
        let waited = self
            .arrived
            .wait_timeout_while(self.lock(), timeout, is_empty);
        drop(waited);
    }

    /// Includes those of every command that has ended.
    pub(crate) fn take(&self) -> Vec<(Duration, Notification)> {
        let mut inbox = self.lock();
        inbox.receive();
        std::mem::take(&mut inbox.received)
    }

    /// Should it end, notifications are still read by `take`.
    fn receive_loop(&self, sockets: &[OwnedFd]) {
        let readable = |socket| PollFd::new(socket, PollFlags::IN);
        let mut sockets: Vec<_> = sockets.iter().map(readable).collect();

        while retry_on_intr(|| poll(&mut sockets, None)).is_ok() {
            let mut inbox = self.lock();
            inbox.receive();
            if !inbox.received.is_empty() {
                self.arrived.notify_one();
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inbox> {
        self.inbox.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inbox {
    fn receive(&mut self) {
        for _ in 0..DATAGRAMS_MAX {
            let tables = self.nftables.receive().map(|messages| {
                Vec::from_iter(messages.flat_map(|message| self.transaction.add(message)))
            });
            let routing = self.routing.receive();
            let routing = routing.map(|messages| Vec::from_iter(messages.filter_map(of_routing)));
            let xfrm = self
                .xfrm
                .as_mut()
                .map_or(Err(Errno::AGAIN), Socket::receive);
            let xfrm = xfrm.map(|messages| Vec::from_iter(messages.filter_map(of_xfrm)));

            let all = [tables, routing, xfrm];
            if all.iter().all(|received| *received == Err(Errno::AGAIN)) {
                // The end of a transaction may have been lost, and must not be the next one's.
                let is_overflow = |(_, it): &(_, Notification)| *it == Notification::Overflow;
                if self.received.iter().any(is_overflow) {
                    self.transaction = Transaction::default();
                }
                return;
            }

            for received in all {
                match received {
                    Ok(notifications) => notifications.into_iter().for_each(|it| self.push(it)),
                    Err(Errno::AGAIN) => {}
                    Err(_) => self.push(Notification::Overflow),
                }
            }
        }
    }

    fn push(&mut self, mut notification: Notification) {
        if self.received.len() >= NOTIFICATIONS_MAX {
            self.received.pop();
            notification = Notification::Overflow;
        }
        self.received.push((sys::clock::boottime(), notification));
    }
}

/// Of one reading, so that it ends in a storm too.
const DATAGRAMS_MAX: usize = 4_096;
const NOTIFICATIONS_MAX: usize = 4_096;
