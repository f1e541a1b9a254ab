//! `ward encrypt`, `decrypt`, `sign`, `verify`, `mac`, `verify-mac` and `random`.

use std::io::{IsTerminal, Read};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use common::reason::Reason as KmsReason;
use common::signature::KeyType;
use envelope::id::KeyVersion;
use kms_client::stream::{open_stream, seal_stream};
use serde::Serialize;
use zeroize::Zeroizing;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::context::{ContextPair, gather};
use crate::error::{Failure, Reason};
use crate::output::{Output, print};
use crate::progress;
use crate::versioned::Versioned;

/// How to encrypt.
#[derive(Args, Debug)]
pub(crate) struct EncryptArguments {
    /// The key's name.
    #[arg(long, value_name = "NAME")]
    pub(crate) key: String,
    /// A pair that is authenticated, not secret; decrypting needs the same. May be repeated.
    #[arg(long, value_name = "K=V")]
    pub(crate) context: Vec<ContextPair>,
}

/// How to decrypt; the key is named in the stream.
#[derive(Args, Debug)]
pub(crate) struct DecryptArguments {
    /// The pairs that were given to `ward encrypt`. May be repeated.
    #[arg(long, value_name = "K=V")]
    pub(crate) context: Vec<ContextPair>,
}

/// The key for a signature or code; the message is on standard input.
#[derive(Args, Debug)]
pub(crate) struct SignArguments {
    /// The key's name.
    #[arg(long, value_name = "NAME")]
    pub(crate) key: String,
    /// An older version than the primary, for verifiers that do not have the new public key yet.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) version: Option<u32>,
}

/// What to verify; the message is on standard input.
#[derive(Args, Debug)]
pub(crate) struct VerifySignedArguments {
    /// The name of the key that is expected.
    #[arg(long, value_name = "NAME")]
    pub(crate) key: String,
    /// The signature or code of this message, vN:BASE64.
    #[arg(value_name = "SIGNATURE")]
    pub(crate) signature: Versioned,
}

/// How much.
#[derive(Args, Debug)]
pub(crate) struct RandomArguments {
    /// How many bytes, 1 to 1024.
    #[arg(value_name = "COUNT", default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub(crate) count: u32,
}

/// Encrypts standard input, of any size, to a stand-alone stream on standard output.
pub(crate) async fn encrypt(
    global: &GlobalOptions,
    arguments: EncryptArguments,
) -> Result<(), Failure> {
    let context = gather(&arguments.context)?;
    let client = client(global)?;
    let (input, output) = streams();
    seal_stream(&client, arguments.key, &context, input, output).await?;
    Ok(())
}

/// Decrypts such a stream. Only authenticated chunks are written; only exit code 0 means that the
/// output is complete.
pub(crate) async fn decrypt(
    global: &GlobalOptions,
    arguments: DecryptArguments,
) -> Result<(), Failure> {
    let context = gather(&arguments.context)?;
    let client = client(global)?;
    let (input, output) = streams();
    let opened = open_stream(&client, &context, input, output).await;
    opened.map_err(|error| {
        if error.reason() != KmsReason::OpenFailed {
            return error.into();
        }
        let answer = std::error::Error::source(&error);
        if let Some(answer) = answer.and_then(|it| it.downcast_ref::<common::error::Error>())
            && answer.reason() == KmsReason::KeyNotFound
        {
            return Failure::new(
                Reason::OPEN_FAILED,
                format!("the stream does not open: {answer}"),
            );
        }
        let sentence = format!(
            "the stream {error}, or it was cut short; \
             give exactly the --context pairs of `ward encrypt`, or fetch the stream again"
        );
        Failure::new(Reason::OPEN_FAILED, sentence)
    })?;
    Ok(())
}

pub(crate) async fn sign(global: &GlobalOptions, arguments: SignArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let message = message()?;
    let version = arguments.version.map(KeyVersion);
    let made = client
        .sign(arguments.key.as_str(), &message, version)
        .await?;
    let view = SignedView::of(arguments.key, made.key_type, made.key_version, made.bytes);
    print(global.format(), &view)
}

