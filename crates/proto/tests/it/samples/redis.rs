//! What Redis's clients need: lists, places in streams, and named consumers.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::rows::{queue_row, session};
use super::{ID, messages};

const PLACE: TimedOffset = TimedOffset {
    time: WallTime(1_800_000_000_000),
    offset: Offset(1_000),
};

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let mut all = vec![
        ("push", Command::Push(push(Some(End::Left), 3)), messages()),
        (
            "push_without_messages",
            Command::Push(push(None, 0)),
            Vec::new(),
        ),
    ];
    let (namespace, count) = ("shop".into(), 2);
    let together = Command::Together(Together { namespace, count });
    all.push(("together", together, Vec::new()));
    let others = by_place().into_iter().chain(by_name());
    all.extend(others.map(|(name, command)| (name, command, Vec::new())));
    all
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let list = QueueRow {
        unused_at: Some(LeaseTime(123_556)),
        entrance: Some(End::Left),
        expires: true,
        ..queue_row()
    };
    let named = Some(Named {
        name: "packer".into(),
        seen_at: LeaseTime(123_456),
    });
    vec![
        (
            "list",
            RowKey::Queue(QueueId(91)),
            Row::Queue(Box::new(list)),
        ),
        (
            "session_with_a_name",
            RowKey::Session(SessionId(ID + 91)),
            Row::Session(SessionRow { named, ..session() }),
        ),
    ]
}

fn push(end: Option<End>, count: u32) -> Push {
    let run = PublishRun {
        exchange: String::new(),
        routing_key: "orders".into(),
        priority: limits::PRIORITY_DEFAULT,
        count,
        bytes: 300,
        mandatory: false,
        timing: Timing::default(),
        options: Default::default(),
    };
    Push {
        queue: "orders".into(),
        end,
        create: Some(Labels::from_iter([("team", "billing")])),
        only_if_filled: end.is_some(),
        publish: Publish {
            namespace: "shop".into(),
            producer: None,
            atomic: true,
            runs: Vec::from_iter((count > 0).then_some(run)),
            takes: None,
            request: None,
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::ANONYMOUS,
        },
    }
}

fn by_place() -> [(&'static str, Command); 9] {
    let pop = Pop {
        namespace: "shop".into(),
        queues: vec!["urgent".into(), "orders".into()],
        end: End::Right,
        count: 1,
        to: Some(PopTarget {
            queue: "packing".into(),
            end: End::Left,
            create: true,
        }),
        fetched: None,
    };
    let pop_fetched = Pop {
        fetched: Some(vec![MessageId(7), MessageId(300)]),
        ..pop.clone()
    };
    let trim_list = TrimList {
        namespace: "shop".into(),
        queue: "orders".into(),
        start: 1,
        stop: -2,
    };
    let trim = |keep, limit| {
        Command::TrimStream(TrimStream {
            namespace: "shop".into(),
            stream: "events".into(),
            keep,
            limit,
        })
    };
    let delete = DeleteFromStream {
        namespace: "shop".into(),
        stream: "events".into(),
        messages: vec![PLACE],
    };
    let expire = Expire {
        namespace: "shop".into(),
        queue: "orders".into(),
        after_ms: Some(60_000),
        when: ExpireWhen {
            unset: true,
            later: true,
            sooner: true,
        },
    };
    let seek = SeekGroup {
        namespace: "shop".into(),
        name: join_group("events", "billing"),
        to: StreamPosition::From(PLACE),
        keeps_pending: false,
    };
    let keeping = SeekGroup {
        keeps_pending: true,
        ..seek.clone()
    };
    [
        ("pop", Command::Pop(pop)),
        ("pop_fetched", Command::Pop(pop_fetched)),
        ("trim_list", Command::TrimList(trim_list)),
        ("trim_stream", trim(Keep::Newest(100), u64::MAX)),
        ("trim_stream_to_a_place", trim(Keep::From(PLACE), 10)),
        ("delete_from_stream", Command::DeleteFromStream(delete)),
        ("expire", Command::Expire(expire)),
        ("seek_group_to_a_place", Command::SeekGroup(seek)),
        ("seek_group_keeping_pending", Command::SeekGroup(keeping)),
    ]
}

fn by_name() -> [(&'static str, Command); 8] {
    let act = |action| {
        Command::AsConsumer(AsConsumer {
            namespace: "shop".into(),
            stream: "events".into(),
            group: "billing".into(),
            consumer: "packer".into(),
            action,
        })
    };
    let (from, count) = (PLACE, 10);
    let read = |acknowledge| act(ConsumerAction::Read { count, acknowledge });
    let claim = |among, deliveries| {
        act(ConsumerAction::Claim(Claim {
            among,
            idle_ms_min: 30_000,
            idle_ms: 500,
            deliveries,
        }))
    };
    let acknowledge = AcknowledgePending {
        namespace: "shop".into(),
        stream: "events".into(),
        group: "billing".into(),
        messages: vec![PLACE, TimedOffset::MAX],
    };
    [
        ("as_consumer", read(false)),
        ("as_consumer_acknowledging", read(true)),
        ("as_consumer_joining", act(ConsumerAction::Join)),
        ("as_consumer_leaving", act(ConsumerAction::Leave)),
        (
            "as_consumer_rereading",
            act(ConsumerAction::Reread { from, count }),
        ),
        (
            "as_consumer_claiming",
            claim(Among::Messages(vec![PLACE]), Deliveries::Exactly(3)),
        ),
        (
            "as_consumer_claiming_a_range",
            claim(Among::From { from, count }, Deliveries::Same),
        ),
        (
            "acknowledge_pending",
            Command::AcknowledgePending(acknowledge),
        ),
    ]
}
