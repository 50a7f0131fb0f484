//! `cluster clients`: which clients are connected, to which node, and what they use.

use std::time::Duration;

use futures::future::join_all;
use ticketrail_client::proto::{Client, ClientConsumer, ClientDestination, ListClientsResponse};
use ticketrail_client::{Error, Reason};
use ticketrail_views::json;
use ticketrail_views::overview::Answers;
use ticketrail_views::text::units::{count_of, show_count};
use tokio::time::timeout;

use super::shards::{ask_each, require_all};
use crate::failure::{Result, for_people};
use crate::invocation::Context;
use crate::show::consumer::is_other_protocol;
use crate::show::user::ANONYMOUS;
use crate::show::{self, about, name, only_if, or_dash};
use crate::verbs::suggest::missing_queue;

/// The timeout for querying one node.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// How many consumers a row of the table names. JSON has all.
const CONSUMERS_SHOWN_MAX: usize = 10;

const TITLES: [&str; 11] = [
    "SHARD",
    "#NODE",
    "CLIENT",
    "PROTOCOL",
    "USER",
    "TLS",
    "#FOR",
    "PROGRAM",
    "#CALLS",
    "PUBLISHES",
    "CONSUMES",
];

/// The optional columns that the table has.
#[derive(Clone, Copy)]
struct Columns {
    /// A client speaks something else than gRPC.
    protocol: bool,
    /// A client has logged in.
    user: bool,
    /// A node has a certificate.
    tls: bool,
}

/// The clients of the nodes that answer.
pub(in crate::verbs) async fn of_reachable_nodes(context: &Context) -> Vec<Client> {
    let answers = ask_nodes(&ask_each(context).await).await;
    let answers = answers.into_iter().filter_map(|(_, answer)| answer.ok());
    answers.flat_map(|it| it.clients).collect()
}

/// The answer of each node that is up, with its shard.
async fn ask_nodes(
    shards: &[(Context, Answers)],
) -> Vec<(String, Result<ListClientsResponse, Error>)> {
    let up = shards.iter().flat_map(|(context, seen)| {
        let up = seen.iter().filter(|one| one.answer.is_ok());
        up.map(async move |one| {
            (
                context.client.shard().to_owned(),
                list(context, &one.endpoint).await,
            )
        })
    });
    join_all(up).await
}

pub(super) async fn run(
    context: &Context,
    queue: Option<&str>,
    publishes_to: Option<&str>,
) -> Result {
    let shards = ask_each(context).await;
    let answers = ask_nodes(&shards).await;
    let failure = shards.iter().find_map(|(_, seen)| seen.first_error());
    if let (true, Some(error)) = (answers.is_empty(), failure) {
        return Err(error.clone().into());
    }
    let mut seen = shards.iter().flat_map(|(_, seen)| seen.seen());
    let has_tls = seen.any(|seen| seen.tls.is_some());
    let silent = shards.iter().filter(|(_, seen)| seen.newest().is_none());
    let is_complete = require_all(silent.map(|(there, _)| there.client.shard()));
    let (mut rows, mut others) = (Vec::new(), 0);
    for (shard, answer) in answers {
        let answer = answer?;
        let (node_id, clients) = (answer.node_id, answer.clients);
        others += u64::from(answer.client_count).saturating_sub(clients.len() as u64);
        let wanted = clients.into_iter().filter(|client| {
            queue.is_none_or(|queue| client.consumers.iter().any(|one| one.queue == queue))
        });
        let wanted = wanted.filter(|client| {
            let mut all = client.destinations.iter();
            publishes_to.is_none_or(|to| all.any(|one| one.queue == to || one.exchange == to))
        });
        rows.extend(wanted.map(|client| (shard.clone(), node_id, client)));
    }
    // The time limit keeps the list usable without a leader.
    if let Some(queue) = queue.filter(|_| rows.is_empty())
        && let Ok(Some(error)) = timeout(NODE_TIMEOUT, not_found(context, queue)).await
    {
        // Not a failure: a script may wait for its workers before they have created the queue.
        let told = for_people(&error);
        show::remark(&name(told));
        if let Some(hint) = missing_queue(context, queue, told, false).await {
            show::remark(&hint);
        }
    }
    if context.show.is_json() {
        for (shard, node, client) in &rows {
            let mut object = json::node::in_shard(json::client::json(*node, client), shard);
            if has_tls {
                object["encrypted"] = client.encrypted.into();
            }
            context.show.json(&object)?;
        }
        return is_complete;
    }
    if !rows.is_empty() {
        let namespace = &context.global.namespace;
        let clients = || rows.iter().map(|(.., client)| client);
        let columns = Columns {
            protocol: clients().any(|client| is_other_protocol(&client.protocol)),
            user: clients().any(|client| !["", ANONYMOUS].contains(&&*client.user)),
            tls: has_tls,
        };
        let rows = rows
            .iter()
            .map(|(shard, node, client)| cells(shard, *node, client, namespace, columns));
        let rows: Vec<_> = rows.collect();
        context.show.line(&show::table_of(
            &TITLES,
            &rows,
            &["SHARD", "PROTOCOL", "USER", "TLS"],
        ))?;
    }
    let count = rows.len() as u64;
    let more = match others {
        0 => String::new(),
        others => format!(", and {} more that no node lists", show_count(others)),
    };
    let of = match (queue, publishes_to) {
        (Some(queue), _) => format!(" consuming from `{}`", name(queue)),
        (None, Some(to)) => format!(" publishing to `{}`", name(to)),
        (None, None) => String::new(),
    };
    show::remark(&format!("{}{of}{more}", count_of(count, "connection")));
    is_complete
}

