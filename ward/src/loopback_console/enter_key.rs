//! Reports each line on standard input, without stopping a console that runs in the background.

use std::io::stdin;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::{Errno, read};
use rustix::process::getpgrp;
use rustix::termios::tcgetpgrp;
use tokio::sync::mpsc::{self, Receiver, Sender};

/// The channel closes at the end of the input. The thread ends with the process.
pub(crate) fn presses() -> Receiver<()> {
    let (sender, receiver) = mpsc::channel(1);
    let thread = std::thread::Builder::new().name("enter-key".to_owned());
    drop(thread.spawn(move || forward(&sender)));
    receiver
}

fn forward(sender: &Sender<()>) {
    let input = stdin();
    let mut bytes = [0; 256];
    loop {
        let ready = poll(&mut [PollFd::new(&input, PollFlags::IN)], None);
        // A background process that reads its terminal is stopped by SIGTTIN.
        if tcgetpgrp(&input).is_ok_and(|foreground| foreground != getpgrp()) {
            std::thread::sleep(BACKGROUND_PAUSE);
            continue;
        }
        let has_line = match ready.and_then(|_| read(&input, &mut bytes)) {
            Ok(count @ 1..) => bytes[..count].contains(&b'\n'),
            Err(Errno::INTR) => false,
            Ok(0) | Err(_) => return,
        };
        if has_line && sender.blocking_send(()).is_err() {
            return;
        }
    }
}

const BACKGROUND_PAUSE: Duration = Duration::from_secs(1);
