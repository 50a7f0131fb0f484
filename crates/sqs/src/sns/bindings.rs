//! Stores a subscription as one binding, with its filter and with its attributes as labels.
//!
//! One command replaces that binding, unless its [`Version`] has changed since it was read. In the [`spread`] form a subscription has
//! several bindings, of which the *main* one has the labels.
//!
//! While the queue is deleted, the bindings lead to the broker's placeholder for it.

use std::collections::{BTreeMap, BTreeSet};

use futures::stream::{self, StreamExt, TryStreamExt};
use ticketrail_broker::limits::PAGE_MAX;
use ticketrail_broker::{Name, Namespace, PageSize, Valid};
use ticketrail_core::version::FILTERS;
use ticketrail_core::view::{BindingCursor, BindingFilter};
use ticketrail_core::{Binding, Destination, ExchangeId, Labels, PLACEHOLDER_PREFIX};
use ticketrail_proto::error::Reason;
use ticketrail_proto::{public, v1};
use xxhash_rust::xxh3::xxh3_64;

use super::errors::unless_missing;
use super::subscription::{self, FILTER_SCOPE, Subscription};
use super::{spread, topic};
use crate::context::Context;
use crate::error::Result;
use crate::limits::{BINDINGS_CHANGED_TOGETHER, BINDINGS_READ_TOGETHER};

pub(super) const START: BindingCursor = (ExchangeId(0), 0);

const KEY_PREFIX: &str = "sns.";

type Listed = (BindingCursor, Binding, Labels);

/// It is in each binding's routing key, which a headers exchange ignores. The hash orders concurrent changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    number: u32,
    hash: u32,
}

impl Version {
    /// `None` for a binding that belongs to no subscription.
    fn of(binding: &Binding) -> Option<Self> {
        let (number, hash) = binding.rule.key.strip_prefix(KEY_PREFIX)?.split_once('.')?;
        Some(Self {
            number: number.parse().ok()?,
            hash: u32::from_str_radix(hash, 16).ok()?,
        })
    }

    fn routing_key(self) -> String {
        format!("{KEY_PREFIX}{}.{:08x}", self.number, self.hash)
    }
}

/// The bindings that SNS has made from one topic to one queue.
#[derive(Default)]
pub(super) struct Bound {
    /// Each with whether it is a main one.
    all: Vec<(Version, bool, Binding)>,
    newest: Option<(Version, Subscription)>,
}

impl Bound {
    pub(super) async fn read(context: &Context<'_>, topic: &str, queue: &str) -> Result<Self> {
        let found = read_all(context, topic).await?.remove(queue);
        Ok(found.unwrap_or_default())
    }

    /// Finds the bindings by the id in their subscription's ARN.
    pub(super) async fn with_id(context: &Context<'_>, topic: &str, id: &str) -> Result<Self> {
        let mut all = read_all(context, topic).await?.into_iter();
        let found = all.find(|(queue, _)| subscription::id(topic, queue) == id);
        Ok(found.map(|(_, bound)| bound).unwrap_or_default())
    }

