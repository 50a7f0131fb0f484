//! Calls for a protocol that keeps the attributes of a queue in its settings and labels, and needs them in every request.

use ticketrail_core::command::{RetimeMessages, UpdateLabels};
use ticketrail_core::limits::{PLACES_PER_COMMAND_MAX, ROWS_PER_HOLD};
use ticketrail_core::row::LabelsOf;
use ticketrail_core::{
    Command, Labelled, Labels, MessageId, Offset, QueueSettings, Right, State, WallTime,
};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::required_rights::RequiredRights;
use crate::broker::state::done;
use crate::input::labels::check_removed_labels;
use crate::input::names::{Name, Namespace, QueueRef};
use crate::input::queue_settings::Update;
use crate::input::valid::Valid;

/// A queue without its counts. Reading it copies no label.
#[derive(Clone, Debug)]
pub struct QueueOutline {
    /// The settings in effect.
    pub settings: QueueSettings,
    /// The settings that it would have without its policy, if it follows one.
    pub own_settings: Option<QueueSettings>,
    /// Its labels.
    pub labels: Labels,
    /// When it was created, if that was recorded.
    pub created_at: Option<WallTime>,
}

impl AuthorizedBroker {
    /// The cluster that gave out a message id: this one, or one whose backup it was restored from.
    #[must_use]
    pub fn cluster_of_message(&self, id: u64) -> u128 {
        let origin = |state: &State| state.cluster_of_message(MessageId(id));
        let origin = self.replica().with_state(origin);
        origin.unwrap_or_else(|| self.broker().cluster().cluster_id)
    }

    /// Whether the caller's connection may carry a secret: it has TLS, or stays on this machine.
    #[must_use]
    pub fn has_private_connection(&self) -> bool {
        self.caller().is_private()
    }

    /// Reads a queue or a group from this node's local state. The read is linearizable only if it seems to be missing, or if the answer
    /// `must_be_fresh`.
    ///
    /// # Errors
    /// The caller may not watch it; no leader in time.
    pub async fn queue_outline(
        &self,
        queue: QueueRef<'_>,
        must_be_fresh: bool,
        deadline: Instant,
    ) -> Result<Option<QueueOutline>, Problem> {
        let (namespace, name) = (queue.namespace(), &*queue.joined());
        self.require(Right::Watch, namespace, name).await?;
        let look = |state: &State| {
            let view = state.queue(namespace, name)?;
            Some(QueueOutline {
                settings: view.settings.clone(),
                own_settings: view.policy.map(|_| view.own_settings.clone()),
                labels: state.labels(&LabelsOf::Queue(view.id)),
                created_at: view.created_at,
            })
        };
        if !must_be_fresh && let Some(known) = self.replica().with_state(look) {
            return Ok(Some(known));
        }
        self.broker().read(deadline, look).await
    }

    /// The name of a queue's policy, if it follows one, and the settings that would be in effect if `own` were its own.
    ///
    /// # Errors
    /// The caller may not watch it.
    pub async fn settings_under_policy(
        &self,
        queue: Name<'_>,
        own: &QueueSettings,
    ) -> Result<Option<(String, QueueSettings)>, Problem> {
        let (namespace, name) = queue.parts();
        self.require(Right::Watch, namespace, name).await?;
        let look = |state: &State| {
            let id = state.queue(namespace, name)?.id;
            let (policy, settings) = state.settings_under_policy(id, own)?;
            Some((policy.name.clone(), settings))
        };
        Ok(self.replica().with_state(look))
    }

