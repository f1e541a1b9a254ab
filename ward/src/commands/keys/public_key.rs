//! `ward key public-key`: what verifies a key's signatures elsewhere.

use clap::Args;
use common::signature::PublicKey;
use envelope::id::KeyVersion;
use kms_client::Client;
use serde::Serialize;

use crate::error::Failure;
use crate::output::{Format, Output, print};

/// Whose public key.
#[derive(Args, Debug)]
pub(crate) struct PublicKeyArguments {
    /// The key's name.
    #[arg(value_name = "NAME")]
    pub(crate) name: String,
    /// Of this version [default: the primary].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) version: Option<u32>,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: PublicKeyArguments,
) -> Result<(), Failure> {
    let version = arguments.version.map(KeyVersion);
    let key = client.public_key(arguments.name, version).await?;
    print(format, &PublicKeyView::from(key))
}

/// A public key, as shown.
#[derive(Serialize)]
struct PublicKeyView {
    key_id: String,
    key_type: &'static str,
    version: u32,
    pem: String,
}

impl From<PublicKey> for PublicKeyView {
    fn from(key: PublicKey) -> Self {
        Self {
            key_id: key.key_id.to_string(),
            key_type: key.key_type.as_str(),
            version: key.key_version.0,
            pem: key.to_pem(),
        }
    }
}

impl Output for PublicKeyView {
    /// The PEM alone, for a file that other programs read.
    fn text(&self) -> String {
        self.pem.clone()
    }
}
