//! `ward route add --reverse`, with DCMTK's C-MOVE.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;

use crate::harness::{Stack, files_below, free_address, skip, succeeded};
use crate::replay::{DCMTK, Peer, is_installed};
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

#[test]
#[ignore = "ci: real processes"]
fn a_server_moves_an_image_to_a_device_through_a_reverse_route() {
    if !is_installed(&format!("{DCMTK}/movescu"), "--version") {
        return skip("C-MOVE through a reverse route (install dcmtk)");
    }
    let stack = Stack::up(&["--nodes", "1"]);
    let folder = tempfile::tempdir().unwrap();
    let [pacs, query, listen, first, second] = [(); 5].map(|()| free_address());
    let _pacs = start_pacs(folder.path(), pacs, listen);
    for line in [
        format!("service add pacs --protocol dicom --upstream {pacs}"),
        format!("route add ct-1 --service pacs --listen {query} --from 127.0.0.1"),
    ] {
        json_of(&stack, &format!("{line} --wait=60"));
    }
    let is_moved = |port: SocketAddr| moves_image(folder.path(), query, port.port());
    assert!(!is_moved(first));

    let options = format!("--protocol dicom --target {first} --from 127.0.0.1 --wait=60");
    let add = format!("route add ct-1 --reverse --service images --listen core={listen} {options}");
    assert_prints(run(&stack, &add), &["is added", "in force at core, edge\n"]);
    assert!(is_moved(first));
    assert_prints(run(&stack, &add), &["is unchanged"]);
    for (line, expected) in [
        (add.replace("ct-1", "ct-2"), "ct-1 → images too"),
        (add.replace("images", "pacs"), "one direction"),
        (add.replace("core=", "edge="), "`ward route edit ct-1"),
        ("route remove ct-1".into(), "pacs, images (reverse)"),
    ] {
        assert_refused(&run(&stack, &line), "INVALID_ARGUMENT", expected);
    }
    let unfinished = run(
        &stack,
        &add.replace(&format!("--listen core={listen} "), ""),
    );
    let stderr = String::from_utf8(unfinished.stderr).unwrap();
    assert!(stderr.contains("as CORE=IP:PORT"), "{stderr}");
    is_shown(&stack, first);

    let edit = format!("route edit ct-1 --target {second} --wait=60");
    let changed = format!("target {first} → {second}");
    assert_prints(run(&stack, &edit), &[&changed, "in force at core, edge\n"]);
    assert!(is_moved(second));

    let output = run(&stack, "route remove ct-1 --reverse --wait=60");
    assert_prints(output, &["is removed"]);
    TcpStream::connect(listen).unwrap_err();
    assert_eq!(column(&stack, "route list", "service"), ["pacs"]);
}

fn is_shown(stack: &Stack, target: SocketAddr) {
    assert_eq!(column(stack, "route list", "service"), ["pacs", "images"]);
    assert_eq!(column(stack, "route list", "state"), ["in-force"; 2]);
    for line in ["route list", "route show ct-1", "device show ct-1"] {
        assert_prints(run(stack, line), &["images", &target.to_string()]);
    }
    let notes = String::from_utf8(run(stack, "route export").stderr).unwrap();
    assert!(notes.contains("1 reverse route"), "{notes}");
}

/// A PACS with one image, which finds the device `CT` at `device`.
fn start_pacs(dir: &Path, address: SocketAddr, device: SocketAddr) -> Peer {
    let store = dir.join("store");
    std::fs::create_dir(&store).unwrap();
    let settings = format!(
        "MaxAssociations = 4\nHostTable BEGIN\nct = (CT, {}, {})\nHostTable END\n\
         VendorTable BEGIN\nVendorTable END\n\
         AETable BEGIN\nPACS {} RW (9, 1mb) ANY\nAETable END\n",
        device.ip(),
        device.port(),
        store.display()
    );
    std::fs::write(dir.join("pacs.cfg"), settings).unwrap();
    std::fs::write(dir.join("image.txt"), IMAGE).unwrap();
    let ip = address.ip();
    let port = address.port();
    let pacs = Peer::start(
        &mut dcmtk(dir, &format!("dcmqrscp -c pacs.cfg {port}")),
        address,
    );
    let store = format!("storescu -aet CT -aec PACS {ip} {port} image.dcm");
    for line in ["dump2dcm +te image.txt image.dcm", store.as_str()] {
        succeeded(&[line], dcmtk(dir, line).output().unwrap());
    }
    pacs
}

/// Whether the device, which listens on `port`, gets the image that it requests at `query`.
fn moves_image(dir: &Path, query: SocketAddr, port: u16) -> bool {
    let received = tempfile::tempdir_in(dir).unwrap();
    let line = format!(
        "movescu -to 30 -ta 30 -td 30 -S -aet CT -aec PACS -aem CT +P {port} \
         -k 0008,0052=STUDY -k 0020,000d=2.25.2 {} {}",
        query.ip(),
        query.port()
    );
    dcmtk(received.path(), &line).output().unwrap();
    files_below(received.path()).iter().any(|file| {
        let bytes = std::fs::read(file).unwrap();
        String::from_utf8_lossy(&bytes).contains("Moved^Image")
    })
}

/// A command whose arguments have no blanks.
fn dcmtk(dir: &Path, line: &str) -> Command {
    let (program, arguments) = line.split_once(' ').unwrap();
    let mut command = Command::new(format!("{DCMTK}/{program}"));
    command.args(arguments.split(' ')).current_dir(dir);
    command
}

const IMAGE: &str = "(0008,0016) UI =SecondaryCaptureImageStorage\n(0008,0018) UI [2.25.1]\n\
    (0010,0010) PN [Moved^Image]\n(0010,0020) LO [1]\n(0020,000d) UI [2.25.2]\n\
    (0020,000e) UI [2.25.3]\n";
