//! The store's errors in an operator's words. An answer's text is never repeated, since S3 echoes the signed request with its token.

use std::error::Error as _;
use std::io;

use object_store::Error;
use object_store::client::HttpError;
use ticketrail_raft::ArchiveError;

/// `doing` is a verb, such as `write`, and `name` the object's name below the URL.
pub(crate) fn explain(error: &Error, doing: &str, name: &str) -> ArchiveError {
    let text = error.to_string();
    let code = text
        .split_once("<Code>")
        .and_then(|(_, rest)| rest.split_once("</Code>"));
    let code = code.map_or("", |(code, _)| code.get(..64).unwrap_or(code));
    let causes = || std::iter::successors(error.source(), |cause| (*cause).source());
    let why = match (error, code) {
        (_, "NoSuchBucket") => {
            "the bucket does not exist: check the URL; create it only for a new archive".to_owned()
        }
        (Error::NotFound { .. }, _) if doing == "read" => {
            return ArchiveError::Missing(name.to_owned());
        }
        (_, "InvalidRange") => return ArchiveError::Damaged(name.to_owned()),
        _ if text.contains("Wanted range starting at") => {
            return ArchiveError::Damaged(name.to_owned());
        }
        (_, "InvalidAccessKeyId" | "SignatureDoesNotMatch" | "ExpiredToken" | "InvalidToken") => {
            format!("the store refuses the credentials ({code}): check this node's key and secret")
        }
        (_, "RequestTimeTooSkewed") => {
            "the clocks of this node and of the store differ too much".to_owned()
        }
        (_, "PermanentRedirect" | "AuthorizationHeaderMalformed") => WRONG_REGION.to_owned(),
        _ if text.contains("redirect") => WRONG_REGION.to_owned(),
        (Error::PermissionDenied { .. } | Error::Unauthenticated { .. }, _)
        | (_, "AccessDenied") => {
            format!(
                "the credentials may not {doing} objects: they need s3:GetObject, s3:PutObject, s3:DeleteObject and s3:ListBucket"
            )
        }
        _ => match (
            causes().find(|it| it.is::<HttpError>()),
            causes().find(|it| it.is::<io::Error>()),
        ) {
            (Some(http), _) => format!(
                "the store is not reachable at {}",
                http.source().unwrap_or(http)
            ),
            (None, Some(io)) => io.to_string(),
            (None, None) => {
                let status = text
                    .split_once("status code: ")
                    .and_then(|(_, rest)| rest.get(..3));
                format!(
                    "the store answered with an error ({})",
                    [status.unwrap_or_default(), code].join(" ").trim()
                )
            }
        },
    };
    let what = if name.is_empty() {
        "the archive".to_owned()
    } else {
        format!("`{name}`")
    };
    ArchiveError::Bucket(format!("cannot {doing} {what}: {why}"))
}

const WRONG_REGION: &str = "the bucket is in another region: set `archive.region`";
