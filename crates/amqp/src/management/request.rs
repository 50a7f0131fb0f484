//! An admitted request, and its reads. The broker leaves out whatever the user may not watch.

use std::collections::BTreeMap;
use std::sync::Arc;

use http::request::Parts;
use ticketrail_broker::limits::PAGE_MAX;
use ticketrail_broker::{
    AuthorizedBroker, Name, Namespace, Page, PageSize, Problem, Resource, group_queue_name,
};
use ticketrail_core::{NodeId, Right};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::listen::Connection;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use ticketrail_rabbitmq::{Exchange, LABEL_PREFIX, virtual_host_of};
use tokio::time::Instant;

use super::counts::{Counts, History};
use super::query::Query;
use super::shards::Scope;
use crate::exception::Exception;
use crate::topology::Topology;
use crate::wire::Method;

/// What all connections of the port share.
pub(super) struct Api {
    pub(super) gateway: Arc<Gateway>,
    pub(super) history: History,
    pub(super) allows_writes: bool,
}

pub(super) struct Request<'a> {
    pub(super) api: &'a Api,
    pub(super) connection: &'a Connection,
    pub(super) head: &'a Parts,
    pub(super) scope: Scope,
    pub(super) broker: AuthorizedBroker,
    pub(super) query: Query,
    pub(super) deadline: Instant,
}

/// The place in a list that is read page by page.
#[derive(Default)]
pub(super) struct Cursor {
    pub(super) after: Option<String>,
    pub(super) is_done: bool,
}

impl Request<'_> {
    /// This node's name.
    pub(super) fn node(&self) -> String {
        node_name(self.api.gateway.node_id)
    }

    /// Enters a virtual host for a change, as an AMQP connection does.
    pub(super) async fn enter(&self, virtual_host: &str) -> Result<Topology, Exception> {
        let (gateway, client) = (Arc::clone(&self.api.gateway), self.connection.client_info());
        Topology::open(gateway, &self.broker, virtual_host, client).await
    }

    /// Serves a method of the classes `queue` and `exchange`.
    pub(super) async fn perform(
        &self,
        topology: &Topology,
        method: Method,
    ) -> Result<(), Exception> {
        let mut last_queue = String::new();
        Box::pin(topology.handle(&self.broker, &method, &mut last_queue)).await?;
        Ok(())
    }

    /// The namespaces, in the order of their virtual hosts.
    pub(super) async fn namespaces(&self) -> Result<Vec<String>, Problem> {
        let (mut names, mut cursor) = (Vec::new(), Cursor::default());
        while !cursor.is_done {
            let page = self
                .broker
                .namespaces(cursor.after.as_deref(), full_page()?, self.deadline)
                .await?;
            names.extend(cursor.advance(page).into_iter().map(|one| one.name));
        }
        names.sort_by(|a, b| virtual_host_of(a).cmp(virtual_host_of(b)));
        Ok(names)
    }

    pub(super) async fn next_queues(
        &self,
        namespace: &str,
        cursor: &mut Cursor,
    ) -> Result<Vec<v1::Queue>, Problem> {
        let (namespace, after) = (Namespace::new(namespace)?, cursor.after.as_deref());
        let page = self
            .broker
            .queues(
                namespace,
                after,
                full_page()?,
                true,
                LABEL_PREFIX,
                self.deadline,
            )
            .await?;
        Ok(cursor.advance(page))
    }

    /// The consumer group that a name stands for, in the form of a queue, so that an autoscaler can read its backlog.
    pub(super) async fn group_as_queue(
        &self,
        name: Name<'_>,
    ) -> Result<Option<v1::Queue>, Problem> {
        let meant = self.broker.resolve_queue(name, true, self.deadline).await?;
        let Some(group) = meant.group() else {
            return Ok(None);
        };
        let found = self.broker.find_queue(name, self.deadline).await?;
        Ok(found.map(|found| v1::Queue {
            namespace: meant.namespace().to_owned(),
            name: group_queue_name(meant.queue(), group),
            incarnation: found.incarnation,
            settings: Some(found.settings),
            labels: found.labels,
            stats: Some(found.stats),
            ..v1::Queue::default()
        }))
    }

    /// The sum over the queues of a namespace.
    pub(super) async fn totals(&self, namespace: &str) -> Result<Counts, Problem> {
        let (mut totals, mut cursor) = (Counts::default(), Cursor::default());
        while !cursor.is_done {
            for queue in self.next_queues(namespace, &mut cursor).await? {
                totals += self.api.history.counts(&queue, Instant::now());
            }
        }
        Ok(totals)
    }

    /// The exchanges by name, with those that each virtual host of RabbitMQ has, although nobody may have created them here.
    pub(super) async fn next_exchanges(
        &self,
        namespace: &str,
        cursor: &mut Cursor,
    ) -> Result<BTreeMap<String, Exchange>, Problem> {
        let (valid, after) = (Namespace::new(namespace)?, cursor.after.take());
        let reading = (self.broker).exchanges(valid, after.as_deref(), full_page()?, self.deadline);
        let mut found = BTreeMap::new();
        for exchange in cursor.advance(reading.await?) {
            found.insert(exchange.name.clone(), Exchange::of(&exchange));
        }
        for name in Exchange::BUILT_IN.into_iter().chain([""]) {
            let is_on_page = after.as_deref() < Some(name)
                && cursor.after.as_deref().is_none_or(|last| name <= last);
            if is_on_page && let Some(implied) = self.implied_exchange(namespace, name) {
                found.entry(name.to_owned()).or_insert(implied);
            }
        }
        Ok(found)
    }

    /// The default exchange, or a built-in one that the user may watch.
    pub(super) fn implied_exchange(&self, namespace: &str, name: &str) -> Option<Exchange> {
        if name.is_empty() {
            return Exchange::built_in("amq.direct");
        }
        let resource = Resource::name(namespace, name);
        Exchange::built_in(name).filter(|_| self.broker.caller().may(Right::Watch, resource))
    }

    pub(super) async fn exchange_count(&self, namespace: &str) -> Result<usize, Problem> {
        let (mut count, mut cursor) = (0, Cursor::default());
        while !cursor.is_done {
            count += self.next_exchanges(namespace, &mut cursor).await?.len();
        }
        Ok(count)
    }
}

impl Cursor {
    pub(super) fn advance<T>(&mut self, page: Page<T>) -> Vec<T> {
        self.is_done = page.next_after.is_none();
        self.after = page.next_after;
        page.items
    }
}

/// A node's name, in the form of RabbitMQ's.
pub(super) fn node_name(node: NodeId) -> String {
    format!("ticketrail@node-{}", node.0)
}

/// Treats a namespace as empty if it was deleted after it was listed.
pub(super) fn unless_deleted<T: Default>(read: Result<T, Problem>) -> Result<T, Problem> {
    match read {
        Err(problem) if problem.reason() == Reason::NamespaceNotFound => Ok(T::default()),
        other => other,
    }
}

pub(super) fn full_page() -> Result<PageSize, Problem> {
    PageSize::new(None, PAGE_MAX)
}
