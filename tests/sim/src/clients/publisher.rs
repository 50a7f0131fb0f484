//! Publishes: with sequences, repeated until the outcome is known, by calls and streams; now and
//! then without.

use ticketrail_broker::internals::Pipeline;
use ticketrail_broker::{NewMessage, Problem, Producer, Published, read_message};
use ticketrail_core::limits::DEFAULT_NAMESPACE;
use ticketrail_core::outcome::RefusedItem;
use ticketrail_core::{MessageId, Rejection, State};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;

use super::messages::batch_of;
use super::routing::{CHANGING, STEADY, SteadyExchange};
use super::{Client, DEAD, Told, WORK};
use crate::handle::Handle;
use crate::names;

/// More in the queue than this, and publishers pause: the model is naive.
const BACKLOG_MAX: u64 = 120;
/// More in the queues of copies than this, and they publish to the work queue alone.
const COPIES_MAX: u64 = 40;

struct Publisher {
    client: Client,
    /// Known by name, so that it can be opened again.
    name: Option<String>,
    producer: Option<Producer>,
    next_sequence: u64,
    /// What a part of its messages goes through, once that is declared.
    exchange: &'static SteadyExchange,
    is_declared: bool,
    /// A message of what is being published was refused because a queue is full.
    is_held_up: bool,
    /// Messages that may still wait for their time.
    waiting: Vec<MessageId>,
    /// Batches that had names.
    requests: u64,
}

pub(super) async fn run(mut client: Client) {
    let name = client
        .dice
        .percent(70)
        .then(|| format!("producer-{}", client.id));
    let exchange = client.dice.pick(&STEADY);
    let mut publisher = Publisher {
        client,
        name,
        producer: None,
        next_sequence: 1,
        exchange,
        is_declared: false,
        is_held_up: false,
        waiting: Vec::new(),
        requests: 0,
    };
    while !publisher.client.stopped() {
        publisher.client.pause(1, 40).await;
        if publisher.is_full() {
            publisher.client.pause(100, 500).await;
            continue;
        }
        if !publisher.is_declared && publisher.client.history.has_routing() {
            publisher.is_declared = publisher.client.declare(publisher.exchange).await;
        }
        match publisher.client.dice.below(20) {
            0 => publisher.once().await,
            1 if publisher.name.is_some() => publisher.producer = None,
            2..=5 => publisher.stream().await,
            6 if !publisher.waiting.is_empty() => publisher.cancel().await,
            // Where exchanges are known, names of requests are, too.
            7..=9 if publisher.is_declared => publisher.requested().await,
            _ => publisher.batch().await,
        }
    }
}

impl Publisher {
    fn is_full(&self) -> bool {
        self.ready_in(|queue| queue == WORK) > BACKLOG_MAX
    }

    fn has_many_copies(&self) -> bool {
        self.ready_in(|queue| ![WORK, DEAD].contains(&queue)) > COPIES_MAX
    }

    /// Ready messages of some queues, as far as a node knows.
    fn ready_in(&self, wanted: impl Fn(&str) -> bool) -> u64 {
        let ready = |state: &State| -> u64 {
            let queues = state.queues(DEFAULT_NAMESPACE, None);
            let found = queues.filter(|queue| wanted(queue.name));
            found.map(|queue| queue.ready).sum()
        };
        let running = self.client.network.running();
        let first = running.first();
        first.map_or(0, |node| node.broker.replica().with_state(ready))
    }

    /// Messages that must be stored: a part of them goes through its exchange.
    fn messages(&mut self, most: u64) -> Vec<NewMessage> {
        let exchange = [self.exchange.name];
        let exchanges: &[&str] = match self.has_many_copies() {
            true => &[],
            false => &exchange,
        };
        let exchanges = self.is_declared.then_some(exchanges);
        self.client.messages(most, exchanges)
    }

    /// Without a producer: what is not known stays so. To exchanges that may not be there, too, or lead nowhere.
    async fn once(&mut self) {
        let anywhere = self.client.uses_routing() && !self.has_many_copies();
        let messages = self.client.messages(3, anywhere.then_some(&CHANGING[..]));
        let new = messages.clone();
        let told = self
            .client
            .call(|broker, deadline| async move {
                broker.publish(batch_of("", None, "", new), deadline).await
            })
            .await;
        match told {
            Told::Done(published) if is_refused(&published, &messages) => {
                self.client
                    .history
                    .confirmed_entry(published.position.index);
                self.client.history.publish_refused(&messages);
            }
            Told::Done(published) => drop(self.confirmed(&published, &messages)),
            Told::Refused(_) => self.client.history.publish_refused(&messages),
            Told::Unknown => {}
        }
    }