pub(crate) async fn mac(global: &GlobalOptions, arguments: SignArguments) -> Result<(), Failure> {
    let client = client(global)?;
    let message = message()?;
    let version = arguments.version.map(KeyVersion);
    let made = client
        .generate_mac(arguments.key.as_str(), &message, version)
        .await?;
    let key_type = KeyType::HmacSha256;
    let view = SignedView::of(arguments.key, key_type, made.key_version, made.bytes);
    print(global.format(), &view)
}

pub(crate) async fn verify(
    global: &GlobalOptions,
    arguments: VerifySignedArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let message = message()?;
    let Versioned { version, bytes } = arguments.signature;
    let key = arguments.key.as_str();
    client.verify(key, version, &message, &bytes).await?;
    print(global.format(), &VerifiedView::of(key, version))
}

pub(crate) async fn verify_mac(
    global: &GlobalOptions,
    arguments: VerifySignedArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let message = message()?;
    let Versioned { version, bytes } = arguments.signature;
    let key = arguments.key.as_str();
    client.verify_mac(key, version, &message, &bytes).await?;
    print(global.format(), &VerifiedView::of(key, version))
}

/// Shows random bytes of a node, in base64.
pub(crate) async fn random(
    global: &GlobalOptions,
    arguments: RandomArguments,
) -> Result<(), Failure> {
    let random = client(global)?.generate_random(arguments.count).await?;
    let base64 = Zeroizing::new(STANDARD.encode(random.expose()));
    print(global.format(), &RandomView { base64: &base64 })
}

/// Standard input and output. Progress is shown only where it cannot mix with either.
fn streams() -> (tokio::io::Stdin, tokio::io::Stdout) {
    if std::io::stdin().is_terminal() {
        progress::stop();
    }
    progress::before_stream();
    (tokio::io::stdin(), tokio::io::stdout())
}

/// Standard input, to its end: exactly these bytes, a line's end included.
fn message() -> Result<Vec<u8>, Failure> {
    let _pause = progress::pause();
    let mut message = Vec::new();
    std::io::stdin()
        .lock()
        .take(MESSAGE_BYTES_MAX + 1)
        .read_to_end(&mut message)
        .map_err(|error| Failure::io("cannot read standard input", &error))?;
    if message.len() as u64 > MESSAGE_BYTES_MAX {
        let sentence = "a message has at most 4096 bytes; use its digest instead: \
                        `openssl dgst -sha256 -binary FILE | ward sign --key NAME`";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(message)
}

/// What was made, as shown.
#[derive(Serialize)]
struct SignedView {
    key: String,
    key_type: &'static str,
    version: u32,
    signature: String,
}

impl SignedView {
    fn of(key: String, key_type: KeyType, version: KeyVersion, bytes: Vec<u8>) -> Self {
        Self {
            key,
            key_type: key_type.as_str(),
            version: version.0,
            signature: Versioned { version, bytes }.to_string(),
        }
    }
}

impl Output for SignedView {
    /// The signature alone: a script can pass it to `verify`.
    fn text(&self) -> String {
        format!("{}\n", self.signature)
    }
}

/// What was verified, as shown.
#[derive(Serialize)]
struct VerifiedView {
    key: String,
    version: u32,
    verified: bool,
}

impl VerifiedView {
    fn of(key: &str, version: KeyVersion) -> Self {
        Self {
            key: key.to_owned(),
            version: version.0,
            verified: true,
        }
    }
}

impl Output for VerifiedView {
    fn text(&self) -> String {
        let Self { key, version, .. } = self;
        format!("verified: made by version {version} of {key}\n")
    }
}

#[derive(Serialize)]
struct RandomView<'a> {
    base64: &'a str,
}

impl Output for RandomView<'_> {
    fn text(&self) -> String {
        format!("{}\n", self.base64)
    }
}

/// The longest message that the cluster accepts.
const MESSAGE_BYTES_MAX: u64 = 4_096;
