//! What clients of Redis do. They share their names with all other commands, so lists get keys, priorities, settings and consumers.

use ticketrail_core::command::*;
use ticketrail_core::version::{LISTS_AND_NAMES, REFUSED_TOGETHER};
use ticketrail_core::{
    End, Labels, Owner, QueueSettings, SessionId, TimedOffset, limits, split_group,
};

use super::super::scenes::stage::push;
use super::super::state::{Message, Model, Queue};
use super::super::together::namespace_of;
use super::{Generator, labels};

const ENDS: [End; 2] = [End::Left, End::Right];
const CONSUMERS: [&str; 3] = ["ann", "bob", "tr.ü"];

impl Generator {
    /// Often more commands, in an episode that has them.
    pub(super) fn redis(&mut self, model: &Model) -> Vec<Command> {
        if !self.habits.redis || model.version < LISTS_AND_NAMES || self.dice.one_in(2) {
            return Vec::new();
        }
        match model.version >= REFUSED_TOGETHER && self.dice.one_in(10) {
            true => self.together(model),
            false => vec![self.by_place(model)],
        }
    }

    /// Commands that are refused together, under a quota that is nearly full while they run.
    fn together(&mut self, model: &Model) -> Vec<Command> {
        let mut members = vec![self.push(model)];
        let namespace = namespace_of(&members[0]).cloned().unwrap_or_default();
        for _ in 0..self.dice.between(1, 5) {
            let member = match self.dice.below(8) {
                0 | 1 => self.pop(model),
                2 => self.trim_list(model),
                3 => self.trim_stream(model),
                4 => self.removal(model),
                _ => self.by_place(model),
            };
            if namespace_of(&member) == Some(&namespace) || self.wrong() {
                let place = self.dice.below(members.len() as u64 + 1);
                members.insert(place as usize, member);
            }
        }
        let queues = model.queues.values().filter(|it| it.namespace == namespace);
        let (count, bytes) = (
            queues.clone().count() as u64,
            queues.map(Queue::bytes).sum::<u128>(),
        );
        let bytes = bytes.min(1 << 40) as u64;
        let quota = |max_queues, max_bytes| {
            Command::SetQuota(SetQuota {
                namespace: namespace.clone(),
                max_queues: Some(max_queues),
                max_bytes: Some(max_bytes),
                max_routes: None,
                max_deduplication_ids: None,
            })
        };
        let max_queues = *self.dice.pick(&[0, 0, 0, count, count + 1]);
        let max_bytes = *self.dice.pick(&[0, 1, bytes, bytes, bytes + 500]);
        let together = Command::Together(Together {
            namespace: namespace.clone(),
            count: members.len() as u32,
        });
        [
            vec![quota(max_queues, max_bytes), together],
            members,
            vec![quota(0, 0)],
        ]
        .concat()
    }

    /// Removes some elements of a list, or all.
    fn removal(&mut self, model: &Model) -> Command {
        let (namespace, queue) = self.one_of(model, |queue| !queue.elements().is_empty());
        let all = model.queue(&namespace, &queue).map(Queue::elements);
        let some = all.into_iter().flatten().filter(|_| self.dice.one_in(3));
        let messages = Vec::from_iter(some.take(3).map(|m| MessageRef {
            offset: m.offset,
            message: m.id,
        }));
        match messages.is_empty() {
            true => Command::DeleteQueue(DeleteQueue {
                namespace,
                queue,
                if_empty: false,
                if_unused: false,
                ignores_leased: false,
            }),
            false => Command::RemoveMessages(RemoveMessages {
                namespace,
                queue,
                messages,
                to_queue: None,
            }),
        }
    }

    fn by_place(&mut self, model: &Model) -> Command {
        let has_groups = model.queues.values().any(|queue| queue.group.is_some());
        match self.dice.below(if has_groups { 80 } else { 32 }) {
            0..=11 if self.is_overfull(model) => self.pop(model),
            0..=11 => self.push(model),
            12..=19 => self.pop(model),
            20 | 21 => self.trim_list(model),
            22 => self.trim_stream(model),
            23..=25 => self.delete_from_stream(model),
            26 | 27 => self.expire(model),
            28..=31 => self.group_for_names(model),
            32 => self.as_connection(model),
            33..=38 => self.feed_group(model),
            39..=42 => self.acknowledge_pending(model),
            _ => self.act_as_consumer(model),
        }
    }

    /// Mostly the place of one of these messages, or one right beside it.
    pub(super) fn place_among(&mut self, messages: &[Message]) -> TimedOffset {
        if messages.is_empty() || self.wrong() {
            return *self.dice.pick(&[TimedOffset::default(), TimedOffset::MAX]);
        }
        let mut at = self.dice.pick(messages).timed_offset();
        match self.dice.below(12) {
            0 => at.time.0 = at.time.0.saturating_sub(1),
            1 => at.time.0 += 1,
            2 => at.offset.0 += 1,
            _ => {}
        }
        at
    }

    pub(super) fn places_among(&mut self, messages: &[Message]) -> Vec<TimedOffset> {
        (0..self.count().min(5))
            .map(|_| self.place_among(messages))
            .collect()
    }

