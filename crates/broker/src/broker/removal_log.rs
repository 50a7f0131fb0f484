//! Logs calls that remove something: what was removed, how many messages, and which client asked for it.
//!
//! The node that received the call writes the log line, since only that node knows the client. Refused calls are not logged.

use ticketrail_core::{JobId, Offset};
use ticketrail_proto::error::{Problem, Reason};

use crate::access::resource::Resource;
use crate::access::source::Source;
use crate::broker::authorized::AuthorizedBroker;

/// The log line of a call that removes something.
pub(crate) struct RemovalLog<'a> {
    source: &'a Source,
    /// The action, such as "purged a queue". It must read correctly after both "a client" and "a client may have".
    did: &'static str,
    resource: Resource<'a>,
    /// The request went to the cluster, and no definite answer has arrived.
    is_unknown: bool,
}

impl AuthorizedBroker {
    /// Prepares the line. `name` is that of a queue, a group or an exchange, or empty.
    pub(crate) fn removal_log<'a>(
        &'a self,
        did: &'static str,
        namespace: &'a str,
        name: &'a str,
    ) -> RemovalLog<'a> {
        RemovalLog {
            source: self.caller().source(),
            did,
            resource: Resource::queue(namespace, name),
            is_unknown: false,
        }
    }
}

impl<'a> RemovalLog<'a> {
    /// Names a group of the stream.
    pub(crate) fn of_group(mut self, group: &'a str) -> Self {
        self.resource.group = group;
        self
    }

    /// Awaits the removal. If its outcome is unknown, for example because the client disconnects, it is logged as possibly done.
    pub(crate) async fn outcome<T>(
        &mut self,
        work: impl Future<Output = Result<T, Problem>>,
    ) -> Result<T, Problem> {
        self.begin();
        let outcome = work.await;
        self.end(outcome.as_ref().err());
        outcome
    }

    /// The first half of [`Self::outcome`], for several removals that await one answer.
    pub(crate) fn begin(&mut self) {
        self.is_unknown = true;
    }

    pub(crate) fn end(&mut self, problem: Option<&Problem>) {
        self.is_unknown = problem.is_some_and(may_be_done);
    }

    /// Logs a completed removal, with the number of its messages if it has one.
    pub(crate) fn done(&self, messages: Option<u64>) {
        self.write("", messages, None);
    }

    /// Logs the job that performs the removal. The leader logs the count when the job ends.
    pub(crate) fn job_started(&self, job: JobId) {
        self.write("", None, Some(job.0));
    }

    /// Logs a seek with the group's old position, so that an operator can move it back.
    pub(crate) fn group_moved(&self, from: Offset, to: Offset, replayed: u64, skipped: u64) {
        let (client, program) = self.source.client().unzip();
        tracing::info!(
            namespace = self.resource.namespace,
            name = self.resource.name,
            group = self.resource.group,
            from = from.0,
            to = to.0,
            replayed,
            skipped,
            client = client.map(tracing::field::display),
            program,
            "a client {}",
            self.did
        );
    }

    fn write(&self, perhaps: &str, messages: Option<u64>, job: Option<u64>) {
        let (client, program) = self.source.client().unzip();
        tracing::info!(
            namespace = self.resource.namespace,
            name = Some(self.resource.name).filter(|name| !name.is_empty()),
            group = Some(self.resource.group).filter(|group| !group.is_empty()),
            messages,
            job,
            client = client.map(tracing::field::display),
            program,
            "a client {perhaps}{}",
            self.did
        );
    }
}

impl Drop for RemovalLog<'_> {
    fn drop(&mut self) {
        if self.is_unknown {
            self.write("may have ", None, None);
        }
    }
}

/// Whether the call may have taken effect, fully or in part, despite this error. The metadata `made` counts applied topology changes.
fn may_be_done(problem: &Problem) -> bool {
    let is_unknown = matches!(
        problem.reason(),
        Reason::OutcomeUnknown | Reason::DeadlinePassed
    );
    let metadata = problem.clone().into_refusal().metadata;
    is_unknown || metadata.get("made").is_some_and(|made| made != "0")
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};
    use std::time::Duration;

    use futures::FutureExt;

    use super::*;

    fn is_unknown_after(work: impl Future<Output = Result<(), Problem>>) -> bool {
        let mut removal = RemovalLog {
            source: &Source::admin_socket(),
            did: "purged a queue",
            resource: Resource::default(),
            is_unknown: false,
        };
        // Poll the future once and drop it, as happens when the client disconnects.
        drop(removal.outcome(work).now_or_never());
        removal.is_unknown
    }

    #[test]
    fn what_may_have_been_done_is_not_passed_over() {
        let after = |problem| is_unknown_after(ready(Err(problem)));
        assert!(is_unknown_after(pending()));
        assert!(after(Problem::outcome_unknown(Duration::ZERO)));
        let not_empty = || Problem::new(Reason::QueueNotEmpty, "it has messages");
        assert!(after(not_empty().with("made", 3)));
        assert!(!after(not_empty().with("made", 0)));
        assert!(!after(Problem::no_leader(Duration::ZERO)));
        assert!(!is_unknown_after(ready(Ok(()))));
    }
}
