//! Random commands for lists and named consumers. They use the same names as all other commands.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

impl Generator {
    pub(super) fn redis(&mut self, state: &State) -> Command {
        let (namespace, queue, group) = (self.namespace(), self.queue(), self.group());
        let id = state
            .queue("default", &group)
            .map_or(QueueId(0), |view| view.id);
        let (stream, group) = split_group(&group);
        let (stream, group) = (stream.to_owned(), group.unwrap_or_default().to_owned());
        let kept = state
            .queue("default", &stream)
            .map_or(QueueId(0), |view| view.id);
        let kept = state.stream_range(kept, TimedOffset::default()..=TimedOffset::MAX, false, 40);
        let kept = self.places(kept.iter().map(|message| message.at));
        let pending = self.places(
            state
                .pending(id, None, TimedOffset::default())
                .map(|it| it.at),
        );
        match self.random.below(if self.has_streams { 24 } else { 9 }) {
            0..=3 => self.push(queue),
            6 if self.random.one_in(4) => Command::Together(Together {
                namespace,
                count: self.number(3) as u32,
            }),
            4..=6 => self.pop(namespace, queue),
            7 => {
                let [start, stop] = [(); 2].map(|()| self.number(12).cast_signed().wrapping_sub(6));
                Command::TrimList(TrimList {
                    namespace,
                    queue,
                    start,
                    stop,
                })
            }
            8 => {
                let [unset, later, sooner, has_time] = [(); 4].map(|()| !self.random.one_in(3));
                let (after_ms, when) = (
                    has_time.then(|| self.number(60_000)),
                    ExpireWhen {
                        unset,
                        later,
                        sooner,
                    },
                );
                Command::Expire(Expire {
                    namespace,
                    queue,
                    after_ms,
                    when,
                })
            }
            9 => {
                let keep = [Keep::Newest(self.number(60)), Keep::From(kept[0])];
                let (keep, limit) = (self.random.pick(&keep), self.number(30));
                Command::TrimStream(TrimStream {
                    namespace,
                    stream,
                    keep,
                    limit,
                })
            }
            10..=12 => Command::DeleteFromStream(DeleteFromStream {
                namespace,
                stream,
                messages: kept,
            }),
            13 => Command::SeekGroup(SeekGroup {
                namespace,
                name: join_group(&stream, &group),
                to: StreamPosition::From(kept[0]),
                keeps_pending: true,
            }),
            14 | 15 => Command::AcknowledgePending(AcknowledgePending {
                namespace,
                stream,
                group,
                messages: pending,
            }),
            _ => Command::AsConsumer(AsConsumer {
                namespace,
                stream,
                group,
                consumer: self.random.pick(&["ann", "bob"]).into(),
                action: self.action(pending),
            }),
        }
    }

    /// Some of these places, and at the end any one.
    fn places(&mut self, known: impl Iterator<Item = TimedOffset>) -> Vec<TimedOffset> {
        let (time, offset) = (WallTime(self.number(9_000)), Offset(self.number(9)));
        let some = known.filter(|_| self.random.one_in(4));
        some.chain([TimedOffset { time, offset }]).collect()
    }

    fn end(&mut self) -> End {
        self.random.pick(&[End::Left, End::Left, End::Right])
    }

    fn push(&mut self, queue: String) -> Command {
        let mut publish = self.plain_publish(&queue);
        publish.runs[0].timing = Timing::default();
        Command::Push(Push {
            queue,
            end: (!self.has_streams || self.random.one_in(2)).then(|| self.end()),
            create: (!self.random.one_in(4)).then(Labels::default),
            only_if_filled: self.random.one_in(6),
            publish,
        })
    }

    fn pop(&mut self, namespace: String, queue: String) -> Command {
        let to = self.random.one_in(3).then(|| PopTarget {
            queue: self.queue(),
            end: self.end(),
            create: self.random.one_in(2),
        });
        Command::Pop(Pop {
            namespace,
            queues: vec![queue, self.queue()],
            end: self.end(),
            count: self.from32(1, if to.is_some() { 1 } else { 12 }),
            to,
            fetched: None,
        })
    }

    fn action(&mut self, pending: Vec<TimedOffset>) -> ConsumerAction {
        let (from, count) = (pending[0], self.from32(1, 8));
        let deliveries = [
            Deliveries::OneMore,
            Deliveries::Same,
            Deliveries::Exactly(self.number32(5)),
        ];
        match self.random.below(10) {
            0 => self
                .random
                .pick(&[ConsumerAction::Join, ConsumerAction::Leave]),
            1 => ConsumerAction::Reread { from, count },
            2..=4 => ConsumerAction::Claim(Claim {
                among: self
                    .random
                    .pick(&[Among::Messages(pending), Among::From { from, count }]),
                idle_ms_min: self.number(2_000),
                idle_ms: self.number(2_000),
                deliveries: self.random.pick(&deliveries),
            }),
            other => ConsumerAction::Read {
                count,
                acknowledge: other == 5,
            },
        }
    }
}
