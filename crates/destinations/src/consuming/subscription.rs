//! One consumer or browser.

use std::convert::Infallible;
use std::future::pending;
use std::pin::pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use ticketrail_broker::{Buffered, Consumer, ConsumerEnd, ConsumerEvent, Holding, Step};
use ticketrail_core::limits::{PREFETCH_MAX, SETTLE_RANGES_MAX};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1::{self, SettleKind};

use super::browser::Browser;
use super::counted::{Counted, Drain};
use super::delivery::{convert, id_of};
use super::fetcher::Fetcher;
use super::ledger::{Held, Ledger, Number, hash};
use crate::codec::{Acks, Delivery, Seen, StoredDelivery};
use crate::destination::Destination;

pub(crate) struct Subscription {
    pub(super) id: Bytes,
    pub(super) destination: Destination,
    /// The number of its queue in the ids of deliveries.
    pub(super) queue: u64,
    pub(super) acks: Acks,
    /// Whether its client may name deliveries by their message ids.
    pub(super) is_acked_by_name: bool,
    pub(crate) has_jms_messages: bool,
    pub(super) prefetch: u32,
    /// It replaces the prefetch.
    pub(super) counted: Option<Counted>,
    pub(super) source: Source,
    pub(super) ledger: Ledger,
    pub(super) _slot: Option<Holding>,
}

pub(super) enum Source {
    Consumer(Box<Leases>),
    Browser(Box<Browser>),
    /// A browser that has shown all, or is closed.
    Browsed {
        is_closed: bool,
    },
}

pub(super) struct Leases {
    consumer: Consumer,
    /// What the broker was last told.
    credit: u32,
    /// `None` once the node stops or the subscription closes.
    pub(super) fetcher: Option<Fetcher>,
    /// The settlements since the last poll, which go to the broker together.
    settlements: Vec<v1::SettleRange>,
    is_closing: bool,
}

pub(super) enum Event {
    Deliveries(Vec<Delivery>),
    Stored(Vec<StoredDelivery>),
    /// A pull, a drain or a browse is over.
    Nothing,
    Ended(Option<Problem>),
}

impl Leases {
    pub(super) fn new(consumer: Consumer, credit: u32, fetcher: Fetcher) -> Self {
        let (fetcher, settlements) = (Some(fetcher), Vec::new());
        Self {
            consumer,
            credit,
            fetcher,
            settlements,
            is_closing: false,
        }
    }

    fn pass_on_settlements(&mut self) {
        for ranges in self.settlements.chunks(SETTLE_RANGES_MAX) {
            self.consumer.settle(ranges, &[], None);
        }
        self.settlements.clear();
    }

    /// Changes of credit go before settlements, so that an ack fills no credit that ends with it.
    fn poll(&mut self, credit: u32, has_room: bool, cx: &mut Context<'_>) -> Poll<ConsumerEvent> {
        let is_pushed = self.fetcher.as_ref().is_some_and(|it| it.filter.is_none());
        if is_pushed && credit != self.credit && !self.consumer.is_changing_credit() {
            self.credit = credit;
            let set = self.consumer.set_credit(credit, None);
            set.expect("the credit is within the broker's bounds");
        }
        let lowers_later = is_pushed && credit < self.credit;
        if self.consumer.wants_input() && !lowers_later {
            self.pass_on_settlements();
        }
        let buffered = if has_room {
            Buffered::Nothing
        } else {
            Buffered::Some
        };
        let never = pending::<Infallible>;
        let Step::Event(event) =
            ready!(pin!(self.consumer.step(buffered, never(), never())).poll(cx));
        Poll::Ready(event)
    }
}

impl Subscription {
    /// How many deliveries it may hold. Those that the program has seen do not count, or a long transaction would wait for ever.
    fn credit(&self) -> u32 {
        if let Some(counted) = &self.counted {
            return (counted.left().saturating_add(self.ledger.len())).min(PREFETCH_MAX);
        }
        match self.prefetch {
            0 => 0,
            prefetch => prefetch
                .saturating_add(self.ledger.seen())
                .min(PREFETCH_MAX),
        }
    }

    pub(super) fn is_browser(&self) -> bool {
        !matches!(self.source, Source::Consumer(_))
    }

