//! The stores that an archive can be in: any that speaks S3, and a folder. The only user of `object_store`.
//!
//! `server` calls [`open`], and `raft` uses the result as a [`Bucket`]. This crate knows nothing of what the objects contain. It asks the
//! cloud's metadata address only with [`Credentials::Instance`], and puts no secret into an error.
//!
//! A folder uses only folders that stand before it in this table.
//!
//! | folder | subject |
//! | --- | --- |
//! | `settings` | a node's endpoint and credentials |
//! | `transport` | HTTP/1.1 for `object_store`, on our TLS |
//! | `explain` | the store's errors in an operator's words |
//! | `folder` | a store that is a folder on a share |
//! | `store` | [`Bucket`] on `object_store` |
//!
//! Start reading at [`open`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod explain;
mod folder;
mod settings;
mod store;
mod transport;

use std::sync::Arc;

use ticketrail_raft::{ArchiveError, Bucket};

pub use self::settings::{Credentials, StoreSettings};
use self::store::Store;

/// Whether a text is meant as the URL of an archive, rather than as a path.
#[must_use]
pub fn is_url(text: &str) -> bool {
    text.contains("://")
}

/// Opens the store at `s3://BUCKET/PREFIX` or `file:///PATH`. It reads the settings' files, and sends no request.
///
/// # Errors
/// The URL or a setting is wrong.
pub fn open(url: &str, settings: &StoreSettings) -> Result<Arc<dyn Bucket>, ArchiveError> {
    let store = match url.trim_end_matches('/').split_once("://") {
        Some(("file", path)) if path.starts_with('/') => Ok(Store::folder(path.into())),
        Some(("file", _)) => Err("a file URL needs an absolute path, as in file:///mnt/archive".to_owned()),
        // The URL goes into the log, and is not repeated here.
        Some(("s3", rest)) if rest.contains(['@', '?', '#']) => {
            Err("the URL must have no credentials and no query: those are settings in each node's `[archive]`".to_owned())
        }
        Some(("s3", rest)) => {
            let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
            Store::s3(bucket, prefix, settings)
        }
        None => Err("the URL must be s3://BUCKET/PREFIX or file:///PATH: for a folder, put file:// before its absolute path".to_owned()),
        _ => Err("the URL must be s3://BUCKET/PREFIX or file:///PATH; a store's address is each node's `archive.endpoint`".to_owned()),
    };
    Ok(Arc::new(store.map_err(ArchiveError::Bucket)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_url_is_refused_without_repeating_it() {
        let wrong = [
            ("s3://key:secret@shop/prod", "no credentials"),
            ("https://secret.example/shop", "s3://BUCKET/PREFIX"),
            ("file://secret", "absolute path"),
            ("s3://secret:9000/prod", "bucket's name"),
        ];
        for (url, words) in wrong {
            let error = open(url, &StoreSettings::default())
                .err()
                .unwrap()
                .to_string();
            assert!(
                error.contains(words) && !error.contains("secret"),
                "{error}"
            );
        }
    }
}
