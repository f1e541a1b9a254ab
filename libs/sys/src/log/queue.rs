//! The way of a log line to standard error: into a bounded queue, and written by a thread of its
//! own. A disk or a terminal that does not take lines must not hold up a thread that moves bytes.
//!
//! Lines beyond the capacity are dropped and counted, and the next one that is written follows
//! their number. Lines that come faster than one a millisecond are written together.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::time::Duration;

use tracing_subscriber::fmt::MakeWriter;

/// Lines that wait at a time.
const LINES_MAX: usize = 4_096;

const BYTES_MAX: usize = 4 << 20;

/// How often a flush checks whether the queue has capacity for it.
const FLUSH_PAUSE: Duration = Duration::from_millis(1);

/// Bytes of the lines in one write: a pipe takes so many in one piece (`PIPE_BUF`), so that lines
/// of processes that share it are not mixed.
const WRITE_BYTES_MAX: usize = 4_096;

/// So many lines within [`BUSY_PERIOD`] make the log busy.
const BUSY_LINES: usize = 100;
const BUSY_PERIOD: Duration = Duration::from_millis(100);

/// How long the thread of a busy log sleeps when it has written everything. While it does not wait
/// on the queue, a line costs its caller no system call.
const BUSY_PAUSE: Duration = Duration::from_millis(5);

/// Where lines go. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct Queue {
    entries: SyncSender<Entry>,
    counts: Arc<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    waiting_bytes: AtomicUsize,
    dropped: AtomicU64,
}

#[derive(Debug)]
enum Entry {
    Line(Vec<u8>),
    /// Everything before it is written: acknowledge that.
    Flush(SyncSender<()>),
}

impl Queue {
    /// Starts the thread that writes to `out`. It ends with the process.
    pub(super) fn start(out: impl Write + Send + 'static) -> io::Result<Self> {
        let (entries, waiting) = sync_channel(LINES_MAX);
        let counts = Arc::<Counts>::default();
        let counted = Arc::clone(&counts);
        std::thread::Builder::new()
            .name("log".into())
            .spawn(move || write_out(&waiting, &counted, out))?;
        Ok(Self { entries, counts })
    }

    /// Puts a line in. Never waits.
    fn put(&self, line: &[u8]) {
        let waiting = self
            .counts
            .waiting_bytes
            .fetch_add(line.len(), Ordering::AcqRel);
        let fits = waiting + line.len() <= BYTES_MAX;
        if !fits || self.entries.try_send(Entry::Line(line.to_vec())).is_err() {
            self.counts
                .waiting_bytes
                .fetch_sub(line.len(), Ordering::AcqRel);
            self.counts.dropped.fetch_add(1, Ordering::AcqRel);
        }
    }

    pub(super) fn dropped(&self) -> u64 {
        self.counts.dropped.load(Ordering::Acquire)
    }

    /// Waits until what was put in is written, or so long.
    pub(super) fn flush(&self, timeout: Duration) {
        let end = crate::clock::monotonic() + timeout;
        let (reported, written) = sync_channel(1);
        let mut entry = Entry::Flush(reported);
        loop {
            match self.entries.try_send(entry) {
                Ok(()) => break,
                Err(TrySendError::Full(again)) if crate::clock::monotonic() < end => entry = again,
                Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => return,
            }
            std::thread::sleep(FLUSH_PAUSE);
        }
        let left = end.saturating_duration_since(crate::clock::monotonic());
        // After that time the rest is left out.
        written.recv_timeout(left).unwrap_or_default();
    }
}

impl<'a> MakeWriter<'a> for Queue {
    type Writer = &'a Queue;

    fn make_writer(&'a self) -> Self::Writer {
        self
    }
}

