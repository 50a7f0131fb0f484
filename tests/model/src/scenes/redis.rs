//! Lists and named consumers.

use ticketrail_core::command::{AsConsumer, ConsumerAction, CreateGroup, Pop, SetQuota};
use ticketrail_core::limits::{DEFAULT_NAMESPACE, DELETED_PER_COMMAND_MAX, EMPTY_LIST_MS};
use ticketrail_core::{Command, Destination, End, ExchangeType, QueueSettings, StreamPosition};

use super::Played;
use super::fanout::exchange;
use super::parts::parts;
use super::rabbitmq::bind;
use super::stage::{Stage, publish, push};

/// Of four empty lists, one goes when its time is over. The others are bound, are used, or get a message in that very entry.
pub(super) fn empty_lists() -> Played {
    let mut stage = Stage::new()?;
    let names = ["idle", "bound", "used", "late"];
    let pop = |name: &str| {
        Command::Pop(Pop {
            namespace: DEFAULT_NAMESPACE.to_owned(),
            queues: vec![name.to_owned()],
            end: End::Right,
            count: 1,
            to: None,
            fetched: None,
        })
    };
    let to = |name: &str| Destination::Queue(name.to_owned());
    stage.play(
        names
            .map(|name| Command::Push(push(name, Some(End::Left), 1)))
            .into(),
    )?;
    stage.play(names.map(pop).into())?;
    stage.play(
        ["a", "b"]
            .map(|name| exchange(name, ExchangeType::Fanout))
            .into(),
    )?;
    stage.play(vec![bind("a", to("bound"), 0), bind("b", to("late"), 0)])?;
    stage.sleep(EMPTY_LIST_MS - 1)?;
    stage.now += 1;
    let mut routed = publish("", 1, None);
    if let Command::Publish(c) = &mut routed {
        c.runs[0].exchange = "b".to_owned();
    }
    stage.play(vec![pop("used"), routed])?;
    let left = stage.pair.model.queues.values().map(|queue| &queue.name);
    assert_eq!(Vec::from_iter(left), names[1..]);

    stage.one(Command::SetQuota(SetQuota {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        max_bytes: Some(1),
        ..SetQuota::default()
    }))?;
    stage.one(Command::Push(push("used", None, 1)))?;
    assert!(stage.pair.model.queue(DEFAULT_NAMESPACE, "used").is_none());
    stage.end()
}

/// A named consumer has more pending messages than one command gives up.
pub(super) fn long_leave() -> Played {
    let mut stage = Stage::new()?;
    let (namespace, stream, group) = (DEFAULT_NAMESPACE, "log", "readers");
    let act = |action| {
        Command::AsConsumer(AsConsumer {
            namespace: namespace.to_owned(),
            stream: stream.to_owned(),
            group: group.to_owned(),
            consumer: "ann".to_owned(),
            action,
        })
    };
    let (count, acknowledge, pushes) = (501, false, DELETED_PER_COMMAND_MAX / 500);
    stage.play(vec![Command::Push(push(stream, None, count)); pushes])?;
    stage.one(Command::CreateGroup(CreateGroup {
        namespace: namespace.to_owned(),
        stream: stream.to_owned(),
        group: group.to_owned(),
        start: StreamPosition::Earliest,
        settings: QueueSettings::default(),
    }))?;
    stage.play(vec![
        act(ConsumerAction::Read { count, acknowledge });
        pushes
    ])?;
    assert_eq!(parts(&mut stage, &act(ConsumerAction::Leave))?, 2);
    stage.end()
}
