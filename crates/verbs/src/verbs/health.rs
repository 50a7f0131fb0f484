//! `ticketrail health`: checks the health of every endpoint, and of every shard.

use std::time::{Duration, Instant};

use futures::future::join_all;
use serde_json::{Value, json};
use ticketrail_client::proto::{GetClusterResponse, PublishesRefused};
use ticketrail_client::{Client, Error, HealthOf};
use ticketrail_views::overview::Answers;
use tokio::time::sleep;

use super::cluster::status::node_timeout;
use super::cluster::{refused_json, shards};
use crate::args::Health;
use crate::contexts;
use crate::failure::{Failure, Result, tls_advice};
use crate::invocation::Context;
use crate::invocation::rights::is_shut_out;
use crate::show;

/// The timeout per node: a health check should answer quickly.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// The result of checking one endpoint's health.
struct HealthReport {
    endpoint: String,
    is_well: Result<bool, Error>,
    /// Set if the node is healthy but refuses publishes.
    refuses: Option<PublishesRefused>,
    /// Why the node is unhealthy, if it reports a reason.
    why: Option<String>,
    /// Whether the node tells this client about the cluster.
    shows_cluster: bool,
}

/// The health of one of several shards.
struct ShardReport {
    name: String,
    why_not_ready: Option<String>,
}

pub(super) async fn run(context: &Context, args: Health) -> Result {
    let (of, well) = match args.live {
        true => (HealthOf::Liveness, "alive"),
        false => (HealthOf::Readiness, "ready"),
    };
    let until = Instant::now() + context.global.timeout;
    // The admin socket reaches no other shard, which says nothing about its health.
    let with_shards = !args.endpoints_only && !context.global.endpoints.starts_with("unix:");
    let (said, shards) = loop {
        let said = look(context, of).await;
        let shards = match with_shards && said.iter().any(|one| one.shows_cluster) {
            true => look_at_shards(context).await,
            false => Vec::new(),
        };
        let is_well = said.iter().all(HealthReport::is_well)
            && shards.iter().all(|one| one.why_not_ready.is_none());
        if is_well || !args.wait || Instant::now() >= until {
            break (said, shards);
        }
        sleep(LOOK_EVERY).await;
    };
    let hints = hints(context, &said);
    let see = match shards.is_empty() && said.iter().all(|one| one.is_well() || one.fails_tls()) {
        true => "TLS failed",
        false => "see `ticketrail cluster status`, and the log of the node",
    };
    let mut unwell = Vec::new();
    for one in said {
        let state = one.state(well);
        let refuses = one.refuses.as_ref().map_or(Value::Null, refused_json);
        let object = json!({
            "endpoint": one.endpoint, well: one.is_well(), "state": state, "publishes_refused": refuses,
            "why_not_well": one.why,
        });
        let sentence = match &one.why {
            Some(why) => format!("{} is {state}: {why}", one.endpoint),
            None => format!("{} is {state}", one.endpoint),
        };
        context.done(&sentence, &object)?;
        if !one.is_well() {
            unwell.push(one.endpoint);
        }
    }
    for ShardReport {
        name,
        why_not_ready: why,
    } in shards
    {
        let shard = format!("shard `{}`", show::name(&name));
        let object = json!({ "shard": name, "ready": why.is_none(), "why_not_well": why });
        match why {
            None => context.done(&format!("{shard} is ready"), &object)?,
            Some(why) => {
                context.done(&format!("{shard} is not ready: {why}"), &object)?;
                unwell.push(shard);
            }
        }
    }
    match unwell.as_slice() {
        [] => Ok(()),
        some => Err(Failure::Unwell(format!(
            "not {well}: {}; {see}{hints}",
            some.join(", ")
        ))),
    }
}

/// Hints to add to a failed health check if the cause may be this client's configuration.
fn hints(context: &Context, said: &[HealthReport]) -> String {
    let errors = || said.iter().filter_map(|one| one.is_well.as_ref().err());
    let tls = errors().find_map(tls_advice).map(str::to_owned);
    let used = context.global.context.as_deref();
    let used = used
        .filter(|_| errors().next().is_some())
        .map(contexts::was_used);
    tls.into_iter()
        .chain(used)
        .flat_map(|line| ["\n  ".to_owned(), line])
        .collect()
}

async fn look(context: &Context, of: HealthOf) -> Vec<HealthReport> {
    let endpoints = context.client.endpoints();
    let asked = endpoints.map(async |endpoint| {
        let (is_well, seen) = match context.client_of(endpoint, NODE_TIMEOUT) {
            Ok(client) => ask(&client, of).await,
            Err(error) => (Err(error), None),
        };
        let shows_cluster = seen.is_some();
        let (refuses, why) = match (&is_well, seen) {
            (Ok(true), Some(seen)) => (seen.publishes_refused, None),
            (_, seen) => (None, seen.map(|seen| seen.why_not_well)),
        };
        HealthReport {
            endpoint: endpoint.to_owned(),
            is_well,
            refuses,
            why: why.filter(|why| !why.is_empty()),
            shows_cluster,
        }
    });
    join_all(asked).await
}

async fn look_at_shards(context: &Context) -> Vec<ShardReport> {
    let shards = shards::to_show(context).await;
    let asked = shards.iter().map(async |shard| ShardReport {
        name: shard.name().to_owned(),
        why_not_ready: why_not_ready(&shard.ask(node_timeout(context)).await),
    });
    join_all(asked).await
}

/// A shard is ready if it has a leader, and none of its nodes is known to be down or unhealthy.
fn why_not_ready(answers: &Answers) -> Option<String> {
    let Some(newest) = answers.newest() else {
        let why = answers
            .first_error()
            .map(|it| format!(": {}", it.message()));
        return Some(format!("no node answers{}", why.unwrap_or_default()));
    };
    if newest.leader_node_id == 0 {
        return Some("it has no leader".to_owned());
    }
    answers.nodes().iter().find_map(|node| match node.error {
        Some(error) => Some(format!(
            "node {} is down: {}",
            node.node_id,
            error.message()
        )),
        None => Some(show::node::not_well(node.node_id, node.why_not_well?)),
    })
}

async fn ask(client: &Client, of: HealthOf) -> (Result<bool, Error>, Option<GetClusterResponse>) {
    let is_well = client.health(of).await;
    let seen = match (&is_well, of) {
        // Skip the details if the cluster requires a login and we have none: each probe would be recorded as a refusal.
        (Ok(true), HealthOf::Readiness) if is_shut_out(client).await => None,
        // The details are optional: failing to fetch them does not change the health result.
        (Ok(_), HealthOf::Readiness) => client.cluster().await.ok(),
        _ => None,
    };
    (is_well, seen)
}

impl HealthReport {
    fn is_well(&self) -> bool {
        matches!(self.is_well, Ok(true))
    }

    /// Whether the check failed in the TLS handshake. The endpoint did respond then, so the node is not down.
    fn fails_tls(&self) -> bool {
        matches!(&self.is_well, Err(error) if error.reason() == "TLS_FAILED")
    }

    fn state(&self, well: &str) -> String {
        match (&self.is_well, &self.refuses) {
            (Ok(true), Some(refused)) => format!("{well}, but {}", refused.message),
            (Ok(true), None) => well.to_owned(),
            (Ok(false), _) => format!("not {well}"),
            (Err(error), _) if self.fails_tls() => format!("not reached: {}", error.message()),
            (Err(error), _) => format!("down: {}", error.message()),
        }
    }
}
