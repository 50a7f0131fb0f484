//! The line in the log for a call that removes something: what, how many messages, and which client asked for it.
//!
//! The node that took the call writes it, since only that one knows the client. A call that was refused has no line.

use std::net::SocketAddr;
use std::sync::Arc;

use ticketrail_broker::{Sought, namespace_or_default};
use ticketrail_proto::error::{Problem, Reason};

use super::Client;

/// A call that removes something.
pub struct Removal {
    client: Option<Arc<Client>>,
    /// Such as "purged a queue": it fits behind "a client" and behind "a client may have".
    did: &'static str,
    namespace: String,
    name: Option<String>,
    group: Option<String>,
    /// The request went to the cluster, and no definite answer has arrived.
    is_unknown: bool,
}

impl Removal {
    /// What the client did, if its call succeeds. The admin socket has no `client`.
    pub fn by(client: Option<Arc<Client>>, did: &'static str) -> Self {
        Self {
            client,
            did,
            namespace: String::new(),
            name: None,
            group: None,
            is_unknown: false,
        }
    }

    /// Sets the namespace, and the name of the queue or exchange, if any.
    pub fn of(mut self, namespace: &str, name: Option<&str>) -> Self {
        namespace_or_default(namespace).clone_into(&mut self.namespace);
        self.name = name.map(str::to_owned);
        self
    }

    /// The consumer group of that stream; empty for none.
    pub fn in_group(mut self, group: &str) -> Self {
        self.group = (!group.is_empty()).then(|| group.to_owned());
        self
    }

    /// Waits for the work. Where its outcome stays unknown, also because the client goes away meanwhile, the log says so.
    pub async fn outcome<T>(
        &mut self,
        work: impl Future<Output = Result<T, Problem>>,
    ) -> Result<T, Problem> {
        self.is_unknown = true;
        let outcome = work.await;
        self.is_unknown = outcome.as_ref().is_err_and(may_be_done);
        outcome
    }

    /// Logs a completed removal that has no message count.
    pub fn tell(&self) {
        self.write("", None, None);
    }

    /// Logs a completed removal with the number of removed messages.
    pub fn tell_messages(&self, messages: u64) {
        self.write("", Some(messages), None);
    }

    /// Logs the job that performs the removal. The leader logs the count when the job ends.
    pub fn tell_job(&self, job: u64) {
        self.write("", None, Some(job));
    }

    /// Logs a seek with the group's old position, so that an operator can move it back.
    pub fn tell_seek(&self, sought: &Sought) {
        let client = self.client.as_deref();
        tracing::info!(
            namespace = self.namespace,
            name = self.name,
            group = self.group,
            from = sought.previous.0,
            to = sought.offset.0,
            replayed = sought.replayed,
            skipped = sought.skipped,
            client = client.map(|client| tracing::field::display(client.address)),
            program = client.map(Client::program),
            "a client {}",
            self.did
        );
    }

    fn write(&self, perhaps: &str, messages: Option<u64>, job: Option<u64>) {
        let client = self.client.as_deref();
        let address: Option<SocketAddr> = client.map(|client| client.address);
        tracing::info!(
            namespace = self.namespace,
            name = self.name,
            group = self.group,
            messages,
            job,
            client = address.map(tracing::field::display),
            program = client.map(Client::program),
            "a client {perhaps}{}",
            self.did
        );
    }
}

impl Drop for Removal {
    fn drop(&mut self) {
        if self.is_unknown {
            self.write("may have ", None, None);
        }
    }
}

/// Whether all or a part may be done in spite of this refusal. `made` counts the changes of a topology that are done.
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
        let mut removal = Removal::by(None, "purged a queue");
        // Polled once and dropped, as when its client goes away.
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
