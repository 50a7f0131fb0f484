//! Checks the publish right. A message needs that right on its exchange or, if it has no exchange, on the queue named by its routing key.

use std::time::Duration;

use ticketrail_core::Right;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::access::{Caller, Resource};
use crate::input::batch::BatchPart;
use crate::input::message::NewMessage;
use crate::input::names::is_server_named;
use crate::input::namespace::namespace_or_default;

/// How often a stream rechecks an unchanged right. Each check keeps an anonymous client in the node's list of clients without a login.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The exchange or queue on which a message needs the publish right. Empty for a message that is not stored and only consumes a sequence.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Target<'a> {
    name: &'a str,
    is_exchange: bool,
}

impl<'a> Target<'a> {
    fn of(message: &'a NewMessage) -> Self {
        let is_exchange = !message.exchange.is_empty();
        let name = match is_exchange {
            true => &message.exchange,
            false => &message.routing_key,
        };
        Self { name, is_exchange }
    }

    /// Whether this target needs no publish right of its own: it is empty, or it is a reply queue, whose name cannot be guessed.
    fn is_free(self, caller: &Caller, namespace: &str) -> bool {
        match self.name {
            _ if self.is_exchange => false,
            "" => caller.may_somewhere(Right::Publish, namespace),
            name => is_server_named(name) && caller.may_somewhere(Right::Consume, namespace),
        }
    }

    fn check(self, caller: &Caller, namespace: &str) -> Result<(), Problem> {
        match self.is_free(caller, namespace) {
            true => Ok(()),
            false => caller.check(Right::Publish, Resource::name(namespace, self.name)),
        }
    }

    async fn require(self, caller: &Caller, namespace: &str) -> Result<(), Problem> {
        if self.is_free(caller, namespace) {
            return Ok(());
        }
        match caller
            .require(Right::Publish, Resource::name(namespace, self.name))
            .await
        {
            // `require` made this node catch up with the log, so a newly granted right may now satisfy `is_free`.
            Err(_) if self.is_free(caller, namespace) => Ok(()),
            required => required,
        }
    }
}

/// Fails at the first message that the caller may not publish. Consecutive messages with the same target are checked once.
pub(super) async fn require_all(
    caller: &Caller,
    namespace: &str,
    messages: &[NewMessage],
) -> Result<(), Problem> {
    let namespace = namespace_or_default(namespace);
    let mut allowed = None;
    for (place, message) in messages.iter().enumerate() {
        let target = Target::of(message);
        if allowed.replace(target) != Some(target) {
            let required = target.require(caller, namespace).await;
            required.map_err(|problem| problem.with("items", place))?;
        }
    }
    Ok(())
}

/// Checks the right to publish to these queues through the default exchange.
pub(super) async fn require_queues(
    caller: &Caller,
    namespace: &str,
    queues: &[String],
) -> Result<(), Problem> {
    for name in queues {
        let is_exchange = false;
        Target { name, is_exchange }
            .require(caller, namespace)
            .await?;
    }
    Ok(())
}

/// Who may hold a publishing stream open. Each message is checked besides.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OpenTo {
    /// Users with `publish` somewhere in the namespace.
    Publishers,
    /// Also users with `consume` somewhere in it, who may send replies.
    Repliers,
}

impl OpenTo {
    fn exempts(self, caller: &Caller, namespace: &str) -> bool {
        self == Self::Repliers && caller.may_somewhere(Right::Consume, namespace)
    }

    pub(super) async fn require(self, caller: &Caller, namespace: &str) -> Result<(), Problem> {
        if self.exempts(caller, namespace) {
            return Ok(());
        }
        match caller.require_somewhere(Right::Publish, namespace).await {
            // This node has caught up with the log by now, and may know of a new right.
            Err(_) if self.exempts(caller, namespace) => Ok(()),
            required => required,
        }
    }
}

