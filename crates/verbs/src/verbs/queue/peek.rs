//! `ticketrail queue peek`: shows messages without leasing or removing them.

use ticketrail_client::MessageState;
use ticketrail_client::proto::{PeekRequest, PeekedMessage};

use super::Context;
use crate::args::{Peek, State};
use crate::failure::Result;
use crate::queues::source::Source;
use crate::show::{self, message};

/// How many messages a page asks for.
const PAGE: u32 = 200;

pub(super) async fn run(context: &Context, args: Peek) -> Result {
    let mut table = show::table(&message::PEEKED_TITLES);
    let source = Source::given(&args.name, &args.in_group);
    let request = PeekRequest {
        states: args.state.iter().map(|state| wire(*state).into()).collect(),
        from_offset: args.from,
        without_bodies: args.no_bodies,
        ..source.peek()
    };
    let with_body = !args.no_bodies;
    let clock = context.clock().await?;
    let mut next_offset = args.from;
    let rest = each_message(context, request, args.count, |peeked| {
        next_offset = peeked.offset + 1;
        if context.show.is_json() {
            context
                .show
                .json(&message::peeked_json(peeked, with_body))?;
        } else {
            table.add_row(message::peeked_row(peeked, with_body, clock));
        }
        Ok(())
    })
    .await?;
    if !table.is_empty() {
        context.show.line(&show::lines(&table))?;
    } else if !context.show.is_json() {
        show::remark(&format!("no messages to show in {source}"));
    }
    if is_any(context, rest).await {
        show::remark(&format!(
            "there are more: -n shows more at a time, --from {next_offset} continues after these"
        ));
    }
    Ok(())
}

/// Visits messages page by page, up to a limit. Returns the request for the rest, if there may be more.
pub(in crate::verbs) async fn each_message(
    context: &Context,
    mut request: PeekRequest,
    count: u32,
    mut look: impl FnMut(&PeekedMessage) -> Result,
) -> Result<Option<PeekRequest>> {
    let mut left = count;
    while left > 0 {
        request.page_size = Some(left.min(PAGE));
        let page = context.client.peek(request.clone()).await?;
        left = left.saturating_sub(u32::try_from(page.messages.len()).unwrap_or(u32::MAX));
        for peeked in &page.messages {
            look(peeked)?;
        }
        if page.next_page_token.is_empty() {
            return Ok(None);
        }
        (request.from_offset, request.page_token) = (0, page.next_page_token);
    }
    Ok(Some(request))
}

/// Whether more messages follow. Makes only one call, because finding the next of a few matches may take long.
async fn is_any(context: &Context, rest: Option<PeekRequest>) -> bool {
    let Some(mut request) = rest else {
        return false;
    };
    request.page_size = Some(1);
    // The messages are shown even if this lookup fails.
    let page = context.client.peek(request).await;
    page.is_ok_and(|page| !page.messages.is_empty())
}

fn wire(state: State) -> MessageState {
    match state {
        State::Ready => MessageState::Ready,
        State::InFlight => MessageState::InFlight,
        State::Delayed => MessageState::Delayed,
        State::Parked => MessageState::Parked,
    }
}
