//! Prints the reports of scenarios with the whole stack.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use cluster_harness::scenario::unaccounted::Size;
use cluster_harness::scenario::{self, abuse, days, tls};

pub(super) fn hl7(ward: &Path, dir: &Path, messages: usize) {
    let Some(seen) = scenario::hl7::run(ward, dir, messages) else {
        println!("skipped: python-hl7 (install python3-hl7 or pip's hl7)");
        return;
    };
    println!(
        "{} messages, {} answers, in order",
        seen.messages.0, seen.messages.1
    );
    kinds(&seen.objects);
    println!(
        "the archive equals {} bytes sent, {} bytes received",
        seen.bytes.0, seen.bytes.1
    );
}

pub(super) fn dicom(ward: &Path, dir: &Path, files: usize) {
    let Some(seen) = scenario::dicom::run(ward, dir, files) else {
        println!("skipped: {}", cluster_harness::peers::dicom::TOOLS);
        return;
    };
    println!("{} files of pydicom", seen.files);
    println!(
        "storescu to storescp: {} files, equal to those without Ward; {} data sets equal to the sent file",
        seen.stored, seen.as_sent
    );
    println!(
        "movescu, through a reverse route: {} files, equal to those without Ward",
        seen.retrieved
    );
    println!(
        "connections of the device {}, of the server {}",
        seen.flows.0, seen.flows.1
    );
    kinds(&seen.objects);
    println!(
        "the archive equals {} bytes to the service, {} bytes to the device",
        seen.bytes.0, seen.bytes.1
    );
}

pub(super) fn mqtt(ward: &Path, dir: &Path, messages: usize) {
    let Some(seen) = scenario::mqtt::run(ward, dir, messages) else {
        println!("skipped: {}", scenario::mqtt::TOOLS);
        return;
    };
    let (published, got) = seen.messages;
    println!(
        "{published} messages published, {got} at the subscriber; the archive equals the stream"
    );
    kinds(&seen.objects);
}

pub(super) fn clients(ward: &Path, dir: &Path) {
    match scenario::clients::run(ward, dir) {
        Some(seen) => seen.iter().for_each(|seen| println!("{seen}")),
        None => println!("skipped: {}", scenario::clients::TOOLS),
    }
}

pub(super) fn http(ward: &Path, dir: &Path, body: usize) {
    let Some(seen) = scenario::http::run(ward, dir, body) else {
        println!("skipped: {}", scenario::http::TOOLS);
        return;
    };
    println!(
        "{} connections; the archive equals the stream",
        seen.connections
    );
    kinds(&seen.objects);
}

fn kinds(objects: &BTreeMap<String, usize>) {
    for (kind, count) in objects {
        println!("  {kind:<20} {count:>5} objects");
    }
}

pub(super) fn wire(ward: &Path, dir: &Path, messages: usize) {
    let seen = scenario::wire::run(ward, dir, messages).expect("packets can be captured");
    println!(
        "segments with a planted name between device and edge {}, between core and server {} (control)",
        seen.plaintext.0, seen.plaintext.1
    );
    println!(
        "segments between the gateways: {} (control)",
        seen.between_gateways
    );
    println!(
        "segments with a planted name elsewhere on loopback: {}",
        seen.elsewhere
    );
    println!(
        "files under the data directory: {}, with a planted name: {}",
        seen.files.0, seen.files.1
    );
    println!(
        "objects that contain the name when they are decrypted: {} (control)",
        seen.opened
    );
}

pub(super) fn canaries(ward: &Path, dir: &Path) {
    let seen = scenario::canaries::run(ward, dir);
    println!(
        "planted {} canaries, searched in {} forms",
        seen.planted.0, seen.planted.1
    );
    for (kind, outputs, bytes) in &seen.searched {
        println!("  {kind:<8} {outputs:>5} outputs {bytes:>12} bytes");
    }
    for leak in &seen.leaks {
        println!(
            "FOUND {} as {}, {} times, in {}",
            leak.what, leak.form, leak.count, leak.source
        );
    }
    println!("found where they must not be: {}", seen.leaks.len());
    println!("controls: {:?}", seen.controls);
}

pub(super) fn tls(ward: &Path, dir: &Path) {
    for tool in tls::TOOLS.iter().filter(|tool| !tls::is_installed(tool)) {
        println!("skipped: {tool} (not installed)");
    }
    let Some(seen) = tls::run(ward, dir, tls::FullScan::EveryPort) else {
        return;
    };
    println!("{seen}");
    tls::accepted().for_each(|line| println!("{line}"));
    seen.check();
}

pub(super) fn kills(ward: &Path, dir: &Path, rounds: usize) {
    let seen = scenario::kills::run(ward, dir, rounds);
    println!("killed   next message ms   next key ms   failed messages   failed keys");
    for cut in &seen.cuts {
        println!(
            "{:<8} {:>15} {:>13} {:>17} {:>13}",
            cut.victim,
            cut.next_message.as_millis(),
            cut.next_key.as_millis(),
            cut.failed_messages,
            cut.failed_keys
        );
    }
    println!(
        "acknowledged keys {}, missing afterwards {}",
        seen.acknowledged, seen.missing
    );
    println!(
        "everything killed: `up` to the next answered message {} ms",
        seen.power_cut.as_millis()
    );
}

pub(super) fn unaccounted(ward: &Path, dir: &Path, (messages, kills): (usize, usize), seed: u64) {
    println!("seed {seed}");
    let size = Size {
        messages,
        kills,
        seed,
    };
    let seen = scenario::unaccounted::run(ward, dir, size);
    println!("{seen}");
    seen.check();
}

pub(super) fn bulk_faults(ward: &Path, dir: &Path, direct_io: bool) {
    if scenario::bulk_faults::run(ward, dir, direct_io) {
        println!("each byte is in the archive, or in a gap after a power cut");
    } else {
        println!("skipped: failing disks (only root can mount one; needs e2fsprogs)");
    }
}

pub(super) fn days(ward: &Path, dir: &Path, (hours, connections): (usize, usize), seed: u64) {
    println!("seed {seed}");
    let size = days::Size {
        hours,
        connections,
        seed,
    };
    if let Some(seen) = days::run(ward, dir, size) {
        println!("{seen}");
        seen.check();
    }
}

pub(super) fn abuse(ward: &Path, dir: &Path, size: abuse::Size) {
    let phases = abuse::run(ward, dir, size);
    println!("{}", abuse::HEADING);
    for phase in &phases {
        println!("{phase}");
    }

    // Only here, since a test asserts no wall time.
    let recovery_max = Duration::from_secs(20);
    for phase in &phases {
        phase.check();
        assert!(
            phase.recovered_after <= recovery_max,
            "served too late: {phase}"
        );
    }
}

pub(super) fn disabled(ward: &Path, dir: &Path, rounds: usize) {
    let seen = scenario::disabled::run(ward, dir, rounds);
    println!(
        "refused with KEY_DISABLED: {} of {}",
        seen.refused, seen.tried
    );
    println!("decrypted while enabled: {} (control)", seen.opened_before);
}

pub(super) fn endings(ward: &Path, dir: &Path, rounds: usize) {
    let rows = scenario::endings::run(ward, dir, rounds);
    for row in &rows {
        let verdict = if row.is_same() { "same" } else { "DIFFERENT" };
        println!(
            "{verdict:<10} {:<45} direct: {}; pair: {}",
            row.name, row.direct, row.pair
        );
    }
    println!(
        "{} of {} the same",
        rows.iter().filter(|row| row.is_same()).count(),
        rows.len()
    );
}
