//! Settlements with a result or a traceback, by delivery id. Each is a command of its own, and those that arrive together are submitted together.

use bytes::Bytes;
use futures::future::join_all;
use ticketrail_core::command::{SettleKind, SettleWithOutput};
use ticketrail_core::outcome::SettleException;
use ticketrail_core::{Command, Outcome, Position, SettleFate};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::StoredCommand;
use ticketrail_proto::v1;
use ticketrail_proto::v1::settle_with_output_request::Output;
use tokio::time::Instant;

use super::Consumer;
use super::commands::Done;
use crate::consuming::delivery_ids::{GatheredOutput, Named, Outputs};
use crate::consuming::reasons::FailureReasons;
use crate::consuming::settle::Settled;
use crate::input::check::at_most;
use crate::input::limits::{self, SMALL_RESULT_BYTES_MAX};
use crate::input::output::output;
use crate::input::settlement::{delivery_ids_of, kind_of_range};
use crate::log::submit::unexpected;
use crate::overload::MessageShare;

impl Consumer {
    /// Like [`Self::settle`], for settlements with outputs. One that the log refuses is listed as invalid, and its lease continues.
    pub fn settle_with_outputs(
        &mut self,
        outputs: Vec<v1::ConsumeOutput>,
        share: Option<MessageShare>,
    ) -> bool {
        if !self.begin_settlement(true, share) {
            return false;
        }
        let (log, spans) = (self.broker.log(), &mut self.spans);
        let outputs = outputs.into_iter().enumerate().map(|(place, mut given)| {
            let range = given.settlement.take().unwrap_or_default();
            let (first, last) = delivery_ids_of(&range).into_inner();
            let checked = checked(&range, given).and_then(|(kind, stored)| {
                log.check_settlement(kind)?;
                Ok((kind, stored))
            });
            let (kind, stored) = checked.map_err(|problem| {
                (
                    Named::Ids(first, last),
                    problem.inside(&format!("outputs.outputs[{place}]")),
                )
            })?;
            if let Some(spans) = spans {
                spans.settle(&range);
            }
            Ok((first, kind, range.failure_reason, stored))
        });
        self.settlements.gather_outputs(outputs, &mut self.gathered);
        self.takes_settlement()
    }

    /// Returns the command that stores these outputs, and answers them.
    pub(super) fn store(
        &mut self,
        outputs: Outputs,
        reasons: &FailureReasons,
        redelivered: bool,
    ) -> impl Future<Output = Result<Done, Problem>> + use<> {
        let Outputs {
            mut batch,
            each,
            bytes,
        } = outputs;
        let count = each.len() as u64;
        self.storing += count;
        self.storing_bytes += bytes;
        let ranges = Vec::from_iter(each.iter().map(|one| one.range.clone()));
        let urgency = self.urgency(&ranges, redelivered);
        let session = Some(self.attachment.handle.session());
        let command = |GatheredOutput { range, stored }| {
            let command = SettleWithOutput {
                settle: reasons.command(session, vec![range]),
                bytes: stored.len() as u32,
                result_dropped: false,
            };
            StoredCommand {
                origin: None,
                command: Command::SettleWithOutput(command),
                messages: vec![stored],
                act: None,
            }
        };
        let (commands, broker) = (
            Vec::from_iter(each.into_iter().map(command)),
            self.broker.clone(),
        );
        async move {
            let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
            let parts = commands.chunks(limits::OUTPUTS_TOGETHER_MAX);
            let submit = |part| broker.log().outcomes_of(part, urgency, deadline);
            let answers = join_all(parts.clone().map(submit)).await;
            let mut all = Settled {
                position: Position::default(),
                exceptions: Vec::new(),
                fates: Vec::new(),
            };
            let firsts = (0..).step_by(limits::OUTPUTS_TOGETHER_MAX);
            for ((first, part), answer) in firsts.zip(parts).zip(answers) {
                let (position, outcomes) = match answer {
                    Err(problem) if problem.reason() == Reason::NotYet => {
                        for range in (first..).take(part.len()) {
                            batch.refuse_part(range, problem.clone());
                        }
                        continue;
                    }
                    answer => answer?,
                };
                for (range, outcome) in (first..).zip(outcomes) {
                    match outcome {
                        Outcome::Settled { exceptions, fates } => {
                            all.position = all.position.max(position);
                            let exception = |it| SettleException { range, ..it };
                            all.exceptions.extend(exceptions.into_iter().map(exception));
                            let fate = |it| SettleFate { range, ..it };
                            all.fates.extend(fates.into_iter().map(fate));
                        }
                        Outcome::Rejected(rejection) => {
                            batch.refuse_part(range, broker.output_refusal(&rejection));
                        }
                        other => return Err(unexpected(&other)),
                    }
                }
            }
            let settled = Some(all).filter(|all| all.position != Position::default());
            Ok(Done::Stored {
                batch,
                count,
                bytes,
                settled,
            })
        }
    }
}

/// Checks an output. Returns the kind of its settlement, and the bytes to store.
fn checked(
    range: &v1::SettleRange,
    given: v1::ConsumeOutput,
) -> Result<(SettleKind, Bytes), Problem> {
    let kind = kind_of_range(range).map_err(|problem| problem.inside("settlement"))?;
    if delivery_ids_of(range) != (range.first_delivery_id..=range.first_delivery_id) {
        let must = "0, or equal to `first_delivery_id`: an output belongs to one delivery";
        return Err(Problem::invalid_field("settlement.last_delivery_id", must));
    }
    let v1::ConsumeOutput {
        result,
        content_type,
        traceback,
        settlement: _,
    } = given;
    let given = match kind {
        SettleKind::Ack if !traceback.is_empty() => {
            return Err(Problem::invalid_field("traceback", "empty with ACK"));
        }
        SettleKind::Ack if result.len() > SMALL_RESULT_BYTES_MAX => {
            let must = format!(
                "up to {SMALL_RESULT_BYTES_MAX} bytes, it has {}; send it with SettleWithOutput",
                result.len()
            );
            return Err(Problem::invalid_field("result", must));
        }
        SettleKind::Ack => {
            at_most(
                content_type.len(),
                limits::PROPERTY_BYTES_MAX,
                "content_type",
            )?;
            Output::Result(v1::JobResult {
                body: result,
                content_type,
            })
        }
        SettleKind::Nack { .. } | SettleKind::Reject
            if result.is_empty() && content_type.is_empty() =>
        {
            Output::Traceback(traceback)
        }
        SettleKind::Nack { .. } | SettleKind::Reject => {
            let must = "ACK for a `result` or a `content_type`";
            return Err(Problem::invalid_field("settlement.kind", must));
        }
        _ => {
            let must = "ACK, NACK or REJECT";
            return Err(Problem::invalid_field("settlement.kind", must));
        }
    };
    Ok((kind, output(Some(given), kind)?))
}
