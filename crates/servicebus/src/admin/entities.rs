//! Queues, topics and subscriptions. They are created and changed as a topology is, so all rights are checked before anything changes.

use ticketrail_amqp1::milliseconds;
use ticketrail_azure::{
    DEAD_LETTERS, Description, KIND_LABEL, Kind, Labels, Rule, SUBSCRIPTIONS, check_name,
};
use ticketrail_broker::limits::PAGE_MAX;
use ticketrail_broker::{ApplyOptions, Name, PageSize, Valid};
use ticketrail_core::{QueueKind, QueueSettings};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;

use super::{Request, xml};
use crate::error::{EXISTS, INVALID, NO_ENTITY, Result};

/// An entity as it is stored.
pub(super) struct Found {
    pub(super) path: String,
    pub(super) description: Description,
    labels: Labels,
    /// `None` for a topic.
    queue: Option<v1::Queue>,
    created_at: Option<i64>,
}

impl Found {
    /// The last part of a subscription's path.
    pub(super) fn name(&self) -> &str {
        self.path
            .rsplit_once(SUBSCRIPTIONS)
            .map_or(&self.path, |(_, name)| name)
    }
}

pub(super) fn not_found(path: &str) -> crate::error::Failure {
    NO_ENTITY.because(format!("the messaging entity `{path}` could not be found"))
}

fn unless_missing<T>(result: std::result::Result<T, Problem>) -> Result<Option<T>> {
    match result {
        Err(problem)
            if matches!(
                problem.reason(),
                Reason::QueueNotFound | Reason::ExchangeNotFound
            ) =>
        {
            Ok(None)
        }
        result => Ok(Some(result?)),
    }
}

