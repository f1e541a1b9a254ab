//! The load that real clients are: python-hl7's, and DCMTK's.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use cluster_harness::peers::dicom::{self, dcmtk};
use cluster_harness::peers::hl7::{self, PythonServer};
use cluster_harness::process::ports::free_address;

const MESSAGES: usize = 2000;

/// python-hl7 as client and server.
pub struct Hl7 {
    python: PathBuf,
    /// What it is sent to.
    pub server: PythonServer,
}

impl Hl7 {
    /// Starts python-hl7's server, where it is installed.
    ///
    /// # Errors
    /// When its folder cannot be made.
    pub fn start(dir: &Path) -> io::Result<Option<Self>> {
        let Some(python) = cluster_harness::process::programs::python_with("hl7.client, hl7.mllp")
        else {
            return Ok(None);
        };
        fs::create_dir_all(dir)?;
        let server = PythonServer::start(&python, dir);
        Ok(Some(Self { python, server }))
    }

    /// Messages and their answers a second, one after the other on one connection; not a number
    /// where an answer arrived in pieces, which this client does not join.
    ///
    /// # Errors
    /// When the client wrote no result.
    pub fn measure(&self, device: SocketAddr, dir: &Path) -> io::Result<f64> {
        fs::create_dir_all(dir)?;
        if !hl7::python_client(&self.python, device, MESSAGES, dir) {
            return Ok(f64::NAN);
        }
        let seconds = fs::read_to_string(dir.join("seconds"))?;
        let seconds: f64 = seconds.parse().map_err(io::Error::other)?;
        Ok(MESSAGES as f64 / seconds)
    }
}

/// DCMTK as client and server. The server discards the images, so that it needs no disk.
pub struct Dicom {
    image: PathBuf,
    _server: dicom::Server,
    /// What it is sent to.
    pub address: SocketAddr,
}

impl Dicom {
    /// Makes an image and starts `storescp`; `None` where DCMTK is not installed.
    ///
    /// # Errors
    /// When the folder cannot be written.
    pub fn start(dir: &Path) -> io::Result<Option<Self>> {
        fs::create_dir_all(dir)?;
        fs::write(dir.join("pixels"), vec![0x5a; IMAGE_BYTES])?;
        fs::write(dir.join("image.txt"), IMAGE)?;

        let mut convert = dcmtk("dump2dcm");
        convert.args(["+te", "image.txt", "image.dcm"]);
        if !convert
            .current_dir(dir)
            .status()
            .is_ok_and(|it| it.success())
        {
            return Ok(None);
        }

        let address = free_address();
        let mut server = dcmtk("storescp");
        server.args(["--ignore", &address.port().to_string()]);
        Ok(Some(Self {
            image: dir.join("image.dcm"),
            _server: dicom::Server::start(server.env(NO_DELAY, "1"), address),
            address,
        }))
    }

    /// Stores the image again and again in one association. Returns the bytes of its pixels.
    ///
    /// # Errors
    /// When the server refuses one.
    pub fn store(&self, device: SocketAddr) -> io::Result<u64> {
        let mut store = dcmtk("storescu");
        store.env(NO_DELAY, "1");
        store.args(["--repeat", &IMAGES.to_string(), "--required"]);
        store.args([device.ip().to_string(), device.port().to_string()]);

        if store.arg(&self.image).status()?.success() {
            Ok((IMAGES * IMAGE_BYTES) as u64)
        } else {
            Err(io::Error::other("an image was not taken"))
        }
    }
}

/// Without this variable DCMTK waits for a delayed acknowledgement after each image.
const NO_DELAY: &str = "TCP_NODELAY";

const IMAGES: usize = 60;
const IMAGE_BYTES: usize = 8 << 20;

/// A radiograph of 2 048 by 2 048 pixels, as `dump2dcm` reads it.
const IMAGE: &str = "\
(0008,0016) UI =ComputedRadiographyImageStorage
(0008,0018) UI [2.25.1]
(0010,0020) LO [BENCH]
(0028,0010) US 2048
(0028,0011) US 2048
(7fe0,0010) OW =pixels
";