    /// With sequences, until it is known what became of it.
    async fn batch(&mut self) {
        let messages = self.messages(5);
        while !self.client.stopped() {
            self.is_held_up = false;
            let Some(producer) = self.open().await else {
                continue;
            };
            let new = messages.clone();
            let sequence = v1::ProducerSequence {
                producer_id: producer.id.0.to_be_bytes().to_vec().into(),
                epoch: producer.epoch,
                first_sequence: self.next_sequence,
            };
            let batch = batch_of("", Some(&sequence), "", new);
            let told = self
                .client
                .call(|broker, deadline| async move { broker.publish(batch, deadline).await })
                .await;
            match told {
                Told::Done(published) => {
                    if self.confirmed(&published, &messages) {
                        self.next_sequence += messages.len() as u64;
                        return;
                    }
                }
                Told::Refused(problem) => self.refused(&problem),
                Told::Unknown => {}
            }
            self.client.pause(5, 100).await;
        }
    }

    /// With a name for the batch, until it is known what became of it.
    async fn requested(&mut self) {
        let messages = self.messages(5);
        self.requests += 1;
        let id = format!("{}-{}", self.client.id, self.requests);
        while !self.client.stopped() {
            self.is_held_up = false;
            let (new, id) = (messages.clone(), id.clone());
            let told = self
                .client
                .call(|broker, deadline| async move {
                    let batch = batch_of("", None, &id, new);
                    broker.publish(batch, deadline).await
                })
                .await;
            match told {
                Told::Done(published) => {
                    if self.confirmed(&published, &messages) {
                        return;
                    }
                }
                Told::Refused(problem) => self.refused(&problem),
                Told::Unknown => {}
            }
            self.client.pause(5, 100).await;
        }
    }

    /// Some frames on a stream; where it breaks, all again.
    async fn stream(&mut self) {
        let count = self.client.dice.between(2, 6);
        let frames: Vec<Vec<NewMessage>> = (0..count).map(|_| self.messages(4)).collect();
        while !self.client.stopped() {
            self.is_held_up = false;
            let Some(producer) = self.open().await else {
                continue;
            };
            let sending = frames.clone();
            let first_sequence = self.next_sequence;
            let told = self
                .client
                .call(|broker, deadline| async move {
                    let sent = send_all(broker, producer, first_sequence, sending);
                    let unknown = |_| Err(Problem::outcome_unknown(std::time::Duration::ZERO));
                    tokio::time::timeout_at(deadline, sent)
                        .await
                        .unwrap_or_else(unknown)
                })
                .await;
            match told {
                Told::Done(confirms) if confirms.len() == frames.len() => {
                    let all: Result<Vec<Published>, Problem> = confirms.into_iter().collect();
                    match all {
                        Ok(all) => {
                            let told = all.iter().zip(&frames);
                            if told.fold(true, |whole, (published, messages)| {
                                self.confirmed(published, messages) && whole
                            }) {
                                let sent: usize = frames.iter().map(Vec::len).sum();
                                self.next_sequence += sent as u64;
                                return;
                            }
                        }
                        Err(problem) => self.refused(&problem),
                    }
                }
                Told::Done(_) | Told::Unknown => {}
                Told::Refused(problem) => self.refused(&problem),
            }
            self.client.pause(5, 100).await;
        }
    }

    async fn open(&mut self) -> Option<Producer> {
        if self.producer.is_some() {
            return self.producer;
        }
        let request = v1::OpenProducerRequest {
            name: self.name.clone().unwrap_or_default(),
            ..Default::default()
        };
        let told = self
            .client
            .call(|broker, deadline| async move { broker.open_producer(request, deadline).await })
            .await;
        let Told::Done(opened) = told else {
            self.client.pause(5, 50).await;
            return None;
        };
        let (producer, last_sequence) = opened.value;
        // What was being sent when it was opened again keeps its sequence: stored already or not.
        if self.name.is_none() {
            self.next_sequence = last_sequence + 1;
        }
        self.producer = Some(producer);
        self.producer
    }

