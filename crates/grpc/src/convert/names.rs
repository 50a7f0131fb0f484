use bytes::Bytes;
use ticketrail_broker::{MessageFilter, check, namespace_or_default};
use ticketrail_core::split_group;
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::queue_tag;
use xxhash_rust::xxh3::xxh3_64;

use super::Checked;
use crate::limits;

/// The fields `queue` and `group` of an answer, from the one name by which the broker knows a queue or a group.
pub(crate) fn queue_and_group(name: &str) -> (String, String) {
    let (queue, group) = split_group(name);
    (queue.to_owned(), group.unwrap_or_default().to_owned())
}

/// An id of ours on the wire.
pub(crate) fn id_to_proto(id: u128) -> Bytes {
    Bytes::copy_from_slice(&id.to_be_bytes())
}

/// How many items a page may have.
pub(crate) fn page_size(asked: Option<u32>, default: u32) -> Checked<usize> {
    match asked.unwrap_or(default) {
        size @ 1..=limits::PAGE_MAX => Ok(size as usize),
        size => {
            let must = format!("1..{}, it is {size}", limits::PAGE_MAX);
            Err(Problem::invalid_field("page_size", must))
        }
    }
}

/// The name after which a page begins: the last one of the page before. The token is that name with
/// a mark, so that anything else is refused.
pub(crate) fn page_token(token: &str) -> Checked<Option<&str>> {
    if token.is_empty() {
        return Ok(None);
    }
    let after = token
        .strip_prefix(AFTER)
        .filter(|after| check::name(after, "page_token").is_ok());
    after.map(Some).ok_or_else(bad_token)
}

/// The token of the page after `last`.
pub(crate) fn next_page_token(last: &str) -> String {
    format!("{AFTER}{last}")
}

/// Ties a page token to a queue and to what was asked of it.
pub(crate) fn page_tag(namespace: &str, queue: &str, asked: &str) -> String {
    let queue = queue_tag(namespace_or_default(namespace), queue);
    format!("{queue:08x}{:08x}", queue_tag(asked, ""))
}

/// The text that represents a filter in a page tag.
pub(crate) fn filter_tag(filter: &MessageFilter) -> String {
    format!("{:016x}", xxh3_64(&filter.encode()))
}

/// The error for an invalid page token.
pub(crate) fn bad_token() -> Problem {
    let must = "the `next_page_token` of the page before, or empty for the first page";
    Problem::invalid_field("page_token", must)
}

const AFTER: &str = "after:";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_have_bounds_and_tokens_come_back() {
        assert_eq!(page_size(None, 100), Ok(100));
        assert_eq!(page_size(Some(1_000), 100), Ok(1_000));
        assert!(page_size(Some(0), 100).is_err());
        assert!(page_size(Some(1_001), 100).is_err());
        assert_eq!(page_token(&next_page_token("q/1")), Ok(Some("q/1")));
        assert_eq!(page_token(""), Ok(None));
        assert!(page_token("q/1").is_err());
        assert!(page_token("after:").is_err());
    }
}
