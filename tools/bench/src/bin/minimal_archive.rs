//! The least that an archive in Ward's format can do for bulk: seal chunks with AES-256-GCM, take
//! the CRC-32 of each entry and hash it for the segment's root, write, and sync each
//! commit. It has no queue, framer, index or wiping, and hashes an entry while it is in memory.
//!
//! It prints the rate and the CPU time of each step alone and of all together. With two threads
//! each has files of its own, so that one computes while the other waits for the disk. The last
//! lines are of small messages, which are records of a run.

#![expect(clippy::print_stdout, reason = "printing is its job")]

use std::fs::{File, OpenOptions};
use std::hint::black_box;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc;

use bench::gateway::load::MESSAGE_BYTES;
use bench::gateway::minimal::{Records, bulk_sealer, root_hasher};
use bench::gateway::paced::BulkPace;
use clap::Parser;
use cluster_harness::statistics::median;
use envelope::id::ObjectId;
use envelope::segment::{CHECKSUM_BYTES, ENTRY_HEADER_BYTES, RootHash, checksum};
use rustix::fs::OFlags;
use rustix::time::{ClockId, clock_gettime};

#[derive(Parser)]
struct Args {
    /// A folder on the archive's disk. What is written there is removed.
    #[arg(default_value_os_t = std::env::temp_dir())]
    dir: PathBuf,
    /// Segments of 128 MiB for each thread and row.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..))]
    segments: u16,
    /// Print only the disk's rate in Gbit/s: the highest of the rows that only write and sync.
    #[arg(long)]
    disk: bool,
    /// Print only the last row for one thread, at 1 Gbit/s and with the archive's scheduling
    /// policy: a load beside `bench_gateway --loads mixed`.
    #[arg(long, conflicts_with = "disk")]
    beside: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Seal,
    Checksum,
    Hash,
    WriteCached,
    WriteDirect,
    Pace,
}

use Step::{Checksum, Hash, Pace, Seal, WriteCached, WriteDirect};

const ROWS: [(&str, &[Step]); 7] = [
    ("seal", &[Seal]),
    ("CRC-32", &[Checksum]),
    ("root hash", &[Hash]),
    ("write and sync, page cache", &[WriteCached]),
    ("write and sync, direct", &[WriteDirect]),
    ("all, page cache", &[Seal, Checksum, Hash, WriteCached]),
    ("all, direct", &[Seal, Checksum, Hash, WriteDirect]),
];

fn main() -> io::Result<()> {
    let args = Args::parse();
    if args.disk {
        let mut best = 0.0;
        for step in [WriteCached, WriteDirect] {
            for threads in [1, 2] {
                best = f64::max(best, measure(&args, &[step], threads)?.0);
            }
        }
        println!("{best}");
        return Ok(());
    }
    if args.beside {
        sys::scheduling::set_batch()?;
        let (gbit, cpu) = measure(&args, &[Seal, Checksum, Hash, WriteDirect, Pace], 1)?;
        println!("{gbit:.1} Gbit/s, {cpu:.2} CPU-seconds a GB");
        return Ok(());
    }
    println!("| | one thread: Gbit/s | CPU-seconds a GB | two: Gbit/s | CPU-seconds a GB |");
    println!("|---|---:|---:|---:|---:|");
    for (name, steps) in ROWS {
        let (one, one_cpu) = measure(&args, steps, 1)?;
        let (two, two_cpu) = measure(&args, steps, 2)?;
        println!("| {name} | {one:.1} | {one_cpu:.2} | {two:.1} | {two_cpu:.2} |");
    }
    let cost = message_us();
    let bytes = MESSAGE_BYTES;
    println!("\nThe root hash is {:?}.", RootHash::fastest());
    println!("Sealing, CRC-32 and hash of a message of {bytes} bytes: {cost:.2} µs of CPU.");
    let wait = durable_us(&args.dir)?;
    println!("Waiting until another thread has appended and synced two of them: {wait:.0} µs.");
    Ok(())
}

/// The median wait of an answer in the mode `durable`, without the sealing.
fn durable_us(dir: &Path) -> io::Result<f64> {
    const EXCHANGES: usize = 2_000;
    let mut file = tempfile::tempfile_in(dir)?;
    let (request, requested) = mpsc::channel();
    let (answer, answered) = mpsc::channel();
    std::thread::spawn(move || {
        for () in requested {
            let written = file.write_all(&[0x5a; 2 * (MESSAGE_BYTES + RECORD_OVERHEAD_BYTES)]);
            let synced = written.and_then(|()| sys::durable::sync_data(&file));
            answer.send(synced).expect("the caller waits");
        }
    });
    let mut waits_us = Vec::new();
    for _ in 0..EXCHANGES {
        let begun = sys::clock::monotonic();
        request.send(()).map_err(io::Error::other)?;
        answered.recv().map_err(io::Error::other)??;
        waits_us.push(begun.elapsed().as_secs_f64() * 1e6);
    }
    Ok(median(waits_us.into_iter()))
}

