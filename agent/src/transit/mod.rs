//! Vault's transit engine over Ward's keys: which path is served where.

mod batch;
mod encryption;
mod facts;
mod keys;
mod random;
mod signatures;
mod text;

use kms_client::{Client, KeyStream};

use self::facts::KeyFactsCache;
use crate::mounts::is_name;
use crate::request::{Operation, Request};
use crate::response::{Refusal, Result};

pub(crate) struct Transit {
    client: Client,
    stream: KeyStream,
    facts: KeyFactsCache,
}

impl Transit {
    pub(crate) fn new(client: &Client) -> Self {
        Self {
            client: client.clone(),
            stream: client.key_stream(),
            facts: KeyFactsCache::default(),
        }
    }

    pub(crate) async fn respond(&self, prefix: &str, path: &str, request: Request) -> Result {
        let client = &self.client;
        let stream = &self.stream;
        let parts = Vec::from_iter(path.split('/'));
        let is_write = request.require(Operation::Write);
        let key = |name: &str| {
            let name = is_write.clone().and_then(|()| key_name(prefix, name));
            async move { self.facts.get(client, name?).await }
        };
        match parts.as_slice() {
            ["keys"] => Box::pin(keys::list(client, prefix, &request)).await,
            ["keys", name, rest @ ..] => {
                let name = key_name(prefix, name)?;
                let client = client.with_own_warnings();
                Box::pin(keys::respond(&client, &name, prefix, rest, &request)).await
            }
            ["encrypt", name] => encryption::encrypt(stream, &key(name).await?, request).await,
            ["decrypt", name] => encryption::decrypt(stream, &key(name).await?, request).await,
            ["rewrap", name] => encryption::rewrap(stream, &key(name).await?, request).await,
            ["datakey", form, name] => {
                encryption::data_key(stream, &key(name).await?, form, &request.fields).await
            }
            [verb @ ("sign" | "verify" | "hmac"), name, hash @ ..] if hash.len() <= 1 => {
                let key = key(name).await?;
                let hash = hash.first().copied();
                Box::pin(signatures::respond(stream, &key, verb, hash, request)).await
            }
            ["random", rest @ ..] => Box::pin(random::respond(stream, rest, &request)).await,
            [what @ ("export" | "byok-export" | "backup" | "restore"), ..] => Err(
                Refusal::unsupported(what, "a key never leaves the cluster; see `ward backup`"),
            ),
            [what, ..] if OTHER_PATHS.contains(what) => Err(Refusal::unsupported(what, SERVED)),
            _ => Err(Refusal::unknown_path(SERVED)),
        }
    }
}

/// The name of a key in Ward.
fn key_name(prefix: &str, name: &str) -> Result<String> {
    if !is_name(name) {
        let remedy = "a key's name is a letter or digit, and then letters, digits and `- . _`";
        return Err(Refusal::unknown_path(remedy));
    }
    Ok(format!("{prefix}{name}"))
}

const OTHER_PATHS: [&str; 6] = [
    "hash",
    "cmac",
    "cache-config",
    "config",
    "wrapping_key",
    "datakeys",
];
const SERVED: &str = "transit serves keys, encrypt, decrypt, rewrap, datakey, sign, verify, hmac \
                      and random";