    /// The first `count` names after `after` that begin with `prefix`, of the shared work queues whose settings `fit`. A prefix that
    /// reaches the group's part of [a queue name](crate::group_queue_name) also finds groups.
    ///
    /// # Errors
    /// The caller has no right there; no such namespace; no leader in time.
    pub async fn queue_names(
        &self,
        Namespace(namespace): Namespace<'_>,
        prefix: &str,
        after: Option<String>,
        count: usize,
        fit: impl Fn(&QueueSettings) -> bool,
        deadline: Instant,
    ) -> Result<Vec<String>, Problem> {
        self.read_namespace(namespace, deadline, |_, _| ()).await?;
        let (visibility, mut names) = (self.visibility(), Vec::new());
        let mut after = after.max(just_before(prefix));
        let groups = self.group_queue_names(namespace, prefix, after.as_deref(), count, &fit);
        loop {
            // Few queues may fit, so the state is unlocked between parts of the search.
            let go_on_after = self.replica().with_state(|state| {
                let queues = visibility.queues(state, namespace, after.as_deref());
                for (place, view) in queues.enumerate() {
                    let has_prefix = view.name.starts_with(prefix);
                    if names.len() == count || !has_prefix && view.name > prefix {
                        break;
                    }
                    if has_prefix && view.stream.is_none() && !view.exclusive && fit(view.settings)
                    {
                        names.push(view.name.to_owned());
                    }
                    if place == ROWS_PER_HOLD {
                        return Some(view.name.to_owned());
                    }
                }
                None
            });
            if go_on_after.is_none() {
                names.extend(groups);
                names.sort();
                names.truncate(count);
                return Ok(names);
            }
            after = go_on_after;
            tokio::task::yield_now().await;
        }
    }

    /// Changes a queue's settings, and then its labels. The right to configure the queue is enough for both.
    ///
    /// # Errors
    /// Those of [`Self::change_queue`] and [`Self::update_labels`]. The settings may have changed; repeat the call to change the labels.
    pub async fn configure_queue(
        &self,
        queue: Name<'_>,
        update: Option<&Update>,
        Valid(set): Valid<Labels>,
        remove: Vec<String>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (namespace, name) = queue.parts();
        check_removed_labels(&remove, &set)?;
        self.require_all(&RequiredRights::to_manage(namespace, name))
            .await?;
        if let Some(update) = update {
            // Refuse labels that do not fit before anything changes.
            if let Some(there) = self.queue_outline(queue.into(), true, deadline).await?
                && let Some(must) = there.labels.changed(&set, &remove).wrong()
            {
                return Err(Problem::field_must("labels", must));
            }
            let change = |now: &QueueSettings| Valid::changes(update, queue.into(), now);
            self.change_queue(queue.into(), change, None, deadline)
                .await?;
        }
        let command = Command::UpdateLabels(UpdateLabels {
            namespace: namespace.to_owned(),
            subject: Labelled::Queue(name.to_owned()),
            set,
            remove,
        });
        self.write_checked(namespace, self.act_of(&command), &command, deadline, done)
            .await
            .map(drop)
    }

    /// Applies a queue's `message_ttl` to the messages that it has, the oldest first. They expire later if it was `raised_from_ms`, and
    /// otherwise sooner.
    ///
    /// # Errors
    /// The caller may not configure the queue; no such work queue; no leader in time. Some messages may have changed; repeat the call.
    pub async fn retime_messages(
        &self,
        queue: Name<'_>,
        raised_from_ms: Option<u64>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (namespace, name) = queue.parts();
        self.require_all(&RequiredRights::to_manage(namespace, name))
            .await?;
        let look = |state: &State| {
            state
                .queue(namespace, name)
                .map(|it| (it.id, it.next_offset))
        };
        let found = self.broker().read(deadline, look).await?;
        let (id, end) = found.ok_or_else(|| self.not_found(namespace, name))?;
        let mut from = Offset(0);
        loop {
            let next = |state: &State| state.peek(id, None, from, 1).pop();
            let next = self.replica().with_state(next).map(|found| found.offset);
            let Some(first) = next.filter(|first| *first < end) else {
                return Ok(());
            };
            let count = (end.0 - first.0).min(PLACES_PER_COMMAND_MAX as u64);
            let command = Command::RetimeMessages(RetimeMessages {
                namespace: namespace.to_owned(),
                queue: name.to_owned(),
                first,
                count: count as u32,
                raised_from_ms,
            });
            self.write_checked(namespace, None, &command, deadline, done)
                .await?;
            from = first.plus(count);
        }
    }
}

/// A text that sorts closely before all names with this prefix.
fn just_before(prefix: &str) -> Option<String> {
    let mut text = prefix.to_owned();
    let last = text.pop()?;
    if let Some(lower) = u32::from(last).checked_sub(1).and_then(char::from_u32) {
        text.extend([lower, char::MAX]);
    }
    Some(text)
}