impl Request<'_> {
    pub(super) fn name<'a>(&'a self, path: &'a str) -> Result<Name<'a>> {
        Ok(Name::new(self.namespace_name, path, "name")?)
    }

    pub(super) async fn find(&self, path: &str) -> Result<Option<Found>> {
        let name = self.name(path)?;
        if let Some(mut queue) = unless_missing(self.broker.queue(name, self.deadline).await)? {
            let kind = if path.contains(SUBSCRIPTIONS) {
                Kind::Subscription
            } else {
                Kind::Queue
            };
            let labels = std::mem::take(&mut queue.labels);
            return Ok(Some(Found {
                path: path.to_owned(),
                description: Description::of(kind, path, queue.settings.as_ref(), &labels),
                labels,
                created_at: queue.created_at.map(milliseconds),
                queue: Some(queue),
            }));
        }
        let exchange = unless_missing(self.broker.exchange(name, self.deadline).await)?;
        Ok(exchange.map(|exchange| Found {
            path: path.to_owned(),
            description: Description::of(Kind::Topic, path, None, &exchange.labels),
            labels: exchange.labels,
            queue: None,
            created_at: exchange.created_at.map(milliseconds),
        }))
    }

    pub(super) async fn find_as(&self, path: &str, kind: Kind) -> Result<Found> {
        let found = self
            .find(path)
            .await?
            .filter(|it| it.description.kind == kind);
        found.ok_or_else(|| not_found(path))
    }

    pub(super) async fn entry(&self, found: &Found) -> Result<String> {
        let (path, kind) = (&found.path, found.description.kind);
        let (mut stats, mut dead, mut subscriptions) = Default::default();
        if kind == Kind::Topic {
            subscriptions = self.subscriptions(path).await?.len();
        } else {
            stats = self
                .broker
                .queue_stats(self.name(path)?.into(), self.deadline)
                .await?;
            let name = format!("{path}{DEAD_LETTERS}");
            // The user may have no right on it.
            let letters = self
                .broker
                .queue_stats(self.name(&name)?.into(), self.deadline)
                .await;
            dead = letters.map_or(0, |it| it.ready + it.in_flight + it.delayed + it.parked);
        }
        let (active, dead): (u64, u64) = (stats.ready + stats.in_flight, dead + stats.parked);
        let counts = [
            ("Active", active),
            ("DeadLetter", dead),
            ("Scheduled", stats.delayed),
            ("Transfer", 0),
            ("TransferDeadLetter", 0),
        ];
        let counts = String::from_iter(counts.map(|(name, count)| {
            xml::element(&format!("d2p1:{name}MessageCount"), &count.to_string())
        }));
        let element = |name| match (name, found.description.get(name)) {
            (_, Some("")) => String::new(),
            ("ForwardTo" | "ForwardDeadLetteredMessagesTo", Some(to)) => {
                xml::element(name, &format!("sb://{}/{to}", self.host))
            }
            (_, Some(text)) => xml::element(name, text),
            ("CountDetails", _) => format!(
                "<{name} xmlns:d2p1=\"http://schemas.microsoft.com/netservices/2011/06/servicebus\">{counts}</{name}>"
            ),
            ("AuthorizationRules", _) => xml::element(name, ""),
            ("EntityAvailabilityStatus", _) => xml::element(name, "Available"),
            ("SizeInBytes", _) => xml::element(name, &stats.bytes.to_string()),
            ("MessageCount", _) => xml::element(name, &(active + dead + stats.delayed).to_string()),
            ("SubscriptionCount", _) => xml::element(name, &subscriptions.to_string()),
            _ => xml::element(name, &xml::time(found.created_at)),
        };
        let word = kind.word();
        let tag = format!("{}{}Description", word[..1].to_uppercase(), &word[1..]);
        Ok(xml::entry(
            &self.base,
            path,
            found.name(),
            &tag,
            &String::from_iter(kind.elements().map(element)),
        ))
    }

    /// The paths of up to `most` queues or topics, in order.
    pub(super) async fn paths(&self, kind: Kind, most: usize) -> Result<Vec<String>> {
        let (mut paths, mut after) = (Vec::new(), None);
        while paths.len() < most {
            let (page, next) = match kind {
                Kind::Topic => {
                    let size = PageSize::new(None, PAGE_MAX)?;
                    let page = self
                        .broker
                        .exchanges(self.namespace, after.as_deref(), size, self.deadline)
                        .await?;
                    let topics = page
                        .items
                        .into_iter()
                        .filter(|it| it.labels.contains_key(KIND_LABEL));
                    (Vec::from_iter(topics.map(|it| it.name)), page.next_after)
                }
                _ => {
                    let names = self.work_queues("", after, PAGE_MAX as usize).await?;
                    let next = names
                        .last()
                        .filter(|_| names.len() == PAGE_MAX as usize)
                        .cloned();
                    let is_queue = |it: &String| {
                        check_name(it, true).is_ok()
                            && *it == it.to_lowercase()
                            && !ticketrail_broker::is_server_named(it)
                    };
                    (names.into_iter().filter(is_queue).collect(), next)
                }
            };
            paths.extend(page);
            after = next;
            if after.is_none() {
                break;
            }
        }
        paths.truncate(most);
        Ok(paths)
    }

    pub(super) async fn subscriptions(&self, topic: &str) -> Result<Vec<String>> {
        let mut names = self
            .work_queues(&format!("{topic}{SUBSCRIPTIONS}"), None, usize::MAX / 2)
            .await?;
        names.retain(|name| !name.contains("/$"));
        Ok(names)
    }

    async fn work_queues(
        &self,
        prefix: &str,
        after: Option<String>,
        most: usize,
    ) -> Result<Vec<String>> {
        let fit = |settings: &QueueSettings| settings.kind == QueueKind::Work;
        Ok(self
            .broker
            .queue_names(self.namespace, prefix, after, most, fit, self.deadline)
            .await?)
    }

    /// Creates an entity, or changes one that exists.
    pub(super) async fn put(
        &self,
        path: &str,
        wanted: Description,
        first_rule: Option<Rule>,
        is_update: bool,
    ) -> Result<Found> {
        wanted.check_message_size(self.body_bytes_max)?;
        let (kind, of_topic) = (wanted.kind, path.rsplit_once(SUBSCRIPTIONS));
        let topic = match (kind, of_topic) {
            (Kind::Subscription, Some((topic, _))) => Some(self.find_as(topic, Kind::Topic).await?),
            (Kind::Subscription, None) => {
                return Err(
                    INVALID.because("the path of a subscription is `topic/subscriptions/name`")
                );
            }
            _ => None,
        };
        // A subscription is marked last, so one whose creation was cut off before its first rule can be created again.
        let is_unfinished =
            |it: &Found| kind == Kind::Subscription && !it.labels.contains_key(KIND_LABEL);
        let there = self.find(path).await?;
        match (&there, is_update) {
            (Some(there), true) if there.description.kind == kind => {
                wanted.check_change_from(&there.description)?
            }
            (_, true) => return Err(not_found(path)),
            (Some(there), false) if !is_unfinished(there) => {
                return Err(EXISTS.because(format!("the messaging entity `{path}` already exists")));
            }
            (_, false) => check_name(
                of_topic.filter(|_| topic.is_some()).map_or(path, |it| it.1),
                topic.is_none(),
            )?,
        }
        let mut topology = v1::Topology::default();
        if kind == Kind::Topic {
            topology.exchanges.push(
                wanted.exchange(
                    path,
                    there
                        .as_ref()
                        .map(|it| it.labels.clone())
                        .unwrap_or_default(),
                ),
            );
            for path in self.subscriptions(path).await?.iter().filter(|_| is_update) {
                let one = self.find_as(path, Kind::Subscription).await?;
                topology.queues.extend(
                    self.queues(path, &one.description, Some(&one), Some(&wanted))
                        .await?,
                );
            }
        } else {
            topology.queues = self
                .queues(
                    path,
                    &wanted,
                    there.as_ref(),
                    topic.as_ref().map(|it| &it.description),
                )
                .await?;
        }
        match (
            &there.filter(|_| is_update && topic.is_some()),
            topic.is_some(),
        ) {
            (Some(before), _) => self.forward(before, &wanted, topology).await?,
            (None, true) => {
                topology.bindings.push(
                    self.binding(path, &wanted, &first_rule.unwrap_or_default())
                        .await?,
                );
                let mut unmarked = topology.clone();
                unmarked
                    .queues
                    .iter_mut()
                    .for_each(|it| drop(it.labels.remove(KIND_LABEL)));
                self.apply(unmarked).await?;
                self.apply(topology).await?;
            }
            (None, false) => self.apply(topology).await?,
        }
        self.find_as(path, kind).await
    }

    async fn queues(
        &self,
        path: &str,
        wanted: &Description,
        there: Option<&Found>,
        topic: Option<&Description>,
    ) -> Result<Vec<v1::DeclaredQueue>> {
        let is_topic = match wanted.forward_dead_letters_to() {
            Some(target) => self.is_topic(target).await?,
            None => false,
        };
        let own = |queue: &v1::Queue| {
            queue
                .policy
                .as_ref()
                .and_then(|it| it.own_settings.clone())
                .or(queue.settings.clone())
        };
        let there = there.and_then(|it| Some((own(it.queue.as_ref()?)?, it.labels.clone())));
        Ok(wanted.queues(path, there, topic, |_| is_topic))
    }

    /// Fails if the target of a forwarding does not exist.
    pub(super) async fn is_topic(&self, target: &str) -> Result<bool> {
        let missing = || {
            INVALID.because(format!(
                "the entity `{target}` to forward to does not exist; create it first"
            ))
        };
        Ok(self
            .find(target)
            .await?
            .ok_or_else(missing)?
            .queue
            .is_none())
    }

    pub(super) async fn apply(&self, topology: v1::Topology) -> Result<()> {
        let (declared, options) = (Valid::topology(Some(topology))?, ApplyOptions::default());
        Ok(self
            .broker
            .apply_topology(self.namespace, &declared, options, self.deadline)
            .await
            .map(drop)?)
    }

    /// The entity itself goes last, so that a deletion which was cut off can be repeated.
    pub(super) async fn delete(&self, found: &Found) -> Result<()> {
        let (broker, path) = (&self.broker, &found.path);
        broker
            .caller()
            .require(
                ticketrail_core::Right::Configure,
                ticketrail_broker::Resource::name(self.namespace_name, path),
            )
            .await?;
        let queues = match found.description.kind {
            Kind::Topic => self.subscriptions(path).await?,
            Kind::Subscription if found.description.forward_to().is_some() => {
                self.delete_rules(found).await?;
                vec![path.clone()]
            }
            _ => vec![path.clone()],
        };
        for queue in queues {
            for part in [ticketrail_core::VALUES_SUFFIX, DEAD_LETTERS, ""] {
                let name = format!("{queue}{part}");
                if self.name(&name).is_ok_and(|it| broker.knows_queue(it)) {
                    unless_missing(
                        broker
                            .delete_queue(self.name(&name)?.into(), false, self.deadline)
                            .await,
                    )?;
                }
            }
        }
        if found.queue.is_none() {
            unless_missing(
                broker
                    .delete_exchange_with(self.name(path)?, true, true, self.deadline)
                    .await,
            )?;
        }
        Ok(())
    }
}
