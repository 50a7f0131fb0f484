//! Consumes on a stream: a session with credit, which comes back after its connection broke, on any
//! node. Some consumers are slow, some hang, some break at a message, and some want no receipts.

use std::time::Duration;

use ticketrail_broker::internals::{
    Attachment, AttachmentEvent, AttachmentHandle, Delivery, attach,
};
use ticketrail_core::SessionId;
use ticketrail_proto::v1;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::settling::Held;
use super::{Client, Told, WORK};

/// Events on their way to the client.
pub(super) const ON_THE_WAY_MAX: usize = 64;
/// One in so many messages breaks whoever begins to work on it.
const BREAKS_EVERY: u64 = 50;

/// What comes over the connection.
pub(super) enum News {
    Deliveries(Vec<Delivery>),
    Ended,
}

/// What a consumer is like, for as long as its connection lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Manner {
    /// It settles all that it has when it comes.
    Quick,
    /// It works on one message after the other, which takes longer than a lease for all that it has.
    Slow,
    /// It reads, and settles nothing.
    Hung,
    /// It wants no receipts: what it gets was acknowledged before.
    AtOnce,
}

pub(super) async fn run(mut client: Client) {
    let (mut session, mut queue) = (None, WORK);
    while !client.stopped() {
        client.pause(1, 200).await;
        if client.dice.percent(40) {
            session = None;
        }
        // A session stays on its queue.
        if session.is_none() {
            queue = client.some_queue();
        }
        session = client.consume(queue, session).await;
    }
}

impl Client {
    /// One connection; the session to come back to.
    async fn consume(&mut self, queue: &str, session: Option<SessionId>) -> Option<SessionId> {
        let manner = match self.dice.below(10) {
            0..=4 => Manner::Quick,
            5..=7 => Manner::Slow,
            8 => Manner::Hung,
            _ => Manner::AtOnce,
        };
        let auto_ack = manner == Manner::AtOnce;
        let priority = match self.uses_routing() {
            true => self.dice.below(5) as i32 - 2,
            false => 0,
        };
        let request = v1::ConsumeOpen {
            queue: queue.to_owned(),
            prefetch: Some(self.dice.between(1, 30) as u32),
            prefetch_bytes: self.prefetch_bytes(),
            consumer_priority: Some(priority),
            session_id: match auto_ack {
                true => Some(self.session_without_receipts()),
                false => session,
            }
            .map(|id| id.0.to_be_bytes().to_vec().into())
            .unwrap_or_default(),
            auto_ack,
            consumer_name: format!("consumer {}", self.id),
            ..Default::default()
        };
        let told = self
            .call(|broker, deadline| async move {
                let consumer = attach(&broker, request, deadline).await?;
                let handle = consumer.handle.clone();
                Ok((consumer, handle))
            })
            .await;
        let Told::Done((consumer, handle)) = told else {
            return None;
        };
        self.history.count(|counts| counts.consumers += 1);
        self.history.confirmed_entry(consumer.position.index);
        let session = (!auto_ack).then_some(handle.session());
        let (news, mut coming) = mpsc::channel(ON_THE_WAY_MAX);
        let node = self.node.and_then(|id| self.network.node(id));
        let Some(node) = node else {
            return session;
        };
        drop(node.life.spawn(pump(consumer, news)));
        let mut held = Held::default();
        let until = Instant::now() + Duration::from_millis(self.dice.between(1_000, 8_000));
        while !self.stopped() && (manner == Manner::Quick || Instant::now() < until) {
            let wait = Duration::from_millis(self.dice.between(1, 500));
            match tokio::time::timeout(wait, coming.recv()).await {
                Ok(Some(News::Deliveries(deliveries))) => {
                    self.history.delivered(&deliveries);
                    if !auto_ack && deliveries.iter().any(breaks) {
                        self.history.count(|counts| counts.broken += 1);
                        return None;
                    }
                    held.now.extend(deliveries);
                    self.pause(0, 50).await;
                }
                Ok(Some(News::Ended) | None) => return session,
                Err(_) => {}
            }
            match manner {
                Manner::Quick => {}
                Manner::Slow => {
                    self.work_on_first(&mut held).await;
                    continue;
                }
                Manner::Hung | Manner::AtOnce => {
                    held.now.clear();
                    continue;
                }
            }
            match self.dice.below(200) {
                // The connection breaks.
                0..=2 => return session,
                3 => {
                    self.steer(&handle, None).await;
                    return None;
                }
                4..=6 => {
                    let prefetch = self.dice.between(1, 40) as u32;
                    let bytes = self.prefetch_bytes();
                    self.steer(&handle, Some((prefetch, bytes))).await;
                }
                // It forgets what it holds: leases end.
                7..=8 => held.now.clear(),
                _ => {}
            }
            self.settle(&mut held).await;
        }
        session
    }

    /// Most bytes to hold: none, or some messages.
    fn prefetch_bytes(&mut self) -> Option<u64> {
        let bytes = self.dice.between(1, 3_000);
        (self.dice.percent(30) && self.uses_routing()).then_some(bytes)
    }

    /// A session of which is known that it wants none, before it gets anything.
    fn session_without_receipts(&mut self) -> SessionId {
        let halves = [self.dice.next(), self.dice.next()].map(u128::from);
        let session = SessionId(halves[0] << 64 | halves[1]);
        self.history.takes_at_once(session);
        session
    }

    /// Another prefetch, or the end of the session.
    async fn steer(&mut self, handle: &AttachmentHandle, prefetch: Option<(u32, Option<u64>)>) {
        let handle = handle.clone();
        // What it is told does not matter: the model knows what is right.
        let _ = self
            .call(|_, deadline| async move {
                match prefetch {
                    Some((most, bytes)) => handle.set_prefetch(most, bytes, deadline).await,
                    None => handle.close(deadline).await,
                }
            })
            .await;
    }
}

fn breaks(delivery: &Delivery) -> bool {
    delivery.message_id.0.is_multiple_of(BREAKS_EVERY)
}

/// The node's end of the connection.
pub(super) async fn pump(mut consumer: Attachment, news: mpsc::Sender<News>) {
    loop {
        let next = tokio::select! {
            biased;
            () = news.closed() => return,
            next = consumer.next() => next,
        };
        let (next, last) = match next {
            AttachmentEvent::Deliveries(deliveries) => (News::Deliveries(deliveries), false),
            AttachmentEvent::Ended(_) => (News::Ended, true),
            AttachmentEvent::LeasesLost { .. } | AttachmentEvent::CancelRequested(_) => continue,
        };
        if news.send(next).await.is_err() || last {
            return;
        }
    }
}