    fn count(&mut self) -> u32 {
        let most = limits::PLACES_PER_COMMAND_MAX as u32;
        match self.wrong() {
            true => *self.dice.pick(&[0, most, most + 1]),
            false => *self.dice.pick(&[1, 1, 2, 3, 8, 20]),
        }
    }

    /// Mostly the entrance of a list.
    fn entrance(&mut self, queue: Option<&Queue>) -> End {
        let known = queue
            .and_then(|queue| queue.entrance)
            .filter(|_| !self.dice.one_in(5));
        known.unwrap_or_else(|| *self.dice.pick(&ENDS))
    }

    fn push(&mut self, model: &Model) -> Command {
        let (namespace, name) = match self.dice.one_in(3) {
            true => (
                self.namespace(),
                self.dice.pick(&["list", "jobs", "log"]).to_string(),
            ),
            false => self.one_of(model, |queue| queue.group.is_none()),
        };
        let queue = model.queue(&namespace, &name);
        let is_stream = queue.map_or(name == "log", |queue| queue.stream.is_some());
        let end = (is_stream == self.dice.one_in(12)).then(|| self.entrance(queue));
        let mut c = push(&name, end, self.dice.between(1, self.habits.batch) as u32);
        c.publish.namespace = namespace;
        c.only_if_filled = self.dice.one_in(8);
        c.create = match self.dice.below(8) {
            0 => None,
            1 => Some(labels::labels(&mut self.dice, true)),
            _ => Some(Labels::default()),
        };
        let run = &mut c.publish.runs[0];
        run.bytes *= self.dice.between(1, 100);
        match self.dice.below(30) {
            0 => c.publish.runs.clear(),
            1 => run.timing.delay_ms = 1,
            2 => run.count = 0,
            3..=6 => run.priority = self.dice.below(9) as u8,
            _ => {}
        }
        Command::Push(c)
    }

    fn pop(&mut self, model: &Model) -> Command {
        let (namespace, last) = self.one_of(model, |queue| !queue.elements().is_empty());
        let others = *self.dice.pick(&[0, 0, 1, 2]);
        let mut queues: Vec<String> = (0..others)
            .map(|_| self.queue_in(model, &namespace))
            .collect();
        queues.extend((!self.wrong()).then_some(last));
        let to = self.dice.one_in(3).then(|| {
            let queue = self.queue_in(model, &namespace);
            let (end, create) = (
                self.entrance(model.queue(&namespace, &queue)),
                !self.dice.one_in(4),
            );
            PopTarget { queue, end, create }
        });
        let count = if to.is_some() && !self.wrong() {
            1
        } else {
            self.count()
        };
        let end = *self.dice.pick(&ENDS);
        let fetched = self.dice.maybe(3, |dice| {
            let lists = queues.iter().filter_map(|it| model.queue(&namespace, it));
            let ids = lists.flat_map(|list| &list.messages).map(|it| it.id);
            let mut ids = Vec::from_iter(ids.filter(|_| !dice.one_in(3)));
            ids.sort_unstable();
            ids
        });
        Command::Pop(Pop {
            namespace,
            queues,
            end,
            count,
            to,
            fetched,
        })
    }

    fn trim_list(&mut self, model: &Model) -> Command {
        let (namespace, queue) = self.one_of(model, |queue| !queue.elements().is_empty());
        let start = *self.dice.pick(&[0, 0, 1, 3, -2, -5, i64::MIN]);
        let stop = *self.dice.pick(&[-1, -1, -2, -4, 0, 5, i64::MAX]);
        Command::TrimList(TrimList {
            namespace,
            queue,
            start,
            stop,
        })
    }

