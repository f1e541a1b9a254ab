//! How every job on closed segments runs: in a thread of its own, since it waits for disks and
//! networks, and nothing of a device may wait for it.
//!
//! That thread has its own descriptors, so that a share that hangs retains no port of a killed
//! gateway. Whatever has a socket or wakes a task must go through [`process_table`].

use std::io;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use sys::process_table;
use sys::store_thread::StoreThread;
use tokio::sync::watch;

use crate::writer::{SegmentFolder, discard_on_this_thread};

/// What does the work of one job, step by step.
pub(super) trait Worker: Send + 'static {
    /// Does one step, and returns how long to pause before the next one.
    fn run_once(&mut self) -> Duration;
}

/// A job that runs. It must be stopped before the archive's writer is: it works in the same folder.
pub struct RunningJob {
    name: &'static str,
    /// Dropping it ends a pause, and the job.
    pauses: SyncSender<()>,
    /// Ends a call to the KMS.
    stopped: watch::Sender<bool>,
    /// Ends whatever else the job waits for.
    interrupt: Box<dyn FnOnce() + Send>,
    thread: JoinHandle<()>,
}

impl RunningJob {
    /// Starts the thread. `worker` is given what becomes true when the job is stopped, and must
    /// open no file.
    pub(super) fn start<W: Worker>(
        name: &'static str,
        segments: Option<&SegmentFolder>,
        worker: impl FnOnce(watch::Receiver<bool>) -> W,
    ) -> io::Result<Self> {
        let (pauses, ended) = sync_channel::<()>(1);
        let (stopped, stops) = watch::channel(false);
        let mut worker = worker(stops.clone());
        let adoption = segments.and_then(SegmentFolder::adoption);
        let run = move || {
            process_table::leave();
            let _no_metrics = adoption.map(|_| discard_on_this_thread());

            // A message would otherwise wait while this thread hashes a segment.
            if let Err(error) = sys::scheduling::set_batch() {
                tracing::info!(%error, job = name, "a job keeps the default scheduling policy");
            }
            while ended.recv_timeout(worker.run_once()) != Err(RecvTimeoutError::Disconnected)
                && !*stops.borrow()
            {}
        };
        Ok(Self {
            name,
            pauses,
            stopped,
            interrupt: Box::new(|| {}),
            thread: Builder::new().name(format!("ward-{name}")).spawn(run)?,
        })
    }

    /// Calls `interrupt` too when the job is stopped.
    pub(super) fn with_interrupt(mut self, interrupt: impl FnOnce() + Send + 'static) -> Self {
        self.interrupt = Box::new(interrupt);
        self
    }

    /// Stops the job after its step, and waits for that. The next start resumes the work.
    pub fn stop(self) {
        let (job, thread) = self.request_stop();
        join(job, thread);
    }

    /// As [`stop`](Self::stop), all at once; returns whether all have ended. A job that its disk
    /// blocks is left behind, and ends with the process: each step survives a crash.
    #[must_use]
    pub fn stop_all(jobs: Vec<Self>, timeout: Duration) -> bool {
        let threads: Vec<_> = jobs.into_iter().map(Self::request_stop).collect();
        let join_all = move || {
            for (job, thread) in threads {
                join(job, thread);
            }
            Ok(())
        };
        StoreThread::new(timeout).call(join_all).is_ok()
    }

    fn request_stop(self) -> (&'static str, JoinHandle<()>) {
        drop(self.pauses);
        self.stopped.send_replace(true);
        (self.interrupt)();
        (self.name, self.thread)
    }
}

fn join(job: &'static str, thread: JoinHandle<()>) {
    if thread.join().is_err() {
        tracing::error!(
            job,
            "a job of the archive panicked; it resumes at the next start"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Idle;

    impl Worker for Idle {
        fn run_once(&mut self) -> Duration {
            Duration::from_secs(3_600)
        }
    }

    struct Blocked(std::sync::mpsc::Receiver<()>);

    impl Worker for Blocked {
        fn run_once(&mut self) -> Duration {
            self.0.recv().ok();
            Duration::ZERO
        }
    }

    #[test]
    fn a_job_that_is_blocked_is_left_behind() {
        let (_disk, blocked) = sync_channel(0);
        let job = RunningJob::start("blocked", None, |_| Blocked(blocked)).unwrap();
        assert!(!RunningJob::stop_all(vec![job], Duration::from_millis(50)));
    }

    struct Probe(String, SyncSender<bool>);

    impl Worker for Probe {
        fn run_once(&mut self) -> Duration {
            self.1.send(std::fs::read_link(&self.0).is_ok()).unwrap();
            Duration::from_secs(3_600)
        }
    }

    #[test]
    fn a_job_does_not_have_the_sockets_of_its_process() {
        let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let number = std::os::fd::AsRawFd::as_raw_fd(&socket);
        let (report, has_socket) = sync_channel(1);

        let probe = Probe(format!("/proc/thread-self/fd/{number}"), report);
        let job = RunningJob::start("probe", None, |_| probe).unwrap();
        assert!(!has_socket.recv().unwrap());
        job.stop();
    }

    #[test]
    fn a_stop_does_not_wait_for_the_end_of_a_pause() {
        let job = RunningJob::start("idle", None, |_| Idle).unwrap();
        let stopping = std::thread::spawn(|| job.stop());
        testkit::wait::until("the job has ended", || stopping.is_finished().then_some(()));
    }
}
