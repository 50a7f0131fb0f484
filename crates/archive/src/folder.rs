//! A store that is a folder, usually on a share that can hang or be unmounted at any moment.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use object_store::local::LocalFileSystem;
use ticketrail_raft::ArchiveError;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// How long one operation may take.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// Bounds the threads that hang with a share, since the node's disk needs the same pool.
static THREADS: Semaphore = Semaphore::const_new(24);

const NOT_OPENED: &str = "cannot be opened: check its permissions";

/// `root` is looked up each time, and never created: that would hide that a share is not mounted.
pub(crate) async fn run<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
    root: &Path,
    work: impl FnOnce(LocalFileSystem) -> F + Send + 'static,
) -> Result<T, ArchiveError> {
    let owned = root.to_owned();
    let done = async {
        let thread = THREADS.acquire().await;
        // The task keeps the permit even if the caller gives up.
        let task = tokio::spawn(async move {
            let _thread = thread;
            let store = spawn_blocking(move || open(&owned)).await;
            Ok(work(store.unwrap_or(Err(NOT_OPENED))?).await)
        });
        task.await.unwrap_or(Err(NOT_OPENED))
    };
    let why = match timeout(WAIT_MAX, done).await {
        Ok(Ok(done)) => return Ok(done),
        Ok(Err(why)) => why,
        Err(_) => "does not answer",
    };
    let root = root.display();
    Err(ArchiveError::Bucket(format!("the folder {root} {why}")))
}

/// Stores an object. A cluster's folder is created only for an object directly in it, which is its owner.
///
/// `object_store` would create all missing folders. If the share were unmounted just then, the only copy of a pack would go to this
/// node's own disk, and be hidden by the next mount.
pub(crate) async fn put(root: &Path, name: &str, pieces: Vec<Bytes>) -> Result<(), ArchiveError> {
    let (owned, path) = (root.to_owned(), root.join(name));
    let written = run(root, |_| async {
        let write = move || write(&owned, &path, &pieces);
        // A delete removes an inner folder that it has emptied, perhaps just now.
        spawn_blocking(move || match write() {
            Err(error) if error.kind() == ErrorKind::NotFound => write(),
            written => written,
        })
        .await?
    });
    written.await?.map_err(|error| {
        let why = match error.kind() {
            ErrorKind::NotFound => "the cluster's folder is gone: mount the share".to_owned(),
            _ => error.to_string(),
        };
        ArchiveError::Bucket(format!("cannot write `{name}`: {why}"))
    })
}

fn open(root: &Path) -> Result<LocalFileSystem, &'static str> {
    match root.metadata() {
        Ok(found) if found.is_dir() => {}
        Ok(_) => return Err("is a file: name a directory"),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return Err(
                "does not exist: check the URL, or mount the share; create it only for a new archive",
            );
        }
        Err(_) => return Err(NOT_OPENED),
    }
    let store = LocalFileSystem::new_with_prefix(root).map_err(|_| NOT_OPENED)?;
    Ok(store.with_fsync(true).with_automatic_cleanup(true))
}

fn write(root: &Path, path: &Path, pieces: &[Bytes]) -> io::Result<()> {
    let folder = path.parent().unwrap_or(root);
    if folder.parent() == Some(root) {
        // It is private. If a group may write to the root, the nodes may be different users of that group.
        let is_shared = root.metadata()?.permissions().mode() & 0o020 != 0;
        create_folder(folder, if is_shared { 0o770 } else { 0o700 })?;
    }
    let is_inner = |it: &&Path| *it != root && it.parent() != Some(root);
    let inner = Vec::from_iter(folder.ancestors().take_while(is_inner));
    for folder in inner.into_iter().rev() {
        create_folder(folder, 0o777)?;
    }
    let (mut file, staged) = stage(path)?;
    let written = pieces
        .iter()
        .try_for_each(|piece| file.write_all(piece))
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&staged, path));
    if written.is_err() {
        let _ = fs::remove_file(&staged);
    }
    written.and_then(|()| File::open(folder)?.sync_all())
}

fn create_folder(folder: &Path, mode: u32) -> io::Result<()> {
    match DirBuilder::new().mode(mode).create(folder) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        created => created.and_then(|()| File::open(folder.join(".."))?.sync_all()),
    }
}

/// Creates `PATH#NUMBER`, a name that `object_store` does not list.
fn stage(path: &Path) -> io::Result<(File, PathBuf)> {
    let mut number = 1;
    loop {
        let mut staged = path.as_os_str().to_owned();
        staged.push(format!("#{number}"));
        match File::create_new(&staged) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            created => return Ok((created?, staged.into())),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{StoreSettings, open};

    #[tokio::test]
    async fn no_pack_is_written_to_the_mount_point_of_an_unmounted_share() {
        let root = tempfile::tempdir().unwrap();
        let url = format!("file://{}", root.path().display());
        let bucket = open(&url, &StoreSettings::default()).unwrap();
        let pack = || bucket.put("1/packs/2", vec!["a".into(), "b".into()]);

        let error = pack().await.unwrap_err().to_string();
        assert!(error.contains("mount the share"), "{error}");
        assert_eq!(root.path().read_dir().unwrap().count(), 0);

        bucket.put("1/owner", Vec::new()).await.unwrap();
        pack().await.unwrap();
        assert_eq!(bucket.get("1/packs/2", None).await.unwrap(), "ab");
        bucket.put("1/parts/3/0", Vec::new()).await.unwrap();
    }
}
