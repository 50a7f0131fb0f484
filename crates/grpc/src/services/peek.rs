use ticketrail_broker::limits::PEEK_PAGE_DEFAULT;
use ticketrail_broker::{MessageFilter, PageSize, PeekQuery, QueueRef, Valid};
use ticketrail_core::Offset;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tonic::{Request, Response};

use super::consumer::Consumer;
use crate::call::{AnswerShare, admitted};
use crate::convert::{self, Checked};

impl Consumer {
    pub(super) async fn peek_page(
        &self,
        request: Request<v1::PeekRequest>,
    ) -> Checked<Response<v1::PeekResponse>> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let size = PageSize::new(request.page_size, PEEK_PAGE_DEFAULT)?;
        let states = Valid::states(&request.states)?;
        let filter = MessageFilter::new(request.filter.clone())?;
        let tag = tag(&request, queue, &filter);
        let query = PeekQuery {
            queue,
            size,
            states,
            filter,
            dead_letters_only: request.dead_letters_only,
            from: peek_from(&request, &tag)?,
            without_bodies: request.without_bodies,
        };
        let page = broker.peek(query, deadline).await?;
        let next_page_token = page.next.map(|from| format!("{tag}:{from}"));
        let answer = v1::PeekResponse {
            messages: page.messages,
            next_page_token: next_page_token.unwrap_or_default(),
        };
        Ok(AnswerShare::with(answer, page.share))
    }
}

/// Ties a page token to its queue and filter.
fn tag(request: &v1::PeekRequest, queue: QueueRef<'_>, messages: &MessageFilter) -> String {
    let mut states = request.states.clone();
    states.sort_unstable();
    states.dedup();
    let mut asked = format!("{:?}/{}", states, request.without_bodies);
    // Without these two fields, a token equals that of release 0.1.0, so paging works while a cluster is upgraded.
    if request.dead_letters_only || request.filter.is_some() {
        let filter = convert::filter_tag(messages);
        asked += &format!("/{}/{filter}", request.dead_letters_only);
    }
    convert::page_tag(queue.tag(), &asked)
}

fn peek_from(request: &v1::PeekRequest, tag: &str) -> Checked<Offset> {
    if request.page_token.is_empty() {
        return Ok(Offset(request.from_offset));
    }
    if request.from_offset != 0 {
        return Err(Problem::invalid_field(
            "from_offset",
            "0 together with `page_token`",
        ));
    }
    let from = request.page_token.split_once(':');
    let from = from.filter(|(found, _)| *found == tag);
    let from = from.and_then(|(_, from)| from.parse().ok());
    from.map(Offset).ok_or_else(convert::bad_token)
}
