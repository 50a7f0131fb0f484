//! A client's queue and its bindings, which are its session, and the retained messages of its namespace.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ticketrail_broker::Values;
use ticketrail_core::{Offset, Right, VALUES_SUFFIX};
use ticketrail_destinations::{
    Destination, DestinationKind, Link, Refusal, RefusalKind, TOPICS, patiently,
    subscription_queue, with_room,
};
use ticketrail_proto::error::Reason;

use crate::limits::{MQTT_FILTERS_MAX, RETAINED_ROUNDS_MAX};
use crate::publication::{Publication, request_of};
use crate::topics::{has_wildcard, matches};

type Result<T = ()> = std::result::Result<T, Refusal>;

/// Whose values the retained messages are.
pub(crate) const RETAINED: &str = "mqtt/retained";
/// The filter of a binding, by the QoS of its subscription. So a session is nothing but its queue, and a change of QoS leaves no gap.
const FILTERS: [&str; 2] = ["1 = 1", ""];
/// `SUBACK`'s code for a filter that is refused.
const FAILURE: u8 = 0x80;

pub(crate) struct Session {
    pub(crate) queue: Destination,
    /// The name of the queue that this client id has if its session is persistent.
    lasting: String,
    known: Mutex<Known>,
}

#[derive(Default)]
pub(crate) struct Known {
    pub(crate) was_present: bool,
    /// The codes for the last `SUBSCRIBE`.
    pub(crate) granted: Vec<u8>,
    /// Each pattern with its QoS.
    patterns: BTreeMap<String, u8>,
}

impl Session {
    pub(crate) fn new(client_id: &str, is_clean: bool) -> Self {
        // A destination must have no list and no wildcard in its name.
        let escapes = [(",", "%2C"), ("*", "%2A"), (">", "%3E")].into_iter();
        let lasting = escapes.fold(subscription_queue(client_id, "mqtt"), |name, (from, to)| {
            name.replace(from, to)
        });
        let queue = match is_clean {
            true => DestinationKind::TemporaryQueue
                .named(format!("mqtt-{:032x}", rand::random::<u128>())),
            false => DestinationKind::Queue.named(&lasting),
        };
        Self {
            queue,
            lasting,
            known: Mutex::default(),
        }
    }

    pub(crate) fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn is_clean(&self) -> bool {
        self.queue.is_temporary()
    }

    /// Learns of the client's stored session, or deletes that if this one is clean.
    pub(crate) async fn open(&self, link: &Link, has_id: bool) -> Result {
        let is_present = has_id
            && match link.has_queue(&self.lasting).await {
                // Such a client cannot have stored one.
                Err(why)
                    if self.is_clean()
                        && (why.is(Reason::NotAllowed) || why.kind == RefusalKind::Destination) =>
                {
                    false
                }
                found => found?,
            };
        if is_present && self.is_clean() {
            let unreleased = format!("{}{VALUES_SUFFIX}", self.lasting);
            link.delete_queue(&unreleased, false).await?;
            link.delete_queue(&self.lasting, false).await?;
        } else if is_present {
            let all = link.topics_of(&self.lasting).await?.into_iter();
            let patterns = all
                .map(|(topic, filter)| (topic.name, u8::from(filter != FILTERS[0])))
                .collect();
            let mut known = self.known();
            (known.was_present, known.patterns) = (true, patterns);
        }
        Ok(())
    }

    /// The QoS with which a message is delivered; `None` if only its binding has matched it.
    pub(crate) fn qos_of(&self, message: &Publication) -> Option<u8> {
        let known = self.known();
        let matching = known
            .patterns
            .iter()
            .filter(|(it, _)| matches(it, &message.key));
        // A message may be left from a filter that has been removed.
        let qos = matching
            .map(|(_, qos)| *qos)
            .max()
            .or((!message.key.starts_with('$')).then_some(1));
        qos.map(|qos| if message.is_transient { 0 } else { qos })
    }

    pub(crate) async fn subscribe(&self, link: &Link, wanted: &[(Result<String>, u8)]) -> Result {
        let mut granted = Vec::new();
        for (pattern, qos) in wanted {
            let qos = 1.min(*qos);
            granted.push(
                match async { self.bind(link, &pattern.clone()?, qos).await }.await {
                    Ok(()) => qos,
                    Err(why) if why.kind == RefusalKind::Node => return Err(why),
                    Err(why) => {
                        why.log();
                        FAILURE
                    }
                },
            );
        }
        self.known().granted = granted;
        Ok(())
    }

