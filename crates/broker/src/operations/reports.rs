//! Reports the pushes and deliveries of operations.

use ticketrail_core::command::ConsumerAction;
use ticketrail_proto::error::Problem;

use super::types::{Action, Answer, GroupAction, Operation};
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::reports::{Decision, PendingPublish};
use crate::usage::spans::sampled_parent;

/// What is reported of an operation once it has its answer.
pub(super) enum Report {
    Nothing,
    Push {
        pending: PendingPublish,
        count: usize,
        /// The list or stream of a tentative push, which is noted only if the push is not repeated.
        unnoted: Option<String>,
    },
    Delivery {
        queue: String,
    },
}

impl AuthorizedBroker {
    pub(super) fn begin_report(
        &self,
        namespace: &str,
        operation: &Operation,
        is_tentative: bool,
    ) -> Report {
        let Operation { name, action } = operation;
        match action {
            Action::Push { messages, .. } if !messages.is_empty() => {
                let count = messages.len();
                let mut pending = match is_tentative {
                    true => PendingPublish::of(count),
                    false => self.begin_publish_to(namespace, name, count),
                };
                for (place, message) in (0..).zip(messages).take_while(|_| self.spans().is_some()) {
                    if let Some(parent) = sampled_parent(message) {
                        pending.trace(place, name, parent);
                    }
                }
                Report::Push {
                    pending,
                    count,
                    unnoted: is_tentative.then(|| name.clone()),
                }
            }
            Action::Group {
                action:
                    GroupAction::As {
                        action: ConsumerAction::Join | ConsumerAction::Leave,
                        ..
                    },
                ..
            } => Report::Nothing,
            Action::Pop { .. }
            | Action::Group {
                action: GroupAction::As { .. },
                ..
            } => Report::Delivery {
                queue: name.clone(),
            },
            _ => Report::Nothing,
        }
    }

    pub(super) fn end_report(
        &self,
        namespace: &str,
        report: Report,
        answer: Result<&mut Answer, &Problem>,
    ) {
        match (report, answer) {
            (
                Report::Push {
                    pending,
                    count,
                    unnoted,
                },
                answer,
            ) => {
                if let Some(name) = unnoted {
                    self.usage().sends(namespace, ("", name.as_str()), count);
                }
                let decision = Decision {
                    stored: count as u64,
                    ..Decision::default()
                };
                self.report_publish(namespace, pending, answer.map(|_| decision));
            }
            (Report::Delivery { queue }, Ok(answer)) => {
                let (queue, messages) = match answer {
                    Answer::Popped { name, messages } => (&*name, messages),
                    Answer::Held { messages, .. } => (&queue, messages),
                    _ => return,
                };
                let kept = messages.located().iter().filter(|it| it.body.is_some());
                self.usage().messages.delivered.add(kept.count() as u64);
                self.usage().polls(namespace, queue);
                if let Some(tracer) = self.spans() {
                    messages.trace_as_delivered(tracer, queue);
                }
            }
            _ => {}
        }
    }
}
