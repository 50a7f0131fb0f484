//! Opens a subscription, with the queue and the bindings that it needs.

use std::sync::Arc;

use ticketrail_broker::{
    AuthorizedBroker, CallKind, ConsumerOptions, FoundQueue, OpenedConsumer, ServerName, Valid,
};
use ticketrail_core::limits::{
    CONSUMER_PRIORITY_MAX, KEY_PREFETCH_MAX, LEASE_MS_MAX, PREFETCH_MAX,
};
use ticketrail_core::{QueueChanges, QueueSettings, Right, SessionMode};
use ticketrail_filters::{Dialect, InvalidFilter};
use ticketrail_gateway::runtime::patiently_for;
use ticketrail_gateway::sessions::ConnectionHost;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1;

use super::browser::Browser;
use super::counted::Counted;
use super::fetcher::Fetcher;
use super::ledger::Ledger;
use super::subscription::{Leases, Source, Subscription};
use crate::codec::Subscribe;
use crate::destination::Destination;
use crate::limits::CALL_WAIT_MAX;
use crate::link::{Link, check_id, patiently, queue_settings};
use crate::refusal::{Refusal, RefusalKind};

const MODE: SessionMode = SessionMode {
    bound: true,
    plain_turns: true,
    sole: false,
    passive: false,
    key: None,
};

/// A subscription that is being opened.
struct Opening<'a> {
    link: &'a Arc<Link>,
    broker: &'a AuthorizedBroker,
    asked: &'a Subscribe,
    /// The text of its filter; empty for none.
    filter: String,
}

pub(crate) async fn open(
    link: Arc<Link>,
    mut asked: Box<Subscribe>,
    is_restored: bool,
) -> Result<Subscription, Refusal> {
    check_id("subscription id", &asked.id)?;
    asked.prefetch = asked.prefetch.clamp(asked.is_browser.into(), PREFETCH_MAX);
    let parts = asked.destination.parts()?;
    let is_topic = parts.iter().all(Destination::is_topic);
    check(&asked, &parts, is_topic)?;
    let own_id = (asked.no_local && is_topic).then(|| link.sender_id());
    let filter = asked
        .dialect
        .filter(&asked.selector, own_id)
        .map_err(invalid)?;
    let parsed = (!filter.is_empty()).then(|| ticketrail_filters::parse(&filter));
    let parsed = parsed.transpose().map_err(invalid)?.map(Arc::new);
    let admitted = link.admit("subscribe", CallKind::Consume).await?;
    let opening = Opening {
        link: &link,
        broker: &admitted.broker,
        asked: &asked,
        filter,
    };
    let destination = parts[0].clone();
    let (source, queue) = if asked.is_browser {
        let found = link.queue(&destination, Right::Peek).await?;
        let browser = Browser::open(Arc::clone(&link), destination.queue(), parsed).await?;
        (Source::Browser(Box::new(browser)), found.incarnation)
    } else {
        let (opened, queue) = match (is_topic, asked.durable_name.is_empty()) {
            (true, true) => opening.subscriber(&parts).await?,
            (true, false) => opening.durable_subscriber(&parts).await?,
            (false, _) => opening.consumer(&destination, is_restored).await?,
        };
        let fetcher = Fetcher::new(parsed.filter(|_| !is_topic));
        let leases = Leases::new(opened.consumer, opened.prefetch, fetcher);
        (Source::Consumer(Box::new(leases)), queue)
    };
    Ok(Subscription {
        id: asked.id,
        destination,
        queue,
        acks: asked.acks,
        is_acked_by_name: asked.dialect == Dialect::Stomp,
        has_jms_messages: true,
        prefetch: asked.prefetch,
        counted: asked.counts_credit.then(Counted::default),
        source,
        ledger: Ledger::default(),
        _slot: admitted.slot,
    })
}

fn check(asked: &Subscribe, parts: &[Destination], is_topic: bool) -> Result<(), Refusal> {
    let is_durable = !asked.durable_name.is_empty();
    let (what, remedy) = match parts {
        _ if asked.is_retroactive && is_topic => {
            ("retroactive consumers", "use a durable subscription")
        }
        _ if asked.is_browser && is_topic => ("browsing a topic", "browse a queue"),
        _ if is_durable && (!is_topic || parts.iter().any(Destination::is_temporary)) => {
            let text = "only a topic that is not temporary can have a durable subscription";
            return Err(Refusal::new(RefusalKind::Destination, text));
        }
        _ if is_topic => return Ok(()),
        [queue] => return queue.check_plain(),
        _ => ("one consumer of several queues", "open one for each"),
    };
    Err(Refusal::unsupported(what, remedy))
}

fn invalid(why: InvalidFilter) -> Refusal {
    Refusal::new(RefusalKind::Selector, format!("invalid selector: {why}"))
}

