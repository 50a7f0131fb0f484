//! Random times, and work on dead letters, leases and delayed messages.

use std::net::{Ipv4Addr, SocketAddr};

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

impl Generator {
    /// Where dead letters go.
    pub(super) fn target(&mut self) -> DeadLetter {
        if self.random.one_in(4) {
            return DeadLetter {
                exchange: self.exchange(),
                routing_key: self.random.one_in(2).then(|| self.routing_key()),
            };
        }
        DeadLetter::queue(&self.queue())
    }

    /// Most messages are ready at once, and never expire.
    pub(super) fn timing(&mut self) -> Timing {
        Timing {
            ttl_ms: self.random.one_in(5).then(|| self.from(1, 4_000)),
            delay_ms: match self.random.one_in(6) {
                true => self.number(4_000),
                false => 0,
            },
            deliver_at: self
                .random
                .one_in(40)
                .then(|| WallTime(self.number(60_000))),
        }
    }

    pub(super) fn client(&mut self) -> Option<SocketAddr> {
        let port = self.random.below(9) as u16;
        (port > 0).then_some(SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
    }

    pub(super) fn letters(&mut self, state: &State) -> Command {
        match self.random.below(14) {
            0..=1 => self.start_job(state),
            2..=6 => self.advance_job(state),
            7 => Command::ChangeJob(ChangeJob {
                namespace: self.namespace(),
                job: self.job(state),
                change: self.random.pick(&[
                    JobChange::Pause,
                    JobChange::Resume,
                    JobChange::Resume,
                    JobChange::Cancel,
                ]),
            }),
            8..=9 => {
                let forwarding = state.forwarding().next();
                let letters = forwarding.map_or_else(Vec::new, |queue| self.some(state, queue));
                Command::ForwardDeadLetters(ForwardDeadLetters { letters })
            }
            10 => self.cancel(state),
            11 => self.end_leases(),
            _ => self.resend(state),
        }
    }

    fn job(&mut self, state: &State) -> JobId {
        let running = state.jobs().filter(|(_, job)| !job.has_ended()).last();
        match running {
            Some((id, _)) if !self.random.one_in(6) => id,
            _ => JobId(self.number(8)),
        }
    }

    fn start_job(&mut self, state: &State) -> Command {
        let task = match self.random.below(5) {
            0 => JobTask::Delete,
            1 => JobTask::Undo {
                job: state.jobs().next().map_or(JobId(9), |(id, _)| id),
            },
            2 => JobTask::Redrive {
                to: Some(self.target()),
            },
            _ => JobTask::Redrive { to: None },
        };
        let queue = match &task {
            JobTask::Undo { job } => state.job(*job).map(|job| job.queue_name.clone()),
            _ => None,
        };
        Command::StartJob(StartJob {
            namespace: "default".into(),
            queue: queue.unwrap_or_else(|| self.queue()),
            task,
            filter: vec![1; self.number(9).min(99) as usize],
            rate: self.random.one_in(3).then(|| Rate(self.from(1, 9))),
        })
    }

    fn advance_job(&mut self, state: &State) -> Command {
        let id = self.job(state);
        let Some(job) = state.job(id) else {
            return Command::AdvanceJob(AdvanceJob {
                job: id,
                from: JobPlace::default(),
                to: None,
                letters: Vec::new(),
            });
        };
        let max = 1 + self.random.below(9) as usize;
        let (letters, to) = match job.task {
            JobTask::Undo { job: undone } => {
                let (found, to) = state.redriven_by(undone, job.next, max);
                (found.into_iter().map(letter).collect(), to)
            }
            _ => {
                let from = job.next.offset;
                let (found, to) = state.dead_letters(job.queue, from, max, max);
                let queue = job.queue;
                let found = found.iter().map(|found| letter(found_at(queue, found)));
                let to = to.map(|offset| JobPlace { queue, offset });
                (found.collect(), to)
            }
        };
        Command::AdvanceJob(AdvanceJob {
            job: id,
            from: job.next,
            to,
            letters,
        })
    }

    /// Dead letters of a queue, and now and then a message that is not one.
    fn some(&mut self, state: &State, queue: QueueId) -> Vec<Letter> {
        let (found, _) = state.dead_letters(queue, Offset(0), 5, 50);
        let mut letters: Vec<Letter> = found
            .iter()
            .map(|found| Letter {
                at: found_at(queue, found),
                routing_key: self.routing_key(),
                headers: vec![("colour".into(), b"\x01red".to_vec())],
                fields: Default::default(),
                routing: None,
                ttl_ms: None,
            })
            .collect();
        if self.random.one_in(5) {
            letters.push(letter(MessageAt {
                queue: QueueId(self.number(9)),
                offset: Offset(self.number(60)),
                message: MessageId(self.number(60)),
            }));
        }
        letters
    }

    fn cancel(&mut self, state: &State) -> Command {
        let queue = self.queue();
        let delayed = Some(MessageState::Delayed);
        let found = state.queue("default", &queue);
        let found = found.map(|view| state.peek(view.id, delayed, Offset(0), 3));
        let ids = found.unwrap_or_default();
        let mut messages: Vec<MessageId> = ids.iter().map(|found| found.message_id).collect();
        messages.push(MessageId(self.number(99)));
        Command::CancelDelayed(CancelDelayed {
            namespace: "default".into(),
            queue: self.random.one_in(2).then_some(queue),
            messages,
        })
    }

    fn end_leases(&mut self) -> Command {
        let holder = match self.random.below(3) {
            0 => None,
            1 => Some(Holder::Session(self.session())),
            _ => Some(Holder::Attempt(vec![0; self.random.below(20) as usize])),
        };
        Command::EndLeases(EndLeases {
            namespace: self.namespace(),
            queue: self.queue(),
            holder,
        })
    }

    /// A message that takes the place of a dead letter.
    fn resend(&mut self, state: &State) -> Command {
        let Command::Publish(mut publish) = self.publish(state) else {
            unreachable!("a publish is one");
        };
        let queue = self.queue();
        let queue = state.queue("default", &queue).map(|view| view.id);
        let letters = queue.map_or_else(Vec::new, |queue| self.some(state, queue));
        publish.takes = letters.first().map(|letter| Taken::Letter(letter.at));
        publish.atomic = !self.random.one_in(9);
        publish.producer = None;
        Command::Publish(publish)
    }

    /// Deletes, moves or replaces messages in any state, and some that are not there.
    pub(super) fn single_messages(&mut self, state: &State) -> Command {
        let name = self.queue();
        let queue = state
            .queue("default", &name)
            .map_or(QueueId(0), |view| view.id);
        let found = state.peek(queue, None, Offset(self.number(60)), 3);
        let mut places: Vec<_> = found.iter().map(|found| found_at(queue, found)).collect();
        places.push(MessageAt {
            queue,
            offset: Offset(self.number(60)),
            message: MessageId(self.number(60)),
        });
        if self.random.one_in(3)
            && let Command::Publish(publish) = self.publish(state)
        {
            return Command::Publish(Publish {
                producer: None,
                atomic: true,
                takes: Some(Taken::Message(places[0])),
                request: None,
                ..publish
            });
        }
        if self.random.one_in(4) {
            return Command::RetimeMessages(RetimeMessages {
                namespace: self.namespace(),
                queue: name,
                first: places[0].offset,
                count: self.from32(1, 60),
                raised_from_ms: self.random.one_in(2).then(|| self.from(1, 4_000)),
            });
        }
        let named = |at: &MessageAt| MessageRef {
            offset: at.offset,
            message: at.message,
        };
        Command::RemoveMessages(RemoveMessages {
            namespace: self.namespace(),
            queue: name,
            messages: places.iter().map(named).collect(),
            to_queue: self.random.one_in(2).then(|| self.queue()),
        })
    }
}

fn letter(at: MessageAt) -> Letter {
    Letter {
        at,
        routing_key: String::new(),
        headers: Vec::new(),
        fields: Default::default(),
        routing: None,
        ttl_ms: None,
    }
}

fn found_at(queue: QueueId, found: &Peeked) -> MessageAt {
    MessageAt {
        queue,
        offset: found.offset,
        message: found.message_id,
    }
}
