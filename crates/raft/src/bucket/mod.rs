//! The objects of an archive: their names and formats, and the store that has them. Nothing here knows a running replica.
//!
//! `store/v1/archive.proto` lists the objects. Start at [`Objects`], then `pack`.

pub(crate) mod pack;
pub(crate) mod point;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{BufMut as _, Bytes};
use futures::future::{BoxFuture, ready};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use ticketrail_core::archive::{ArchiveId, ObjectKey};
use ticketrail_proto::store;

pub use self::pack::{Block, Directory};
pub use self::point::PointName;

/// How many requests one operation has under way.
pub(crate) const REQUESTS_TOGETHER: usize = 4;
/// A large object is read in ranges of this size.
pub(crate) const RANGE_BYTES: u64 = 4 << 20;

/// A store of objects below one URL. Names have `/` between their parts. Each call ends in bounded time.
pub trait Bucket: Send + Sync {
    /// Stores the concatenation of `pieces` durably, as a whole or not at all.
    fn put<'a>(
        &'a self,
        name: &'a str,
        pieces: Vec<Bytes>,
    ) -> BoxFuture<'a, Result<(), ArchiveError>>;

    /// Reads an object, or a range of it. The result may be short if the object is.
    fn get<'a>(
        &'a self,
        name: &'a str,
        range: Option<Range<u64>>,
    ) -> BoxFuture<'a, Result<Bytes, ArchiveError>>;

    /// Deletes an object. It is no error if there is none.
    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), ArchiveError>>;

    /// The last parts of the names of the objects and folders directly in `folder`, which is empty for the URL itself.
    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<String>, ArchiveError>>;
}

/// Opens the bucket at a URL with this node's endpoint and credentials, without a request.
pub type OpenBucket = Arc<dyn Fn(&str) -> Result<Arc<dyn Bucket>, ArchiveError> + Send + Sync>;

/// Why work on an archive failed. No text contains a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ArchiveError {
    /// The object with this name does not exist.
    #[error("the object `{0}` is missing from the bucket")]
    Missing(String),
    /// The object with this name fails its check.
    #[error("the object `{0}` is damaged")]
    Damaged(String),
    /// The bucket did not answer, or refused. The text names the cause and the remedy.
    #[error("{0}")]
    Bucket(String),
    /// A backup was read for so long that the node no longer keeps its data.
    #[error("the copy was read for too long, and is not kept any more")]
    TooSlow,
    /// Something on this node is the cause.
    #[error("{0}")]
    Local(String),
}

impl ArchiveError {
    pub(crate) fn local(why: impl ToString) -> Self {
        Self::Local(why.to_string())
    }
}

/// What a node has asked of its bucket since its start.
#[derive(Debug, Default)]
pub struct BucketCounts {
    /// Requests.
    pub requests: AtomicU64,
    /// Requests that failed.
    pub failures: AtomicU64,
    /// Bytes that were uploaded.
    pub bytes_written: AtomicU64,
    /// Bytes that were downloaded, also to check an upload.
    pub bytes_read: AtomicU64,
}

/// The archives in a bucket. Cheap to clone.
#[derive(Clone)]
pub struct Objects {
    bucket: Arc<dyn Bucket>,
    counts: Arc<BucketCounts>,
}

/// The group that writes to a folder of an archive. The shards of a cluster have their folders below one URL.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ArchiveOwner {
    /// Its id.
    pub cluster_id: u128,
    /// Its shard, unless that is `main`.
    pub shard: Option<String>,
}

impl Objects {
    /// Counts its requests in `counts`.
    #[must_use]
    pub fn new(bucket: Arc<dyn Bucket>, counts: Arc<BucketCounts>) -> Self {
        Self { bucket, counts }
    }

    /// The archives below the URL, each with its owner.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn archives(&self) -> Result<Vec<(ArchiveId, ArchiveOwner)>, ArchiveError> {
        let mut found = Vec::new();
        for id in self.list("").await?.iter().filter_map(|name| number(name)) {
            match self.owner(ArchiveId(id)).await {
                Ok(owner) => found.push((ArchiveId(id), owner)),
                Err(ArchiveError::Missing(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }

    /// Whether the bucket has an archive's folder, even an empty one.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn has_folder(&self, id: ArchiveId) -> Result<bool, ArchiveError> {
        let names = self.list("").await?;
        Ok(names.iter().any(|name| number(name) == Some(id.0)))
    }

    /// The cluster that writes to an archive.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn owner(&self, id: ArchiveId) -> Result<ArchiveOwner, ArchiveError> {
        let name = owner_name(id);
        let owner: store::ArchiveOwner = self.get_sealed(&name).await?;
        Ok(ArchiveOwner {
            cluster_id: cluster_id(&owner.cluster_id).ok_or(ArchiveError::Damaged(name))?,
            shard: Some(owner.shard).filter(|it| !it.is_empty()),
        })
    }

    /// Writes the first object of an archive, and reads it back. Repeating that shows whether the bucket works.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn put_owner(&self, id: ArchiveId, owner: &ArchiveOwner) -> Result<(), ArchiveError> {
        let owner = store::ArchiveOwner {
            cluster_id: owner.cluster_id.to_be_bytes().to_vec().into(),
            shard: owner.shard.clone().unwrap_or_default(),
        };
        self.put_sealed(&owner_name(id), &owner).await
    }

