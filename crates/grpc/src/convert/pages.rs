//! Page tokens.

use ticketrail_broker::{MessageFilter, Page, check};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::queue_tag;
use xxhash_rust::xxh3::xxh3_64;

use super::Checked;

/// Parses a page token: a fixed prefix, followed by the last name on the previous page. Text without the prefix is refused.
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

/// A tag that ties a page token to one queue and one query. `queue` is the queue's tag, and `asked` describes the query.
pub(crate) fn page_tag(queue: u32, asked: &str) -> String {
    format!("{queue:08x}{:08x}", queue_tag(asked, ""))
}

/// The text that represents a filter in a page tag.
pub(crate) fn filter_tag(filter: &MessageFilter) -> String {
    format!("{:016x}", xxh3_64(&filter.encode()))
}

/// The error for an invalid page token.
pub(crate) fn bad_token() -> Problem {
    let must = "the `next_page_token` of the previous page, or empty for the first page";
    Problem::invalid_field("page_token", must)
}

const AFTER: &str = "after:";

/// The items of a page, and the token of the next one.
pub(crate) fn page<T>(page: Page<T>) -> (Vec<T>, String) {
    let token = page.next_after.as_deref().map(next_page_token);
    (page.items, token.unwrap_or_default())
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn page_tokens_come_back() {
        assert_eq!(page_token(&next_page_token("q/1")), Ok(Some("q/1")));
        assert_eq!(page_token(""), Ok(None));
        assert!(page_token("q/1").is_err());
        assert!(page_token("after:").is_err());
    }
}
