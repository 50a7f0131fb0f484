//! Reads a queue without leasing its messages. Like ActiveMQ's browser, it shows those that consumers hold, and no delayed ones.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{MessageFilter, PageSize, PeekPage, PeekQuery, QueueRef, Valid};
use ticketrail_core::Offset;
use ticketrail_core::filter::Filter;
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::passes_filter;
use ticketrail_proto::v1;
use ticketrail_proto::v1::MessageState::{InFlight, Ready};

use crate::limits::BROWSED_MAX;
use crate::link::{Link, patiently};

pub(super) struct Browser {
    link: Arc<Link>,
    queue: String,
    filter: Option<Arc<Filter>>,
    /// Where the next page begins; `None` at the end.
    next: Option<Offset>,
    reading: Option<BoxFuture<'static, Result<PeekPage, Problem>>>,
    shown: u64,
}

impl Browser {
    /// Fails now if the client may not look.
    pub(super) async fn open(
        link: Arc<Link>,
        queue: String,
        filter: Option<Arc<Filter>>,
    ) -> Result<Self, Problem> {
        read(Arc::clone(&link), queue.clone(), Offset(u64::MAX), 1).await?;
        let (next, reading) = (Some(Offset(0)), None);
        Ok(Self {
            link,
            queue,
            filter,
            next,
            reading,
            shown: 0,
        })
    }

    /// Further messages, if the client has `room`; `None` at the end.
    pub(super) fn poll(
        &mut self,
        room: u32,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Vec<v1::Delivery>, Problem>>> {
        let Some(from) = self.next else {
            return Poll::Ready(None);
        };
        if self.reading.is_none() && room > 0 {
            let size = if self.filter.is_some() {
                BROWSED_MAX
            } else {
                room.min(BROWSED_MAX)
            };
            self.reading =
                Some(read(Arc::clone(&self.link), self.queue.clone(), from, size).boxed());
        }
        let Some(reading) = &mut self.reading else {
            return Poll::Pending;
        };
        let page = ready!(reading.poll_unpin(cx));
        self.reading = None;
        Poll::Ready(Some(page.map(|page| self.take(page))))
    }

    pub(super) fn go_back_to(&mut self, offset: u64) {
        (self.next, self.reading) = (Some(Offset(offset)), None);
    }

    fn take(&mut self, page: PeekPage) -> Vec<v1::Delivery> {
        self.next = page.next;
        let passes = |it: &v1::PeekedMessage| {
            let both = it.message.as_ref().zip(self.filter.as_ref());
            both.is_none_or(|(message, filter)| passes_filter(message, filter))
        };
        let passed = Vec::from_iter(page.messages.into_iter().filter(passes));
        let delivery = |peeked: v1::PeekedMessage| {
            self.shown += 1;
            v1::Delivery {
                delivery_id: self.shown,
                delivery_count: peeked.delivery_count + u32::from(peeked.state() != InFlight),
                message_id: peeked.message_id,
                offset: peeked.offset,
                published_at: peeked.published_at,
                exchange: peeked.exchange,
                routing_key: peeked.routing_key,
                message: peeked.message,
                deaths: peeked.deaths,
                failures: peeked.failures,
                ..Default::default()
            }
        };
        passed.into_iter().map(delivery).collect()
    }
}

async fn read(
    link: Arc<Link>,
    queue: String,
    from: Offset,
    size: u32,
) -> Result<PeekPage, Problem> {
    let queue = QueueRef::new(link.namespace(), &queue, "")?;
    let link = &link;
    let peek = |deadline| async move {
        let query = PeekQuery {
            queue,
            size: PageSize::new(Some(size), size)?,
            states: Valid::states(&[Ready.into(), InFlight.into()])?,
            filter: MessageFilter::default(),
            dead_letters_only: false,
            from,
            without_bodies: false,
        };
        link.broker.peek(query, deadline).await
    };
    patiently(peek).await
}