impl Opening<'_> {
    /// A subscriber has an exclusive queue, which ends with it.
    async fn subscriber(&self, topics: &[Destination]) -> Result<(OpenedConsumer, u64), Refusal> {
        for topic in topics.iter().filter(|topic| topic.is_temporary()) {
            let found = self.link.queue(topic, Right::Consume).await?;
            self.link.check_owner(topic, &found)?;
        }
        let settings = Valid::queue_settings(Some(&queue_settings(v1::RejectPolicy::Drop)))?;
        let options = ConsumerOptions {
            mode: MODE,
            queue_owner: None,
            declaration: Some((settings, Valid::no_labels())),
        };
        let queue = self.broker.server_name(ServerName::Unnamed);
        let open = v1::ConsumeOpen {
            exclusive: true,
            ..self.request(&queue, None)
        };
        let opened = self.attach(&open, &options).await?;
        for topic in topics {
            self.link.bind(&queue, topic, &self.filter).await?;
        }
        // The bit keeps it apart from the numbers of lasting queues, and Java's `long` has no higher one.
        let number = opened.session.0 as u64 >> 2 | 1 << 62;
        Ok((opened, number))
    }

    async fn durable_subscriber(
        &self,
        topics: &[Destination],
    ) -> Result<(OpenedConsumer, u64), Refusal> {
        let name = &self.asked.durable_name;
        let (queue, found) = self.link.durable(name, topics, &self.filter).await?;
        let options = ConsumerOptions {
            mode: SessionMode { sole: true, ..MODE },
            ..Default::default()
        };
        let (open, named) = (self.request(&queue, None), (self.link.namespace(), &*queue));
        let attach = || self.attach(&open, &options);
        match self
            .link
            .temporary
            .despite_dead_consumers(self.broker, named, attach)
            .await
        {
            Err(problem) if problem.reason() == Reason::QueueInUse => {
                let text = format!(
                    "the durable subscription `{name}` is in use; close its consumer first"
                );
                Err(Problem::new(Reason::QueueInUse, text).into())
            }
            opened => Ok((opened?, found.incarnation)),
        }
    }

    async fn consumer(
        &self,
        of: &Destination,
        is_restored: bool,
    ) -> Result<(OpenedConsumer, u64), Refusal> {
        let (queue, found) = (of.queue(), self.link.queue(of, Right::Consume).await?);
        self.link.check_owner(of, &found)?;
        // Only a consumer with credit becomes the active one. One that is restored gets its credit later.
        let pulls = self.asked.prefetch == 0 && !is_restored && !self.asked.counts_credit;
        let fetches = pulls || !self.filter.is_empty();
        if fetches && (self.asked.is_exclusive || found.settings.single_active_consumer) {
            let what = "a selector or a prefetch of 0 on a queue with exclusive consumers";
            return Err(Refusal::unsupported(
                what,
                "leave that out, or use another queue",
            ));
        }
        let mut open = self.request(&queue, Some(&found));
        if !self.filter.is_empty() {
            if found.group.is_some() {
                return Err(Refusal::unsupported(
                    "a selector on a consumer group",
                    "leave it out",
                ));
            }
            open.prefetch = Some(0);
        }
        if self.asked.is_exclusive {
            open.consumer_priority =
                Some(CONSUMER_PRIORITY_MAX - i32::from(i8::MAX) + i32::from(self.asked.priority));
            if !found.settings.single_active_consumer && found.owner.is_none() {
                self.make_single_active(&queue).await?;
            }
        }
        let options = ConsumerOptions {
            mode: MODE,
            queue_owner: found.owner,
            declaration: None,
        };
        Ok((self.attach(&open, &options).await?, found.incarnation))
    }

    async fn make_single_active(&self, queue: &str) -> Result<(), Refusal> {
        let queue = self.link.name(queue)?.into();
        let change = |_: &QueueSettings| Ok(Valid::<QueueChanges>::single_active_consumer());
        patiently(|deadline| self.broker.change_queue(queue, change, None, deadline)).await?;
        Ok(())
    }

    fn request(&self, queue: &str, found: Option<&FoundQueue>) -> v1::ConsumeOpen {
        let group = found.and_then(|found| found.group.clone());
        let (queue, group) =
            group.map_or_else(|| (queue.to_owned(), String::new()), |it| it.into_fields());
        v1::ConsumeOpen {
            namespace: self.link.namespace().to_owned(),
            queue,
            group,
            prefetch: Some(self.asked.prefetch),
            // A program may hold many messages of a group, as in a transaction.
            key_prefetch: Some(KEY_PREFETCH_MAX),
            consumer_priority: Some(self.asked.priority.into()),
            // The leases of a bound session are renewed, and the longest ones least often.
            lease_duration: Some(duration(LEASE_MS_MAX)),
            ..Default::default()
        }
    }

    async fn attach(
        &self,
        open: &v1::ConsumeOpen,
        options: &ConsumerOptions,
    ) -> Result<OpenedConsumer, Problem> {
        let port = &self.link.port;
        let attach = |_| {
            let (client, host) = (
                port.connection.client_info(),
                ConnectionHost::of_consumer(&port.gateway),
            );
            self.broker
                .consumer_with(open.clone(), options.clone(), client, host)
        };
        patiently_for(CALL_WAIT_MAX, attach).await
    }
}
