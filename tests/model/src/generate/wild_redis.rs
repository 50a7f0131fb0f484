//! Lists and named consumers with any values in any field.

use ticketrail_core::command::*;
use ticketrail_core::{End, MessageId, Offset, TimedOffset, WallTime};

use super::super::dice::Dice;
use super::super::scenes::stage::push;
use super::wild::{coin, name, number, publish, small};
use super::wild_labels::labels;
use super::wild_streams::likely;

/// Moves some groups to any place, and may add a command.
pub(super) fn add_to(dice: &mut Dice, commands: &mut Vec<Command>) {
    for command in commands.iter_mut() {
        if let Command::CreateGroup(CreateGroup { start: to, .. })
        | Command::SeekGroup(SeekGroup { to, .. }) = command
            && dice.one_in(3)
        {
            *to = StreamPosition::From(place(dice));
        }
    }
    if dice.one_in(8) {
        let (namespace, count) = (likely(dice, "default"), small(dice));
        commands.push(Command::Together(Together { namespace, count }));
        commands.push(command(dice));
    }
    commands.extend(dice.maybe(2, command));
}

fn command(dice: &mut Dice) -> Command {
    let (namespace, stream) = (likely(dice, "default"), likely(dice, "a"));
    let (queue, group) = (likely(dice, "b"), likely(dice, "b"));
    match dice.below(12) {
        0..=2 => {
            let end = dice.maybe(2, end);
            let plain = push(
                if end.is_some() { &queue } else { &stream },
                end,
                small(dice),
            );
            Command::Push(Push {
                create: (!dice.one_in(4)).then(|| dice.maybe(3, labels).unwrap_or_default()),
                only_if_filled: dice.one_in(4),
                publish: dice.maybe(4, publish).unwrap_or(plain.publish),
                ..plain
            })
        }
        3 | 4 => Command::Pop(Pop {
            namespace,
            queues: (0..dice.below(3)).map(|_| likely(dice, "b")).collect(),
            end: end(dice),
            count: small(dice),
            to: dice.maybe(2, |dice| PopTarget {
                queue: name(dice),
                end: end(dice),
                create: coin(dice),
            }),
            fetched: dice.maybe(3, |dice| vec![MessageId(number(dice))]),
        }),
        5 => {
            let [start, stop] = [(); 2].map(|()| number(dice).cast_signed());
            Command::TrimList(TrimList {
                namespace,
                queue,
                start,
                stop,
            })
        }
        6 => {
            let keep = dice
                .maybe(2, number)
                .map_or_else(|| Keep::From(place(dice)), Keep::Newest);
            Command::TrimStream(TrimStream {
                namespace,
                stream,
                keep,
                limit: number(dice),
            })
        }
        7 => Command::DeleteFromStream(DeleteFromStream {
            namespace,
            stream,
            messages: places(dice),
        }),
        8 => Command::Expire(Expire {
            namespace,
            queue: name(dice),
            after_ms: dice.maybe(2, number),
            when: ExpireWhen {
                unset: coin(dice),
                later: coin(dice),
                sooner: coin(dice),
            },
        }),
        9 => Command::AcknowledgePending(AcknowledgePending {
            namespace,
            stream,
            group,
            messages: places(dice),
        }),
        _ => Command::AsConsumer(AsConsumer {
            namespace,
            stream,
            group,
            consumer: name(dice),
            action: action(dice),
        }),
    }
}

fn place(dice: &mut Dice) -> TimedOffset {
    let (time, offset) = (WallTime(number(dice)), Offset(number(dice)));
    TimedOffset { time, offset }
}

fn places(dice: &mut Dice) -> Vec<TimedOffset> {
    (0..dice.below(4)).map(|_| place(dice)).collect()
}

fn end(dice: &mut Dice) -> End {
    *dice.pick(&[End::Left, End::Right])
}

fn action(dice: &mut Dice) -> ConsumerAction {
    let (from, count, exactly) = (place(dice), small(dice), Deliveries::Exactly(small(dice)));
    match dice.below(7) {
        0 => ConsumerAction::Join,
        1 => ConsumerAction::Leave,
        2 | 3 => ConsumerAction::Read {
            count,
            acknowledge: coin(dice),
        },
        4 => ConsumerAction::Reread { from, count },
        _ => ConsumerAction::Claim(Claim {
            among: dice
                .maybe(2, places)
                .map_or(Among::From { from, count }, Among::Messages),
            idle_ms_min: number(dice),
            idle_ms: number(dice),
            deliveries: *dice.pick(&[Deliveries::OneMore, Deliveries::Same, exactly]),
        }),
    }
}
