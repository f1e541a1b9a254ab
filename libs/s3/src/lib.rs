//! Files in a store that speaks S3, Amazon's or one of your own: archives and backups.
//!
//! Its calls wait for the answer, as those of a disk do; requests run on a thread of the store's
//! own, so that it can be used from within a runtime too.
#![warn(missing_docs)]

mod error;
mod settings;
mod upload;
mod versions;
mod write;

use std::future::Future;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;
use std::{fmt, io};

use common::error::{Error, Result};
use common::reason::Reason;
use futures::TryStreamExt;
use object_store::aws::{AmazonS3Builder, AwsCredential, Checksum};
use object_store::client::{HttpConnector, ReqwestConnector};
use object_store::path::Path as Key;
use object_store::{
    Certificate, ClientOptions, GetOptions, GetRange, ObjectStore, ObjectStoreExt, RetryConfig,
};
pub use settings::StoreSettings;
use sys::process_table;
use tokio::runtime::{Builder, Handle, Runtime};
pub use upload::S3Upload;
use versions::Bucket;
pub use write::Trial;

/// The file in an archive's folder that names the store of its older segments, in TOML; no secret
/// is in it.
pub const STORE_FILE: &str = "store.toml";

/// A prefix in a bucket. The first request connects to the store.
pub struct S3Store {
    settings: StoreSettings,
    bucket: String,
    prefix: String,
    connection: Mutex<Connection>,
}

#[derive(Default)]
struct Connection {
    runtime: Option<Runtime>,
    /// None until it is needed, and after the store has refused the credentials: there may be
    /// others by now.
    client: Option<Arc<Bucket>>,
    ended: bool,
}

/// How long a request may take: a part of a file, on a line of a megabit a second.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// How long the store may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// How often a request is made again that a store could not answer, and for how long.
const RETRIES_MAX: usize = 3;
const RETRY_TIMEOUT: Duration = Duration::from_secs(90);

impl S3Store {
    /// The store that `settings` name.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when they name none.
    pub fn new(settings: StoreSettings) -> Result<Self> {
        let (bucket, prefix) = settings.place()?;
        let bucket = bucket.to_owned();
        let prefix = prefix.join("/");
        Ok(Self {
            settings,
            bucket,
            prefix,
            connection: Mutex::default(),
        })
    }

    /// The store that a gateway has noted in its archive's folder; none where it has noted none.
    #[must_use]
    pub fn beside(dir: &Path) -> Option<Self> {
        let path = dir.join(STORE_FILE);
        let text = sys::text::read(&path).ok()?;
        let settings = toml::from_str(&text).ok().map(Self::new);
        let Some(Ok(store)) = settings else {
            tracing::warn!(path = %path.display(), "it names no store; restart the gateway");
            return None;
        };
        Some(store)
    }

    /// The names directly in `folder`, each with whether it is a folder; in no order.
    ///
    /// # Errors
    ///
    /// The store does not answer.
    pub fn entries(&self, folder: &str) -> io::Result<Vec<(String, bool)>> {
        let prefix = self.key(folder);
        let listed = self.request(folder, |client| async move {
            client.list_with_delimiter(Some(&prefix)).await
        })?;
        let files = listed.objects.iter().map(|file| (&file.location, false));
        let folders = listed.common_prefixes.iter().map(|key| (key, true));
        let named = |(key, is_folder): (&Key, bool)| Some((key.filename()?.to_owned(), is_folder));
        Ok(files.chain(folders).filter_map(named).collect())
    }

    /// The names directly below the prefix that end in `suffix`, in no order.
    ///
    /// # Errors
    ///
    /// The store does not answer.
    pub fn names_ending_in(&self, suffix: &str) -> io::Result<Vec<String>> {
        let prefix = Key::from(self.prefix.as_str());
        let suffix = suffix.to_owned();
        let of_prefix = format!("{prefix}/");
        self.request("", |client| async move {
            let named = client.list(Some(&prefix)).try_filter_map(|object| {
                // What lies deeper is another archive's.
                let name = object.location.as_ref().strip_prefix(&of_prefix);
                let name = name.filter(|name| !name.contains('/') && name.ends_with(&suffix));
                std::future::ready(Ok(name.map(str::to_owned)))
            });
            named.try_collect().await
        })
    }

    /// Reads the bytes `range` of a file, fewer where it ends before. Returns them with the length
    /// of the whole file.
    ///
    /// # Errors
    ///
    /// `NotFound` where there is no such file.
    pub fn read_range(&self, name: &str, range: Range<u64>) -> io::Result<(Vec<u8>, u64)> {
        let key = self.key(name);
        self.request(name, |client| async move {
            let range = Some(GetRange::Bounded(range));
            let options = GetOptions {
                range,
                ..GetOptions::default()
            };
            let found = client.get_opts(&key, options).await?;
            let file_bytes = found.meta.size;
            let bytes = found.bytes().await?.into();
            Ok((bytes, file_bytes))
        })
    }

    /// The length of a file.
    ///
    /// # Errors
    ///
    /// `NotFound` where there is no such file.
    pub fn length(&self, name: &str) -> io::Result<u64> {
        let key = self.key(name);
        let file = self.request(name, |client| async move { client.head(&key).await })?;
        Ok(file.size)
    }

    /// Ends every request, and all that wait for one. Later ones fail.
    pub fn end(&self) {
        process_table::call(|| {
            let mut connection = self.connection();
            connection.ended = true;
            connection.client = None;
            if let Some(runtime) = connection.runtime.take() {
                runtime.shutdown_background();
            }
        });
    }

