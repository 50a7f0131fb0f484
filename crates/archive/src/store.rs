//! [`Bucket`] on `object_store`.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload, RetryConfig};
use ticketrail_raft::{ArchiveError, Bucket};
use ticketrail_tls::{Pem, Trust};

use crate::explain::explain;
use crate::folder;
use crate::settings::StoreSettings;
use crate::transport::Transport;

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
            Self::Folder(root) => {
                let path = Path::from(name);
                folder::run(root, |store| work(Arc::new(store), path)).await?
            }
        };
        done.map_err(|error| explain(&error, doing, name))
    }
}

impl Bucket for Store {
    fn put<'a>(
        &'a self,
        name: &'a str,
        pieces: Vec<Bytes>,
    ) -> BoxFuture<'a, Result<(), ArchiveError>> {
        if let Self::Folder(root) = self {
            return Box::pin(folder::put(root, name, pieces));
        }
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
