//! The load that real clients are: python-hl7's, and DCMTK's.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use cluster_harness::peers::dicom::{self, TestFile};
use cluster_harness::peers::hl7::{self, PythonServer};
use cluster_harness::process::ports::free_address;

const MESSAGES: usize = 2000;
const FILES: usize = 50;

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

/// DCMTK as client and server.
pub struct Dicom {
    file: TestFile,
    _server: dicom::Server,
    /// What it is sent to.
    pub address: SocketAddr,
}

impl Dicom {
    /// Starts `storescp`, where DCMTK is installed; pydicom has the image.
    pub fn start(dir: &Path) -> Option<Self> {
        let size = |file: &TestFile| fs::metadata(&file.path).map_or(0, |it| it.len());
        let file = dicom::test_files()?.into_iter().max_by_key(size)?;
        let address = free_address();
        Some(Self {
            file,
            _server: dicom::Server::storescp(address, dir),
            address,
        })
    }

    /// Images a second, one after the other in one association.
    ///
    /// # Errors
    /// When the server refuses one.
    pub fn measure(&self, device: SocketAddr) -> io::Result<f64> {
        let begun = sys::clock::monotonic();
        if self.file.store_repeatedly(device, FILES) {
            Ok(FILES as f64 / begun.elapsed().as_secs_f64())
        } else {
            Err(io::Error::other("an image was not taken"))
        }
    }
}