    /// Whether all that the client has asked of it is committed. One that closes is not, until it has ended.
    pub(super) fn is_idle(&self) -> bool {
        match &self.source {
            Source::Consumer(it) => {
                it.settlements.is_empty() && it.consumer.is_idle() && !it.is_closing
            }
            Source::Browser(_) => true,
            Source::Browsed { is_closed } => !is_closed,
        }
    }

    pub(super) fn settle(&mut self, numbers: Vec<Number>, kind: SettleKind, cause: &str) {
        for number in numbers {
            let held = self.ledger.remove(number);
            let (Some(_), Source::Consumer(leases)) = (held, &mut self.source) else {
                continue;
            };
            match leases.settlements.last_mut() {
                Some(last)
                    if (last.last_delivery_id + 1, last.kind()) == (number, kind)
                        && (kind == SettleKind::Ack || last.failure_reason == cause) =>
                {
                    last.last_delivery_id = number;
                }
                _ => leases.settlements.push(v1::SettleRange {
                    first_delivery_id: number,
                    last_delivery_id: number,
                    kind: kind.into(),
                    delay: (kind == SettleKind::Nack).then(|| duration(0)),
                    failure_reason: cause.to_owned(),
                    ..Default::default()
                }),
            }
        }
    }

    /// Returns the unsettled deliveries to their queue. Counting those that were only prefetched would make dead letters of them: Spring's
    /// `JmsTemplate` opens a consumer for each message.
    pub(super) fn close(&mut self, seen: Seen) {
        if let Seen::UpTo(Some(offset)) = seen {
            self.ledger.note_seen_offset(offset);
        }
        let failed = match seen {
            Seen::All => self.ledger.all(),
            Seen::UpTo(_) => self.ledger.all_seen(),
            Seen::Excused => Vec::new(),
        };
        self.settle(
            failed,
            SettleKind::Nack,
            "its consumer was closed before an ack",
        );
        match &mut self.source {
            Source::Consumer(leases) => {
                (leases.fetcher, leases.is_closing) = (None, true);
                leases.pass_on_settlements();
                leases.consumer.drain(true);
            }
            browser => *browser = Source::Browsed { is_closed: true },
        }
    }

    /// Without `has_room`, it commits settlements but prepares no deliveries.
    pub(super) fn poll(&mut self, has_room: bool, cx: &mut Context<'_>) -> Poll<Event> {
        loop {
            let credit = self.credit();
            if self.has_drained(credit) {
                return Poll::Ready(Event::Nothing);
            }
            let drain = self.counted.as_mut().and_then(|it| it.drain.as_mut());
            let leases = match &mut self.source {
                Source::Consumer(leases) => leases,
                Source::Browsed { is_closed: true } => return Poll::Ready(Event::Ended(None)),
                Source::Browser(browser) if has_room => {
                    let room = credit.saturating_sub(self.ledger.len());
                    let Some(page) = ready!(browser.poll(room, cx)) else {
                        self.source = Source::Browsed { is_closed: false };
                        if self.counted.is_some() {
                            continue;
                        }
                        return Poll::Ready(Event::Nothing);
                    };
                    return Poll::Ready(self.deliver(page));
                }
                Source::Browser(_) | Source::Browsed { .. } => return Poll::Pending,
            };
            if let Some(fetcher) = &mut leases.fetcher
                && let Poll::Ready(end) = fetcher.poll(&leases.consumer, credit, cx)
            {
                if let (Some(drain), Ok(())) = (drain, &end) {
                    *drain = Drain::Granted;
                    continue;
                }
                return Poll::Ready(
                    end.map_or_else(|why| Event::Ended(Some(why)), |()| Event::Nothing),
                );
            }
            return Poll::Ready(match ready!(leases.poll(credit, has_room, cx)) {
                ConsumerEvent::Deliveries(batch) => self.deliver(batch.decode()),
                ConsumerEvent::Drained { .. } | ConsumerEvent::Ended(ConsumerEnd::Closed) => {
                    Event::Ended(None)
                }
                ConsumerEvent::Ended(ConsumerEnd::Cancelled(why) | ConsumerEnd::Failed(why)) => {
                    // At a stop, the connection ends once its other subscriptions are done, too.
                    let is_gone = leases.is_closing && leases.consumer.load().is_none();
                    Event::Ended((!is_gone && why.reason() != Reason::ShuttingDown).then_some(why))
                }
                ConsumerEvent::GoAway => {
                    leases.fetcher = None;
                    continue;
                }
                // No frame takes a delivery back. Its ack will be stale.
                ConsumerEvent::LeasesLost { delivery_ids, .. } => {
                    delivery_ids
                        .into_iter()
                        .for_each(|it| drop(self.ledger.remove(it)));
                    continue;
                }
                ConsumerEvent::Settled(_)
                | ConsumerEvent::CreditChanged
                | ConsumerEvent::Fetched { .. }
                | ConsumerEvent::CancelRequested { .. } => continue,
            });
        }
    }