    async fn bind(&self, link: &Link, pattern: &str, qos: u8) -> Result {
        let (queue, topic) = (self.queue.queue(), DestinationKind::Topic.named(pattern));
        // Its first message may come before the binding's answer.
        let (before, count) = {
            let patterns = &mut self.known().patterns;
            (patterns.insert(pattern.to_owned(), qos), patterns.len())
        };
        let bound = match count > MQTT_FILTERS_MAX && before.is_none() {
            true => Err(Refusal::other(format!(
                "a session may have {MQTT_FILTERS_MAX} topic filters; use wildcards"
            ))),
            false => link.bind(&queue, &topic, FILTERS[usize::from(qos)]).await,
        };
        match (&bound, before) {
            (Ok(()), Some(other)) if other != qos => {
                return link
                    .unbind(&queue, &topic, FILTERS[usize::from(other)])
                    .await;
            }
            (Ok(()), _) => {}
            (Err(_), before) => {
                let patterns = &mut self.known().patterns;
                patterns.remove(pattern);
                patterns.extend(before.map(|qos| (pattern.to_owned(), qos)));
            }
        }
        bound
    }

    pub(crate) async fn unsubscribe(&self, link: &Link, patterns: &[String]) -> Result {
        for pattern in patterns {
            if self.known().patterns.contains_key(pattern) {
                // A change of QoS that was cut off has left both.
                for filter in FILTERS {
                    link.unbind(
                        &self.queue.queue(),
                        &DestinationKind::Topic.named(pattern),
                        filter,
                    )
                    .await?;
                }
                self.known().patterns.remove(pattern);
            }
        }
        Ok(())
    }

    /// Copies the retained messages of a new subscription to the queue. A copy may arrive behind a newer message of its topic. That one is
    /// retained by then, and a further round copies it, too.
    pub(crate) async fn copy_retained(&self, link: &Arc<Link>, pattern: &str) -> Result {
        if !self.known().patterns.contains_key(pattern) {
            return Ok(());
        }
        let values = retained(link, Right::Consume).await?;
        let (mut from, mut last) = (Offset(0), None);
        for _ in 0..RETAINED_ROUNDS_MAX {
            let end = patiently(|deadline| values.end(deadline)).await?;
            if has_wildcard(pattern) {
                while from < end {
                    let (page, next) = patiently(|deadline| values.some(from, deadline)).await?;
                    let all = page
                        .into_iter()
                        .filter_map(|it| Some(Publication::of(it.message?, None)));
                    self.copy(link, all.filter(|it| matches(pattern, &it.key)).collect())
                        .await?;
                    from = next.unwrap_or(end);
                }
            } else {
                let value = patiently(|deadline| values.get(pattern, deadline)).await?;
                if value.is_none() || value == last {
                    break;
                }
                last.clone_from(&value);
                let copy = value.map(|it| Publication::of(it, None));
                self.copy(link, Vec::from_iter(copy)).await?;
            }
            // This node has applied all that came before the copies. It must not wait for later messages, which need no copy.
            if !values.has_any(end) {
                break;
            }
        }
        Ok(())
    }

    async fn copy(&self, link: &Arc<Link>, all: Vec<Publication>) -> Result {
        let send = |some: &[Publication]| {
            let messages = some.iter().map(Publication::labelled).collect();
            link.send(&self.queue, messages, None)
        };
        match send(&all).await {
            // They may never fit together, but the client makes room as it acknowledges them.
            Err(why) if why.kind != RefusalKind::Node && all.len() > 1 => {
                for one in all.chunks(1) {
                    send(one).await?;
                }
                Ok(())
            }
            sent => sent,
        }
    }

    /// Stores a message of QoS 2 until its `PUBREL`. A repeated `PUBLISH` only replaces it.
    pub(crate) async fn hold(&self, link: &Link, id: u16, publication: &Publication) -> Result {
        retained(link, Right::Publish).await?;
        let (values, name) = (self.unreleased(link).await?, id.to_string());
        let message = publication.for_request(rand::random());
        with_room(|deadline| values.set(&name, Some(message.clone()), None, deadline)).await
    }

    /// Publishes it, under a request id that it keeps if this is cut off and repeated.
    pub(crate) async fn release(&self, link: &Arc<Link>, id: u16) -> Result {
        let (values, name) = (self.unreleased(link).await?, id.to_string());
        if let Some(message) = patiently(|deadline| values.get(&name, deadline)).await? {
            let (request, publication) = (request_of(&message), Publication::of(message, None));
            if publication.retains {
                retain(link, &publication).await?;
            }
            link.send(&publication.topic(), vec![publication.message()], request)
                .await?;
            with_room(|deadline| values.set(&name, None, None, deadline)).await?;
        }
        Ok(())
    }

    async fn unreleased(&self, link: &Link) -> Result<Values> {
        link.values(&self.lasting, Right::Publish, &self.lasting)
            .await
    }
}

async fn retained(link: &Link, right: Right) -> Result<Values> {
    link.values(TOPICS, right, RETAINED).await
}

/// Makes it the retained message of its topic.
pub(crate) async fn retain(link: &Link, publication: &Publication) -> Result {
    let values = retained(link, Right::Publish).await?;
    let (name, value) = (&publication.key, publication.retained());
    with_room(|deadline| values.set(name, value.clone(), None, deadline)).await
}
