//! The tasks of a playground session: a producer, the workers, and a poller of queue statistics.

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use ticketrail_client::proto::{PeekRequest, PeekedMessage};
use ticketrail_client::{Client, ClientOptions, Message, Publication, Reason, Result, last_death};
use ticketrail_views::json::message::reason;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::names::{DEAD, DRAWN, REASONS, SENT_MS, worker_name};
use super::plan::label;
use super::session::Play;
use super::tally::{Drawn, Held, Marks};

/// How many messages per second are drawn on the page.
const DRAWN_PER_SECOND: f64 = 200.0;
/// A publish that is not answered within this time is retried. The timeout is short because playground users kill nodes on purpose.
const CALL_TIMEOUT: Duration = Duration::from_millis(500);
const SEND_EVERY: Duration = Duration::from_millis(10);
const UNDER_WAY_MAX: usize = 256;
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The priority of urgent messages. Ordinary messages have priority 4.
const URGENT: u32 = 9;

/// Publishes at the chosen rate, and an urgent message whenever the page asks for one.
pub(super) async fn send(play: Play, urgent_rx: Arc<Mutex<mpsc::Receiver<()>>>) -> Result<()> {
    let routes = play.plan.messages.iter().map(async |sent| {
        let publication = play
            .plan
            .publication(sent.key, sent.headers, Message::default());
        reached(&play, &publication).await
    });
    let routes: Arc<Vec<Vec<usize>>> = Arc::new(try_join_all(routes).await?);
    let quick = ClientOptions::new()
        .timeout(CALL_TIMEOUT)
        .namespace(play.client.namespace())
        .tls_of(&play.client)
        .login_of(&play.client)
        .connect_lazy(play.client.endpoints())?;
    let mut urgent_rx = urgent_rx.lock().await;
    let mut ticks = interval(SEND_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut under_way = JoinSet::new();
    let (mut number, mut due, mut last) = (0_u64, 0.0, Instant::now());
    loop {
        let mut is_urgent = false;
        tokio::select! {
            _ = ticks.tick() => {}
            Some(()) = urgent_rx.recv() => is_urgent = true,
            Some(sent) = under_way.join_next() => {
                sent.unwrap_or(Ok(()))?;
                continue;
            }
        }
        let rate = play.settings.borrow().rate;
        let now = Instant::now();
        // If the producer has fallen behind, catch up by at most one second's worth of messages.
        due = f64::min(due + rate * (now - last).as_secs_f64(), rate.max(1.0));
        last = now;
        while is_urgent || (due >= 1.0 && under_way.len() < UNDER_WAY_MAX) {
            // Choose the messages to draw at random. Message kinds rotate, so drawing every n-th message would always show the same kinds.
            let is_drawn = is_urgent || rand::random::<f64>() * rate < DRAWN_PER_SECOND;
            if !is_urgent {
                due -= 1.0;
            }
            number += 1;
            let one = Outgoing {
                number,
                is_drawn,
                is_urgent,
            };
            under_way.spawn(publish(
                play.clone(),
                quick.clone(),
                Arc::clone(&routes),
                one,
            ));
            is_urgent = false;
        }
    }
}

/// The indexes in `Plan::readers` of the queues and groups that would get a message.
async fn reached(play: &Play, publication: &Publication) -> Result<Vec<usize>> {
    let way = play.client.explain_route(publication).await?;
    let readers = play.plan.readers().into_iter().enumerate();
    let reached = readers.filter(|(_, one)| way.queues.iter().any(|name| name == one.queue));
    Ok(reached.map(|(place, _)| place).collect())
}

/// Builds a message with the tracking headers: when it was sent, and whether the page draws it.
fn stamped(play: &Play, body: String, is_drawn: bool) -> Message {
    let sent_ms = i64::try_from(play.began.elapsed().as_millis()).unwrap_or_default();
    Message::new(body)
        .header(SENT_MS, sent_ms)
        .header(DRAWN, is_drawn)
}

/// Publishes a message with a key and headers that the user chose. Returns the indexes of the queues that it reached.
pub(super) async fn send_own(
    play: &Play,
    key: &str,
    headers: &[(&str, &str)],
) -> Result<Vec<usize>> {
    let message = stamped(play, "sent by hand".to_owned(), true);
    let publication = play.plan.publication(key, headers, message);
    let queues = reached(play, &publication).await?;
    let published = play.client.publish([publication]).await?;
    let id = published.first().map_or(0, |one| one.message_id);
    let marks = Marks {
        label: label(key, headers),
        is_urgent: false,
        is_own: true,
    };
    play.tally
        .confirmed(Drawn { id, is_drawn: true }, &queues, &marks);
    Ok(queues)
}

#[derive(Clone, Copy)]
struct Outgoing {
    number: u64,
    is_drawn: bool,
    is_urgent: bool,
}

/// Retries a publish until the message is stored or refused, also while nodes fail.
async fn publish(
    play: Play,
    client: Client,
    routes: Arc<Vec<Vec<usize>>>,
    one: Outgoing,
) -> Result<()> {
    let mut kind = (one.number % routes.len() as u64) as usize;
    let mut message = stamped(&play, format!("message {}", one.number), one.is_drawn);
    if one.is_urgent {
        (kind, message) = (0, message.priority(URGENT));
    }
    let sent = &play.plan.messages[kind];
    let publication = play.plan.publication(sent.key, sent.headers, message);
    let marks = Marks {
        label: sent.label(),
        is_urgent: one.is_urgent,
        is_own: false,
    };
    let request_id = format!(
        "{:x}-{:x}-{}",
        play.id,
        play.began.elapsed().as_nanos(),
        one.number
    );
    loop {
        let published = client.publish_with_request_id(&request_id, [publication.clone()]);
        match published.await {
            Ok(published) => {
                let id = published
                    .first()
                    .map_or(0, |published| published.message_id);
                let is_drawn = one.is_drawn;
                play.tally
                    .confirmed(Drawn { id, is_drawn }, &routes[kind], &marks);
                return Ok(());
            }
            Err(error) if error.is(Reason::QueueFull) => {
                play.tally.refused(one.is_drawn);
                return Ok(());
            }
            Err(error) if error.is_retryable() || error.is_outcome_unknown() => {
                play.tally
                    .trouble("a message is not confirmed yet, and sent again");
                sleep(CALL_TIMEOUT).await;
            }
            Err(error) => return Err(error),
        }
    }
}

/// How long a worker waits for an unreachable cluster. After that the session ends, and the page shows the error.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// Runs one simulated worker. Workers are assigned round-robin to the plan's queues and groups.
pub(super) async fn work(play: Play, worker: usize, prefetch: u32) -> Result<()> {
    let readers = play.plan.readers();
    let queue = worker % readers.len();
    let consumer = play.client.consumer(readers[queue].queue);
    let consumer = consumer
        .group(readers[queue].group)
        .prefetch(prefetch)
        .name(worker_name(worker))
        .wait_for_ready(false)
        .give_up_after(GIVE_UP_AFTER)
        .start();
    let mut consumer = consumer.await?;
    // Await settlements in the background, so that the worker can start its next message at once.
    let mut settled = JoinSet::new();
    loop {
        let delivery = tokio::select! {
            Some(done) = settled.join_next() => {
                done.unwrap_or(Ok(()))?;
                continue;
            }
            delivery = consumer.next() => match delivery {
                Some(delivery) => delivery?,
                None => return Ok(()),
            },
        };
        let headers = delivery.message();
        let message = drawn(delivery.message_id(), headers);
        let sent_ms = headers.get(SENT_MS).and_then(|sent| sent.as_integer());
        let now_ms = u64::try_from(play.began.elapsed().as_millis()).unwrap_or_default();
        let waited_ms = now_ms.saturating_sub(sent_ms.unwrap_or_default().unsigned_abs());
        let attempt = delivery.delivery_count();
        play.tally
            .received(message, (queue, worker), attempt, waited_ms);
        let Some(habits) = play.settings.borrow().workers.get(worker).copied() else {
            return Ok(());
        };
        // Vary the working time a little.
        let part = rand::random_range(0.8..1.2);
        sleep(Duration::from_millis(habits.ms).mul_f64(part)).await;
        // The settlement's outcome is ignored: a lost lease only means that the message is delivered again.
        if rand::random_range(0..100) < habits.fails {
            let reason = REASONS[rand::random_range(0..REASONS.len())];
            play.tally.failed(message, worker, reason);
            let nack = delivery.nack_because(reason);
            settled.spawn(async move { nack.await.map(drop) });
        } else {
            let (ack, tally) = (delivery.ack(), Arc::clone(&play.tally));
            settled.spawn(async move {
                ack.await?;
                tally.done(message, worker);
                Ok(())
            });
        }
    }
}

fn drawn(id: u64, message: &Message) -> Drawn {
    let is_drawn = message.get(DRAWN) == Some(true.into());
    Drawn { id, is_drawn }
}

/// Polls the queues' message counts and new dead letters, and records them in the tally.
pub(super) async fn look(play: Play) -> Result<()> {
    let mut from_offset = 0;
    loop {
        let page = play.client.list_queues_page_with_stats("").await?;
        let stats = |name: &str| {
            let mut queues = page.queues.iter();
            let queue = queues.find(|queue| queue.name == name);
            queue.and_then(|queue| queue.stats).unwrap_or_default()
        };
        let all = play.plan.queues.iter().map(|name| stats(name));
        let mut all: Vec<_> = all.collect();
        if let Some(stream) = &play.plan.stream {
            for group in stream.groups {
                all.push(play.client.group(stream.name, *group).stats().await?);
            }
            play.tally.keeps(stats(stream.name).kept);
        }
        let held = all.iter().map(|stats| Held {
            ready: stats.ready,
            in_flight: stats.in_flight,
            delayed: stats.delayed,
        });
        let dropped = all.iter().map(|stats| stats.dropped + stats.cut).sum();
        play.tally.holds(held.collect(), stats(DEAD).ready, dropped);
        let request = PeekRequest {
            queue: DEAD.to_owned(),
            from_offset,
            page_size: Some(1_000),
            without_bodies: true,
            ..PeekRequest::default()
        };
        let letters = play.client.peek(request).await?.messages;
        if let Some(last) = letters.last() {
            from_offset = last.offset + 1;
        }
        for letter in letters {
            note_death(&play, letter);
        }
        sleep(LOOK_EVERY).await;
    }
}

fn note_death(play: &Play, letter: PeekedMessage) {
    let Some(death) = last_death(&letter.deaths) else {
        return;
    };
    let mut readers = play.plan.readers().into_iter();
    let queue = readers.position(|one| one.queue == death.queue && one.group == death.group);
    let why = reason(death.reason());
    let message = Message::from(letter.message.unwrap_or_default());
    let message = drawn(letter.message_id, &message);
    let failure = letter.failures.unwrap_or_default().reason;
    play.tally
        .died(message, queue.unwrap_or_default(), why, &failure);
}
