//! Reads the status of a message, and waits for it to end.

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::{MovedTo, Output, Right, Stage};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::get_message_status_request::Key;
use tokio::time::{Instant, sleep_until};

use super::describe::Snapshot;
use super::locate::{Located, Wanted};
use crate::bodies::{NotRead, Unreadable};
use crate::broker::AuthorizedBroker;
use crate::input::check;
use crate::input::limits::STATUS_WAIT_MAX;
use crate::input::message::read_message;
use crate::input::names::Name;
use crate::input::output::is_dropped_result;
use crate::overload::{Bound, Share};

/// How often a waiting call looks at its message without a signal, since a purge, a deleted queue and a snapshot give none.
const LOOK_EVERY: Duration = Duration::from_secs(1);

impl AuthorizedBroker {
    /// Returns the status of a message, with its result or traceback. Hold the share of the memory budget until the client has them.
    ///
    /// # Errors
    /// A field is invalid; the caller may not peek and has not published the message; no such queue; too many calls wait; no leader in
    /// time.
    pub async fn message_status(
        &self,
        request: &v1::GetMessageStatusRequest,
        deadline: Instant,
    ) -> Result<(v1::MessageStatus, Option<Share>), Problem> {
        let name = Name::new(&request.namespace, &request.queue, "queue")?;
        let wanted = match &request.key {
            Some(Key::MessageId(id)) => Wanted::new(name, Some(*id), ""),
            Some(Key::DeduplicationId(id)) => Wanted::new(name, None, id),
            None => Wanted::new(name, None, ""),
        }?;
        let wait = check::duration(request.wait.as_ref(), STATUS_WAIT_MAX, "wait")?;
        // Leave a tenth of the time for reading the result.
        let now = Instant::now();
        let until = now + wait.min(deadline.saturating_duration_since(now) / 10 * 9);
        let is_exempt = |located: Located| self.reads_as_publisher(wanted.namespace, located);
        let located = match self
            .locate(wanted, Right::Peek, is_exempt, deadline)
            .await?
        {
            Ok(located) => located,
            Err(status) => return Ok((status, None)),
        };
        let mut snapshot = self.snapshot(located.at);
        let mut gone = wanted.gone();
        if let Some(first) = &snapshot {
            gone.message_id = first.view.message_id.0;
            if !first.is_final() && !wait.is_zero() {
                let holder = self.holder(wanted.namespace);
                let _slot = self.admission().hold(Bound::LongPolls, holder, 1)?;
                snapshot = self.wait_for_end(located.at, first.view.place, until).await;
                // The caller may have lost its right meanwhile.
                if !is_exempt(located) {
                    self.require(Right::Peek, wanted.namespace, wanted.queue)
                        .await?;
                }
            }
        }
        while let Some(read) = snapshot {
            let status = self.describe_status(wanted.namespace, wanted.queue, &read);
            let Some(output) = read.output() else {
                return Ok((status, None));
            };
            let mut share = self.admission().answer(deadline).await?;
            let not_read = match self.read_output(output, deadline).await {
                Ok(stored) => {
                    let status = with_output(status, &read, read_message(stored)?);
                    share.shrink_to(status.encoded_len());
                    return Ok((status, Some(share)));
                }
                Err(not_read) => not_read,
            };
            // Compaction may remove an output once the state has dropped it. Only one that is still kept must be readable.
            snapshot = self.snapshot(located.at);
            if snapshot.as_ref().and_then(Snapshot::output) == Some(output) {
                return Err(not_read.into_problem());
            }
        }
        Ok((gone, None))
    }

    /// Waits until the message that was at `origin`, and is at `place` now, has ended. Returns early at `until`, or when this node stops.
    async fn wait_for_end(
        &self,
        origin: MovedTo,
        mut place: MovedTo,
        until: Instant,
    ) -> Option<Snapshot> {
        let (waits, drain) = (&self.log().hub.status_waits, self.broker().drain());
        loop {
            let wait = waits.wait(place);
            let notified = wait.notified();
            let (snapshot, now) = (self.snapshot(origin)?, Instant::now());
            if snapshot.is_final() || now >= until || drain.has_begun() {
                return Some(snapshot);
            }
            if snapshot.view.place != place {
                place = snapshot.view.place;
                continue;
            }
            tokio::select! {
                biased;
                () = notified => {}
                () = drain.begun() => {}
                () = sleep_until(until.min(now + LOOK_EVERY)) => {}
            }
        }
    }

    /// Reads an output from the log. The bytes are copied, since a slice would keep the whole entry in memory.
    async fn read_output(&self, output: Output, deadline: Instant) -> Result<Bytes, NotRead> {
        let Output { index, place, .. } = output;
        let entry = self
            .broker()
            .browsed()
            .read_stored(output.body(), 1, deadline)
            .await?;
        let stored = entry.messages.get(place, 0).ok_or_else(|| {
            let why = "no such output in the entry".to_owned();
            NotRead::Unreadable(Unreadable { index, why })
        })?;
        Ok(Bytes::copy_from_slice(stored.message))
    }
}

fn with_output(
    mut status: v1::MessageStatus,
    snapshot: &Snapshot,
    output: v1::Message,
) -> v1::MessageStatus {
    match snapshot.view.stage {
        Stage::Done { .. } if is_dropped_result(&output) => {
            status.result_dropped = String::from_utf8_lossy(&output.body).into_owned();
        }
        Stage::Done { .. } => {
            status.result = Some(v1::JobResult {
                body: output.body,
                content_type: output.properties.unwrap_or_default().content_type,
            });
        }
        _ => status.traceback = String::from_utf8_lossy(&output.body).into_owned(),
    }
    status
}