/// A request and its answer are two messages.
fn message_us() -> f64 {
    const COMMITS: usize = 1_000;
    const COMMIT_MESSAGES: usize = 1_000;
    let mut records = Records::default();

    let cpu_before = cpu_seconds();
    for _ in 0..COMMITS {
        black_box(records.commit(COMMIT_MESSAGES));
    }
    black_box(&records);
    (cpu_seconds() - cpu_before) * 1e6 / (COMMITS * COMMIT_MESSAGES) as f64
}

/// Returns Gbit/s and CPU-seconds a GB, both of plaintext. As for a gateway, the time of the
/// kernel's own threads is not counted.
fn measure(args: &Args, steps: &[Step], threads: usize) -> io::Result<(f64, f64)> {
    let dir = tempfile::tempdir_in(&args.dir)?;
    let run = || (0..args.segments).try_for_each(|_| segment(dir.path(), steps));
    let begun = sys::clock::monotonic();
    let cpu_before = cpu_seconds();
    std::thread::scope(|scope| {
        let running: Vec<_> = (0..threads).map(|_| scope.spawn(run)).collect();
        let mut running = running.into_iter();
        running.try_for_each(|thread| thread.join().expect("it does not panic"))
    })?;
    let seconds = begun.elapsed().as_secs_f64();
    let cpu = cpu_seconds() - cpu_before;
    // Otherwise the next row would wait for the removal.
    dir.close()?;
    sys::file::sync_dir(&args.dir)?;
    let gigabytes = (threads * usize::from(args.segments) * SEGMENT_BYTES) as f64 / 1e9;
    Ok((gigabytes * 8.0 / seconds, cpu / gigabytes))
}

/// Without [`Seal`], the other steps get the entries of the first write again and again.
fn segment(dir: &Path, steps: &[Step]) -> io::Result<()> {
    let path = dir.join(ObjectId::random().to_string());
    let mut file = create(&path, steps)?;
    let mut pace = BulkPace::start();
    let mut sealer = bulk_sealer();
    let mut root = root_hasher();
    let piece = vec![0x5a; PIECE_BYTES];
    // It never grows, so `start` stays at an address that direct I/O accepts.
    let mut buffer = Vec::<u8>::with_capacity(2 * WRITE_BYTES);
    let start = buffer.as_ptr().align_offset(BLOCK_BYTES);
    let mut entry_bytes = 0;
    for write in 1..=SEGMENT_BYTES / WRITE_BYTES {
        let mut at = start;
        for _ in 0..WRITE_BYTES / PIECE_BYTES {
            if write == 1 || steps.contains(&Seal) {
                buffer.resize(at + ENTRY_HEADER_BYTES, 0);
                let sealed = sealer.update(&piece, &mut buffer);
                sealed.map_err(io::Error::other)?;
                buffer.extend_from_slice(&[0; CHECKSUM_BYTES]);
                entry_bytes = buffer.len() - at;
            }
            let entry = &mut buffer[at..at + entry_bytes];
            if steps.contains(&Checksum) {
                let (covered, sum) = entry.split_at_mut(entry_bytes - CHECKSUM_BYTES);
                sum.copy_from_slice(&checksum(covered).to_be_bytes());
            }
            if steps.contains(&Hash) {
                root.push(entry);
            }
            at += entry_bytes;
        }
        // An archive would write the last, partial block again instead of padding it.
        buffer.resize(start + (at - start).next_multiple_of(BLOCK_BYTES), 0);
        black_box((&buffer, &root));
        if let Some(file) = &mut file {
            file.write_all(&buffer[start..])?;
            if write.is_multiple_of(COMMIT_BYTES / WRITE_BYTES) {
                sys::durable::sync_data(file)?;
                sys::page_cache::release(&path, (write * WRITE_BYTES) as u64);
            }
        }
        if steps.contains(&Pace) {
            pace.wait_after(WRITE_BYTES);
        }
    }
    Ok(())
}

/// A new file, if one of the steps writes.
fn create(path: &Path, steps: &[Step]) -> io::Result<Option<File>> {
    let mut options = OpenOptions::new();
    if steps.contains(&WriteDirect) {
        options.custom_flags(OFlags::DIRECT.bits().cast_signed());
    } else if !steps.contains(&WriteCached) {
        return Ok(None);
    }
    options.write(true).create_new(true).open(path).map(Some)
}

fn cpu_seconds() -> f64 {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    used.tv_sec as f64 + used.tv_nsec as f64 / 1e9
}

// The sizes of the archive's writer, in bytes of plaintext.
const PIECE_BYTES: usize = 256 << 10;
const WRITE_BYTES: usize = 1 << 20;
const COMMIT_BYTES: usize = 8 << 20;
const SEGMENT_BYTES: usize = 128 << 20;

/// Header, nonce, tag and checksum.
const RECORD_OVERHEAD_BYTES: usize = 72;
/// Direct I/O needs addresses, offsets and lengths that are multiples of this.
const BLOCK_BYTES: usize = 4096;
