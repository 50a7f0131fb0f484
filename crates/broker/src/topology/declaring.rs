//! Declarations: they create a resource, or find that it exists as wanted.
//!
//! Programs declare what they use at each start. Declaring an existing resource needs only `watch`, and leaves no audit entry. If the
//! caller may not create the resource, no command is written, since that would recreate a resource that was just deleted.

use ticketrail_core::command::{CreateLabelled, Creation, UpdateLabels};
use ticketrail_core::{Command, Labelled, Labels, Outcome, Rejection, Right, State};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::broker::tuning::Fit;
use crate::input::namespace::namespace_or_default;
use crate::log::visibility::{Visibility, name_of};

/// A resource being declared, with the name and labels used to look for an existing one.
struct Declaration {
    creation: Creation,
    namespace: String,
    subject: Labelled,
    labels: Labels,
}

/// A declared resource that already exists with matching settings.
struct Existing {
    /// The outcome that the create command would return for this resource.
    outcome: Outcome,
    has_labels: bool,
    /// A command must be written all the same: to reset a queue's idle timer, or because the response for a namespace always includes
    /// a commit position.
    is_written_again: bool,
}

impl AuthorizedBroker {
    /// Creates a namespace, queue, exchange or binding unless it exists, and sets `labels` in the same command. Returns whether it was
    /// created; always `false` for a namespace, whose outcome does not say.
    ///
    /// # Errors
    /// Those of creating the resource without labels; the new and existing labels exceed the size limit of the resource or the cluster.
    pub(super) async fn declare(
        &self,
        creation: Creation,
        labels: Labels,
        deadline: Instant,
    ) -> Result<Committed<bool>, Problem> {
        let Committed { position, value } = self.declared(creation, labels, deadline).await?;
        let value = matches!(
            value,
            Outcome::Queue { created: true, .. } | Outcome::Declared { created: true }
        );
        Ok(Committed { position, value })
    }

    /// Like `declare`, but returns the whole outcome.
    pub(super) async fn declared(
        &self,
        creation: Creation,
        labels: Labels,
        deadline: Instant,
    ) -> Result<Committed<Outcome>, Problem> {
        let declare =
            || self.look_and_declare(Declaration::of(creation.clone(), labels.clone()), deadline);
        match declare().await {
            // Retry once: this node may not have known the queue yet, or an operator changed it between the lookup and the command.
            Err(problem) if problem.reason() == Reason::AlreadyExists => declare().await,
            answer => answer,
        }
    }

    async fn look_and_declare(
        &self,
        mut wanted: Declaration,
        deadline: Instant,
    ) -> Result<Committed<Outcome>, Problem> {
        let existing = self.look_for(&mut wanted, deadline).await?;
        let (namespace, command) = (wanted.namespace.as_str(), wanted.command());
        let rights = self.rights_for(&command);
        let act = match existing {
            None => {
                let required = self.require_all(&rights).await;
                required.map_err(|problem| {
                    self.refusal_to_declare(problem, namespace, &wanted.subject)
                })?;
                self.act_of(&command)
            }
            Some(existing) if existing.has_labels => {
                self.require_watch(namespace, &wanted.subject).await?;
                if !(existing.is_written_again && self.has(&rights)) {
                    let (position, value) = (None, existing.outcome);
                    return Ok(Committed { position, value });
                }
                None
            }
            Some(existing) => {
                let labelling = wanted.labelling();
                if !self.has(&rights) {
                    let take = |_: &Outcome| Some(existing.outcome);
                    return self.perform(namespace, &labelling, deadline, take).await;
                }
                self.require_all(&self.rights_for(&labelling)).await?;
                self.act_of(&labelling)
            }
        };
        let take = |outcome: &Outcome| Some(outcome.clone());
        self.write_checked(namespace, act, &command, deadline, take)
            .await
    }

    /// The permission error for a declaration. If the caller may not watch the subject, the error names both the right to create it
    /// and `watch`, so as not to reveal whether the subject exists.
    fn refusal_to_declare(&self, problem: Problem, namespace: &str, subject: &Labelled) -> Problem {
        let visibility = self.visibility();
        let sees = match subject {
            Labelled::Namespace => self.caller().may_somewhere(Right::Watch, namespace),
            Labelled::Queue(name) | Labelled::Exchange(name) => visibility.sees(namespace, name),
            Labelled::Binding(binding) => visibility.sees_binding(namespace, binding),
        };
        match sees {
            true => problem,
            false => problem.or_watch_if_it_exists(),
        }
    }

    /// Requires the `watch` right on a resource; for a binding, on both its source and its destination.
    pub(super) async fn require_watch(
        &self,
        namespace: &str,
        subject: &Labelled,
    ) -> Result<(), Problem> {
        let right = Right::Watch;
        match subject {
            Labelled::Namespace => self.caller().require_somewhere(right, namespace).await,
            Labelled::Queue(name) | Labelled::Exchange(name) => {
                self.require(right, namespace, name).await
            }
            Labelled::Binding(binding) => {
                self.require(right, namespace, name_of(&binding.to)).await?;
                self.require(right, namespace, &binding.exchange).await
            }
        }
    }

