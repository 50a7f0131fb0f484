//! Clients that use lists and a stream as Redis's do. A producer pushes jobs at both ends of a list, and adds entries to the stream. Two
//! workers move jobs to a second list, and replace each by a result in a third, which a collector pops. Two named consumers share the entries.

mod request;

use std::future::Future;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{join_all, select};
use ticketrail_broker::{Action, GroupAction, Operation, Wanted};
use ticketrail_core::command::{Among, Claim, ConsumerAction, Deliveries};
use ticketrail_core::{End, Right, State, StreamPosition, TimedOffset};
use ticketrail_proto::v1;

use self::request::{Found, Request};
use super::{Client, MIXED_UP, Told};

/// Theirs alone.
pub(crate) const NAMESPACE: &str = "redis";
const JOBS: &str = "jobs";
const PROCESSING: &str = "processing";
/// Only a `MULTI` pushes to this list.
pub(crate) const RESULTS: &str = "results";
const STREAM: &str = "events";
const GROUP: &str = "readers";
/// The least number of the producer's requests that are confirmed, even if the cluster knows lists only after the faults.
const ROUNDS_MIN: u64 = 5;
const ENDS: [End; 2] = [End::Left, End::Right];
const READ: Action = Action::ReadList { start: 0, stop: -1 };

/// Works until the clients are told to stop, the lists are empty, and the group has acknowledged all.
pub(crate) fn run(client: &mut dyn FnMut() -> Client) -> impl Future<Output = ()> + Send + use<> {
    let mut producer = client();
    let consumers = [
        work(client()).boxed(),
        work(client()).boxed(),
        collect_results(client()).boxed(),
        consume(client()).boxed(),
        consume(client()).boxed(),
    ];
    async move {
        while !producer.history.has_lists() {
            producer.pause(50, 100).await;
        }
        let group = in_group(GroupAction::Create(StreamPosition::Earliest));
        let create = Request::Pipeline(vec![push(&mut producer, STREAM, None, 0), group]);
        while send(&mut producer, create.clone()).await.is_none() {
            producer.pause(5, 100).await;
        }
        select(produce(producer).boxed(), join_all(consumers)).await;
    }
}

async fn produce(mut client: Client) {
    let mut rounds = 0;
    while rounds < ROUNDS_MIN || !client.stopped() {
        let end = *client.dice.pick(&ENDS);
        let pipeline = vec![
            push(&mut client, JOBS, Some(end), 1),
            on(JOBS, READ),
            push(&mut client, JOBS, Some(end.opposite()), 2),
            push(&mut client, STREAM, None, 2),
        ];
        rounds += u64::from(
            send(&mut client, Request::Pipeline(pipeline))
                .await
                .is_some(),
        );
        client.pause(50, 1_200).await;
    }
    while client
        .until_answered(|broker, by| async move { broker.node.read(by, has_messages).await })
        .await
    {
        client.pause(50, 100).await;
    }
    // These reads are compared with the log, so an element that nobody popped cannot be missing.
    let reads = Request::Pipeline(vec![
        on(JOBS, READ),
        on(PROCESSING, READ),
        on(RESULTS, READ),
    ]);
    while send(&mut client, reads.clone()).await.is_none() {
        client.pause(5, 100).await;
    }
    client
        .history
        .must(client.history.redis(|it| it.group.drained()));
}

/// Never returns. It also finishes the jobs of the other worker, and those of moves whose answers were lost.
async fn work(mut client: Client) {
    loop {
        client.pause(10, 300).await;
        let take = pop(
            &mut client,
            JOBS,
            1,
            Some((PROCESSING.to_owned(), End::Left)),
        );
        send(&mut client, take).await;
        let read = Request::Pipeline(vec![on(PROCESSING, READ)]);
        for (_, job) in send(&mut client, read).await.unwrap_or_default() {
            finish(&mut client, job).await;
        }
    }
}

/// `MULTI`, `LREM`, `LPUSH`, `LRANGE`, `EXEC`. The port searches for the job first.
async fn finish(client: &mut Client, job: Bytes) {
    let searched = client.call(|broker, by| async move {
        broker
            .find_elements(
                Right::Operate,
                NAMESPACE,
                PROCESSING,
                &job,
                End::Left,
                1,
                u64::MAX,
                by,
            )
            .await
    });
    if let Told::Done(matches) = searched.await
        && let Some(&(_, found)) = matches.first()
    {
        let remove = on(PROCESSING, Action::Remove(vec![found]));
        let result = push(client, RESULTS, Some(End::Left), 1);
        send(
            client,
            Request::Multi(vec![remove, result, on(RESULTS, READ)]),
        )
        .await;
    }
}