impl Write for &Queue {
    /// One line: events are formatted whole before they are written.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.put(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn write_out(entries: &Receiver<Entry>, counts: &Counts, out: impl Write) {
    // It never splits what it is given in one call.
    let mut out = BufWriter::with_capacity(WRITE_BYTES_MAX, out);
    let mut reported = 0;
    let mut period_began = crate::clock::monotonic();
    let mut lines = 0;
    while let Ok(first) = entries.recv() {
        if period_began.elapsed() > BUSY_PERIOD {
            (period_began, lines) = (crate::clock::monotonic(), 0);
        }
        for entry in std::iter::once(first).chain(entries.try_iter()) {
            match entry {
                Entry::Line(line) => {
                    lines += 1;
                    counts.waiting_bytes.fetch_sub(line.len(), Ordering::AcqRel);
                    let dropped = counts.dropped.load(Ordering::Acquire);
                    let more = dropped - std::mem::replace(&mut reported, dropped);
                    if more > 0 {
                        write(
                            &mut out,
                            format!("{more} log lines were dropped\n").as_bytes(),
                        );
                    }
                    write(&mut out, &line);
                }
                Entry::Flush(written) => {
                    out.flush().unwrap_or_default();
                    // A flush that has timed out needs no answer.
                    written.try_send(()).unwrap_or_default();
                }
            }
        }
        out.flush().unwrap_or_default();
        if lines >= BUSY_LINES {
            std::thread::sleep(BUSY_PAUSE);
        }
    }
}

fn write(out: &mut impl Write, line: &[u8]) {
    // A log that cannot be written is no reason to stop, and cannot be reported.
    out.write_all(line).unwrap_or_default();
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(20);

    #[test]
    fn lines_come_out_whole_and_in_order() {
        let (mut reader, writer) = io::pipe().unwrap();
        let queue = Queue::start(writer).unwrap();
        for number in 0..100 {
            (&queue)
                .write_all(format!("line {number}\n").as_bytes())
                .unwrap();
        }
        queue.flush(TIMEOUT);
        drop(queue);
        let mut text = String::new();
        reader.read_to_string(&mut text).unwrap();
        let expected: String = (0..100).map(|number| format!("line {number}\n")).collect();
        assert_eq!(text, expected);
    }

    /// Passes on each write by itself.
    struct Writes(std::sync::mpsc::Sender<Vec<u8>>);

    impl Write for Writes {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.send(bytes.to_vec()).unwrap();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn waiting_lines_are_written_together_and_none_is_split() {
        let line = [b'x'; 1000];
        let (entries, waiting) = sync_channel(LINES_MAX);
        let counts = Arc::<Counts>::default();
        let queue = Queue {
            entries,
            counts: Arc::clone(&counts),
        };
        (0..9).for_each(|_| queue.put(&line));
        drop(queue);
        let (writes, written) = std::sync::mpsc::channel();
        write_out(&waiting, &counts, Writes(writes));
        let sizes: Vec<usize> = written.iter().map(|it| it.len()).collect();
        assert_eq!(sizes, [4000, 4000, 1000]);
    }

    #[test]
    fn a_single_line_is_written_without_a_flush() {
        let (writes, written) = std::sync::mpsc::channel();
        let queue = Queue::start(Writes(writes)).unwrap();
        queue.put(b"one\n");
        assert_eq!(written.recv_timeout(TIMEOUT).unwrap(), b"one\n");
    }

    #[test]
    fn a_reader_that_stalls_blocks_nobody_and_dropped_lines_are_reported() {
        let (mut reader, writer) = io::pipe().unwrap();
        let queue = Queue::start(writer).unwrap();
        let line = [b'x'; 1024];
        // More than the pipe and the queue hold.
        for _ in 0..2 * LINES_MAX {
            queue.put(&line);
        }
        let dropped = queue.dropped();
        assert!(dropped > 0);
        queue.flush(Duration::from_millis(1));
        let drain = std::thread::spawn(move || {
            let mut text = String::new();
            reader.read_to_string(&mut text).map(|_| text)
        });
        queue.flush(TIMEOUT);
        queue.put(b"after\n");
        queue.flush(TIMEOUT);
        drop(queue);
        let text = drain.join().unwrap().unwrap();
        assert!(text.ends_with("after\n"));
        // Reported once or in parts, depending on when the writer ran.
        let reported = text.split(['x', '\n']);
        let reported = reported.filter_map(|line| line.strip_suffix(" log lines were dropped"));
        let reported: u64 = reported.map(|count| count.parse::<u64>().unwrap()).sum();
        assert_eq!(reported, dropped);
    }
}
