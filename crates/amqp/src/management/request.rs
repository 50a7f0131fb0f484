//! An admitted request, and its reads. The broker leaves out whatever the user may not watch.

use std::sync::Arc;

use ticketrail_broker::limits::PAGE_MAX;
use ticketrail_broker::{AuthorizedBroker, Namespace, Page, PageSize, Problem};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use ticketrail_rabbitmq::{LABEL_PREFIX, virtual_host_of};
use tokio::time::Instant;

use super::counts::{Counts, History};
use super::query::Query;

/// What all connections of the port share.
pub(super) struct Api {
    pub(super) gateway: Arc<Gateway>,
    pub(super) history: History,
}

pub(super) struct Request<'a> {
    pub(super) api: &'a Api,
    pub(super) broker: AuthorizedBroker,
    pub(super) query: Query,
    pub(super) deadline: Instant,
}

/// The place in a list that is read page by page.
#[derive(Default)]
pub(super) struct Cursor {
    after: Option<String>,
    pub(super) is_done: bool,
}

impl Request<'_> {
    /// This node's name, in the form of RabbitMQ's.
    pub(super) fn node(&self) -> String {
        format!("ticketrail@node-{}", self.api.gateway.node_id.0)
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

    pub(super) async fn exchange_count(&self, namespace: &str) -> Result<usize, Problem> {
        let (namespace, mut count, mut cursor) = (Namespace::new(namespace)?, 0, Cursor::default());
        while !cursor.is_done {
            let page = self
                .broker
                .exchanges(
                    namespace,
                    cursor.after.as_deref(),
                    full_page()?,
                    self.deadline,
                )
                .await?;
            count += cursor.advance(page).len();
        }
        Ok(count)
    }
}

impl Cursor {
    fn advance<T>(&mut self, page: Page<T>) -> Vec<T> {
        self.is_done = page.next_after.is_none();
        self.after = page.next_after;
        page.items
    }
}

/// Treats a namespace as empty if it was deleted after it was listed.
pub(super) fn unless_deleted<T: Default>(read: Result<T, Problem>) -> Result<T, Problem> {
    match read {
        Err(problem) if problem.reason() == Reason::NamespaceNotFound => Ok(T::default()),
        other => other,
    }
}

fn full_page() -> Result<PageSize, Problem> {
    PageSize::new(None, PAGE_MAX)
}