    /// Mostly a stream that has messages, and these.
    fn filled_stream<'a>(&mut self, model: &'a Model) -> (String, String, &'a [Message]) {
        let (namespace, stream) = self.one_of(model, |queue| !queue.kept().is_empty());
        let kept = model
            .queue(&namespace, &stream)
            .map_or(&[][..], Queue::kept);
        (namespace, stream, kept)
    }

    fn trim_stream(&mut self, model: &Model) -> Command {
        let (namespace, stream, kept) = self.filled_stream(model);
        let keep = match self.dice.one_in(2) {
            true => Keep::Newest(self.dice.below(kept.len() as u64 + 2)),
            false => Keep::From(self.place_among(kept)),
        };
        let limit = *self.dice.pick(&[0, 1, 3, u64::MAX, u64::MAX]);
        Command::TrimStream(TrimStream {
            namespace,
            stream,
            keep,
            limit,
        })
    }

    fn delete_from_stream(&mut self, model: &Model) -> Command {
        let (namespace, stream, kept) = self.filled_stream(model);
        let messages = self.places_among(kept);
        Command::DeleteFromStream(DeleteFromStream {
            namespace,
            stream,
            messages,
        })
    }

    fn expire(&mut self, model: &Model) -> Command {
        let (namespace, queue) = self.one_of(model, |queue| {
            queue.entrance.is_some() || queue.stream.is_some()
        });
        let times = [0, 500, 20_000, 20_000, 300_000, limits::AGE_MS_MAX];
        let after_ms =
            (!self.dice.one_in(4)).then(|| self.dice.pick(&times) + u64::from(self.wrong()));
        let [unset, later, sooner] = [(); 3].map(|()| !self.dice.one_in(3));
        let when = ExpireWhen {
            unset,
            later,
            sooner,
        };
        Command::Expire(Expire {
            namespace,
            queue,
            after_ms,
            when,
        })
    }

    /// Mostly a group: its namespace, its stream and its own name, and its leased messages.
    fn group_with_leases(&mut self, model: &Model) -> ([String; 3], Vec<Message>) {
        let (namespace, name) = match self.dice.one_in(4) {
            true => self.one_of(model, |queue| queue.group.is_some()),
            false => self.one_of(model, |queue| {
                queue.group.is_some() && !queue.messages.is_empty()
            }),
        };
        let messages = model
            .queue(&namespace, &name)
            .into_iter()
            .flat_map(|queue| &queue.messages);
        let leased = messages.filter(|m| m.is_leased()).cloned().collect();
        let (stream, group) = split_group(&name);
        (
            [
                namespace,
                stream.to_owned(),
                group.unwrap_or("audit").to_owned(),
            ],
            leased,
        )
    }

    /// Most settings that are drawn for a group keep its messages from named consumers, so half of these groups have none.
    fn group_for_names(&mut self, model: &Model) -> Command {
        if model.queues.values().all(|queue| queue.stream.is_none()) {
            return Command::Push(push("log", None, 5));
        }
        let mut command = self.create_group(model);
        if let Command::CreateGroup(c) = &mut command
            && self.dice.one_in(2)
        {
            (c.start, c.settings) = (StreamPosition::Earliest, QueueSettings::default());
        }
        command
    }

    /// Gives a group more to read, or deletes some of what it has leased.
    fn feed_group(&mut self, model: &Model) -> Command {
        let ([namespace, stream, _], leased) = self.group_with_leases(model);
        if leased.len() > 3 {
            let messages = self.places_among(&leased);
            return Command::DeleteFromStream(DeleteFromStream {
                namespace,
                stream,
                messages,
            });
        }
        let mut c = push(&stream, None, 6);
        c.publish.namespace = namespace;
        Command::Push(c)
    }

    fn acknowledge_pending(&mut self, model: &Model) -> Command {
        let ([namespace, stream, group], leased) = self.group_with_leases(model);
        let messages = self.places_among(&leased);
        Command::AcknowledgePending(AcknowledgePending {
            namespace,
            stream,
            group,
            messages,
        })
    }

    fn act_as_consumer(&mut self, model: &Model) -> Command {
        let ([namespace, stream, group], leased) = self.group_with_leases(model);
        let consumer = match self.wrong() {
            true => self.bad_name(),
            false => self.dice.pick(&CONSUMERS).to_string(),
        };
        let (from, count) = (self.place_among(&leased[..leased.len() / 2]), self.count());
        let action = match self.dice.below(16) {
            0 => ConsumerAction::Join,
            1 => ConsumerAction::Leave,
            2 | 3 => ConsumerAction::Reread { from, count },
            4 | 5 => self.claim_among(Among::From { from, count }),
            6 | 7 => {
                let messages = self.places_among(&leased);
                self.claim_among(Among::Messages(messages))
            }
            other => ConsumerAction::Read {
                count,
                acknowledge: other < 10,
            },
        };
        Command::AsConsumer(AsConsumer {
            namespace,
            stream,
            group,
            consumer,
            action,
        })
    }

    fn claim_among(&mut self, among: Among) -> ConsumerAction {
        let times = [0, 0, 0, 40, 2_000, u64::MAX];
        let exactly = Deliveries::Exactly(*self.dice.pick(&[0, 1, 2, 7, u32::MAX]));
        ConsumerAction::Claim(Claim {
            among,
            idle_ms_min: *self.dice.pick(&times),
            idle_ms: *self.dice.pick(&times),
            deliveries: *self.dice.pick(&[
                Deliveries::OneMore,
                Deliveries::OneMore,
                Deliveries::Same,
                exactly,
            ]),
        })
    }

    /// A connection takes a named consumer for its own session, or a node without a name is lost.
    fn as_connection(&mut self, model: &Model) -> Command {
        let session = model.named.keys().next().copied().unwrap_or(SessionId(0));
        let owner @ Owner { node, boot, .. } = Owner::default();
        let mut command = match self.dice.below(4) {
            0 => self.attach(model),
            1 => self.set_prefetch(model),
            2 => self.detach(model),
            _ => Command::SessionsLost(SessionsLost { node, boot }),
        };
        match &mut command {
            Command::AttachConsumer(c) => (c.session, c.owner) = (session, owner),
            Command::SetPrefetch(c) => (c.session, c.owner) = (session, owner),
            Command::DetachConsumer(c) => (c.session, c.owner) = (session, owner),
            _ => {}
        }
        command
    }
}
