//! Calls for protocols that compare declarations by their own rules: they look a thing up, and create it only if it is missing.

use std::collections::BTreeMap;

use ticketrail_core::command::{
    CreateBinding, CreateExchange, CreateNamespace, CreateQueue, Creation, Declare,
};
use ticketrail_core::row::LabelsOf;
use ticketrail_core::{
    Binding, Command, ExchangeSettings, Labels, Outcome, Owner, QueueSettings, Right, SessionId,
    State,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use super::describe;
use super::group_queues::may_name_group;
use crate::access::Resource;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::required_rights::RequiredRights;
use crate::input::names::{Name, Namespace, QueueName};
pub use crate::input::names::{ServerName, is_server_named};
use crate::input::valid::Valid;

/// Marks a binding whose rule its exchange accepts only from AMQP, so that an exported topology can create it again.
const LENIENT_LABEL: (&str, &str) = ("tr.amqp.lenient", "true");

/// Each right on a queue that is more than `watch`. `operate` includes the last two.
const RIGHTS_TO_RENEW: [Right; 6] = [
    Right::Publish,
    Right::Consume,
    Right::Peek,
    Right::Configure,
    Right::Redrive,
    Right::Pause,
];

/// A queue, a stream or a group, with all that a protocol needs to answer a declaration.
#[derive(Clone, Debug)]
pub struct FoundQueue {
    /// The consumer group, if the name stands for one.
    pub group: Option<QueueName>,
    /// The number that tells it from earlier ones of its name.
    pub incarnation: u64,
    /// Its own settings, without the values of a policy.
    pub settings: v1::QueueSettings,
    /// The settings with which it was declared before an operator changed them.
    pub earlier_settings: Vec<v1::QueueSettings>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its counts.
    pub stats: v1::QueueStats,
    /// Whether it will be deleted unless it is used.
    pub is_expiring: bool,
    /// Whether it is about to be deleted because its owner or its last consumer has left.
    pub is_abandoned: bool,
    /// The session that owns it, if it is exclusive.
    pub owner: Option<SessionId>,
    /// When the process that serves the owner was last known to run. `None` if the owner is not connected.
    pub owner_seen_at: Option<Instant>,
}

impl AuthorizedBroker {
    /// Checks that the caller can use these calls in a namespace.
    ///
    /// # Errors
    /// The caller has no right there; no such namespace; the cluster is being upgraded; no leader in time.
    pub async fn enter_namespace(
        &self,
        Namespace(namespace): Namespace<'_>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        self.read_namespace(namespace, deadline, |_, _| ()).await?;
        let namespace = namespace.to_owned();
        let sample = declare(
            Creation::Namespace(CreateNamespace { namespace }),
            Labels::default(),
        );
        self.log().await_version(&sample, deadline).await
    }

    /// A label of a namespace in this node's state. The caller must have [entered](Self::enter_namespace) the namespace.
    #[must_use]
    pub fn namespace_label(&self, namespace: &str, key: &str) -> Option<String> {
        let of = LabelsOf::Namespace(namespace.to_owned());
        let labels = self.replica().with_state(|state| state.labels(&of));
        let found = labels.iter().find(|(there, _)| *there == key);
        found.map(|(_, text)| text.to_owned())
    }

    /// Comes before a lookup, whose own refusal would ask for `watch` and leave the caller one step short. A caller without any right on
    /// the queue or exchange is told the right that its request `needs`. A name that may be a group's is left to the lookup.
    ///
    /// # Errors
    /// The caller has no right on it.
    pub async fn require_any_right(&self, name: Name<'_>, needs: Right) -> Result<(), Problem> {
        let (namespace, name) = name.parts();
        let resource = Resource::name(namespace, name);
        let is_left_to_lookup = is_server_named(name) || may_name_group(name);
        match is_left_to_lookup || self.caller().may(Right::Watch, resource) {
            true => Ok(()),
            false => self.require(needs, namespace, name).await,
        }
    }

    /// Reads a queue linearizably, or the group that its name stands for. Any right in the namespace will do for an exclusive queue that a
    /// node has named.
    ///
    /// # Errors
    /// The caller may not watch it; those of [`Self::resolve_queue`].
    pub async fn find_queue(
        &self,
        queue: Name<'_>,
        deadline: Instant,
    ) -> Result<Option<FoundQueue>, Problem> {
        let queue = self.resolve_queue(queue, true, deadline).await?;
        let (namespace, name) = (queue.namespace(), &*queue.joined());
        self.require_to_find(namespace, name).await?;
        let now = self.log().wall_now();
        let look = |state: &State| {
            let view = state.queue(namespace, name)?;
            let session = view.owner.and_then(|owner| state.session(owner));
            let connected = session.filter(|session| session.connected);
            Some(FoundQueue {
                group: view.group.is_some().then(|| QueueName::of(&view)),
                incarnation: view.id.0,
                settings: public::queue_settings(view.own_settings),
                earlier_settings: view
                    .declarations
                    .iter()
                    .map(public::queue_settings)
                    .collect(),
                labels: public::labels(&state.labels(&LabelsOf::Queue(view.id)), ""),
                stats: describe::stats(state, view, now),
                is_expiring: view.consumers == 0 && view.unused_at.is_some(),
                is_abandoned: view.abandoned_at.is_some(),
                owner: view.owner,
                owner_seen_at: connected.and_then(|session| self.seen_at(session.owner)),
            })
        };
        let found = self.broker().read(deadline, look).await?;
        if found.is_none() && queue.group().is_some() {
            return Err(queue.not_found());
        }
        if is_server_named(name) && found.as_ref().is_some_and(|found| found.owner.is_none()) {
            self.require(Right::Watch, namespace, name).await?;
        }
        Ok(found)
    }

    /// Whether this node's state has a queue. One that the caller may not see counts as missing, unless a node made up its name.
    #[must_use]
    pub fn knows_queue(&self, queue: Name<'_>) -> bool {
        let (namespace, name) = queue.parts();
        let exists = |state: &State| state.queue(namespace, name).is_some();
        (is_server_named(name) || self.visibility().sees(namespace, name))
            && self.replica().with_state(exists)
    }

    /// Whether a queue has consumers in this node's state, and none of their processes is known to have run `since` then. With
    /// `only_sole`, only a sole consumer counts. The caller must have [found](Self::find_queue) the queue.
    #[must_use]
    pub fn has_only_silent_consumers(
        &self,
        queue: Name<'_>,
        only_sole: bool,
        since: Instant,
    ) -> bool {
        let (namespace, name) = queue.parts();
        let look = |state: &State| {
            let mut consumers = state
                .sessions_of(state.queue(namespace, name)?.id)
                .filter(|session| !session.mode.passive)
                .peekable();
            let counts = consumers.peek()?.mode.sole || !only_sole;
            Some(
                counts
                    && consumers.all(|one| !one.connected || self.seen_at(one.owner) < Some(since)),
            )
        };
        self.replica().with_state(look).unwrap_or(false)
    }

    /// Counts a use of a queue, which postpones its expiry. Returns `false` if that finds the queue gone.
    /// A caller that may only watch the queue changes nothing, unless its connection `is_owner` of it.
    ///
    /// # Errors
    /// Those of [`Self::find_queue`].
    pub async fn renew_queue(
        &self,
        queue: Name<'_>,
        is_owner: bool,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        let (namespace, name) = queue.parts();
        self.require_to_find(namespace, name).await?;
        let may = |right| self.caller().may(right, Resource::name(namespace, name));
        if !is_owner && !RIGHTS_TO_RENEW.into_iter().any(may) {
            return Ok(true);
        }
        // No work queue can have these settings, so the command cannot bring back a queue that was just deleted.
        let impossible = QueueSettings {
            max_age_ms: Some(1),
            ..QueueSettings::default()
        };
        let command = declare(queue_creation(queue, impossible), Labels::default());
        match self
            .write_checked(namespace, None, &command, deadline, created)
            .await
        {
            Err(problem) if problem.reason() == Reason::InvalidField => Ok(false),
            renewed => renewed.map(|_| true),
        }
    }

    /// Creates a queue unless one has its name, and returns whether it is new.
    ///
    /// # Errors
    /// The caller may not create it; no such namespace; too many queues.
    pub async fn declare_queue(
        &self,
        queue: Name<'_>,
        Valid(settings): Valid<QueueSettings>,
        Valid(labels): Valid<Labels>,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        let command = declare(queue_creation(queue, settings), labels);
        let (namespace, name) = queue.parts();
        let declared = self.perform(namespace, &command, deadline, created);
        let is_new = declared.await?.value;
        if is_new && may_name_group(name) {
            tracing::warn!(
                namespace,
                queue = name,
                "a client created a work queue that is named like a consumer group, since there is no such stream; to consume a group by this name, delete the queue"
            );
        }
        self.restore_bindings(queue, deadline).await?;
        Ok(is_new)
    }

    /// Creates an exchange unless one has its name, and returns whether it is new. An exchange that `is_built_in` always exists in the
    /// eyes of the protocol's clients, so any right on it will do. Its name and settings must not come from the client.
    ///
    /// # Errors
    /// The caller may not create it; no such namespace; too many exchanges.
    pub async fn declare_exchange(
        &self,
        exchange: Name<'_>,
        Valid(settings): Valid<ExchangeSettings>,
        Valid(labels): Valid<Labels>,
        is_built_in: bool,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        let (namespace, name) = exchange.parts();
        let creation = CreateExchange {
            namespace: namespace.to_owned(),
            exchange: name.to_owned(),
            settings,
        };
        let command = declare(Creation::Exchange(creation), labels);
        match is_built_in {
            true => self.require(Right::Watch, namespace, name).await?,
            false => self.require_all(&self.rights_for(&command)).await?,
        }
        let declared = self.write_checked(
            namespace,
            self.act_of(&command),
            &command,
            deadline,
            created,
        );
        Ok(declared.await?.value)
    }

    /// Checks the rights for a binding before its queue is created or replaced, so that a refusal changes nothing.
    ///
    /// # Errors
    /// The caller lacks one of them.
    pub async fn require_to_bind(
        &self,
        Namespace(namespace): Namespace<'_>,
        Valid(binding): &Valid<Binding>,
    ) -> Result<(), Problem> {
        let rights = RequiredRights::to_bind(namespace, binding);
        self.require_all(&rights).await
    }

    /// Adds a binding with any rule that RabbitMQ accepts. Writes nothing if it exists.
    ///
    /// # Errors
    /// Those of [`Self::create_binding`].
    pub async fn declare_binding(
        &self,
        Namespace(namespace): Namespace<'_>,
        Valid(binding): Valid<Binding>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let creation = Creation::Binding(CreateBinding {
            namespace: namespace.to_owned(),
            binding,
        });
        match self
            .declare(creation.clone(), Labels::default(), deadline)
            .await
        {
            Err(problem) if problem.reason() == Reason::InvalidField => {
                let command = declare(creation, Labels::from_iter([LENIENT_LABEL]));
                self.perform(namespace, &command, deadline, created)
                    .await
                    .map(drop)
            }
            declared => declared.map(drop),
        }
    }

    async fn require_to_find(&self, namespace: &str, queue: &str) -> Result<(), Problem> {
        match is_server_named(queue) {
            true => {
                self.caller()
                    .require_somewhere(Right::Watch, namespace)
                    .await
            }
            false => self.require(Right::Watch, namespace, queue).await,
        }
    }

    fn seen_at(&self, process: Owner) -> Option<Instant> {
        let (own, now) = (self.log().hub.owner(), Instant::now());
        if (process.node, process.boot) == (own.node, own.boot) {
            return Some(now);
        }
        let (boot, silence) = self.log().peers.silence(process.node)?;
        now.checked_sub(silence).filter(|_| boot == process.boot)
    }
}

/// Whether a binding with these labels may have any rule that RabbitMQ accepts.
pub(super) fn is_lenient(labels: &Labels) -> bool {
    labels.iter().any(|label| label == LENIENT_LABEL)
}

pub(super) fn declare(creation: Creation, labels: Labels) -> Command {
    Command::Declare(Declare { creation, labels })
}

pub(super) fn queue_creation(queue: Name<'_>, settings: QueueSettings) -> Creation {
    let (namespace, queue) = queue.parts();
    Creation::Queue(CreateQueue {
        namespace: namespace.to_owned(),
        queue: queue.to_owned(),
        settings,
    })
}

pub(super) fn created(outcome: &Outcome) -> Option<bool> {
    match *outcome {
        Outcome::Queue { created, .. } | Outcome::Declared { created } => Some(created),
        _ => None,
    }
}