    /// Takes the next step of a drain, and returns whether that is over.
    fn has_drained(&mut self, credit: u32) -> bool {
        let Some(counted) = self.counted.as_mut().filter(|it| it.drain.is_some()) else {
            return false;
        };
        let is_over = match &mut self.source {
            _ if counted.left() == 0 => true,
            Source::Browser(_) => false,
            Source::Browsed { .. } => true,
            Source::Consumer(leases) => {
                let consumer = &mut leases.consumer;
                match (&mut leases.fetcher, counted.drain) {
                    (None, _) => true,
                    (Some(fetcher), Some(Drain::Asked)) if fetcher.filter.is_some() => {
                        fetcher.drain();
                        false
                    }
                    // Even if the credit is the same, this command finds all that was confirmed before.
                    (_, Some(Drain::Asked)) if !consumer.is_changing_credit() => {
                        (leases.credit, counted.drain) = (credit, Some(Drain::Granted));
                        let set = consumer.set_credit(credit, None);
                        set.expect("the credit is within the broker's bounds");
                        false
                    }
                    (_, Some(Drain::Asked)) => false,
                    _ => {
                        let held = || consumer.load().map_or(0, |load| load.held);
                        leases.settlements.is_empty()
                            && consumer.is_idle()
                            && held() <= self.ledger.len().into()
                    }
                }
            }
        };
        if is_over {
            counted.end_drain();
        }
        is_over
    }

    /// Takes back what exceeds the credit, which the client may have lowered meanwhile.
    fn deliver_stored(&mut self, mut batch: Vec<v1::Delivery>) -> Event {
        let count = (self.counted.as_mut()).map_or(batch.len(), |it| it.take(batch.len()));
        for given in &mut batch {
            let held = Held {
                id: id_of(given, self.queue),
                receipt: std::mem::take(&mut given.receipt),
                name: None,
                group: None,
                priority: 0,
            };
            self.ledger.insert(given.delivery_id, held);
        }
        let surplus = batch.split_off(count);
        if let (Some(first), Source::Browser(browser)) = (surplus.first(), &mut self.source) {
            browser.go_back_to(first.offset);
        }
        let numbers = surplus.iter().map(|it| it.delivery_id).collect();
        self.settle(numbers, SettleKind::Release, "");
        let with_id = |given| (id_of(&given, self.queue), given);
        Event::Stored(batch.into_iter().map(with_id).collect())
    }

    fn deliver(&mut self, batch: Result<Vec<v1::Delivery>, Problem>) -> Event {
        let batch = match batch {
            Ok(batch) if self.has_jms_messages => batch,
            Ok(batch) => return self.deliver_stored(batch),
            Err(problem) => return Event::Ended(Some(problem)),
        };
        let one = |mut given: v1::Delivery| {
            let (number, receipt) = (given.delivery_id, std::mem::take(&mut given.receipt));
            let mut delivery = convert(given, self.queue, &self.destination);
            let (id, message) = (delivery.id, &mut delivery.message);
            // Such a client must be able to tell deliveries apart, and other protocols do not make their ids unique.
            if self.is_acked_by_name && !message.id.starts_with("ID:") {
                let own = format!("ID:ticketrail-{}-{}", id.queue, id.offset);
                let given = std::mem::replace(&mut message.id, own);
                message.set("original-message-id", v1::header_value::Value::Text(given));
            }
            let name = self.is_acked_by_name.then(|| hash(&message.id));
            let group = (!message.group.is_empty()).then(|| hash(&message.group));
            delivery.is_first_of_group = self.ledger.insert(
                number,
                Held {
                    id,
                    receipt,
                    name,
                    group,
                    priority: message.priority,
                },
            );
            delivery.needs_ack = self.acks != Acks::Automatic;
            delivery
        };
        Event::Deliveries(batch.into_iter().map(one).collect())
    }
}