    /// Makes a request about `name` and waits for the answer. The caller may be a thread with its
    /// own descriptors, which uploads the files of a share.
    fn request<T, F>(
        &self,
        name: &str,
        request: impl FnOnce(Arc<Bucket>) -> F + Send,
    ) -> io::Result<T>
    where
        T: Send + 'static,
        F: Future<Output = object_store::Result<T>> + Send + 'static,
    {
        process_table::call(|| self.send(name, request))
    }

    fn send<T, F>(&self, name: &str, request: impl FnOnce(Arc<Bucket>) -> F) -> io::Result<T>
    where
        T: Send + 'static,
        F: Future<Output = object_store::Result<T>> + Send + 'static,
    {
        let (runtime, client) = self.connected().map_err(io::Error::other)?;
        let (sender, answer) = mpsc::sync_channel(1);
        let request = request(client);
        runtime.spawn(async move { sender.send(request.await) });
        let Ok(answer) = answer.recv() else {
            let message = format!("{self} accepts no more requests: this program is stopping");
            return Err(io::Error::other(Error::new(Reason::Unavailable, message)));
        };
        answer.map_err(|error| {
            let subject = format!("{self}/{name}");
            let described = error::describe(subject.trim_end_matches('/'), &error);
            if error::is_refused(&described) {
                self.connection().client = None;
            }
            described
        })
    }

    fn connected(&self) -> Result<(Handle, Arc<Bucket>)> {
        let mut connection = self.connection();
        if connection.ended {
            let message = format!("{self} accepts no more requests: this program is stopping");
            return Err(Error::new(Reason::Unavailable, message));
        }
        let client = match &connection.client {
            Some(client) => client.clone(),
            None => connection.client.insert(self.client()?.into()).clone(),
        };
        let runtime = match &mut connection.runtime {
            Some(runtime) => runtime,
            none => none.insert(runtime()?),
        };
        Ok((runtime.handle().clone(), client))
    }

    fn client(&self) -> Result<Bucket> {
        // The HTTP client takes the provider of the process; there is none but ring's in the tree.
        #[expect(
            deprecated,
            reason = "ring is Ward's only provider; what is stored is sealed"
        )]
        let provider = rustls::crypto::ring::default_provider();
        drop(provider.install_default());

        let mut options = ClientOptions::new()
            .with_timeout(REQUEST_TIMEOUT)
            .with_connect_timeout(CONNECT_TIMEOUT);
        if let Some(pem) = self.settings.trusted()? {
            let trusted = Certificate::from_pem_bundle(&sys::text::without_byte_order_marks(&pem));
            let trusted = trusted.map_err(|error| self.unusable(&error))?;
            options = options.with_no_system_certificates(true);
            options = trusted
                .into_iter()
                .fold(options, ClientOptions::with_root_certificate);
        }
        let credentials = self.settings.credentials()?;
        let credential = AwsCredential {
            key_id: credentials.access_key_id,
            secret_key: credentials.secret_access_key,
            token: credentials.session_token,
        };
        let region = self.settings.region.as_deref().unwrap_or("us-east-1");
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&self.bucket)
            .with_access_key_id(&credential.key_id)
            .with_secret_access_key(&credential.secret_key)
            .with_region(region)
            // Buckets with Object Lock take nothing without one.
            .with_checksum_algorithm(Checksum::SHA256)
            // Not every store can delete many at once.
            .with_disable_bulk_delete(true)
            .with_retry(RetryConfig {
                max_retries: RETRIES_MAX,
                retry_timeout: RETRY_TIMEOUT,
                ..RetryConfig::default()
            });
        if let Some(token) = &credential.token {
            builder = builder.with_token(token);
        }
        let mut url = format!("https://s3.{region}.amazonaws.com/{}", self.bucket);
        if let Some(endpoint) = &self.settings.endpoint {
            options = options.with_allow_http(endpoint.starts_with("http://"));
            builder = builder.with_endpoint(endpoint);
            url = format!("{}/{}", endpoint.trim_end_matches('/'), self.bucket);
        }
        let http = ReqwestConnector::default().connect(&options);
        let files = builder.with_client_options(options).build();
        let (http, files) = http
            .and_then(|http| Ok((http, files?)))
            .map_err(|error| self.unusable(&error))?;
        Ok(Bucket {
            files,
            http,
            credential,
            region: region.to_owned(),
            url,
        })
    }

    fn unusable(&self, error: &object_store::Error) -> Error {
        let described = error::describe(&self.to_string(), error);
        let message = format!("{described}; see the store's settings");
        Error::new(Reason::InvalidArgument, message)
    }

    fn key(&self, name: &str) -> Key {
        Key::from(format!("{}/{name}", self.prefix))
    }

    fn connection(&self) -> MutexGuard<'_, Connection> {
        // Nothing behind this lock can be left half done.
        self.connection
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for S3Store {
    fn drop(&mut self) {
        self.end();
    }
}

impl fmt::Display for S3Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s3://{}/{}", self.bucket, self.prefix)
    }
}

impl fmt::Debug for S3Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "S3Store({self})")
    }
}

/// One thread: it waits for a network.
fn runtime() -> Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    let builder = builder
        .worker_threads(1)
        .thread_name("ward-s3")
        .enable_all();
    builder.build().map_err(|error| {
        let message = format!("no thread for the store: {error}; check the limits of the process");
        Error::new(Reason::Internal, message)
    })
}