    pub(super) fn subscription(&self) -> Option<&Subscription> {
        self.newest.as_ref().map(|(_, subscription)| subscription)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Makes the bindings those of `wanted`, and writes nothing if they are. `None` if they have changed since they were read.
    pub(super) async fn change_to(
        &self,
        context: &Context<'_>,
        wanted: &Subscription,
    ) -> Result<Option<()>> {
        let is_same = |there: &Subscription| there.attributes == wanted.attributes;
        if self.subscription().is_some_and(is_same) && self.is_intact()? {
            return Ok(Some(()));
        }
        let highest = self.all.iter().map(|(version, ..)| version.number).max();
        let version = Version {
            number: highest.map_or(1, |highest| highest.saturating_add(1)),
            hash: xxh3_64(format!("{:?}", wanted.attributes).as_bytes()) as u32,
        };
        let labels = Valid::labels(&wanted.labels(), "Attributes")?;
        if !context.broker.is_upgraded_to(FILTERS)
            && let Some(bindings) = spread_bindings(wanted, version)?
        {
            return self
                .spread(context, wanted, bindings, labels)
                .await
                .map(Some);
        }
        let filter = wanted.filter()?.map(|filter| filter.text().to_owned());
        let binding = Valid::binding(Some(v1::Binding {
            filter: filter.unwrap_or_default(),
            ..binding_of(wanted, version)
        }))?;
        let to = binding.to.clone();
        match self.replace(context, binding, Some(labels)).await? {
            Some(()) => self.clear(context, |other| *other != to).await,
            None => Ok(None),
        }
    }

    /// `None` if the bindings have changed since they were read.
    pub(super) async fn remove(self, context: &Context<'_>) -> Result<Option<()>> {
        if !context.broker.is_upgraded_to(FILTERS) {
            // The main bindings go last, so that the subscription is listed for as long as it delivers.
            self.remove_where(context, |_, is_main| !is_main).await?;
            self.remove_where(context, |_, is_main| is_main).await?;
        } else if self.clear(context, |_| true).await?.is_none() {
            return Ok(None);
        }
        let ended = self.subscription().cloned();
        delete_placeholders(context, ended.as_slice())
            .await
            .map(Some)
    }

    /// Removes the bindings to the queue, to its placeholder, or to both. Both have some while the queue is being deleted or created.
    async fn clear(
        &self,
        context: &Context<'_>,
        is_chosen: impl Fn(&Destination) -> bool,
    ) -> Result<Option<()>> {
        let by_end = BTreeMap::from_iter(self.all.iter().map(|(.., one)| (&one.to, one)));
        for (to, binding) in by_end {
            let binding = Valid::binding(Some(public::binding(binding)))?;
            if is_chosen(to) && self.replace(context, binding, None).await?.is_none() {
                return Ok(None);
            }
        }
        Ok(Some(()))
    }

    async fn replace(
        &self,
        context: &Context<'_>,
        binding: Valid<Binding>,
        labels: Option<Valid<Labels>>,
    ) -> Result<Option<()>> {
        let there = self.all.iter().filter(|(.., one)| one.to == binding.to);
        let keys = BTreeSet::from_iter(there.map(|(.., one)| one.rule.key.clone()));
        let (namespace, deadline) = (Namespace::new(context.namespace)?, context.deadline);
        let replacing = (context.broker).replace_bindings(
            namespace,
            (KEY_PREFIX, keys),
            binding,
            labels,
            deadline,
        );
        match replacing.await {
            Ok(_) => Ok(Some(())),
            Err(problem) => match problem.reason() {
                Reason::BindingNotFound | Reason::QueueNotFound | Reason::ExchangeNotFound => {
                    Ok(None)
                }
                _ => Err(problem.into()),
            },
        }
    }

    /// Whether all bindings are of the newest version, and none of them is missing.
    fn is_intact(&self) -> Result<bool> {
        let Some((newest, subscription)) = &self.newest else {
            return Ok(false);
        };
        let others = match subscription.is_spread {
            true => spread_bindings(subscription, *newest)?.map(|(_, others)| others),
            false => None,
        };
        let is_there = |one: &Valid<Binding>| self.all.iter().any(|(.., there)| *there == **one);
        Ok(others.iter().flatten().all(is_there) && self.all.iter().all(|(it, ..)| it == newest))
    }

    /// Adds a whole new version, and then removes the older ones. A queue gets a message once however many bindings match.
    async fn spread(
        &self,
        context: &Context<'_>,
        wanted: &Subscription,
        (main, others): Spread,
        labels: Valid<Labels>,
    ) -> Result<()> {
        let unlabelled = |binding| create(context, binding, Valid::no_labels());
        let others = together(others.into_iter().map(unlabelled).collect());
        let main = create(context, main, labels);
        // Without any main binding, what the others route would lack its envelope.
        if self.newest.is_none() {
            main.await?;
            others.await?;
        } else {
            others.await?;
            main.await?;
        }
        let now = Self::read(context, &wanted.topic, &wanted.queue).await?;
        let newest = now.newest.as_ref().map(|(version, _)| *version);
        now.remove_where(context, |version, _| Some(version) < newest)
            .await
    }

    async fn remove_where(
        &self,
        context: &Context<'_>,
        is_chosen: impl Fn(Version, bool) -> bool,
    ) -> Result<()> {
        let chosen = self
            .all
            .iter()
            .filter(|(version, is_main, _)| is_chosen(*version, *is_main));
        let removals: Vec<_> = chosen
            .map(|(.., binding)| delete(context, binding))
            .collect();
        together(removals).await
    }
}

/// The subscriptions of a topic whose queues the caller may watch. Linearizable.
pub(super) async fn subscriptions(context: &Context<'_>, topic: &str) -> Result<Vec<Subscription>> {
    Ok(newest(read_all(context, topic).await?))
}

/// The subscriptions among the first `bindings_max` bindings in this node's local state, whatever the caller's rights.
pub(super) fn known_subscriptions(
    context: &Context<'_>,
    topic: &str,
    queue: Option<&str>,
    bindings_max: usize,
) -> Vec<Subscription> {
    let Ok(exchange) = topic::exchange(context, topic) else {
        return Vec::new();
    };
    let (mut by_queue, mut from, mut left) = (BTreeMap::new(), 0, bindings_max);
    while left > 0 {
        let limit = left.min(BINDINGS_READ_TOGETHER);
        let part = context.broker.known_bindings(exchange, queue, from, limit);
        left = if part.len() < limit { 0 } else { left - limit };
        from = part.last().map_or(from, |((_, number), ..)| number + 1);
        sort_into(&mut by_queue, part);
    }
    newest(by_queue)
}

/// Up to `size` subscriptions of a topic or of the namespace, and where the next page begins.
pub(super) async fn page(
    context: &Context<'_>,
    filter: BindingFilter<'_>,
    mut from: BindingCursor,
    size: usize,
) -> Result<(Vec<Subscription>, Option<BindingCursor>)> {
    let mut page: Vec<Subscription> = Vec::new();
    while let Some(part) = read_part(context, filter, &mut from).await? {
        for (place, binding, labels) in part {
            let found = queue_and_version(&binding)
                .and_then(|(queue, _)| Subscription::of(&binding, queue, &labels));
            // During a change, a subscription has two main bindings.
            let is_new = |new: &Subscription| {
                page.iter()
                    .all(|old| (&old.topic, &old.queue) != (&new.topic, &new.queue))
            };
            match found.filter(is_new) {
                Some(_) if page.len() == size => return Ok((page, Some(place))),
                found => page.extend(found),
            }
        }
    }
    Ok((page, None))
}

async fn read_all(context: &Context<'_>, topic: &str) -> Result<BTreeMap<String, Bound>> {
    let (mut by_queue, mut from) = (BTreeMap::new(), START);
    while let Some(part) = read_part(context, BindingFilter::Of(topic), &mut from).await? {
        sort_into(&mut by_queue, part);
    }
    Ok(by_queue)
}

/// Reads the next bindings, and moves `from` past them. `None` at the end, or if the topic is gone.
async fn read_part(
    context: &Context<'_>,
    filter: BindingFilter<'_>,
    from: &mut BindingCursor,
) -> Result<Option<Vec<Listed>>> {
    let (namespace, filter) = (
        Namespace::new(context.namespace)?,
        Valid::binding_filter(filter)?,
    );
    let size = PageSize::new(None, PAGE_MAX)?;
    let listed = context
        .broker
        .list_bindings(namespace, filter, *from, size, context.deadline)
        .await;
    let part = unless_missing(listed)?.unwrap_or_default();
    let Some(((exchange, number), ..)) = part.last() else {
        return Ok(None);
    };
    *from = (*exchange, number + 1);
    Ok(Some(part))
}

/// Whether a binding belongs to a subscription.
pub(crate) fn is_subscription(binding: &Binding) -> bool {
    queue_and_version(binding).is_some()
}

/// Cleans up after subscriptions that have ended.
pub(super) async fn delete_placeholders(
    context: &Context<'_>,
    ended: &[Subscription],
) -> Result<()> {
    for subscription in ended.iter().filter(|ended| ended.lacks_queue) {
        let queue = Name::new(context.namespace, &subscription.queue, "Endpoint")?;
        context
            .broker
            .delete_unused_placeholder(queue, context.deadline)
            .await?;
    }
    Ok(())
}

fn queue_and_version(binding: &Binding) -> Option<(&str, Version)> {
    let queue = match &binding.to {
        Destination::Queue(queue) => queue,
        Destination::Exchange(exchange) => exchange.strip_prefix(PLACEHOLDER_PREFIX)?,
    };
    Some((queue, Version::of(binding)?))
}

fn sort_into(by_queue: &mut BTreeMap<String, Bound>, part: Vec<Listed>) {
    for (_, binding, labels) in part {
        let Some((queue, version)) = queue_and_version(&binding) else {
            continue;
        };
        let bound = by_queue.entry(queue.to_owned()).or_default();
        let subscription = Subscription::of(&binding, queue, &labels);
        bound.all.push((version, subscription.is_some(), binding));
        if let Some(subscription) = subscription
            && bound
                .newest
                .as_ref()
                // A queue that is being deleted or created has a version twice.
                .is_none_or(|(newest, _)| {
                    *newest < version || *newest == version && !subscription.lacks_queue
                })
        {
            bound.newest = Some((version, subscription));
        }
    }
}

fn newest(by_queue: BTreeMap<String, Bound>) -> Vec<Subscription> {
    let newest = by_queue.into_values().filter_map(|bound| bound.newest);
    newest.map(|(_, subscription)| subscription).collect()
}

/// A subscription's binding, without a filter.
fn binding_of(subscription: &Subscription, version: Version) -> v1::Binding {
    let queue = subscription.queue.clone();
    v1::Binding {
        exchange: subscription.topic.clone(),
        destination: Some(match subscription.lacks_queue {
            true => v1::binding::Destination::ToExchange([PLACEHOLDER_PREFIX, &queue].concat()),
            false => v1::binding::Destination::Queue(queue),
        }),
        routing_key: version.routing_key(),
        ..Default::default()
    }
}

/// The main binding, and the others.
type Spread = (Valid<Binding>, Vec<Valid<Binding>>);

/// `None` if release 0.4.0 has no form for the subscription. All bindings are checked before any is written.
fn spread_bindings(subscription: &Subscription, version: Version) -> Result<Option<Spread>> {
    let headers = match subscription.filter()? {
        Some(filter) => spread::headers(subscription, &filter),
        None => Some((Vec::new(), Vec::new())),
    };
    let (Some((main, others)), None) = (headers, subscription.attribute(FILTER_SCOPE.0)) else {
        return Ok(None);
    };
    let with = |headers| {
        Valid::binding(Some(v1::Binding {
            headers,
            ..binding_of(subscription, version)
        }))
    };
    let others: Result<_, _> = others.into_iter().map(with).collect();
    Ok(Some((with(main)?, others?)))
}

async fn create(
    context: &Context<'_>,
    binding: Valid<Binding>,
    labels: Valid<Labels>,
) -> Result<()> {
    let namespace = Namespace::new(context.namespace)?;
    context
        .broker
        .create_binding(namespace, binding, labels, context.deadline)
        .await?;
    Ok(())
}

async fn delete(context: &Context<'_>, binding: &Binding) -> Result<()> {
    let namespace = Namespace::new(context.namespace)?;
    let binding = Valid::binding(Some(public::binding(binding)))?;
    unless_missing(
        context
            .broker
            .delete_binding(namespace, binding, context.deadline)
            .await,
    )?;
    Ok(())
}

/// Runs writes side by side, so that they share entries of the log.
async fn together(writes: Vec<impl Future<Output = Result<()>>>) -> Result<()> {
    let running = stream::iter(writes).buffer_unordered(BINDINGS_CHANGED_TOGETHER);
    running.try_collect().await
}
