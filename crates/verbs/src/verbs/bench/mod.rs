//! `ticketrail bench`: how fast a cluster is, as a user of the client library sees it.
//!
//! A run makes its queues, loads them, measures, and deletes them. Each body carries the time when it was
//! published, so a consumer of the same process knows how long it took.
//!
//! Start reading at [`run`], then `load` (the run), `plan` (what it shall do) and `report` (the figures).

mod compare;
mod consuming;
mod counts;
mod load;
mod plan;
mod producing;
mod progress;
mod queues;
mod report;
mod schedule;
mod stamp;
mod usage;

use std::sync::Arc;

use crate::args::Bench;
use crate::failure::{Effect, Failure, Result};
use crate::invocation::Context;
use crate::process::signals;
use crate::show::remark;
use load::LoadRun;
use plan::Plan;
use queues::Queues;
use report::Report;
use usage::Usage;

pub(super) async fn run(context: &Context, verb: Bench) -> Result {
    if let Bench::Compare { a, b } = &verb {
        return compare::run(context.show, a, b);
    }
    let Some(plan) = Plan::of(verb)? else {
        return Ok(());
    };
    Usage::check(&plan.pids, plan.device.as_deref())?;
    let interrupted = signals::watch_strictly();
    let cluster = context.client.cluster().await;
    let cluster = cluster.map_err(Failure::before_change)?;
    let plan = Arc::new(plan);
    let queues = Queues::prepare(&context.client, &plan).await;
    let queues = queues.map_err(|failure| failure.with_effect(Effect::Repeatable))?;
    let load = LoadRun::new(context, &plan, interrupted);
    let counts = Arc::clone(&load.counts);
    let outcome = load.run().await;
    let report = Report {
        plan: &plan,
        cluster: &cluster,
        counts: &counts,
        measured: &outcome.measured,
        interrupted: outcome.interrupted,
        // The figures are worth reporting even without the broker's counts.
        broker: queues.counted().await.ok(),
    };
    // A run that failed before it measured anything reports only the failure.
    let told = match &outcome.failure {
        Some(_) if outcome.measured.seconds == 0.0 => Ok(()),
        _ => report.tell(context.show),
    };
    // The queues are cleaned up even after a failure.
    let removed = queues.remove(plan.keep).await;
    if let Some(failure) = outcome.failure {
        if let Err(left) = removed {
            left.lines().iter().for_each(|line| remark(line));
        }
        return Err(failure.with_effect(Effect::Repeatable));
    }
    told?;
    removed?;
    report::lost(&counts)
}
