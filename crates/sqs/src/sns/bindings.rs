//! Stores a subscription as bindings.
//!
//! Its *main* binding has its attributes as labels. Without a filter, that is the only one, and it has no headers. With a filter it asks
//! for [`Subscription::passed_header`], and there is one more binding for each combination of values.
//!
//! No command changes several bindings at once. So a change adds a whole new [`Version`] of them, the main one last, and then removes the
//! older versions. A queue gets a message once however many bindings match, so none is lost or doubled meanwhile. Versions share no binding,
//! so concurrent changes cannot remove what another one needs, and the next change cleans up after an interrupted one.
//!
//! While the queue is deleted, the bindings lead to the broker's placeholder for it.

use std::collections::BTreeMap;

use futures::stream::{self, StreamExt, TryStreamExt};
use ticketrail_broker::limits::PAGE_MAX;
use ticketrail_broker::{Name, Namespace, PageSize, Valid};
use ticketrail_core::view::{BindingCursor, BindingFilter};
use ticketrail_core::{Binding, Destination, ExchangeId, Labels, PLACEHOLDER_PREFIX};
use ticketrail_proto::{public, v1};
use xxhash_rust::xxh3::xxh3_64;

use super::errors::unless_missing;
use super::subscription::{self, Subscription};
use super::topic;
use crate::context::Context;
use crate::error::Result;
use crate::limits::{BINDINGS_CHANGED_TOGETHER, BINDINGS_READ_TOGETHER};

pub(super) const START: BindingCursor = (ExchangeId(0), 0);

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
        let (number, hash) = binding.rule.key.strip_prefix("sns.")?.split_once('.')?;
        Some(Self {
            number: number.parse().ok()?,
            hash: u32::from_str_radix(hash, 16).ok()?,
        })
    }

    fn routing_key(self) -> String {
        format!("sns.{}.{:08x}", self.number, self.hash)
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

    /// Makes the bindings those of `wanted`. Adds none if they are.
    pub(super) async fn change_to(
        &self,
        context: &Context<'_>,
        wanted: &Subscription,
    ) -> Result<()> {
        let highest = self.all.iter().map(|(version, ..)| *version).max();
        let is_same = |(version, there): &(Version, Subscription)| {
            there == wanted && highest == Some(*version)
        };
        if self.newest.as_ref().is_some_and(is_same) && self.is_whole()? {
            return self.remove_outdated(context).await;
        }
        let version = Version {
            number: highest.map_or(1, |highest| highest.number.saturating_add(1)),
            hash: xxh3_64(format!("{:?}", wanted.attributes).as_bytes()) as u32,
        };
        let labels = Valid::labels(&wanted.labels(), "Attributes")?;
        let (main, others) = bindings_of(wanted, version)?;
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
        now.remove_outdated(context).await
    }

    /// Replaces a version that has lost bindings. Adding only those would not do: an `Unsubscribe` may be about to delete the rest.
    pub(super) async fn repair(&self, context: &Context<'_>) -> Result<()> {
        match self.subscription() {
            Some(there) if !self.is_whole()? => self.change_to(context, there).await,
            _ => self.remove_outdated(context).await,
        }
    }

    /// Removes the main bindings last, so that the subscription is listed for as long as it delivers.
    pub(super) async fn remove(self, context: &Context<'_>) -> Result<()> {
        self.remove_where(context, |_, is_main| !is_main).await?;
        self.remove_where(context, |_, is_main| is_main).await?;
        delete_placeholders(context, self.subscription().cloned().as_slice()).await
    }

    /// Whether the newest version has all its bindings.
    fn is_whole(&self) -> Result<bool> {
        let Some((version, subscription)) = &self.newest else {
            return Ok(false);
        };
        let (_, others) = bindings_of(subscription, *version)?;
        let is_there = |one: &Valid<Binding>| self.all.iter().any(|(.., there)| *there == **one);
        Ok(others.iter().all(is_there))
    }

    async fn remove_outdated(&self, context: &Context<'_>) -> Result<()> {
        let newest = self.newest.as_ref().map(|(version, _)| *version);
        self.remove_where(context, |version, _| Some(version) < newest)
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

/// The main binding, and the others. All are checked before any is written.
fn bindings_of(
    subscription: &Subscription,
    version: Version,
) -> Result<(Valid<Binding>, Vec<Valid<Binding>>)> {
    let destination = match subscription.lacks_queue {
        true => {
            v1::binding::Destination::ToExchange([PLACEHOLDER_PREFIX, &subscription.queue].concat())
        }
        false => v1::binding::Destination::Queue(subscription.queue.clone()),
    };
    let with = |headers| {
        Valid::binding(Some(v1::Binding {
            exchange: subscription.topic.clone(),
            destination: Some(destination.clone()),
            routing_key: version.routing_key(),
            headers,
            ..Default::default()
        }))
    };
    let Some(filter) = subscription.filter()? else {
        return Ok((with(Vec::new())?, Vec::new()));
    };
    let passed = v1::HeaderMatch {
        key: subscription.passed_header(),
        value: None,
    };
    let others: Result<_, _> = filter.combinations().into_iter().map(with).collect();
    Ok((with(vec![passed])?, others?))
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