    /// Undoes [`Self::put_owner`], for an archive that was not enabled.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn delete_owner(&self, id: ArchiveId) -> Result<(), ArchiveError> {
        self.delete(&owner_name(id)).await
    }

    /// The restored clusters that still need packs of an archive, by the ids of their own archives.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn claimants(&self, id: ArchiveId) -> Result<Vec<ArchiveId>, ArchiveError> {
        let names = self.list(&format!("{:016x}/claims", id.0)).await?;
        Ok(names
            .iter()
            .filter_map(|name| number(name))
            .map(ArchiveId)
            .collect())
    }

    /// The packs of the archive `id` that `claimant` needs.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn claim(
        &self,
        id: ArchiveId,
        claimant: ArchiveId,
    ) -> Result<Vec<ObjectKey>, ArchiveError> {
        let claim: store::PackClaim = self.get_sealed(&claim_name(id, claimant)).await?;
        Ok(claim.keys.into_iter().map(ObjectKey).collect())
    }

    pub(crate) async fn put_claim(
        &self,
        id: ArchiveId,
        claimant: ArchiveId,
        keys: &[ObjectKey],
    ) -> Result<(), ArchiveError> {
        let keys = keys.iter().map(|key| key.0).collect();
        self.put_sealed(&claim_name(id, claimant), &store::PackClaim { keys })
            .await
    }

    /// Lets the archive `id` delete the packs that `claimant` has needed.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn delete_claim(
        &self,
        id: ArchiveId,
        claimant: ArchiveId,
    ) -> Result<(), ArchiveError> {
        self.delete(&claim_name(id, claimant)).await
    }

    /// Uploads an object, and compares what the bucket then returns with it.
    async fn put_checked(&self, name: &str, pieces: Vec<Bytes>) -> Result<(), ArchiveError> {
        let bytes = pieces.iter().map(|piece| piece.len() as u64).sum();
        let crc = pieces
            .iter()
            .fold(0, |crc, piece| crc32c::crc32c_append(crc, piece));
        self.counted(self.bucket.put(name, pieces).await)?;
        self.counts
            .bytes_written
            .fetch_add(bytes, Ordering::Relaxed);
        let starts = stream::iter((0..bytes).step_by(RANGE_BYTES as usize));
        let read = starts.map(|at| self.get(name, Some(at..bytes.min(at + RANGE_BYTES))));
        let add = |crc, piece: Bytes| ready(Ok(crc32c::crc32c_append(crc, &piece)));
        let found = read.buffered(REQUESTS_TOGETHER).try_fold(0, add).await?;
        (found == crc)
            .then_some(())
            .ok_or_else(|| ArchiveError::Damaged(name.to_owned()))
    }

    async fn put_sealed(
        &self,
        name: &str,
        message: &impl prost::Message,
    ) -> Result<(), ArchiveError> {
        let mut bytes = message.encode_to_vec();
        bytes.put_u32_le(crc32c::crc32c(&bytes));
        self.put_checked(name, vec![bytes.into()]).await
    }

    async fn get_sealed<M: prost::Message + Default>(&self, name: &str) -> Result<M, ArchiveError> {
        let bytes = self.get(name, None).await?;
        let intact = bytes
            .split_last_chunk()
            .filter(|(body, crc)| crc32c::crc32c(body) == u32::from_le_bytes(**crc));
        let message = intact.and_then(|(body, _)| M::decode(body).ok());
        message.ok_or_else(|| ArchiveError::Damaged(name.to_owned()))
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, ArchiveError> {
        let expected = range.as_ref().map(|range| range.end - range.start);
        let bytes = self.counted(self.bucket.get(name, range).await)?;
        let length = bytes.len() as u64;
        self.counts.bytes_read.fetch_add(length, Ordering::Relaxed);
        match expected.is_none_or(|expected| expected == length) {
            true => Ok(bytes),
            false => Err(ArchiveError::Damaged(name.to_owned())),
        }
    }

    async fn delete(&self, name: &str) -> Result<(), ArchiveError> {
        self.counted(self.bucket.delete(name).await)
    }

    async fn list(&self, folder: &str) -> Result<Vec<String>, ArchiveError> {
        self.counted(self.bucket.list(folder).await)
    }

    fn counted<T>(&self, result: Result<T, ArchiveError>) -> Result<T, ArchiveError> {
        self.counts.requests.fetch_add(1, Ordering::Relaxed);
        self.counts
            .failures
            .fetch_add(result.is_err().into(), Ordering::Relaxed);
        result
    }
}

fn owner_name(id: ArchiveId) -> String {
    format!("{:016x}/owner", id.0)
}

fn claim_name(id: ArchiveId, claimant: ArchiveId) -> String {
    format!("{:016x}/claims/{:016x}", id.0, claimant.0)
}

/// Reads an id or a key. Anything else in the bucket is not ours.
fn number(name: &str) -> Option<u64> {
    let number = u64::from_str_radix(name, 16).ok()?;
    (format!("{number:016x}") == name).then_some(number)
}

fn cluster_id(bytes: &[u8]) -> Option<u128> {
    bytes.try_into().ok().map(u128::from_be_bytes)
}