    fn refused(&mut self, problem: &Problem) {
        match problem.reason() {
            Reason::NoLeader | Reason::OutcomeUnknown => {}
            // Nothing was done, and it is asked again: a node that comes back has much to apply.
            Reason::Overloaded => {}
            // A node that has not heard yet that the cluster is upgraded; another one has.
            Reason::NotYet if self.is_declared => self.client.node = None,
            // Its own opening, whose answer was lost, came later than the publish.
            Reason::ProducerFenced => self.producer = None,
            _ => self.client.history.violation(format!(
                "c{} cannot publish sequence {}: {problem}",
                self.client.id, self.next_sequence
            )),
        }
    }

    /// Cancels what it published to be delivered later, as far as that is not too late.
    async fn cancel(&mut self) {
        let waiting = std::mem::take(&mut self.waiting);
        let told = self
            .client
            .call(|broker, deadline| async move {
                broker
                    .cancel_delayed(names::namespace(""), None, waiting, deadline)
                    .await
            })
            .await;
        self.client.wrote(&told);
    }

    /// Notes what was confirmed; whether that is all.
    fn confirmed(&mut self, published: &Published, messages: &[NewMessage]) -> bool {
        let fenced =
            |item: &RefusedItem| matches!(item.rejection, Rejection::ProducerFenced { .. });
        let whole = published.refused.is_empty();
        if !self.is_held_up && published.refused.iter().any(is_full) {
            self.is_held_up = true;
            self.client.history.count(|counts| counts.held_up += 1);
        }
        // What comes behind a message that has to wait does so, too.
        let waits = |item: &RefusedItem| {
            let is_behind = matches!(
                item.rejection,
                Rejection::OutOfSequence { .. } | Rejection::BatchRefused
            );
            is_full(item) || is_behind
        };
        let is_sent_again = self.is_held_up && published.refused.iter().all(waits);
        if published.refused.iter().any(fenced) {
            self.producer = None;
        } else if !whole && !is_sent_again {
            self.client.history.violation(format!(
                "c{}: items of a publish were refused: {:?}",
                self.client.id, published.refused
            ));
        }
        self.client
            .history
            .confirmed_entry(published.position.index);
        for range in &published.accepted {
            // 0: it was stored before, and nobody remembers as what.
            if range.first_message_id.0 == 0 {
                continue;
            }
            let items = messages.iter().skip(range.first_item as usize);
            let ids = super::super::history::ids(range.first_message_id, range.count);
            for (id, new) in ids.zip(items) {
                let message = read_message(new.encoded().clone()).expect("it was just encoded");
                let properties = message.properties.unwrap_or_default();
                let is_prioritized = u64::from(properties.priority.is_some());
                if properties.delay.is_some() || properties.deliver_at.is_some() {
                    self.waiting.push(id);
                }
                let history = &self.client.history;
                history.count(|counts| counts.prioritized += is_prioritized);
                history.published(id, new.encoded().clone());
            }
        }
        whole
    }
}

fn is_full(item: &RefusedItem) -> bool {
    matches!(item.rejection, Rejection::QueueFull { .. })
}

/// Whether a publish was refused whole because of messages to exchanges that come and go, or to queues that are full.
fn is_refused(published: &Published, messages: &[NewMessage]) -> bool {
    let goes_there = |item: &RefusedItem| {
        let message = messages.get(item.item as usize);
        message.is_some_and(|message| CHANGING.contains(&message.exchange()))
    };
    let is_expected = |item: &RefusedItem| match item.rejection {
        Rejection::ExchangeNotFound { .. } | Rejection::Unroutable { .. } => goes_there(item),
        Rejection::BatchRefused | Rejection::QueueFull { .. } => true,
        _ => false,
    };
    let is_why = |item: &RefusedItem| is_full(item) || goes_there(item);
    published.refused.iter().any(is_why) && published.refused.iter().all(is_expected)
}

async fn send_all(
    broker: Handle,
    producer: Producer,
    mut sequence: u64,
    frames: Vec<Vec<NewMessage>>,
) -> Result<Vec<Result<Published, Problem>>, Problem> {
    let mut stream = Pipeline::open(&broker, "", Some(producer)).await?;
    for frame in frames {
        let count = frame.len() as u64;
        // As a server does with what comes on a stream.
        let understood = frame.into_iter().map(|new| stream.understood(new));
        let understood: Result<Vec<NewMessage>, Problem> = understood.collect();
        stream.send(sequence, understood?);
        sequence += count;
    }
    let mut confirms = Vec::new();
    while let Some(confirm) = stream.next().await {
        confirms.push(confirm);
    }
    Ok(confirms)
}
