//! A device of the hospital, which sends through the gateways until it is dropped.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::catalog::{Device, Traffic};
use super::ftp;
use crate::demo::monitor::Monitor;
use crate::demo::scanner;

pub(super) struct Sender {
    pub(super) device: &'static Device,
    /// Its route's listener at the edge gateway.
    address: SocketAddr,
    /// HL7 devices keep theirs open.
    connection: Option<Monitor>,
}

impl Sender {
    pub(super) fn new(device: &'static Device, address: SocketAddr) -> Self {
        Self {
            device,
            address,
            connection: None,
        }
    }

    /// Sends once, and returns whether its server accepted that.
    pub(super) async fn is_answered(&mut self) -> bool {
        matches!(timeout(TIMEOUT, self.send()).await, Ok(Ok(())))
    }

    /// Goes on after a failure, as devices do: the user may have contained it.
    pub(super) async fn send_loop(mut self) {
        let interval = match self.device.traffic {
            Traffic::Observations => Duration::from_secs(3),
            Traffic::RefusedObservations => Duration::from_secs(10),
            Traffic::Images | Traffic::ImagesAndQuery | Traffic::Login => Duration::from_secs(60),
        };
        loop {
            sleep(interval).await;
            self.is_answered().await;
        }
    }

    async fn send(&mut self) -> io::Result<()> {
        let id = self.device.id;
        let address = self.address;
        match self.device.traffic {
            Traffic::Observations | Traffic::RefusedObservations => self.observe().await,
            Traffic::Login => ftp::log_in(address).await,
            traffic @ (Traffic::Images | Traffic::ImagesAndQuery) => {
                let store = move || {
                    if traffic == Traffic::ImagesAndQuery {
                        scanner::find_patients(address, &id.to_uppercase())?;
                    }
                    let image = scanner::image(PERSON_NAME)?;
                    scanner::store(address, &id.to_uppercase(), &image)
                };
                tokio::task::spawn_blocking(store)
                    .await?
                    .map_err(io::Error::other)
            }
        }
    }

    async fn observe(&mut self) -> io::Result<()> {
        let mut monitor = match self.connection.take() {
            Some(monitor) => monitor,
            None => {
                let monitor = Monitor::connect(self.address, PERSON_NAME).await?;
                monitor.named(&self.device.model.name.to_uppercase())
            }
        };
        if !monitor.exchange().await?.accepted {
            return Err(io::Error::other("the message was not accepted"));
        }
        self.connection = Some(monitor);
        Ok(())
    }
}

const TIMEOUT: Duration = Duration::from_secs(10);
const PERSON_NAME: &str = "DEMO^PATIENT";