/// Never returns.
async fn collect_results(mut client: Client) {
    loop {
        client.pause(10, 600).await;
        let take = pop(&mut client, RESULTS, 3, None);
        send(&mut client, take).await;
    }
}

/// Never returns. It acknowledges every third entry only after a claim.
async fn consume(mut client: Client) {
    loop {
        client.pause(10, 600).await;
        let (from, count) = (TimedOffset::default(), 5);
        let action = match client.dice.below(6) {
            0 => ConsumerAction::Reread { from, count },
            1 | 2 => ConsumerAction::Claim(Claim {
                among: Among::From { from, count },
                idle_ms_min: 100,
                idle_ms: 0,
                deliveries: Deliveries::OneMore,
            }),
            _ => ConsumerAction::Read {
                count,
                acknowledge: false,
            },
        };
        let is_claim = matches!(action, ConsumerAction::Claim(_));
        let blocks = matches!(action, ConsumerAction::Read { .. }) && client.dice.percent(70);
        let consumer = format!("c{}", client.id);
        let (stream, group) = (STREAM.to_owned(), GROUP.to_owned());
        let operation = in_group(GroupAction::As { consumer, action });
        let request = match blocks {
            true => Request::Blocking(operation, Wanted::Delivery { stream, group }),
            false => Request::Pipeline(vec![operation]),
        };
        let got = send(&mut client, request).await.unwrap_or_default();
        let mut done: Vec<TimedOffset> = got.iter().map(|it| it.0.at).collect();
        done.retain(|at| is_claim || !at.offset.0.is_multiple_of(3));
        if !done.is_empty() {
            let ack = in_group(GroupAction::Acknowledge(done));
            send(&mut client, Request::Pipeline(vec![ack])).await;
        }
    }
}

/// Repeats a request that was refused, as the port does, and never one whose outcome is unknown. So a refused request that took effect
/// shows as a push that is stored twice, or as a lost element.
async fn send(client: &mut Client, request: Request) -> Option<Found> {
    loop {
        let (request, history) = (request.clone(), client.history.clone());
        match client
            .call(|broker, by| request.serve(broker, history, by))
            .await
        {
            Told::Done(found) => {
                let in_trouble = u64::from(!client.stopped() && !found.is_empty());
                client
                    .history
                    .count(|counts| counts.found_in_trouble += in_trouble);
                return Some(found);
            }
            Told::Unknown => return None,
            Told::Refused(problem) if MIXED_UP.contains(&problem.reason()) => {
                let told = format!("c{} is refused: {problem}", client.id);
                client.history.violation(told);
                return None;
            }
            Told::Refused(_) => client.pause(100, 100).await,
        }
    }
}

fn has_messages(state: &State) -> bool {
    let mut queues = state.queues_in_order(None);
    queues.any(|it| it.namespace == NAMESPACE && it.ready + it.in_flight > 0)
}

fn on(name: &str, action: Action) -> Operation {
    let name = name.to_owned();
    Operation { name, action }
}

fn in_group(action: GroupAction) -> Operation {
    let group = GROUP.to_owned();
    on(STREAM, Action::Group { group, action })
}

/// Pushes messages that nobody made before.
fn push(client: &mut Client, name: &str, end: Option<End>, count: u64) -> Operation {
    let message = |_| {
        client.made += 1;
        v1::Message {
            body: format!("{}-{}", client.id, client.made).into(),
            ..v1::Message::default()
        }
    };
    let messages = (0..count).map(message).collect();
    on(
        name,
        Action::Push {
            end,
            messages,
            create: true,
            trim: None,
        },
    )
}

/// Pops at any end, and mostly blocks.
fn pop(client: &mut Client, list: &str, count: u32, to: Option<(String, End)>) -> Request {
    let (others, end) = (Vec::new(), *client.dice.pick(&ENDS));
    let pop = on(
        list,
        Action::Pop {
            others,
            end,
            count,
            to,
        },
    );
    match client.dice.percent(70) {
        true => Request::Blocking(pop, Wanted::Element(list.to_owned())),
        false => Request::Pipeline(vec![pop]),
    }
}
