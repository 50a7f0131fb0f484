//! Messages found by a text, a page at a time.

use std::time::Duration;

use prost::Message as _;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, FIELD_BYTES, SEARCH_PAGE_DEFAULT};
use ticketrail_broker::{Offered, PageSize, SearchCursor, SearchText, Valid, namespace_or_default};
use ticketrail_gateway::Gateway;
use ticketrail_proto::receipt::queue_tag;
use ticketrail_proto::v1;
use tokio::time::Instant;
use tonic::{Request, Response};

use crate::call::{AnswerShare, admitted};
use crate::convert::{self, Checked};

/// Bytes of an answer reserved for everything except the matches: mostly for the page token, which lists queues.
const SPARE_BYTES: usize = 8 << 10;
/// How long a full page waits for its share of the budget for answers.
const SHARE_WAIT_MAX: Duration = Duration::from_secs(1);

pub(super) async fn search(
    gateway: &Gateway,
    request: Request<v1::SearchMessagesRequest>,
) -> Checked<Response<v1::SearchMessagesResponse>> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let scope = Valid::search_scope(request.all_namespaces, &request.namespace, &request.queue)?;
    let text = SearchText::new(request.text.clone())?;
    let size = PageSize::new(request.page_size, SEARCH_PAGE_DEFAULT)?.get();
    let asked = format!("{}/{}", request.all_namespaces, request.text);
    let queue = queue_tag(namespace_or_default(&request.namespace), &request.queue);
    let tag = convert::page_tag(queue, &asked);
    let rest = cursor(&request.page_token, &tag)?;
    let (mut matches, mut bytes) = (Vec::new(), SPARE_BYTES);
    let take = |found: v1::MessageMatch| {
        let more = found.encoded_len() + FIELD_BYTES;
        if bytes + more > ANSWER_BYTES_MAX && !matches.is_empty() {
            return Offered::Refused;
        }
        bytes += more;
        matches.push(found);
        match matches.len() < size {
            true => Offered::Taken,
            false => Offered::TakenAsLast,
        }
    };
    let searched = broker.search(scope, text, rest, deadline, take).await?;
    // Reserve memory budget only after the search, because consumers use the same budget and must not wait for a search. Up to this point,
    // the limit on concurrent searches bounds the memory.
    let until = deadline.min(Instant::now() + SHARE_WAIT_MAX);
    let mut share = broker.admission().answer(until).await?;
    share.shrink_to(bytes);
    let rest = searched.rest.as_ref();
    let remaining_queues = rest.map_or(0, SearchCursor::queues);
    let answer = v1::SearchMessagesResponse {
        matches,
        searched_messages: searched.messages,
        remaining_messages: rest.map_or(0, SearchCursor::messages),
        remaining_queues: u32::try_from(remaining_queues).unwrap_or(u32::MAX),
        unreadable_messages: searched.unreadable,
        next_page_token: rest.map(|rest| format!("{tag}:{rest}")).unwrap_or_default(),
    };
    Ok(AnswerShare::with(answer, Some(share)))
}

fn cursor(page_token: &str, tag: &str) -> Checked<Option<SearchCursor>> {
    if page_token.is_empty() {
        return Ok(None);
    }
    let rest = page_token.strip_prefix(tag);
    let rest = rest.and_then(|rest| rest.strip_prefix(':')?.parse().ok());
    rest.map(Some).ok_or_else(convert::bad_token)
}
