//! Pages of consumer groups, and their tokens.

use prost::Message as _;
use ticketrail_broker::GroupRef;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, FIELD_BYTES};
use ticketrail_proto::v1;

use crate::convert::{self, Checked};

/// Bytes of an answer that are reserved for the page token, which has two names.
const SPARE_BYTES: usize = 1 << 10;

/// A page of up to `size` groups, small enough for any client to accept.
pub(super) fn page(found: Vec<v1::Group>, size: usize) -> v1::ListGroupsResponse {
    let (mut page, mut bytes) = (v1::ListGroupsResponse::default(), SPARE_BYTES);
    for group in found {
        bytes += group.encoded_len() + FIELD_BYTES;
        let is_full = page.groups.len() == size || bytes > ANSWER_BYTES_MAX;
        if let Some(last) = page.groups.last().filter(|_| is_full) {
            page.next_page_token = page_token(&last.stream, &last.name);
            break;
        }
        page.groups.push(group);
    }
    page
}

/// The token of the page after this group. It starts with the stream name's length, since names may contain any printable separator.
fn page_token(stream: &str, group: &str) -> String {
    format!("{}:{stream}:{group}", stream.len())
}

/// The group after which a page begins. `asked` is the stream that the request names.
pub(super) fn after<'a>(page_token: &'a str, asked: Option<&str>) -> Checked<Option<GroupRef<'a>>> {
    if page_token.is_empty() {
        return Ok(None);
    }
    let read = || {
        let (length, names) = page_token.split_once(':')?;
        let (stream, group) = names.split_at_checked(length.parse().ok()?)?;
        let group = group.strip_prefix(':')?;
        let group = GroupRef::new("", stream, group).ok()?;
        asked.is_none_or(|asked| asked == stream).then_some(group)
    };
    read().map(Some).ok_or_else(convert::bad_token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_names_its_group_whatever_the_names_contain() {
        for (stream, group) in [("events", "billing"), ("3:a:b", ":"), ("größe", "é:1")] {
            let token = page_token(stream, group);
            let expected = Some(GroupRef::new("", stream, group).unwrap());
            assert_eq!(after(&token, None).unwrap(), expected);
            assert_eq!(after(&token, Some(stream)).unwrap(), expected);
            assert!(after(&token, Some("another")).is_err());
        }
        for token in ["x", "9:a:b", "1:ab", "1:é:b", "0::b", "1:a:", "after:a"] {
            assert!(after(token, None).is_err(), "{token}");
        }
    }
}
