//! [`Bucket`] on `object_store`.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload, RetryConfig};
use ticketrail_raft::{ArchiveError, Bucket};
use ticketrail_tls::{Pem, Trust};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::explain::explain;
use crate::settings::StoreSettings;
use crate::transport::Transport;

/// How long one operation on a folder may take. A share can hang.
const FOLDER_WAIT_MAX: Duration = Duration::from_secs(60);
/// Bounds the threads that hang with it, since the node's disk needs the same pool.
static FOLDER_THREADS: Semaphore = Semaphore::const_new(24);

pub(crate) enum Store {
    S3 {
        store: Arc<dyn ObjectStore>,
        prefix: Path,
    },
    Folder(PathBuf),
}

impl Store {
    pub(crate) fn folder(path: PathBuf) -> Self {
        Self::Folder(path)
    }

    pub(crate) fn s3(bucket: &str, prefix: &str, settings: &StoreSettings) -> Result<Self, String> {
        let is_name = bucket
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"-._".contains(&it));
        if bucket.is_empty() || !is_name {
            return Err("the URL must begin with the bucket's name; a store's address is each node's `archive.endpoint`".to_owned());
        }
        let prefix =
            Path::parse(prefix).map_err(|_| "the URL's prefix has an empty or invalid part")?;
        let trust = match &settings.ca {
            Some(path) => Pem::file(path)
                .and_then(|pem| Trust::read(&pem))
                .map_err(|error| format!("`archive.ca`: {error}"))?,
            None => Trust::system(),
        };
        // Whoever calls tries again later, and an operator should see a failure soon.
        let retry = RetryConfig {
            max_retries: 2,
            retry_timeout: Duration::from_secs(10),
            ..RetryConfig::default()
        };
        let builder = settings
            .builder()?
            .with_bucket_name(bucket)
            .with_retry(retry);
        // Hashing a pack would hold up a thread of the runtime. Each upload is read back anyway.
        let builder = builder
            .with_unsigned_payload(true)
            .with_disable_bulk_delete(true);
        let store = builder
            .with_allow_http(true)
            .with_http_connector(Transport::new(trust))
            .build();
        let store = Arc::new(store.map_err(|error| error.to_string())?);
        Ok(Self::S3 { store, prefix })
    }

    async fn run<
        T: Send + 'static,
        F: Future<Output = object_store::Result<T>> + Send + 'static,
    >(
        &self,
        doing: &str,
        name: &str,
        work: impl FnOnce(Arc<dyn ObjectStore>, Path) -> F + Send + 'static,
    ) -> Result<T, ArchiveError> {
        let done = match self {
            Self::S3 { store, prefix } => {
                work(
                    Arc::clone(store),
                    prefix.parts().chain(Path::from(name).parts()).collect(),
                )
                .await
            }
            Self::Folder(folder) => in_folder(folder.clone(), Path::from(name), work).await?,
        };
        done.map_err(|error| explain(&error, doing, name))
    }
}

/// The folder is looked up each time, and never created: that would hide that a share is not mounted.
async fn in_folder<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
    folder: PathBuf,
    path: Path,
    work: impl FnOnce(Arc<dyn ObjectStore>, Path) -> F + Send + 'static,
) -> Result<T, ArchiveError> {
    let shown = folder.display().to_string();
    let done = async {
        let thread = FOLDER_THREADS.acquire().await;
        // The task keeps the permit even if the caller gives up.
        let task = tokio::spawn(async move {
            let _thread = thread;
            let open = move || {
                LocalFileSystem::new_with_prefix(&folder)
                    .ok()
                    .filter(|_| folder.is_dir())
            };
            let store = spawn_blocking(open).await.ok()??;
            Some(
                work(
                    Arc::new(store.with_fsync(true).with_automatic_cleanup(true)),
                    path,
                )
                .await,
            )
        });
        task.await.ok().flatten()
    };
    let why = match timeout(FOLDER_WAIT_MAX, done).await {
        Ok(Some(done)) => return Ok(done),
        Ok(None) => "does not exist, or may not be entered: create it, or mount the share",
        Err(_) => "does not answer",
    };
    Err(ArchiveError::Bucket(format!("the folder {shown} {why}")))
}

impl Bucket for Store {
    fn put<'a>(
        &'a self,
        name: &'a str,
        pieces: Vec<Bytes>,
    ) -> BoxFuture<'a, Result<(), ArchiveError>> {
        Box::pin(self.run("write", name, |store, path| async move {
            store
                .put(&path, PutPayload::from_iter(pieces))
                .await
                .map(drop)
        }))
    }

    fn get<'a>(
        &'a self,
        name: &'a str,
        range: Option<Range<u64>>,
    ) -> BoxFuture<'a, Result<Bytes, ArchiveError>> {
        Box::pin(self.run("read", name, |store, path| async move {
            match range {
                Some(range) => store.get_range(&path, range).await,
                None => store.get(&path).await?.bytes().await,
            }
        }))
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), ArchiveError>> {
        Box::pin(self.run("delete", name, |store, path| async move {
            match store.delete(&path).await {
                Err(object_store::Error::NotFound { .. }) => Ok(()),
                deleted => deleted,
            }
        }))
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<String>, ArchiveError>> {
        Box::pin(self.run("list", folder, |store, path| async move {
            let listed = store.list_with_delimiter(Some(&path)).await?;
            let paths = listed
                .objects
                .iter()
                .map(|it| &it.location)
                .chain(&listed.common_prefixes);
            Ok(paths
                .filter_map(Path::filename)
                .map(str::to_owned)
                .collect())
        }))
    }
}
