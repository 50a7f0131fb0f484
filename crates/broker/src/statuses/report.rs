//! What a worker reports about a delivery, by its receipt: its progress, and its result or traceback.

use ticketrail_core::command::{ReportProgress, SettleKind, SettleRange, SettleWithOutput};
use ticketrail_core::{Command, Outcome, Progress, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::settle_with_output_request::Output;
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use crate::broker::AuthorizedBroker;
use crate::broker::settle::{lease_of, not_of_a_work_queue};
use crate::consuming::reasons::FailureReasons;
use crate::input::limits::SMALL_OUTPUT_BYTES_MAX;
use crate::input::output::{output, progress};
use crate::log::route::Urgency;
use crate::log::submit::unexpected;
use crate::log::suggestions::ANY_NAMESPACE;

impl AuthorizedBroker {
    /// Settles a delivery, and stores its result or traceback in the same entry.
    ///
    /// # Errors
    /// As [`Self::settle`]; the output is invalid, or the queue keeps no results; the namespace's quota has no room; the output is
    /// large, and publishes are refused.
    pub async fn settle_with_output(
        &self,
        request: v1::SettleWithOutputRequest,
        deadline: Instant,
    ) -> Result<v1::SettleWithOutputResponse, Problem> {
        let item = request
            .item
            .ok_or_else(|| Problem::invalid_field("item", "given"))?;
        let mut reasons = FailureReasons::default();
        let lease = lease_of(&item, |receipt| self.read_receipt(receipt), &mut reasons);
        let lease = lease.map_err(|problem| problem.inside("item"));
        let lease = self.require_lease(lease, deadline).await?;
        let result_dropped = matches!(request.output, Some(Output::ResultDropped(_)));
        let output = [output(request.output, lease.kind)?];
        let bytes = output[0].len() as u32;
        // Workers must be able to empty the queues during a shortage, but large results would make it worse.
        if bytes > SMALL_OUTPUT_BYTES_MAX {
            self.admission().check_publish()?;
        }
        let settle = reasons.command(None, vec![lease]);
        let command = Command::SettleWithOutput(SettleWithOutput {
            settle,
            bytes,
            result_dropped,
        });
        let applied = self
            .log()
            .applied(None, &command, &output, Urgency::Now, deadline);
        match applied.await? {
            (position, Outcome::Settled { exceptions, fates }) => {
                let outcome = exceptions
                    .first()
                    .map(|it| public::settle_outcome(it.status));
                Ok(v1::SettleWithOutputResponse {
                    outcome: outcome.unwrap_or(v1::SettleOutcome::Ok) as i32,
                    fate: fates.into_iter().next().map(|run| public::fate(run.fate)),
                    position: Some(public::commit_position(position)),
                })
            }
            (_, Outcome::Rejected(rejection)) => Err(self.output_refusal(&rejection)),
            (_, other) => Err(unexpected(&other)),
        }
    }

    /// Stores the progress of a delivery. A request without any writes nothing.
    ///
    /// # Errors
    /// A field or the receipt is invalid; the caller may not consume the queue; too many notes; no leader in time.
    pub async fn report_progress(
        &self,
        request: v1::ReportProgressRequest,
        deadline: Instant,
    ) -> Result<v1::ReportProgressResponse, Problem> {
        let lease = self
            .read_receipt(&request.receipt)
            .map(|receipt| SettleRange {
                queue: receipt.queue,
                first_offset: receipt.offset,
                count: 1,
                first_fence: receipt.fence,
                kind: SettleKind::Ack,
                reason: None,
            });
        let lease = self.require_lease(lease, deadline).await?;
        let (queue, offset, fence) = (lease.queue, lease.first_offset, lease.first_fence);
        let progress = progress(request.progress.unwrap_or_default())?;
        let is_group = |state: &State| {
            state
                .queue_by_id(queue)
                .is_some_and(|it| it.group.is_some())
        };
        if self.replica().with_state(is_group) {
            return Err(not_of_a_work_queue());
        }
        let (is_leased, is_cancelled) = if progress == Progress::default() {
            let look = |state: &State| {
                let is_leased = state
                    .still_leased(queue, offset, 1, fence)
                    .any(|count| count > 0);
                (
                    is_leased,
                    state.delivery_status(queue, offset).cancel_requested,
                )
            };
            self.broker().read(deadline, look).await?
        } else {
            let command = Command::ReportProgress(ReportProgress {
                queue,
                offset,
                fence,
                progress,
            });
            let take = |outcome: &Outcome| match *outcome {
                Outcome::ProgressReported {
                    stored,
                    cancel_requested,
                } => Some((stored, cancel_requested)),
                _ => None,
            };
            self.write_checked(ANY_NAMESPACE, None, &command, deadline, take)
                .await?
                .value
        };
        Ok(v1::ReportProgressResponse {
            lease_lost: !is_leased,
            cancel_requested: is_leased && is_cancelled,
        })
    }

    /// Checks the rights of a settlement. A missing right is reported before an invalid receipt.
    async fn require_lease(
        &self,
        lease: Result<SettleRange, Problem>,
        deadline: Instant,
    ) -> Result<SettleRange, Problem> {
        match &lease {
            Ok(lease) => {
                self.require_leases(std::slice::from_ref(lease), deadline)
                    .await?
            }
            Err(_) => self.require_to_settle("", "").await?,
        }
        lease
    }
}
