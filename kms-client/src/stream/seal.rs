//! Seals a stand-alone stream.

use common::error::Error;
use envelope::context::EncryptionContext;
use envelope::id::ObjectId;
use envelope::object::{Prologue, Sealer};
use envelope::stream::StreamHeader;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use zeroize::Zeroizing;

use super::{PIECE_BYTES, cannot_read, cannot_write};
use crate::Client;
use crate::model::{DataKey, DataKeyKind, KeySelector};

/// Seals everything that `reader` gives under a new data key, wrapped by `key`, and writes it to
/// `writer`, in constant memory. Returns the number of plaintext bytes.
///
/// A truncated stream does not open, so the output of a failed writer cannot appear complete.
///
/// ```no_run
/// # async fn example(client: kms_client::Client) -> kms_client::Result<()> {
/// use kms_client::{EncryptionContext, stream};
///
/// let context = EncryptionContext::new();
/// let mut sealed = Vec::new();
/// let key = "app/billing/invoices";
/// stream::seal_stream(&client, key, &context, b"any size".as_slice(), &mut sealed).await?;
/// let mut opened = Vec::new();
/// stream::open_stream(&client, &context, sealed.as_slice(), &mut opened).await?;
/// # Ok(())
/// # }
/// ```
///
/// # Errors
///
/// As [`Client::generate_data_keys`]; `STORAGE` when `reader` or `writer` fails.
pub async fn seal_stream(
    client: &Client,
    key: impl Into<KeySelector>,
    context: &EncryptionContext,
    reader: impl AsyncRead + Unpin,
    writer: impl AsyncWrite + Unpin,
) -> Result<u64, Error> {
    let data_key = client
        .generate_data_key(key, context, DataKeyKind::Stream)
        .await?;
    seal_under(data_key, reader, writer).await
}

/// Encrypts all bytes of `reader` under `data_key` and writes them to `writer`, in constant memory
/// and without a call to the cluster. Returns the number of plaintext bytes.
///
/// # Errors
///
/// `STORAGE` if reading or writing fails. A part of the output may have been written by then.
pub(super) async fn seal_under(
    data_key: DataKey,
    mut reader: impl AsyncRead + Unpin,
    mut writer: impl AsyncWrite + Unpin,
) -> Result<u64, Error> {
    let DataKey {
        id,
        secret,
        wrapped,
        context,
    } = data_key;
    let prologue = Prologue {
        object_id: ObjectId::random(),
        data_key_id: id,
        context,
    };

    // The sealer derives a key of its own, so the data key is wiped before the slow I/O begins.
    let mut sealer = Sealer::new(&secret, &prologue)?;
    drop(secret);

    // The output begins with the encrypted ("wrapped") data key, which a later reader sends to the
    // cluster for decryption.
    let mut output = StreamHeader { wrapped }.write()?;
    output.extend_from_slice(sealer.header());

    let mut plaintext = Zeroizing::new(vec![0; PIECE_BYTES]);
    loop {
        let read_bytes = reader.read(&mut plaintext).await.map_err(cannot_read)?;
        if read_bytes == 0 {
            break;
        }

        sealer.update(&plaintext[..read_bytes], &mut output)?;
        writer.write_all(&output).await.map_err(cannot_write)?;
        output.clear();
    }

    // The final chunk marks the end, so that the decryption of a truncated stream fails.
    let plaintext_bytes = sealer.finish(&mut output)?;
    writer.write_all(&output).await.map_err(cannot_write)?;
    writer.flush().await.map_err(cannot_write)?;
    Ok(plaintext_bytes)
}
