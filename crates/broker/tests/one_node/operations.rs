//! Operations on lists and streams: what stays together, what is not written, and whose turn it is.

use futures::future::join_all;
use ticketrail_broker::{
    Action, Answer, FoundMessages, GroupAction, Operation, Problem, ReadStream, Terms, Waiter,
    Wanted,
};
use ticketrail_core::command::{CommitPositions, ConsumerAction, NewPosition};
use ticketrail_core::{End, GroupName, Offset, StreamPosition, TimedOffset};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;

use crate::{Node, soon};

const ALL: Action = Action::ReadList { start: 0, stop: -1 };

pub(crate) fn on(name: &str, action: Action) -> Operation {
    let name = name.to_owned();
    Operation { name, action }
}

fn push(end: Option<End>, bodies: &[&'static str]) -> Action {
    let message = |body: &&'static str| v1::Message {
        body: (*body).into(),
        ..Default::default()
    };
    Action::Push {
        end,
        messages: bodies.iter().map(message).collect(),
        create: true,
        trim: None,
    }
}

fn append(bodies: &[&'static str]) -> Action {
    push(Some(End::Right), bodies)
}

pub(crate) fn pop(count: u32) -> Action {
    Action::Pop {
        others: Vec::new(),
        end: End::Left,
        count,
        to: None,
    }
}

fn in_group(action: GroupAction) -> Operation {
    on(
        "s",
        Action::Group {
            group: "g".to_owned(),
            action,
        },
    )
}

fn as_worker(action: ConsumerAction) -> Operation {
    in_group(GroupAction::As {
        consumer: "w".to_owned(),
        action,
    })
}

async fn bodies(mut messages: FoundMessages) -> String {
    let mut all = Vec::new();
    for index in 0..messages.located().len() {
        all.push(String::from_utf8(messages.read(index).await.unwrap().body.into()).unwrap());
    }
    format!("[{}]", all.join(" "))
}

async fn in_words(answer: Result<Answer, Problem>) -> String {
    match answer {
        Ok(Answer::Count(count) | Answer::Pushed { length: count, .. }) => count.to_string(),
        Ok(Answer::Summary(summary)) => summary.length.to_string(),
        Ok(
            Answer::Messages(messages)
            | Answer::Popped { messages, .. }
            | Answer::Held { messages, .. },
        ) => bodies(messages).await,
        Ok(other) => format!("{other:?}"),
        Err(problem) => format!("{:?}", problem.reason()),
    }
}

impl Node {
    /// Performs operations together, and returns their answers in words.
    async fn perform(&self, operations: impl Into<Vec<Operation>>) -> String {
        let answers = self
            .broker
            .perform_together("", false, operations.into(), soon());
        join_all(answers.await.unwrap().into_iter().map(in_words))
            .await
            .join(", ")
    }

    fn waiters(&self, count: usize, wanted: &Wanted) -> Vec<Waiter> {
        (0..count)
            .map(|_| self.broker.wait_for("", vec![wanted.clone()]))
            .collect()
    }

    /// The actions of the audit log, the newest first.
    fn actions(&self) -> Vec<String> {
        let replica = self.broker.node.replica();
        replica.with_state(|state| {
            state
                .audit(u64::MAX)
                .map(|row| row.act.action.clone())
                .collect()
        })
    }
}

fn turns(waiters: &[Waiter]) -> Vec<bool> {
    waiters.iter().map(Waiter::has_turn).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_see_the_writes_before_them_and_keep_what_later_ones_remove() {
    let node = Node::start().await;
    let trim = Action::TrimList { start: 2, stop: -1 };
    let actions = [
        ALL,
        append(&["a", "b", "c"]),
        ALL,
        trim,
        push(None, &["x"]),
        pop(5),
        Action::Summarize,
    ];
    let answers = node.perform(actions.map(|action| on("l", action))).await;
    assert_eq!(
        answers,
        "QueueNotFound, 3, [a b c], 2, NotAStream, [c], QueueNotFound"
    );
    let answers = node.perform([
        on("", ALL),
        on("l", append(&["d"])),
        on("l", Action::Delete),
        on("l", Action::Delete),
    ]);
    assert_eq!(answers.await, "InvalidField, 1, 1, 0");
    let declared = [append(&["e"]), Action::Delete, append(&["f"])].map(|action| on("q", action));
    assert_eq!(node.perform(declared).await, "1, 1, 1");
    assert_eq!(node.counts().1, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_sees_a_part_of_a_call_however_large_it_is() {
    let node = Node::start().await;
    // More commands than an entry usually takes, among calls that would fill it up.
    let call = async |pushes: usize| {
        let mut operations = vec![on("l", Action::Summarize)];
        operations.extend(vec![on("l", append(&["x"])); pushes]);
        operations.extend([
            on("l", append(&["x"; 1_500])),
            on("l", Action::Summarize),
            on("l", Action::Delete),
        ]);
        let answers = node.perform(operations).await;
        let length = pushes + 1_500;
        assert!(answers.starts_with("QueueNotFound, 1, 2, "), "{answers}");
        assert!(
            answers.ends_with(&format!("{length}, {length}, 1")),
            "{answers}"
        );
    };
    join_all([3, 700, 300, 300, 3, 3].map(call)).await;
    let too_many = vec![on("l", append(&["x"; 5_001])); 2];
    let refused = node
        .broker
        .perform_together("", false, too_many, soon())
        .await;
    assert_eq!(refused.unwrap_err().reason(), Reason::InvalidField);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_that_find_nothing_write_nothing_and_only_streams_are_audited() {
    let node = Node::start().await;
    let known = node.actions().len();
    let read = || {
        as_worker(ConsumerAction::Read {
            count: 5,
            acknowledge: false,
        })
    };
    let create = || in_group(GroupAction::Create(StreamPosition::Earliest));
    let first = [
        on("l", append(&["a"])),
        on("l", pop(1)),
        on("s", push(None, &["b"])),
        create(),
        create(),
        read(),
    ];
    assert_eq!(node.perform(first).await, "1, [a], 0, 1, 0, [b]");
    let before = node.entries();
    for _ in 0..20 {
        assert_eq!(
            node.perform([on("l", pop(1)), on("m", pop(1)), read()])
                .await,
            "[], [], []"
        );
    }
    // Pending deadlines cause a tick each second.
    assert!(node.entries() < before + 10);
    assert_eq!(node.perform([as_worker(ConsumerAction::Leave)]).await, "1");
    assert_eq!(node.perform([as_worker(ConsumerAction::Leave)]).await, "0");
    let actions = node.actions();
    assert_eq!(
        actions[..actions.len() - known],
        ["DeleteMessages", "CreateGroup", "CreateQueue"]
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_of_a_group_with_positions_is_refused() {
    let node = Node::start().await;
    node.perform([on("s", push(None, &["a"]))]).await;
    let commit = CommitPositions {
        group: GroupName::new("default", "g"),
        member: None,
        stream: "s".to_owned(),
        positions: vec![NewPosition {
            partition: 0,
            offset: 0,
            metadata: String::new(),
            epoch: None,
        }],
        idle_expiry_ms: None,
        connected_at: u64::MAX,
    };
    node.broker.commit_positions(commit, soon()).await.unwrap();
    let read = as_worker(ConsumerAction::Read {
        count: 1,
        acknowledge: false,
    });
    assert_eq!(node.perform([read]).await, "WrongGroupType");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_element_gives_one_turn_to_who_has_waited_longest() {
    let node = Node::start().await;
    let mut waiters = node.waiters(4, &Wanted::Element("l".to_owned()));
    assert!(node.ear.broker.polls());
    node.perform([on("l", append(&["a", "b"]))]).await;
    assert_eq!(turns(&waiters), [true, true, false, false]);
    // One that leaves passes its turn on.
    waiters.remove(1);
    assert_eq!(turns(&waiters), [true, true, false]);
    // One that comes too late keeps its place.
    let late = [
        waiters[0].turn().await.unwrap(),
        waiters[1].turn().await.unwrap(),
    ];
    node.perform([on("l", pop(2))]).await;
    drop(late);
    assert_eq!(turns(&waiters), [false; 3]);
    node.perform([on("l", append(&["c"]))]).await;
    assert_eq!(turns(&waiters), [true, false, false]);
    // While nothing changes, one that gets nothing does not try again at once.
    let began = tokio::time::Instant::now();
    drop(waiters[0].turn().await.unwrap());
    drop(waiters[0].turn().await.unwrap());
    assert!(began.elapsed().as_millis() >= 250);
    drop(waiters);
    assert!(!node.ear.broker.polls());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_wakes_all_readers_and_the_end_of_a_stream_all_consumers() {
    let node = Node::start().await;
    let (stream, group, from) = (|| "s".to_owned(), "g".to_owned(), TimedOffset::default());
    let readers = node.waiters(
        2,
        &Wanted::Message {
            stream: stream(),
            from,
        },
    );
    node.perform([
        on("s", push(None, &[])),
        in_group(GroupAction::Create(StreamPosition::Latest)),
    ])
    .await;
    let consumers = node.waiters(
        3,
        &Wanted::Delivery {
            stream: stream(),
            group,
        },
    );
    assert_eq!(
        (turns(&readers), turns(&consumers)),
        (vec![false; 2], vec![false; 3])
    );
    node.perform([on("s", push(None, &["a"]))]).await;
    assert_eq!(
        (turns(&readers), turns(&consumers)),
        (vec![true; 2], vec![true, false, false])
    );
    node.perform([on("s", Action::Delete)]).await;
    assert_eq!(turns(&consumers), [true; 3]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reader_by_offsets_passes_over_deleted_messages() {
    let node = Node::start().await;
    let pushed = vec![on("s", push(None, &["a", "b", "c", "d", "e"]))];
    let pushed = node
        .broker
        .perform_together("", false, pushed, soon())
        .await
        .unwrap();
    let [Ok(Answer::Pushed { first, .. })] = pushed[..] else {
        panic!("{pushed:?}");
    };
    let deleted = [1, 2, 4].map(|offset| TimedOffset {
        offset: Offset(offset),
        ..first
    });
    let delete = [Action::DeleteFromStream(deleted.into()), Action::Summarize];
    assert_eq!(
        node.perform(delete.map(|action| on("s", action))).await,
        "3, 2"
    );
    for (from, expected) in [(0, &[0, 3][..]), (1, &[3]), (4, &[])] {
        let kind = Some(v1::stream_position::Kind::Offset(from));
        let request = v1::ReadStreamRequest {
            stream: "s".to_owned(),
            start: Some(v1::StreamPosition { kind }),
            ..Default::default()
        };
        let page = node
            .broker
            .read_stream(ReadStream::new(&request).unwrap(), soon())
            .await
            .unwrap();
        let offsets: Vec<_> = page.messages.iter().map(|read| read.offset().0).collect();
        assert_eq!((&offsets[..], page.next_offset), (expected, Offset(5)));
    }
}

#[tokio::test]
async fn waiters_get_elements_in_their_order_whichever_runs_first() {
    let node = Node::start().await;
    let mut waiters = node.waiters(5, &Wanted::Element("l".to_owned()));
    node.perform([on("l", append(&["a", "b", "c", "d", "e"]))])
        .await;
    let (leaves, mut gives_up) = (waiters.remove(0), waiters.remove(0));
    let unused = gives_up.turn().await.unwrap();
    let take = async |waiter: &mut Waiter| {
        let (turn, pop) = (waiter.turn().await.unwrap(), vec![on("l", pop(1))]);
        let terms = Terms {
            turn: Some(&turn),
            ..Terms::default()
        };
        let answers = node.broker.perform_on(terms, "", pop, soon());
        // The turn is kept, since the next one must not wait for its end.
        (in_words(answers.await.unwrap().remove(0)).await, turn)
    };
    let mut last_first = join_all(waiters.iter_mut().rev().map(take));
    assert!(futures::poll!(&mut last_first).is_pending());
    drop((leaves, unused));
    let (taken, _turns): (Vec<_>, Vec<_>) = last_first.await.into_iter().unzip();
    assert_eq!(taken, ["[c]", "[b]", "[a]"]);
}