/// Resolves when the caller may publish nothing in the namespace any more.
pub(super) async fn all_lost(caller: Caller, namespace: String, open_to: OpenTo) -> Problem {
    let anywhere = Target {
        name: "",
        is_exchange: false,
    };
    loop {
        let revision = caller.revision();
        if !open_to.exempts(&caller, &namespace)
            && let Err(problem) = anywhere.check(&caller, &namespace)
        {
            return problem;
        }
        caller.changed(revision).await;
    }
}

/// Checks publish rights for one stream, and caches the last allowed target until rights change.
pub(super) struct StreamRights {
    caller: Caller,
    namespace: String,
    /// The name of the cached target. The buffer is reused, to avoid an allocation when the target changes.
    name: String,
    /// Whether `name` is an exchange; `None`: nothing is remembered.
    is_exchange: Option<bool>,
    revision: u64,
    asked_at: Instant,
}

impl StreamRights {
    pub(super) fn new(caller: &Caller, namespace: &str) -> Self {
        Self {
            caller: caller.clone(),
            namespace: namespace_or_default(namespace).to_owned(),
            name: String::new(),
            is_exchange: None,
            revision: caller.revision(),
            asked_at: Instant::now(),
        }
    }

    /// Replaces each message that the caller may not publish with its own `BatchPart::Wrong`.
    pub(super) async fn split_off_refused(
        &mut self,
        parts: Vec<BatchPart>,
    ) -> Result<Vec<BatchPart>, Problem> {
        self.caller.refresh().await?;
        let (revision, now) = (self.caller.revision(), Instant::now());
        if revision != self.revision || now >= self.asked_at + ASK_AGAIN_AFTER {
            (self.is_exchange, self.revision, self.asked_at) = (None, revision, now);
        }
        let Some(refused) = self.first_refused(&parts) else {
            return Ok(parts);
        };
        // Before refusing, catch up with the log (once per frame), in case the right was granted just now.
        match Box::pin(refused.require(&self.caller, &self.namespace)).await {
            Err(problem) if problem.reason() == Reason::NoLeader => return Err(problem),
            Ok(()) | Err(_) => {}
        }
        let mut sorted = Vec::new();
        for part in parts {
            match part {
                BatchPart::Messages(messages) => self.split(messages, &mut sorted),
                wrong @ BatchPart::Wrong(_) => sorted.push(wrong),
            }
        }
        Ok(sorted)
    }

    fn first_refused<'a>(&mut self, parts: &'a [BatchPart]) -> Option<Target<'a>> {
        for part in parts {
            let BatchPart::Messages(messages) = part else {
                continue;
            };
            let mut targets = messages.iter().map(Target::of);
            let refused = targets.find(|target| !self.is_known(*target) && !self.learn(*target));
            if refused.is_some() {
                return refused;
            }
        }
        None
    }

    fn is_known(&self, target: Target<'_>) -> bool {
        self.is_exchange == Some(target.is_exchange) && self.name == target.name
    }

    /// Returns whether `target` is allowed, and caches it if so. Does not record a refusal.
    fn learn(&mut self, target: Target<'_>) -> bool {
        let (caller, namespace) = (&self.caller, self.namespace.as_str());
        let may = target.is_free(caller, namespace)
            || caller.may(Right::Publish, Resource::name(namespace, target.name));
        // Call `check` even though `may` is true, because it also records anonymous use.
        let is_allowed = may && target.check(caller, namespace).is_ok();
        if is_allowed {
            target.name.clone_into(&mut self.name);
            self.is_exchange = Some(target.is_exchange);
        }
        is_allowed
    }

    fn split(&self, messages: Vec<NewMessage>, sorted: &mut Vec<BatchPart>) {
        for message in messages {
            let checked = Target::of(&message).check(&self.caller, &self.namespace);
            match (checked, sorted.last_mut()) {
                (Ok(()), Some(BatchPart::Messages(good))) => good.push(message),
                (Ok(()), _) => sorted.push(BatchPart::Messages(vec![message])),
                (Err(problem), _) => sorted.push(BatchPart::Wrong(problem)),
            }
        }
    }
}
