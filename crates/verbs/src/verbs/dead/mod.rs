//! `ticketrail dead ...`: commands that inspect, redrive, edit and delete dead letters.

mod choice;
mod edit;
mod filter;
mod follow;
mod jobs;
mod list;
mod work;

use crate::args::{Consent, Dead};
use crate::failure::Result;
use crate::invocation::Context;
use crate::queues::source::Source;

pub(super) async fn run(context: &Context, verb: Dead) -> Result {
    match verb {
        Dead::List {
            queue,
            in_group,
            filter,
            count,
        } => list::list(context, &Source::given(&queue, &in_group), &filter, count).await,
        Dead::Show {
            queue,
            in_group,
            letter,
        } => list::show(context, &Source::given(&queue, &in_group), &letter).await,
        Dead::Redrive(args) => work::redrive(context, &args).await,
        Dead::Delete {
            queue,
            in_group,
            filter,
            yes,
            dry_run,
            detach,
        } => {
            let source = Source::given(&queue, &in_group);
            work::delete(context, &source, &filter, Consent { dry_run, yes }, detach).await
        }
        Dead::Undo { job } => work::undo(context, job).await,
        Dead::Edit(args) => edit::run(context, &args).await,
        Dead::Jobs { count } => jobs::list(context, count).await,
        Dead::Follow { job } => follow::to_its_end(context, job).await,
        Dead::Pause { job } => jobs::pause(context, job).await,
        Dead::Resume { job } => jobs::resume(context, job).await,
        Dead::Cancel { job } => jobs::cancel(context, job).await,
    }
}
