//! Metrics for unfinished dead-letter jobs.

use ticketrail_core::{JobState, State};

use super::names as n;
use super::text::Text;

/// How many jobs there are of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Jobs {
    running: u64,
    /// Jobs that wait because a queue that they send to is full.
    waiting: u64,
    paused: u64,
}

impl Jobs {
    pub(super) fn of(state: &State) -> Self {
        let mut jobs = Self::default();
        for (_, job) in state.jobs() {
            match job.state {
                JobState::Running if job.waits_for.is_some() => jobs.waiting += 1,
                JobState::Running => jobs.running += 1,
                JobState::Paused => jobs.paused += 1,
                JobState::Done | JobState::Cancelled => {}
            }
        }
        jobs
    }

    pub(super) fn write(&self, text: &mut Text) {
        let states = [
            ("running", self.running),
            ("waiting", self.waiting),
            ("paused", self.paused),
        ];
        text.each(&n::DEAD_LETTER_JOBS, states);
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::command::{
        AdvanceJob, Bootstrap, ChangeJob, CreateQueue, JobChange, Letter, MessageAt, Publish,
        PublishRun, Receive, SetVersion, Settle, SettleKind, SettleRange, StartJob, Timing,
    };
    use ticketrail_core::limits::PRIORITY_DEFAULT;
    use ticketrail_core::{
        Command, DeadLetter, Entry, Fence, JobId, JobPlace, JobTask, MessageId, Offset, QueueId,
        QueueSettings, STATE_VERSION, Stamps,
    };

    use super::*;

    const LATE: QueueId = QueueId(1);
    const ORDERS: QueueId = QueueId(2);

    fn namespace() -> String {
        "default".to_owned()
    }

    fn create(queue: &str, settings: QueueSettings) -> Command {
        Command::CreateQueue(CreateQueue {
            namespace: namespace(),
            queue: queue.to_owned(),
            settings,
        })
    }

    fn publish(queue: &str) -> Command {
        Command::Publish(Publish {
            namespace: namespace(),
            producer: None,
            atomic: true,
            runs: vec![PublishRun {
                exchange: String::new(),
                routing_key: queue.to_owned(),
                priority: PRIORITY_DEFAULT,
                count: 1,
                bytes: 1,
                mandatory: true,
                timing: Timing::default(),
                options: Default::default(),
            }],
            takes: None,
            request: None,
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: ticketrail_core::UserId::ANONYMOUS,
        })
    }

    /// Commands that publish a message to `orders` and reject it, so that it moves to the dead-letter queue `late`.
    fn letter() -> Vec<Command> {
        let receive = Receive {
            namespace: namespace(),
            queue: "orders".to_owned(),
            max_messages: 1,
            lease_ms: None,
            attempt: b"a".to_vec(),
            client: None,
            consumer_name: String::new(),
            key_prefetch: 1,
            offsets: Vec::new(),
        };
        let reject = SettleRange {
            queue: ORDERS,
            first_offset: Offset(0),
            count: 1,
            first_fence: Fence(1),
            kind: SettleKind::Reject,
            reason: None,
        };
        let settle = Settle {
            session: None,
            owner: None,
            ranges: vec![reject],
            reasons: Vec::new(),
        };
        vec![
            publish("orders"),
            Command::Receive(receive),
            Command::Settle(settle),
        ]
    }

    fn start(task: JobTask) -> Command {
        Command::StartJob(StartJob {
            namespace: namespace(),
            queue: "late".to_owned(),
            task,
            filter: Vec::new(),
            rate: None,
        })
    }

    fn change(job: u64, change: JobChange) -> Command {
        Command::ChangeJob(ChangeJob {
            namespace: namespace(),
            job: JobId(job),
            change,
        })
    }

    #[test]
    fn jobs_are_counted_by_what_they_do_until_they_end() {
        let to_late = QueueSettings {
            dead_letter: Some(DeadLetter::queue("late")),
            ..QueueSettings::default()
        };
        let for_one = QueueSettings {
            max_messages: Some(1),
            ..QueueSettings::default()
        };
        let mut commands = vec![
            Command::Bootstrap(Bootstrap {
                cluster_id: 1,
                hash_seed: 1,
            }),
            Command::SetVersion(SetVersion {
                version: STATE_VERSION,
            }),
            create("late", QueueSettings::default()),
            create("orders", to_late),
            create("full", for_one),
        ];
        commands.extend(letter());
        let at = MessageAt {
            queue: LATE,
            offset: Offset(0),
            message: MessageId(1),
        };
        let step = AdvanceJob {
            job: JobId(1),
            from: JobPlace {
                queue: LATE,
                offset: Offset(0),
            },
            to: None,
            letters: vec![Letter {
                fields: Default::default(),
                at,
                routing_key: String::new(),
                headers: Default::default(),
                routing: None,
                ttl_ms: None,
            }],
        };
        commands.extend([
            publish("full"),
            start(JobTask::Redrive {
                to: Some(DeadLetter::queue("full")),
            }),
            Command::AdvanceJob(step),
            start(JobTask::Delete),
            start(JobTask::Delete),
            change(3, JobChange::Pause),
            start(JobTask::Delete),
            change(4, JobChange::Cancel),
        ]);
        let (mut state, stamps) = (State::new(), Stamps::default());
        state
            .apply(
                1,
                &Entry {
                    stamps,
                    commands,
                    acts: Vec::new(),
                },
                &(),
            )
            .unwrap();
        let expected = Jobs {
            running: 1,
            waiting: 1,
            paused: 1,
        };
        assert_eq!(Jobs::of(&state), expected);
    }
}
