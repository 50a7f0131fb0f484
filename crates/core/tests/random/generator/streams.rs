//! Random streams and consumer groups. All other commands draw their names, too.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::{Generator, QUEUES};

pub(super) const STREAMS: [&str; 3] = ["s", "s", "t"];
const GROUPS: [&str; 3] = ["g", "g", "h"];

impl Generator {
    /// A generator that also uses streams, for a state of the newest version.
    pub(crate) fn with_streams(seed: u64, wild: bool) -> Self {
        Self {
            has_streams: true,
            has_kafka: seed % 5 < 2,
            has_gaps: matches!(seed % 10, 1 | 2 | 6),
            ..Self::new(seed, wild)
        }
    }

    /// A stream, a group or a work queue.
    pub(super) fn any_queue(&mut self) -> String {
        match self.random.below(5) {
            0 => self.random.pick(&STREAMS).into(),
            1 | 2 => self.group(),
            3 => "dead".into(),
            _ => self.random.pick(&QUEUES).into(),
        }
    }

    pub(super) fn group(&mut self) -> String {
        join_group(self.random.pick(&STREAMS), self.random.pick(&GROUPS))
    }

    pub(super) fn streams(&mut self, state: &State) -> Command {
        let stream = self.random.pick(&STREAMS);
        let kept = state.queue("default", stream).and_then(|view| view.stream);
        match (kept, self.random.below(20)) {
            (None, _) => Command::CreateQueue(CreateQueue {
                namespace: "default".into(),
                queue: stream.into(),
                settings: self.retention(),
            }),
            (_, 0) => self.update_retention(stream),
            (_, 1) => Command::CreateQueue(CreateQueue {
                namespace: "default".into(),
                queue: "dead".into(),
                settings: QueueSettings::default(),
            }),
            (Some(kept), 2..=5) => Command::CreateGroup(CreateGroup {
                namespace: self.namespace(),
                stream: match self.random.one_in(10) {
                    true => self.queue(),
                    false => stream.into(),
                },
                group: self.random.pick(&GROUPS).into(),
                start: self.position(kept),
                settings: self.group_settings(),
            }),
            (Some(kept), 6..=7) => Command::SeekGroup(SeekGroup {
                namespace: self.namespace(),
                name: join_group(stream, self.random.pick(&GROUPS)),
                to: self.position(kept),
                keeps_pending: self.random.one_in(2),
            }),
            (_, 8..=12) => self.letters(state),
            _ => self.publish_to(stream),
        }
    }

    fn retention(&mut self) -> QueueSettings {
        QueueSettings {
            kind: QueueKind::Stream,
            max_age_ms: self.random.one_in(3).then(|| self.from(1_000, 60_000)),
            max_messages: self.random.one_in(3).then(|| self.from(1, 150)),
            max_bytes: self.random.one_in(5).then(|| self.from(1, 50_000)),
            deduplication_window_ms: self.random.one_in(2).then(|| self.from(20_000, 9_000)),
            ..QueueSettings::default()
        }
    }

    fn update_retention(&mut self, stream: &str) -> Command {
        let settings = self.retention();
        Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: stream.into(),
            changes: QueueChanges {
                max_age_ms: Some(settings.max_age_ms),
                max_messages: Some(settings.max_messages),
                max_bytes: Some(settings.max_bytes),
                ..QueueChanges::default()
            },
            revision: None,
        })
    }

    /// Settings that are mostly valid for a group.
    fn group_settings(&mut self) -> QueueSettings {
        let settings = self.settings();
        if self.random.one_in(10) {
            return settings;
        }
        let dead = self.random.one_in(2).then(|| DeadLetter::queue("dead"));
        QueueSettings {
            dead_letter: dead.or(settings.dead_letter.clone()),
            message_ttl_ms: None,
            max_messages: None,
            max_bytes: None,
            overflow: Overflow::default(),
            deduplication: Deduplication::Window,
            deduplication_window_ms: None,
            ..settings
        }
    }

    /// A position that is mostly within the stream.
    fn position(&mut self, kept: StreamView) -> StreamPosition {
        let beside = kept.first_offset.0.saturating_sub(1);
        match self.random.below(4) {
            0 => StreamPosition::Earliest,
            1 => StreamPosition::Latest,
            _ => StreamPosition::Offset(Offset(self.from(beside, kept.kept() + 3))),
        }
    }

    fn publish_to(&mut self, stream: &str) -> Command {
        let publish = self.plain_publish(stream);
        Command::Publish(self.marked(publish))
    }

    pub(super) fn plain_publish(&mut self, queue: &str) -> Publish {
        let run = PublishRun {
            exchange: String::new(),
            routing_key: queue.into(),
            priority: self.priority(),
            count: self.from32(1, 12),
            bytes: self.number(5_000),
            mandatory: false,
            timing: self.timing(),
            options: Default::default(),
        };
        Publish {
            namespace: "default".into(),
            producer: None,
            atomic: true,
            runs: vec![run],
            takes: None,
            request: None,
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::ANONYMOUS,
        }
    }
}
