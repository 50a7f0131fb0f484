//! A queue, a topic or a subscription, with a login for it. Any work queue can be used as a queue.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_azure::{DEAD_LETTERS, Description, KIND_LABEL, Kind, Labels, SUBSCRIPTIONS, label};
use ticketrail_broker::{AuthorizedBroker, CallKind, Name, Resource};
use ticketrail_core::Right;
use ticketrail_core::version::KEY_OWNERS;
use ticketrail_destinations::{Port, patiently};
use ticketrail_gateway::Admitted;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::error::{DISABLED, NO_ENTITY, NOT_ALLOWED, Result};
use crate::limits::CALL_MAX;
use crate::login::Login;

/// The path of an entity, and how the client may use it.
#[derive(Clone)]
pub(crate) struct Access {
    pub(crate) port: Port,
    pub(crate) login: Arc<Login>,
    pub(crate) path: Arc<str>,
}

/// What an entity's attributes mean for its messages.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entity {
    pub(crate) is_topic: bool,
    /// `None` for a queue that another protocol has created: its ordering keys can be used as sessions, but need not be.
    pub(crate) requires_session: Option<bool>,
    pub(crate) detects_duplicates: bool,
    pub(crate) lock: Duration,
    pub(crate) time_to_live: Option<Duration>,
}

pub(crate) fn deadline() -> Instant {
    Instant::now() + CALL_MAX
}

impl Access {
    /// Waits while the node's output is full. Clients that do not read are closed meanwhile.
    pub(crate) async fn wait_for_output(&self) {
        let output = &self.port.gateway.admission().memory.output;
        Arc::clone(output).has_room().await;
    }

    pub(crate) fn namespace(&self) -> &str {
        &self.port.namespace
    }

    /// Logs in, since a client with only a certificate has no caller before its first link.
    pub(crate) async fn in_home(self) -> Result<Self> {
        let admitted = self.admit("connect", CallKind::Read).await?;
        let port = self.port.for_caller(admitted.broker.caller());
        Ok(Self { port, ..self })
    }

    pub(crate) fn name(&self) -> Result<Name<'_>> {
        Ok(Name::new(self.namespace(), &self.path, "entity")?)
    }

    pub(crate) async fn admit(&self, method: &str, kind: CallKind) -> Result<Admitted> {
        let admitted = self
            .port
            .admit(self.login.credentials(), method, kind)
            .await?;
        match admitted.broker.is_upgraded_to(KEY_OWNERS) {
            true => Ok(admitted),
            false => Err(Problem::being_upgraded("a client of Service Bus").into()),
        }
    }

    /// Looks the entity up, for a client that needs `right`: to publish, or else to receive or peek.
    pub(crate) async fn entity(&self, broker: &AuthorizedBroker, right: Right) -> Result<Entity> {
        let (name, path) = (self.name()?, &*self.path);
        broker
            .caller()
            .require(right, Resource::name(self.namespace(), path))
            .await?;
        if path.ends_with(ticketrail_core::VALUES_SUFFIX) {
            return Err(NOT_ALLOWED.because(format!(
                "`{path}` is no entity; ask a session for its state"
            )));
        }
        let is_sending = right == Right::Publish;
        if is_sending && (path.contains(SUBSCRIPTIONS) || path.ends_with(DEAD_LETTERS)) {
            return Err(NOT_ALLOWED.because(format!(
                "nothing can be sent to `{path}`; send to a queue or a topic"
            )));
        }
        let known = broker
            .known_exchange(name)
            .ok()
            .filter(|_| is_sending && !broker.knows_queue(name));
        let (entity, labels) = match known {
            Some(topic) => of_topic(topic.labels),
            None => self.look_up(broker, is_sending).await?,
        };
        let is = |attribute| labels.get(&label(attribute)).map(String::as_str);
        if matches!(
            (is("Status"), is_sending),
            (Some("Disabled"), _) | (Some("SendDisabled"), true) | (Some("ReceiveDisabled"), false)
        ) {
            return Err(DISABLED.because(format!(
                "the entity `{path}` is disabled; set its status to `Active`"
            )));
        }
        Ok(Entity {
            requires_session: entity
                .requires_session
                .or(labels.contains_key(KIND_LABEL).then_some(true)),
            detects_duplicates: is("RequiresDuplicateDetection") == Some("true"),
            ..entity
        })
    }

    async fn look_up(
        &self,
        broker: &AuthorizedBroker,
        may_be_topic: bool,
    ) -> Result<(Entity, Labels)> {
        let name = self.name()?;
        if let Some(queue) =
            patiently(|until| broker.queue_outline(name.into(), false, until)).await?
        {
            let entity = Entity {
                requires_session: queue.settings.ignore_keys.then_some(false),
                lock: Duration::from_millis(queue.settings.lease_ms),
                time_to_live: queue.settings.message_ttl_ms.map(Duration::from_millis),
                ..Entity::default()
            };
            let labels = queue
                .labels
                .iter()
                .map(|(key, text)| (key.to_owned(), text.to_owned()));
            return Ok((entity, labels.collect()));
        }
        let path = &self.path;
        match broker.known_exchange(name) {
            Ok(topic) if may_be_topic => Ok(of_topic(topic.labels)),
            Ok(_) => Err(NOT_ALLOWED.because(format!("`{path}` is a topic; receive from one of its subscriptions"))),
            Err(problem) if problem.reason() != Reason::ExchangeNotFound => Err(problem.into()),
            Err(_) => Err(NO_ENTITY.because(format!(
                "the messaging entity `{path}` could not be found; create it with the administration API, or `ticketrail topology apply`"
            ))),
        }
    }
}

fn of_topic(labels: Labels) -> (Entity, Labels) {
    let attribute = "DefaultMessageTimeToLive";
    let described = labels
        .contains_key(&label(attribute))
        .then(|| Description::of(Kind::Topic, "", None, &labels));
    let entity = Entity {
        is_topic: true,
        requires_session: Some(false),
        time_to_live: described.and_then(|it| it.span(attribute)),
        ..Entity::default()
    };
    (entity, labels)
}
