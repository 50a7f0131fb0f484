//! [`Bucket`] on `object_store`.

use std::fs::{DirBuilder, File};
use std::io::ErrorKind;
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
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

const WRITE: &str = "write";
const NOT_OPENED: &str = "cannot be opened: check its permissions";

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
            Self::Folder(folder) => {
                let own_folder = name.split_once('/').filter(|_| doing == WRITE);
                let own_folder = own_folder.map(|(own, _)| folder.join(own));
                in_folder(folder.clone(), own_folder, Path::from(name), work).await?
            }
        };
        done.map_err(|error| explain(&error, doing, name))
    }
}

/// The folder is looked up each time, and never created: that would hide that a share is not mounted.
async fn in_folder<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
    folder: PathBuf,
    own_folder: Option<PathBuf>,
    path: Path,
    work: impl FnOnce(Arc<dyn ObjectStore>, Path) -> F + Send + 'static,
) -> Result<T, ArchiveError> {
    let shown = folder.display().to_string();
    let done = async {
        let thread = FOLDER_THREADS.acquire().await;
        // The task keeps the permit even if the caller gives up.
        let task = tokio::spawn(async move {
            let _thread = thread;
            let store = spawn_blocking(move || open_folder(&folder, own_folder)).await;
            let store = store.unwrap_or(Err(NOT_OPENED))?;
            Ok(work(Arc::new(store), path).await)
        });
        task.await.unwrap_or(Err(NOT_OPENED))
    };
    let why = match timeout(FOLDER_WAIT_MAX, done).await {
        Ok(Ok(done)) => return Ok(done),
        Ok(Err(why)) => why,
        Err(_) => "does not answer",
    };
    Err(ArchiveError::Bucket(format!("the folder {shown} {why}")))
}

/// Also creates `own_folder`, that of a cluster, since the library would let everybody read it. Blocks.
fn open_folder(
    folder: &std::path::Path,
    own_folder: Option<PathBuf>,
) -> Result<LocalFileSystem, &'static str> {
    let mode = match folder.metadata() {
        Ok(found) if found.is_dir() => found.permissions().mode(),
        Ok(_) => return Err("is a file: name a directory"),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return Err(
                "does not exist: check the URL, or mount the share; create it only for a new archive",
            );
        }
        Err(_) => return Err(NOT_OPENED),
    };
    // If a group may write to the folder, the nodes may be different users of it.
    let mode = if mode & 0o020 == 0 { 0o700 } else { 0o770 };
    // If it cannot be created, the write says why.
    if own_folder.is_some_and(|own| DirBuilder::new().mode(mode).create(own).is_ok()) {
        let synced = File::open(folder).and_then(|it| it.sync_all());
        synced.map_err(|_| "cannot be synced")?;
    }
    let store = LocalFileSystem::new_with_prefix(folder).map_err(|_| NOT_OPENED)?;
    Ok(store.with_fsync(true).with_automatic_cleanup(true))
}

impl Bucket for Store {
    fn put<'a>(
        &'a self,
        name: &'a str,
        pieces: Vec<Bytes>,
    ) -> BoxFuture<'a, Result<(), ArchiveError>> {
        Box::pin(self.run(WRITE, name, |store, path| async move {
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
