//! Access control for the metrics. They reveal the names of all queues, so reading them requires the `watch` right on all queues.

use hyper::header::{AUTHORIZATION, HeaderMap, USER_AGENT};
use ticketrail_broker::{Broker, OpenTo};
use ticketrail_core::Right;
use ticketrail_gateway::access::{Login, Presented};
use ticketrail_proto::error::{Problem, Reason, RequiredRight};
use tokio::time::Instant;

use crate::limits;

const ALL: RequiredRight<'static> = RequiredRight {
    right: Right::Watch,
    namespace: "*",
    name: "*",
    group: "",
};

/// Checks that the caller has the `watch` right on everything. No login is needed if the user `anonymous` has that right.
pub(super) async fn check(
    broker: &Broker,
    login: &Login,
    headers: &HeaderMap,
) -> Result<(), Problem> {
    if OpenTo::of(&broker.anonymous()) >= OpenTo::Watching {
        return Ok(());
    }
    let program = headers.get(USER_AGENT).and_then(|said| said.to_str().ok());
    let program = program.unwrap_or_default().chars();
    let program: String = program.take(limits::PROGRAM_CHARS_MAX).collect();
    login.source().introduce(&program);
    let deadline = Instant::now() + limits::SCRAPER_WAIT_MAX;
    let presented = Presented::Header(headers.get(AUTHORIZATION).map(|value| value.as_bytes()));
    let caller = login.caller(broker, presented, deadline).await?;
    let required = caller.require_everywhere(ALL.right, ALL.namespace).await;
    match (required, OpenTo::of(&caller.row()) >= OpenTo::Watching) {
        (_, true) => Ok(()),
        (Err(problem), _) if problem.reason() == Reason::NoLeader => Err(problem),
        _ if caller.is_anonymous() => Err(Problem::new(
            Reason::NotLoggedIn,
            "the metrics need `Authorization: Bearer TOKEN` of a user who may watch everything: \
             ticketrail user allow NAME watch '*' --namespace '*'",
        )),
        _ => Err(Problem::not_allowed(caller.name(), ALL)),
    }
}
