//! `ticketrail health`: checks the health of every endpoint.

use std::time::{Duration, Instant};

use futures::future::join_all;
use serde_json::{Value, json};
use ticketrail_client::proto::{GetClusterResponse, PublishesRefused};
use ticketrail_client::{Client, Error, HealthOf};
use tokio::time::sleep;

use super::cluster::refused_json;
use crate::args::Health;
use crate::contexts;
use crate::failure::{Failure, Result, tls_advice};
use crate::invocation::Context;
use crate::invocation::rights::is_shut_out;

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
}

pub(super) async fn run(context: &Context, args: Health) -> Result {
    let (of, well) = match args.live {
        true => (HealthOf::Liveness, "alive"),
        false => (HealthOf::Readiness, "ready"),
    };
    let until = Instant::now() + context.global.timeout;
    let mut said = look(context, of).await;
    while args.wait && said.iter().any(|one| !one.is_well()) && Instant::now() < until {
        sleep(LOOK_EVERY).await;
        said = look(context, of).await;
    }
    let hints = hints(context, &said);
    let see = match said.iter().all(|one| one.is_well() || one.fails_tls()) {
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
        let (refuses, why) = match (&is_well, seen) {
            (Ok(true), Some(seen)) => (seen.publishes_refused, None),
            (_, seen) => (None, seen.map(|seen| seen.why_not_well)),
        };
        HealthReport {
            endpoint: endpoint.to_owned(),
            is_well,
            refuses,
            why: why.filter(|why| !why.is_empty()),
        }
    });
    join_all(asked).await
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