pub(super) async fn list(context: &Context, endpoint: &str) -> Result<ListClientsResponse, Error> {
    context.client_of(endpoint, NODE_TIMEOUT)?.clients().await
}

/// The error for a queue that is known to be in no namespace. `--queue` matches the queues of all namespaces.
async fn not_found(context: &Context, queue: &str) -> Option<Error> {
    let is_missing = |error: &Error| error.is(Reason::QueueNotFound);
    let client = &context.client;
    let error = client.get_queue(queue).await.err().filter(is_missing)?;
    for namespace in client.list_namespaces().await.ok()? {
        let there = client.with_namespace(namespace.name);
        there.get_queue(queue).await.err().filter(is_missing)?;
    }
    Some(error)
}

/// Builds a client's table row. `namespace` is this command's namespace, which the row leaves out.
fn cells(
    shard: &str,
    node: u64,
    client: &Client,
    namespace: &str,
    columns: Columns,
) -> [String; 11] {
    let shown = client.consumers.iter().take(CONSUMERS_SHOWN_MAX);
    let mut consumes: Vec<String> = shown.map(consumer).collect();
    if let more @ 1.. = client.consumers.len() - consumes.len() {
        consumes.push(format!("and {} more", show_count(more as u64)));
    }
    let destinations = client.destinations.iter();
    let publishes: Vec<String> = destinations
        .map(|one| destination(one, namespace))
        .collect();
    [
        name(shard),
        node.to_string(),
        client.address.clone(),
        only_if(columns.protocol, || or_dash(name(&client.protocol))),
        only_if(columns.user, || or_dash(name(&client.user))),
        match (columns.tls, client.encrypted) {
            (false, _) => String::new(),
            (true, true) => "yes".to_owned(),
            (true, false) => "plain".to_owned(),
        },
        about(client.connected_for.as_ref()),
        or_dash(name(&client.program)),
        show_count(client.calls),
        match client.publishes && publishes.is_empty() {
            // The client's publish targets are unknown: it has sent no message yet, or its node runs an older release.
            true => "yes".to_owned(),
            false => or_dash(publishes.join(", ")),
        },
        or_dash(consumes.join(", ")),
    ]
}

fn consumer(consumer: &ClientConsumer) -> String {
    let role = consumer.active.map(|is_active| match is_active {
        true => "active".to_owned(),
        false => "stands by".to_owned(),
    });
    let held = (consumer.messages > 0).then(|| format!("{} held", show_count(consumer.messages)));
    let group = (!consumer.group.is_empty()).then(|| format!("group {}", name(&consumer.group)));
    let remarks: Vec<String> = group.into_iter().chain(role).chain(held).collect();
    match remarks.is_empty() {
        true => name(&consumer.queue),
        false => format!("{} ({})", name(&consumer.queue), remarks.join(", ")),
    }
}

fn destination(destination: &ClientDestination, namespace: &str) -> String {
    let mut text = match destination.exchange.as_str() {
        "" => name(&destination.queue),
        exchange => format!("exchange {}", name(exchange)),
    };
    if destination.namespace != namespace {
        text = format!("{text} in {}", name(&destination.namespace));
    }
    format!("{text} ({} sent)", show_count(destination.messages))
}
