//! The window against a model of the cluster, under random sends, refusals and broken streams.

use bytes::Bytes;
use proptest::prelude::*;

use super::*;

/// A model of the cluster, which processes a producer's frames from any stream in any order.
#[derive(Default)]
struct Log {
    /// The stored bodies by sequence; empty where no queue took the message.
    stored: Vec<Bytes>,
    /// Whether the target queue is currently missing.
    unroutable: bool,
    /// The queue is full.
    full: bool,
}

impl Log {
    fn apply(&mut self, batch: v1::PublishBatch) -> v1::PublishConfirm {
        let sequences = batch.first_sequence..;
        let decided = sequences.zip(batch.items).map(|(sequence, item)| {
            let kind = Some(self.apply_one(sequence, item));
            v1::PublishException { sequence, kind }
        });
        let exceptions: Vec<_> = decided.collect();
        v1::PublishConfirm {
            through_sequence: exceptions.last().map_or(0, |last| last.sequence),
            exceptions,
            ..v1::PublishConfirm::default()
        }
    }

    fn apply_one(&mut self, sequence: u64, item: v1::PublishItem) -> Kind {
        let refused = |reason: &str| {
            Kind::Refusal(v1::Refusal {
                code: Code::FailedPrecondition.into(),
                reason: reason.to_owned(),
                ..v1::Refusal::default()
            })
        };
        let body = item.message.unwrap_or_default().body;
        let next = self.stored.len() as u64 + 1;
        let duplicate = sequence < next;
        if sequence > next {
            return refused("OUT_OF_SEQUENCE");
        }
        if duplicate && self.stored[sequence as usize - 1] != body {
            return refused("SEQUENCE_REUSED");
        }
        if !duplicate {
            if item.mandatory && self.unroutable {
                return refused("UNROUTABLE");
            }
            if item.mandatory && self.full {
                return Kind::Refusal(v1::Refusal {
                    code: Code::ResourceExhausted.into(),
                    reason: "QUEUE_FULL".to_owned(),
                    retry_after: Some(prost_types::Duration::default()),
                    ..v1::Refusal::default()
                });
            }
            self.stored.push(body);
        }
        Kind::Result(v1::PublishResult {
            message_id: sequence,
            duplicate,
            ..v1::PublishResult::default()
        })
    }
}

/// A simulated stream: the frames in transit to the cluster, and the confirms in transit back.
#[derive(Default)]
struct Stream {
    frames: VecDeque<v1::PublishBatch>,
    confirms: VecDeque<v1::PublishConfirm>,
}

impl Stream {
    fn arrive(&mut self, log: &mut Log) {
        let arrived = self.frames.pop_front().map(|frame| log.apply(frame));
        self.confirms.extend(arrived);
    }
}

/// A producer, its cluster, and all streams that it ever had; the last one is open.
struct Scene {
    window: Window<u32>,
    pushed: u32,
    log: Log,
    streams: Vec<Stream>,
    /// What the producer reported for each answered message: whether it was stored, or `None` for an unknown outcome.
    told: BTreeMap<u32, Option<bool>>,
    ended: bool,
}

/// Whether `result` says that the message was stored; `None` if the outcome is unknown.
fn stored(result: &Result<Published, Error>) -> Option<bool> {
    match result {
        Ok(_) => Some(true),
        Err(error) if error.is_outcome_unknown() => None,
        Err(_) => Some(false),
    }
}

impl Scene {
    fn new(strict: bool) -> Self {
        Self {
            window: Window::new(1, strict),
            ended: false,
            pushed: 0,
            log: Log::default(),
            streams: vec![Stream::default()],
            told: BTreeMap::new(),
        }
    }

    fn open(&mut self) -> &mut Stream {
        self.streams.last_mut().unwrap()
    }

    fn end(&mut self, error: &Error) {
        self.ended = true;
        let told = &mut self.told;
        self.window.fail(error, |message, result| {
            told.insert(message, stored(&result));
        });
    }

    fn act(&mut self, action: u8, choice: usize) {
        if self.ended {
            return;
        }
        match action {
            0 => {
                self.pushed += 1;
                let mut item = item(0);
                item.mandatory = true;
                item.message.as_mut().unwrap().body = self.pushed.to_string().into();
                self.window.push(item, self.pushed);
            }
            1 => {
                let count = self.window.sendable(1 + choice, 1 << 20);
                if count > 0 {
                    let frame = self.window.take_frame(count);
                    self.open().frames.push_back(frame);
                }
            }
            2 => {
                let stream = choice % self.streams.len();
                self.streams[stream].arrive(&mut self.log);
            }
            3 => {
                let Some(confirm) = self.open().confirms.pop_front() else {
                    return;
                };
                let told = &mut self.told;
                let progress = self.window.confirm(confirm, |message, result| {
                    told.insert(message, stored(&result));
                });
                match progress {
                    Progress::Going => {}
                    Progress::Later(error) if error.reason() == "QUEUE_FULL" => {}
                    Progress::Fatal(error) if self.window.strict => self.end(&error),
                    other => panic!("{other:?}"),
                }
            }
            4 => {
                self.log.unroutable = choice % 3 == 1;
                self.log.full = choice % 3 == 2;
            }
            _ => {
                self.window.restart(usize::MAX);
                self.streams.push(Stream::default());
            }
        }
    }
}

proptest! {
    /// Checks the property even with late frames from broken streams, and with queues that appear, disappear and fill up.
    #[test]
    fn each_message_is_stored_once_in_order_and_told_as_it_is(
        actions in prop::collection::vec((0..6_u8, 0..8_usize), 0..120),
        strict: bool,
        gives_up: bool,
    ) {
        let mut scene = Scene::new(strict);
        for (action, choice) in actions {
            scene.act(action, choice);
        }
        if gives_up {
            scene.end(&Error::new(Code::Unavailable, "NO_LEADER", ""));
        }
        scene.log.full = false;
        while !scene.window.is_empty() {
            for action in 1..=3 {
                scene.act(action, scene.streams.len() - 1);
            }
        }
        scene.log.unroutable = false;
        for stream in &mut scene.streams {
            while !stream.frames.is_empty() {
                stream.arrive(&mut scene.log);
            }
        }
        let bodies = scene.log.stored.iter().filter(|body| !body.is_empty());
        let found: Vec<u32> = bodies.map(|body| str::from_utf8(body).unwrap().parse().unwrap()).collect();
        assert!(found.is_sorted_by(|one, next| one < next), "{found:?}");
        for message in 1..=scene.pushed {
            let told = scene.told[&message];
            assert!(told.is_none_or(|told| told == found.contains(&message)), "{message}: {told:?}, {found:?}");
        }
    }
}