    /// Looks for the declared resource with a linearizable read. Skips that read if the resource is not in the local state,
    /// no labels are declared, and the caller may create it.
    async fn look_for(
        &self,
        wanted: &mut Declaration,
        deadline: Instant,
    ) -> Result<Option<Existing>, Problem> {
        let visibility = self.visibility();
        let seems_new = self
            .replica()
            .with_state(|state| wanted.find(state, &visibility).is_none());
        if seems_new && wanted.labels.is_empty() && self.has(&self.rights_for(&wanted.command())) {
            return Ok(None);
        }
        let look = |state: &State, visibility: &Visibility| {
            let existing = wanted.find(state, visibility)?;
            let fit = match &wanted.creation {
                Creation::Queue(c) => {
                    Some(Fit::of(&c.settings, &state.queue(&c.namespace, &c.queue)?))
                }
                _ => None,
            };
            Some((existing, fit))
        };
        let Some((existing, fit)) = self.read_seen(deadline, look).await? else {
            return Ok(None);
        };
        if let (Creation::Queue(c), Some(fit)) = (&mut wanted.creation, fit) {
            self.require(Right::Watch, &c.namespace, &c.queue).await?;
            let fit = fit.map_err(|differs| {
                self.problem_in(&c.namespace, &Rejection::QueueExists { differs })
            })?;
            self.note_fit(&fit, deadline).await?;
            c.settings = fit.settings;
        }
        Ok(Some(existing))
    }
}

impl Declaration {
    fn of(mut creation: Creation, labels: Labels) -> Self {
        let (namespace, subject) = match &mut creation {
            Creation::Namespace(c) => (&mut c.namespace, Labelled::Namespace),
            Creation::Queue(c) => (&mut c.namespace, Labelled::Queue(c.queue.clone())),
            Creation::Exchange(c) => (&mut c.namespace, Labelled::Exchange(c.exchange.clone())),
            Creation::Binding(c) => (&mut c.namespace, Labelled::Binding(c.binding.clone())),
        };
        // An empty namespace means the default one, except when the namespace itself is being created.
        if subject != Labelled::Namespace {
            *namespace = namespace_or_default(namespace).to_owned();
        }
        Self {
            namespace: namespace.clone(),
            creation,
            subject,
            labels,
        }
    }

    fn command(&self) -> Command {
        let (creation, labels) = (self.creation.clone(), self.labels.clone());
        match labels.is_empty() {
            true => Command::from(creation),
            false => Command::CreateLabelled(CreateLabelled { creation, labels }),
        }
    }

    /// The command that sets the declared labels on an existing resource.
    fn labelling(&self) -> Command {
        Command::UpdateLabels(UpdateLabels {
            namespace: self.namespace.clone(),
            subject: self.subject.clone(),
            set: self.labels.clone(),
            remove: Vec::new(),
        })
    }

    /// Finds the declared resource; a queue matches whatever its settings are. A resource that is hidden from the caller counts as missing.
    fn find(&self, state: &State, visibility: &Visibility) -> Option<Existing> {
        let namespace = self.namespace.as_str();
        let was_there = Outcome::Declared { created: false };
        let mut is_written_again = self.subject == Labelled::Namespace;
        let outcome = match &self.creation {
            Creation::Namespace(_) => {
                let is_there =
                    visibility.sees_namespace(namespace) && state.has_namespace(namespace);
                is_there.then_some(Outcome::Done)?
            }
            Creation::Queue(c) => {
                let existing = state.queue(namespace, &c.queue)?;
                is_written_again = existing.settings.idle_expiry_ms.is_some();
                visibility
                    .sees(namespace, &c.queue)
                    .then_some(Outcome::Queue {
                        id: existing.id,
                        revision: existing.revision,
                        created: false,
                    })?
            }
            Creation::Exchange(c) => {
                let existing = state.exchange(namespace, &c.exchange)?;
                let is_same = existing.settings().differences(&c.settings).is_empty();
                (is_same && visibility.sees(namespace, &c.exchange)).then_some(was_there)?
            }
            Creation::Binding(c) => {
                let is_there = state.has_binding(namespace, &c.binding);
                (is_there && visibility.sees_binding(namespace, &c.binding)).then_some(was_there)?
            }
        };
        let has_labels = self.labels.is_empty() || {
            let labels = state.labels_by_name(namespace, &self.subject);
            labels.is_ok_and(|labels| labels.changed(&self.labels, &[]) == labels)
        };
        Some(Existing {
            outcome,
            has_labels,
            is_written_again,
        })
    }
}
